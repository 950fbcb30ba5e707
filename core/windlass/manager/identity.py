"""Identify this machine's previous manager, whose Lease can be taken at once because its process has exited."""

import fcntl
import os
from contextlib import suppress
from pathlib import Path


def take_over(path: Path, identity: str) -> str:
    """Write this identity to a file and return the previous one; '' if there was none or it is still running.

    The lock is held until this process exits, so acquiring it proves that the previous holder has exited.
    """
    descriptor = os.open(path, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o600)
    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        os.close(descriptor)
        return ""
    before = os.pread(descriptor, 1024, 0).decode(errors="replace")
    with suppress(OSError):  # on a full disk, the next manager waits for the Lease to expire
        os.ftruncate(descriptor, os.pwrite(descriptor, identity.encode(), 0))
    return before
