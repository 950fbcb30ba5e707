"""Disk space for the two files that SQLite deletes when it closes a database, and needs again to open it.

On a full disk, another process takes those blocks in between. So the write-ahead log has a second name, which keeps
its blocks, and becomes the next log. That does not work for the log's index of 32 kB, which SQLite truncates whenever
it opens the database. A padding file gives up space for it in small steps, until SQLite is the one that gets it.
"""

import ctypes
import errno
import os
import shutil
from contextlib import suppress
from pathlib import Path

from windlass.libc import libc

LOG_BYTES = 6 << 20
"""Twice what the largest commit writes. The first 32 kB of the index cover a log of this size."""
PADDING_BYTES = 2 << 20
PADDING_STEP_BYTES = 64 << 10
LOG_HEADER_BYTES = 32
_KEEP_SIZE = 1


def allocate(descriptor: int, start: int, length: int) -> bool:
    """Give a file disk blocks, without a change of its size or contents. Return False if the disk lacks the space.

    A file system that cannot allocate in advance is trusted if it has the space now.
    """
    disk = os.fstatvfs(descriptor)
    free_bytes = disk.f_frsize * (disk.f_bfree if os.geteuid() == 0 else disk.f_bavail)
    if disk.f_blocks and free_bytes < length:
        return False
    fallocate = getattr(libc, "fallocate64", None) or getattr(libc, "fallocate", None)
    if fallocate is None or fallocate(descriptor, _KEEP_SIZE, ctypes.c_int64(start), ctypes.c_int64(length)) == 0:
        return True
    return ctypes.get_errno() not in (errno.ENOSPC, errno.EDQUOT)


class SpareFiles:
    """The directory `.state.db.reserve`. It has no data: the database is complete without it."""

    def __init__(self, database: Path) -> None:
        database = database.resolve()  # SQLite keeps its files beside the target of a link
        self._log = Path(f"{database}-wal")
        self._directory = database.with_name(f".{database.name}.reserve")
        self._kept_log = self._directory / "log"
        self._padding = self._directory / "padding"

    def fill(self) -> bool:
        """Set the space aside, while the database is open. Return whether the disk had it. Raises OSError."""
        self._directory.mkdir(mode=0o700, exist_ok=True)
        with self._log.open("r+b") as log:  # SQLite has no locks on this file, which closing it would drop
            has_log = allocate(log.fileno(), 0, LOG_BYTES)
        if not (self._kept_log.exists() and self._kept_log.samefile(self._log)):
            self._kept_log.unlink(missing_ok=True)
            os.link(self._log, self._kept_log)
        self._padding.touch(0o600)
        with self._padding.open("r+b") as padding:
            has_padding = allocate(padding.fileno(), 0, PADDING_BYTES)
            if has_padding:
                padding.truncate(PADDING_BYTES)
        return has_log and has_padding

    def reuse_log(self) -> None:
        """Give a closed database the blocks of its last log, as an empty log. Call it under the write lock."""
        with suppress(OSError):  # SQLite then creates one
            if self._log.exists() or self._kept_log.stat().st_nlink > 1:
                return
            # SQLite ignores a log without a header. The old frames must not be replayed, also after a power failure.
            with self._kept_log.open("r+b", buffering=0) as log:
                log.write(bytes(LOG_HEADER_BYTES))
                os.fsync(log.fileno())
            os.link(self._kept_log, self._log)

    def release_padding(self) -> bool:
        """Free a little space. Return False if there is none left."""
        try:
            size = self._padding.stat().st_size
            os.truncate(self._padding, max(size - PADDING_STEP_BYTES, 0))
        except OSError:
            return False
        return size > 0

    def remove(self) -> None:
        """Delete the files, when the database is replaced: the old log has parts of its former contents."""
        with suppress(FileNotFoundError):
            shutil.rmtree(self._directory)
