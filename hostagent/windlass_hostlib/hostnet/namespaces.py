"""Run a thread in another network namespace."""

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import BinaryIO

from windlass.libc import checked, libc

_CLONE_NEWNET = 0x40000000


def _setns(namespace: BinaryIO) -> None:
    checked(libc.setns(namespace.fileno(), _CLONE_NEWNET), f"cannot enter the network namespace {namespace.name}")


@contextmanager
def entered(netns_path: str) -> Iterator[None]:
    """Move the calling thread, and no other, into another network namespace. An empty path means the current one.

    Do not await inside: other tasks would run in the namespace. Raises OSError.
    """
    if not netns_path:
        yield
        return
    with Path("/proc/thread-self/ns/net").open("rb", 0) as own, Path(netns_path).open("rb", 0) as target:
        _setns(target)
        try:
            yield
        finally:
            _setns(own)
