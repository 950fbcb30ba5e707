"""Run a thread in another network namespace."""

import ctypes
import os
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import BinaryIO

_CLONE_NEWNET = 0x40000000
_libc = ctypes.CDLL(None, use_errno=True)


def _setns(namespace: BinaryIO) -> None:
    if _libc.setns(namespace.fileno(), _CLONE_NEWNET) != 0:
        number = ctypes.get_errno()
        raise OSError(number, f"cannot enter the network namespace {namespace.name}: {os.strerror(number)}")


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
