"""Rotates the logs of running processes.

A process writes to its log directly, so that it does not depend on whatever rotates it. The file is therefore copied
and truncated instead of renamed. Only a line written between the last read and the truncation is lost.
"""

import os
import shutil
from pathlib import Path

from windlass.files import shift_backups

MAX_BYTES = 10 * 1024 * 1024
BACKUPS = 3


def rotate(path: Path, max_bytes: int = MAX_BYTES) -> None:
    """Move the content of a log over the limit to `NAME.1`, and older ones up to `NAME.3`. Raises OSError."""
    if path.stat().st_size <= max_bytes:
        return
    newest = shift_backups(path, BACKUPS)
    newest.touch(0o600)
    try:
        with path.open("r+b", buffering=0) as log, newest.open("wb", buffering=0) as backup:
            shutil.copyfileobj(log, backup)
            os.ftruncate(log.fileno(), 0)
    except OSError:
        newest.unlink()  # the log still has everything, and the next attempt must not push out another backup
        raise
