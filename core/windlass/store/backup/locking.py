"""Let one of several processes write to a directory of backups."""

import fcntl
import os
from pathlib import Path

from windlass.files import make_directories


def lock_directory(directory: Path) -> int | None:
    """Return a descriptor that holds the directory's lock, or None if another process has it. Raises OSError."""
    make_directories(directory)
    descriptor = os.open(directory / ".windlass.lock", os.O_WRONLY | os.O_CREAT, 0o600)
    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except OSError as error:
        os.close(descriptor)
        if isinstance(error, BlockingIOError):
            return None
        raise
    return descriptor
