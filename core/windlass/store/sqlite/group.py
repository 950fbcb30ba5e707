"""Run the writes of one transaction.

Query the database once, decide everything in memory, then write in a few statements.

Each statement and each row that is read releases the GIL. When the event loop is busy, getting it back takes five
milliseconds, and all commits of the group wait. A group therefore uses a fixed number of statements, whatever its size,
and reads its input as one row.
"""

import sqlite3
from collections.abc import Collection, Sequence
from dataclasses import dataclass
from functools import lru_cache
from itertools import batched

import orjson

from windlass.errors import GuardError, KeyExistsError, RevisionMismatchError, WindlassError
from windlass.store.interface import Change, ChangeType, Guard
from windlass.store.sqlite.database import format_version, last_revision

ROWS = 64
"""The maximum number of rows in one statement. It stays well below SQLite's limit on parameters."""
KNOWN = """
WITH asked(position, key) AS (VALUES {})
SELECT coalesce((SELECT seq FROM sqlite_sequence WHERE name = 'changes'), 0),
    (SELECT json_group_array(json_array(position, revision, create_revision)) FROM asked CROSS JOIN objects USING (key))
"""
"""Selects the newest revision and the revisions of some keys. CROSS JOIN makes SQLite look up each key."""
UPSERT = (
    " ON CONFLICT (key) DO UPDATE SET value = excluded.value, revision = excluded.revision, "
    "create_revision = excluded.create_revision"
)


@dataclass(slots=True)
class Operation:
    """One commit. A `value` of None deletes. `revision` is the key's expected revision, or 0 to create it."""

    key: str
    value: bytes | None
    revision: int = 0
    guard: Guard | None = None


@dataclass(frozen=True, slots=True)
class Compaction:
    """Drop all but the newest changes."""

    keep: int


@dataclass(frozen=True, slots=True)
class RaiseRevision:
    """Raise all later revisions above this one."""

    revision: int


@dataclass(frozen=True, slots=True)
class Probe:
    """Write one page without changing any data, to find out whether writes succeed."""


Request = Operation | Compaction | RaiseRevision | Probe
Outcome = Change | WindlassError | None
"""The result of an operation: its change, the error that rejected it, or None for a compaction."""


class Group:
    """Runs inside a write transaction that the caller opens and commits. A rejected operation writes nothing."""

    def __init__(self, connection: sqlite3.Connection, operations: Sequence[Request]) -> None:
        self._connection = connection
        self._operations = operations
        self._revision, self._known = self._read_known()
        self._changes: list[Change] = []
        self._newest: dict[str, Change] = {}

    def apply(self) -> list[Outcome]:
        """Check and write the operations, and return the outcome of each."""
        outcomes: list[Outcome] = []
        for operation in self._operations:
            try:
                outcomes.append(self._decide(operation) if isinstance(operation, Operation) else None)
            except WindlassError as error:
                outcomes.append(error)
        self._write()
        for operation in self._operations:
            if isinstance(operation, Compaction):
                compact(self._connection, operation.keep)
            elif isinstance(operation, RaiseRevision):
                advance(self._connection, operation.revision)
            elif isinstance(operation, Probe):
                self._connection.execute(f"PRAGMA user_version = {format_version(self._connection)}")
        return outcomes

    def _read_known(self) -> tuple[int, dict[str, tuple[int, int]]]:
        """Return the newest revision, and the revisions of the keys in use.

        Those are the revision and the create revision of every key that an operation or its guard names.
        """
        writes = [operation for operation in self._operations if isinstance(operation, Operation)]
        keys = _padded(
            {write.key for write in writes} | {write.guard.key for write in writes if write.guard is not None}
        )
        newest, found = self._connection.execute(_known(len(keys)), keys).fetchone()
        return newest, {keys[position]: (revision, created) for position, revision, created in orjson.loads(found)}

    def _decide(self, operation: Operation) -> Change:
        guard = operation.guard
        key = operation.key
        if guard is not None:
            held = self._known.get(guard.key)
            if held is None or held[0] != guard.revision:
                raise GuardError(f"{guard.key} is no longer at revision {guard.revision}")
        found = self._known.get(key)
        if operation.revision == 0 and found is not None:
            raise KeyExistsError(key)
        if operation.revision and (found is None or found[0] != operation.revision):
            raise RevisionMismatchError(f"{key} is at revision {found[0] if found else None}, not {operation.revision}")
        kind = ChangeType.PUT
        value = operation.value
        if value is None:
            kind = ChangeType.DELETE
            value = self._last_value(key)
        self._revision += 1
        change = Change(kind, key, value, self._revision, found[1] if found else self._revision)
        if kind is ChangeType.DELETE:
            del self._known[key]
        else:
            self._known[key] = (change.revision, change.create_revision)
        self._changes.append(change)
        self._newest[key] = change
        return change

    def _last_value(self, key: str) -> bytes:
        written = self._newest.get(key)
        if written is not None:
            return written.value
        value: bytes = self._connection.execute("SELECT value FROM objects WHERE key = ?", (key,)).fetchone()[0]
        return value

    def _write(self) -> None:
        newest = self._newest.values()
        # Deletions come first, so that their changes fit into the pages that they free.
        gone = [change.key for change in newest if change.type is ChangeType.DELETE]
        if gone:
            gone = _padded(gone)
            self._connection.execute(_rows("DELETE FROM objects WHERE key IN (", len(gone), 1, ")"), gone)
        for some in batched(self._changes, ROWS, strict=False):
            self._connection.execute(
                _rows("INSERT INTO changes (type, key, value, revision, create_revision) VALUES ", len(some), 5),
                [field for change in some for field in (str(change.type), *change[1:])],
            )
        for some in batched([change for change in newest if change.type is ChangeType.PUT], ROWS, strict=False):
            self._connection.execute(
                _rows("INSERT INTO objects (key, value, revision, create_revision) VALUES ", len(some), 4, UPSERT),
                [field for change in some for field in change[1:]],
            )


def compact(connection: sqlite3.Connection, keep: int) -> None:
    """Drop all but the newest `keep` changes."""
    bound = last_revision(connection) - keep
    if bound > 0:
        connection.execute("DELETE FROM changes WHERE revision <= ?", (bound,))
        connection.execute("UPDATE compaction SET revision = max(revision, ?)", (bound,))


def advance(connection: sqlite3.Connection, revision: int) -> None:
    """Drop all changes and raise the last revision, unless it is higher already."""
    if revision <= last_revision(connection):
        return
    connection.execute("DELETE FROM changes")
    connection.execute("DELETE FROM sqlite_sequence WHERE name = 'changes'")
    connection.execute("INSERT INTO sqlite_sequence (name, seq) VALUES ('changes', ?)", (revision,))
    connection.execute("UPDATE compaction SET revision = ?", (revision,))


def _padded(keys: Collection[str]) -> list[str]:
    """Pad keys with duplicates to a power of two, so that few distinct statements have to be prepared."""
    listed = list(keys) or [""]
    size = 1 << (len(listed) - 1).bit_length()
    return listed + [listed[0]] * (size - len(listed))


@lru_cache(maxsize=16)
def _known(keys: int) -> str:
    return KNOWN.format(", ".join(f"({position}, ?)" for position in range(keys)))


@lru_cache(maxsize=3 * ROWS)
def _rows(start: str, rows: int, columns: int, end: str = "") -> str:
    row = "?" if columns == 1 else f"({', '.join('?' * columns)})"
    return start + ", ".join([row] * rows) + end
