"""Space inside the database for the time when its disk is full.

A file that is deleted in need would not do, because whatever has filled the disk takes the freed blocks first. So the
reserve is a table of empty rows. Deleting them frees pages that only this database can use.

A commit reaches the log first, and the database at the next checkpoint. If the database could not grow then, the log
could never be emptied, and every write would fail. So the file gets its blocks before a commit may use them, and
`max_page_count` holds SQLite to them. A checkpoint gives back the blocks that were not used.
"""

import os
import sqlite3
from pathlib import Path

from windlass.logs import get_logger
from windlass.store.allocation import allocate
from windlass.store.sqlite import database
from windlass.store.sqlite.spare_files import SpareFiles
from windlass.store.urgency import Urgency

ROW_BYTES = 1 << 20
ROWS = 10
FLOOR_BYTES = {
    Urgency.NEW_DATA: 6 << 20,
    Urgency.SMALL_CHANGE: 5 << 20,
    Urgency.STATUS: 7 << 19,
    Urgency.RELEASE: 0,
}
"""What a write must leave of the reserve. Marking the largest object as deleted needs twice its 1.5 MiB."""
HEADROOM_BYTES = 4 << 20
"""How far the file may grow until the next checkpoint. A disk with less free space counts as full."""
LAST_HEADROOM_BYTES = 256 << 10
"""For a database that has had no space for a reserve."""
_TABLE = "CREATE TABLE IF NOT EXISTS reserve (id INTEGER PRIMARY KEY, space BLOB NOT NULL)"
log = get_logger(__name__)


class Reserve:
    """Used by the writer thread only, under the write lock if the file is shared."""

    def __init__(self, connection: sqlite3.Connection, path: Path, descriptor: int) -> None:
        self._connection = connection
        self._descriptor = descriptor
        self._spare_files = SpareFiles(path)
        self._has_spare_files = False
        self.is_disk_full = False
        self.is_released = False
        """Whether rows are missing because they were needed. They are added again before any other write."""

    def extend(self) -> None:
        """Let the file grow as far as the disk has given it blocks, and find out whether the disk is full."""
        size = database.sizes(self._connection)
        end = size.total_bytes
        self.is_disk_full = not allocate(self._descriptor, end, HEADROOM_BYTES)
        if not self.is_disk_full:
            end += HEADROOM_BYTES
        elif allocate(self._descriptor, end, LAST_HEADROOM_BYTES):
            end += LAST_HEADROOM_BYTES
        self._connection.executescript(f"PRAGMA max_page_count = {end // size.page_bytes}")

    def add_row(self) -> bool:
        """Enlarge the reserve by one step. Return False if it was complete, or if the disk is full."""
        if self.is_disk_full:
            return False
        self._fill_spare_files()
        if self._rows() >= ROWS:
            self.is_released = False
            return False
        self._connection.execute(_TABLE)
        self._connection.execute("INSERT INTO reserve (space) VALUES (zeroblob(?))", (ROW_BYTES,))
        return True

    def release(self) -> None:
        """Turn the reserve into free pages."""
        self.is_released = True
        if self._rows():
            self._connection.execute("DELETE FROM reserve")

    def permits(self, urgency: Urgency) -> bool:
        """Return whether the open transaction leaves enough for the writes that are more urgent."""
        left = database.sizes(self._connection).free_bytes + self._rows() * ROW_BYTES
        return left >= FLOOR_BYTES[urgency]

    def _fill_spare_files(self) -> None:
        if self._has_spare_files:
            return
        try:
            self._has_spare_files = self._spare_files.fill()
        except OSError as error:
            log.warning("sqlite_spare_files_not_created", error=str(error))
            self._has_spare_files = not database.lacks_space(error)  # a file system without hard links stays so

    def _rows(self) -> int:
        if self._connection.execute("SELECT 1 FROM sqlite_master WHERE name = 'reserve'").fetchone() is None:
            return 0
        return int(self._connection.execute("SELECT count(*) FROM reserve").fetchone()[0])


def open_for_allocation(path: Path) -> int:
    """Return the descriptor for a `Reserve`. Close it after every connection: that drops this process's locks."""
    return os.open(path, os.O_RDWR)
