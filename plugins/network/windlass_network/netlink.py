"""Blocking netlink calls from asyncio, and their errors."""

import asyncio
import errno
from collections.abc import Callable, Iterator
from concurrent.futures import Executor
from contextlib import contextmanager
from typing import Any, TypeVar

from pyroute2 import IPRoute
from pyroute2.netlink.exceptions import NetlinkError

from windlass import NetworkDriverError
from windlass_hostlib.hostnet.namespaces import entered

T = TypeVar("T")
MISSING = (errno.ENODEV, errno.ENOENT, errno.EADDRNOTAVAIL, errno.ESRCH)
"""The errors for an object that does not exist."""
LOOPBACK = 1
"""The index of `lo` in every network namespace."""


async def in_thread(pool: Executor | None, function: Callable[..., T], *arguments: Any) -> T:
    """Call a function in a thread of the pool. Kernel errors become NetworkDriverError."""
    try:
        return await asyncio.get_running_loop().run_in_executor(pool, function, *arguments)
    except (NetlinkError, OSError) as error:
        raise NetworkDriverError(f"{type(error).__name__}: {error}") from error


async def with_netlink(function: Callable[[Any], T], pool: Executor | None = None, namespace: str = "") -> T:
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
