"""Disk space for the two files that SQLite deletes when it closes a database, and needs again to open it.

On a full disk, another process would take those blocks in between. So the write-ahead log and its index each have a
second name, which keeps their blocks, and they become the files of the next connection.

The first connection also truncates the index. On a nearly full disk, that fails the connection, or kills the process
with SIGBUS if blocks are smaller than memory pages. There, the index is cleared in place, and has the lock of an open
connection meanwhile. SQLite then rebuilds it as after a crash (https://sqlite.org/walformat.html).
"""

import errno
import fcntl
import os
import shutil
import struct
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from windlass.store.allocation import allocate

LOG_BYTES = 6 << 20
"""Twice what the largest commit writes."""
LOG_HEADER_BYTES = 32
INDEX_BYTES = 32 << 10
"""The first region of the index, which covers a log of `LOG_BYTES`."""
INDEX_IN_USE_BYTE = 128
"""Every connection has a shared lock on this byte of the index."""
NEARLY_FULL_BYTES = 8 << 20
_index_descriptors: dict[tuple[int, int], int] = {}
"""By device and inode. They stay open, because closing one would drop SQLite's locks on the file."""


class SpareFiles:
    """The directory `.state.db.reserve`. It has no data: the database is complete without it."""

    def __init__(self, database: Path) -> None:
        database = database.resolve()  # SQLite keeps its files beside the target of a link
        self._log = Path(f"{database}-wal")
        self._index = Path(f"{database}-shm")
        self._directory = database.with_name(f".{database.name}.reserve")
        self._kept_log = self._directory / "log"
        self._kept_index = self._directory / "index"

    def fill(self) -> bool:
        """Set the space aside, while the database is open. Return whether the disk had it. Raises OSError."""
        with self._log.open("r+b") as log:  # SQLite has no locks on this file, which closing it would drop
            is_allocated = allocate(log.fileno(), 0, LOG_BYTES)
        self._directory.mkdir(mode=0o700, exist_ok=True)
        for path, kept in ((self._log, self._kept_log), (self._index, self._kept_index)):
            if not (kept.exists() and kept.samefile(path)):
                kept.unlink(missing_ok=True)
                os.link(path, kept)
        return is_allocated

    @contextmanager
    def reused(self) -> Iterator[None]:
        """Give the kept blocks to a connection that is opened in the context. Call it under the write lock.

        Raises OSError if there is no space for the index.
        """
        _reuse(self._kept_log, self._log, LOG_HEADER_BYTES)
        _reuse(self._kept_index, self._index, INDEX_BYTES)
        if not hasattr(fcntl, "F_OFD_SETLK") or shutil.disk_usage(self._index.parent).free >= NEARLY_FULL_BYTES:
            yield
            return
        descriptor = _lasting_descriptor(self._index)
        try:
            if _lock_index(descriptor, fcntl.F_WRLCK):  # no connection uses it
                _clear(descriptor, INDEX_BYTES)
                _lock_index(descriptor, fcntl.F_RDLCK)
            yield
        finally:
            _lock_index(descriptor, fcntl.F_UNLCK)

    def remove(self) -> None:
        """Delete the files, when the database is replaced: the old log has parts of its former contents."""
        with suppress(FileNotFoundError):
            shutil.rmtree(self._directory)


def _reuse(kept: Path, path: Path, header_bytes: int) -> None:
    """Give a file that SQLite has deleted its name again. Without its header, SQLite ignores its contents."""
    with suppress(OSError):  # SQLite then creates one
        if path.exists() or kept.stat().st_nlink > 1:
            return
        with kept.open("r+b") as file:
            _clear(file.fileno(), header_bytes)
            os.fsync(file.fileno())  # an old log must not be replayed, also after a power failure
        os.link(kept, path)


def _clear(descriptor: int, length: int) -> None:
    if os.pwrite(descriptor, bytes(length), 0) < length:
        raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))


def _lasting_descriptor(path: Path) -> int:
    with suppress(FileNotFoundError, KeyError):
        found = path.stat()
        return _index_descriptors[found.st_dev, found.st_ino]
    descriptor = os.open(path, os.O_RDWR | os.O_CREAT | os.O_NOFOLLOW, 0o600)
    opened = os.fstat(descriptor)
    _index_descriptors[opened.st_dev, opened.st_ino] = descriptor
    return descriptor


def _lock_index(descriptor: int, lock_type: int) -> bool:
    """Set a lock that belongs to the descriptor, so that it conflicts with this process's connections too."""
    flock = struct.pack("hhqqi4x", lock_type, os.SEEK_SET, INDEX_IN_USE_BYTE, 1, 0)
    try:
        fcntl.fcntl(descriptor, fcntl.F_OFD_SETLK, flock)
    except BlockingIOError:
        return False
    return True
