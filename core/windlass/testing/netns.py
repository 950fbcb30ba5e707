"""Network namespaces for tests that change links and routes, so that the host's are not affected. Requires root."""

import os
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from windlass.libc import checked, libc

CLONE_NEWNET = 0x40000000
HOLDER_SECONDS = 600
_private: set[Path] = set()
"""The namespaces that `private_network` currently provides."""


@contextmanager
def private_network() -> Iterator[str]:
    """Move the calling thread, and the processes that it starts, into a new namespace for the context.

    Yield its path.
    """
    home = os.open("/proc/thread-self/ns/net", os.O_RDONLY)
    try:
        checked(libc.unshare(CLONE_NEWNET), "network namespace")
        subprocess.run(["ip", "link", "set", "lo", "up"], check=True)  # noqa: S607 - the path of iproute2 varies
        created = _current()
        _private.add(created)
        try:
            yield f"/proc/{os.getpid()}/task/{_thread()}/ns/net"
        finally:
            _private.discard(created)
    finally:
        checked(libc.setns(home, CLONE_NEWNET), "network namespace")
        os.close(home)


def is_private_network() -> bool:
    """Return whether the calling thread is inside `private_network`, where firewall rules cannot affect the machine."""
    return _current() in _private


def _current() -> Path:
    return Path("/proc/thread-self/ns/net").readlink()


def _thread() -> str:
    return Path("/proc/thread-self").readlink().name


class NetworkNamespaces:
    """Creates network namespaces like those of pods. They exist until `close`."""

    def __init__(self) -> None:
        self._holders: list[subprocess.Popen[bytes]] = []

    def __call__(self) -> str:
        """Create a namespace and return its path."""
        # A namespace exists while a process is in it. The line of output signals that `unshare` has created it.
        program = f"echo in; exec sleep {HOLDER_SECONDS}"
        holder = subprocess.Popen(["unshare", "--net", "sh", "-c", program], stdout=subprocess.PIPE)  # noqa: S603, S607
        self._holders.append(holder)
        if holder.stdout is None or holder.stdout.readline() != b"in\n":
            raise OSError("cannot create a network namespace; this requires CAP_SYS_ADMIN")
        return f"/proc/{holder.pid}/ns/net"

    def close(self) -> None:
        """Remove all namespaces."""
        for holder in self._holders:
            holder.kill()
            holder.communicate()
        self._holders.clear()
