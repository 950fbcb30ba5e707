"""Limits the change log by number, size and age, inside the transactions that make it grow."""

import math
import sqlite3
import time
from collections import deque

from windlass.store.sqlite.database import last_revision, sizes
from windlass.store.sqlite.group import compact

COMPACT_EVERY = 20_000
COMPACT_EVERY_BYTES = 8 << 20
KEEP_CHANGES = 50_000
KEEP_BYTES = 16 << 20
KEEP_SHARE = 1 / 3
"""Of a large database, because a backup needs the changes that were made while it read the objects."""
KEEP_SECONDS = 300.0
"""Changes stay for one to two such periods, unless there are too many.

Otherwise a quiet cluster's file grows for days.
"""
_NEWEST_BEYOND = """
SELECT revision FROM (
    SELECT revision, sum(length(key) + length(value)) OVER (ORDER BY revision DESC) AS total FROM changes
) WHERE total > ? LIMIT 1
"""
"""Selects the newest change that does not fit into a number of bytes. `length` does not read a value."""


class Compactor:
    """Counts the commits of one process. With several, the log may have as many times the bytes."""

    def __init__(self, connection: sqlite3.Connection) -> None:
        self._connection = connection
        self._commits = 0
        self._size_bytes = 0
        revision = last_revision(connection)
        self._marks = deque([revision])
        """Revisions that are `COMPACT_EVERY_BYTES` apart, so that the log need not be measured."""
        self._period = (time.monotonic(), revision)
        """When the current period began, and the revision at that time."""

    def note(self, commits: int, size_bytes: int) -> None:
        """Count the commits of the open transaction, and compact if that is due."""
        self._commits += commits
        if self._commits >= COMPACT_EVERY:
            compact(self._connection, KEEP_CHANGES)
            self._commits = 0
        self._size_bytes += size_bytes
        if self._size_bytes >= COMPACT_EVERY_BYTES:
            self._compact_to_mark()
            self._size_bytes = 0
        began, first = self._period
        if time.monotonic() - began >= KEEP_SECONDS:
            last = last_revision(self._connection)
            compact(self._connection, last - first)
            self._period = (time.monotonic(), last)

    def keep_bytes(self, size_bytes: int) -> None:
        """Measure the log, and drop all but the newest changes that fit into a size."""
        row = self._connection.execute(_NEWEST_BEYOND, (size_bytes,)).fetchone()
        if row is not None:
            compact(self._connection, last_revision(self._connection) - row[0])

    def _compact_to_mark(self) -> None:
        last = last_revision(self._connection)
        self._marks.append(last)
        kept_bytes = max(KEEP_BYTES, KEEP_SHARE * sizes(self._connection).used_bytes)
        while len(self._marks) > math.ceil(kept_bytes / COMPACT_EVERY_BYTES):
            compact(self._connection, last - self._marks.popleft())
