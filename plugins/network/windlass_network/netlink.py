"""Blocking netlink calls from asyncio, and their errors."""

import asyncio
import errno
import re
import socket
from collections.abc import Callable, Iterator
from concurrent.futures import Executor
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from pyroute2.iproute import IPRoute
from pyroute2.netlink.exceptions import NetlinkError
from pyroute2.netlink.rtnl.ifaddrmsg import IFA_F_NODAD

from windlass import NetworkDriverError
from windlass_hostlib.hostnet.namespaces import entered

DOCKER_BRIDGE = re.compile(r"docker\w+|br-[0-9a-f]{12}")
MISSING = (errno.ENODEV, errno.ENOENT, errno.EADDRNOTAVAIL, errno.ESRCH)
"""The errors for an object that does not exist."""
LOOPBACK = 1
"""The index of `lo` in every network namespace."""


async def in_thread[T](pool: Executor | None, function: Callable[..., T], *arguments: Any) -> T:
    """Call a function in a thread of the pool. Kernel errors become NetworkDriverError."""
    try:
        return await asyncio.get_running_loop().run_in_executor(pool, function, *arguments)
    except (NetlinkError, OSError) as error:
        raise NetworkDriverError(f"{type(error).__name__}: {error}") from error


async def with_netlink[T](function: Callable[[Any], T], pool: Executor | None = None, namespace: str = "") -> T:
    """Like `in_thread`, for a function that takes a netlink socket. The thread enters the network namespace."""

    def work() -> T:
        with entered(namespace), IPRoute() as netlink:
            return function(netlink)

    return await in_thread(pool, work)


@contextmanager
def ignoring(*codes: int) -> Iterator[None]:
    """Suppress netlink errors with these errno values."""
    try:
        yield
    except NetlinkError as error:
        if error.code not in codes:
            raise


def index_of(name: str) -> int | None:
    """Return the index of a link in the calling thread's network namespace; None when there is none."""
    try:
        return socket.if_nametoindex(name)
    except OSError:
        return None


def link_names() -> list[str]:
    """Return the names of the links in the calling thread's network namespace.

    `socket.if_nameindex` holds the GIL while it waits for the kernel's lock, which every starting or stopping pod
    takes.
    """
    lines = Path("/proc/thread-self/net/dev").read_text("utf-8", "surrogateescape").splitlines()
    return [line.partition(":")[0].strip() for line in lines[2:]]


def add_address(netlink: Any, index: int, address: str) -> None:
    """Add an address without duplicate address detection, which takes a second. IPAM never assigns one twice."""
    ip, _, prefix = address.partition("/")
    flags = {"flags": IFA_F_NODAD} if ":" in ip else {}
    with ignoring(errno.EEXIST):
        netlink.addr("add", index=index, address=ip, prefixlen=int(prefix), **flags)


def remove_link(netlink: Any, name: str) -> None:
    """Remove a link and its peer, if it exists."""
    index = index_of(name)
    if index is not None:
        with ignoring(*MISSING):
            netlink.link("del", index=index)
