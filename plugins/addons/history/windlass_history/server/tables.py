"""What a control plane stores, within its budget.

Everything is an `Entry`, and of two with the same key the higher version wins. Servers therefore agree once they have
exchanged their entries, in any order and any number of times.
"""

import hashlib
import shutil
import sqlite3
import uuid
from collections.abc import Iterable, Sequence
from enum import StrEnum
from itertools import batched, chain
from pathlib import Path
from typing import NamedTuple

import orjson

from windlass import Obj

PAGE = 500
JOURNAL_BYTES = 2 << 20
"""The part of the budget that is left for the write-ahead log."""
MIN_BYTES = 4 << 20
MIN_FREE_SHARE = 0.15
"""Nodes evict pods at about this share of free space, so the file does not grow below it."""
EVICTED_AT_ONCE = 20
ERASED = 1e13
"""The version of a tombstone, which replaces the record on every server."""
CRASHED = "crashed"
"""The only term that is also indexed across namespaces, because every diagnosis looks for it."""
COLUMNS = "seq, kind, uid, part, version, namespace, entries.time, data"
ROW = "(NULL, ?, ?, ?, ?, ?, ?, ?)"
ROWS_AT_ONCE = 128
"""Before version 3.32, SQLite takes at most 999 values in a statement."""


class Kind(StrEnum):
    """What an entry is. A namespace that needs too much space loses them in this order."""

    POD = "pod"
    MEASUREMENT = "measurement"
    ORIGIN = "origin"
    GAP = "gap"
    """Its `time` is that of the newest record that its namespace has lost to the budget."""


class Entry(NamedTuple):
    """One row. `kind`, `uid` and `part` are its key, and `time` is in Unix seconds."""

    kind: str
    uid: str
    part: str
    version: float
    namespace: str
    time: float
    data: Obj


class Row(NamedTuple):
    """An entry, with its position in the order in which this server stored them."""

    seq: int
    entry: Entry


Position = tuple[float, int]
"""A record's `time` and `seq`."""


def terms_of(record: Obj) -> set[str]:
    """Return what finds a record in its namespace without a scan: its name, owners and labels, and a crash."""
    owners = (f"{owner['kind'].lower()}/{owner['name']}" for owner in record["owners"])
    labels = (f"{key}={value}" for key, value in record["labels"].items())
    terms = {f"pod/{record['name']}", *owners, *labels}
    if record["crashed"]:
        terms.add(CRASHED)
    return terms


def _hashed(namespace: str, term: str) -> int:
    return int.from_bytes(hashlib.blake2b(f"{namespace} {term}".encode(), digest_size=6).digest())


def _index_rows(seq: int, entry: Entry) -> list[tuple[int, float, int]]:
    terms = terms_of(entry.data) if entry.kind == Kind.POD and entry.version < ERASED else ()
    scoped = [(entry.namespace, term) for term in terms]
    if CRASHED in terms:
        scoped.append(("", CRASHED))
    return [(_hashed(*term), entry.time, seq) for term in scoped]


class Tables:
    """The operations of one transaction. They block."""

    def __init__(self, connection: sqlite3.Connection, path: Path, max_bytes: int) -> None:
        self._connection = connection
        self._execute = connection.execute
        self._path = path
        self._max_bytes = max_bytes

    def _rows(self, clauses: str, *values: object) -> list[Row]:
        found = self._execute(f"SELECT {COLUMNS} FROM entries {clauses}", values)  # noqa: S608 - constants only
        return [Row(seq, Entry._make((*fields, orjson.loads(data)))) for seq, *fields, data in found]

    def get(self, kind: Kind, uid: str) -> list[Entry]:
        """Return the entries of an object, by their `part`."""
        return [row.entry for row in self._rows("WHERE uid = ? AND kind = ? ORDER BY part", uid, kind)]

    def measurements(self, uids: Sequence[str]) -> dict[tuple[str, str], Obj]:
        """Return what has been measured of some pods, by their uid and the node that has sent it."""
        found = {}
        for some in batched(uids, PAGE, strict=False):
            placeholders = ", ".join("?" * len(some))
            # The plus keeps SQLite from scanning the index of the kind.
            query = f"SELECT uid, part, data FROM entries WHERE +kind = ? AND uid IN ({placeholders})"  # noqa: S608
            for uid, node, data in self._execute(query, (Kind.MEASUREMENT, *some)):
                found[uid, node] = orjson.loads(data)
        return found

    def of_kind(self, kind: Kind) -> list[Entry]:
        """Return all entries of a kind that has few."""
        return [row.entry for row in self._rows("WHERE kind = ?", kind)]

    def records(self, namespace: str, terms: Sequence[str], since: float, before: Position) -> list[Row]:
        """Return a page of records, newest first. It may have some that lack a term, and tombstones."""
        table = "entries"
        source = "WHERE kind = ?"
        values = list[object]([Kind.POD])
        terms = [term for term in terms if namespace or term == CRASHED]
        if terms:
            rarest = min((_hashed(namespace, term) for term in terms), key=self._frequency)
            table = "terms"
            source = "JOIN terms USING (seq) WHERE term = ?"
            values = [rarest]
        elif namespace:
            source = "WHERE kind = ? AND namespace = ?"
            values = [Kind.POD, namespace]
        page = f"AND {table}.time >= ? AND ({table}.time, {table}.seq) < (?, ?)"
        order = f"ORDER BY {table}.time DESC, {table}.seq DESC LIMIT {PAGE}"
        return self._rows(f"{source} {page} {order}", *values, since, *before)

    def _frequency(self, term: int) -> int:
        query = "SELECT count(*) FROM (SELECT 1 FROM terms WHERE term = ? LIMIT ?)"
        return int(self._execute(query, (term, PAGE)).fetchone()[0])

    def put(self, entries: Iterable[Entry]) -> None:
        """Store the entries that are newer than their stored versions, and evict what then exceeds the budget."""
        budget = self._max_bytes - JOURNAL_BYTES
        disk = shutil.disk_usage(self._path.parent)
        if disk.free < disk.total * MIN_FREE_SHARE:
            budget = min(budget, max(self._path.stat().st_size, MIN_BYTES))
        for entry in entries:
            self._insert(entry)
        while self._used_bytes() > budget and self._evict():
            pass

    def add_origins(self, origins: Sequence[Entry]) -> None:
        """Store the origins whose keys are new. Call `put` afterwards, which keeps the budget."""
        # Every new pod has one, and this thread competes with the server for the GIL after each statement.
        for start in range(0, len(origins), ROWS_AT_ONCE):
            rows = [(*entry[:-1], orjson.dumps(entry.data)) for entry in origins[start : start + ROWS_AT_ONCE]]
            placeholders = ", ".join([ROW] * len(rows))
            self._execute(f"INSERT OR IGNORE INTO entries VALUES {placeholders}", [*chain(*rows)])  # noqa: S608

    def _insert(self, entry: Entry) -> None:
        by_key = "SELECT seq, version FROM entries WHERE kind = ? AND uid = ? AND part = ?"
        if entry.version:  # version 0 replaces nothing
            for seq, version in self._execute(by_key, (entry.kind, entry.uid, entry.part)).fetchall():
                if version >= entry.version:
                    return
                self._delete(self._rows("WHERE seq = ?", seq))
        values = (*entry[:-1], orjson.dumps(entry.data))
        added = self._execute(f"INSERT OR IGNORE INTO entries VALUES {ROW}", values)  # noqa: S608 - a constant
        terms = _index_rows(added.lastrowid or 0, entry) if added.rowcount else []
        if terms:
            self._connection.executemany("INSERT OR IGNORE INTO terms VALUES (?, ?, ?)", terms)

    def _delete(self, rows: Iterable[Row]) -> None:
        for seq, entry in rows:
            self._execute("DELETE FROM entries WHERE seq = ?", (seq,))
            by_key = "DELETE FROM terms WHERE term = ? AND time = ? AND seq = ?"
            self._connection.executemany(by_key, _index_rows(seq, entry))

    def _used_bytes(self) -> int:
        query = "SELECT (page_count - freelist_count) * page_size FROM "
        return int(self._execute(query + "pragma_page_count, pragma_freelist_count, pragma_page_size").fetchone()[0])

    def _evict(self) -> bool:
        """Remove the oldest entries of the namespace that uses most. Return False if there are none."""
        (namespace,) = self._execute("SELECT namespace FROM sizes ORDER BY bytes DESC LIMIT 1").fetchone() or ("",)
        for kind in (Kind.POD, Kind.MEASUREMENT, Kind.ORIGIN):
            oldest = "WHERE kind = ? AND namespace = ? ORDER BY time LIMIT ?"
            rows = self._rows(oldest, kind, namespace, EVICTED_AT_ONCE)
            if rows:
                self._delete(rows)
                if kind == Kind.POD:
                    self.remove(Kind.MEASUREMENT, [row.entry.uid for row in rows])
                    time = rows[-1].entry.time
                    self._insert(Entry(Kind.GAP, namespace, "", time, namespace, time, {}))
                return True
        return False

    def remove(self, kind: Kind, uids: Iterable[str]) -> None:
        """Remove the entries of some objects from this server."""
        for uid in uids:
            self._delete(self._rows("WHERE uid = ? AND kind = ?", uid, kind))

    def oldest_time(self) -> float | None:
        """Return the time of the oldest record."""
        time: float | None = self._execute("SELECT min(time) FROM entries WHERE kind = ?", (Kind.POD,)).fetchone()[0]
        return time

    def expire(self, before: float) -> bool:
        """Remove a page of old entries, and return whether there were any. Origins have no maximum age."""
        kinds = Kind.POD, Kind.MEASUREMENT, Kind.GAP
        rows = self._rows("WHERE kind IN (?, ?, ?) AND time < ? LIMIT ?", *kinds, before, PAGE)
        self._delete(rows)
        return bool(rows)

    def cursors(self) -> dict[str, int]:
        """Return how far this server has copied each other database."""
        return dict(self._execute("SELECT database, seq FROM cursors"))

    def changes(self, cursors: dict[str, int]) -> Obj:
        """Return a page of the entries that another server has not copied yet."""
        # A file that was replaced gets a new name, so the others start again at 0.
        self._execute("INSERT OR IGNORE INTO identity VALUES (1, ?)", (uuid.uuid4().hex,))
        (name,) = self._execute("SELECT name FROM identity").fetchone()
        rows = self._rows("WHERE seq > ? ORDER BY seq LIMIT ?", cursors.get(name, 0), PAGE)
        return {"database": name, "seq": rows[-1].seq if rows else 0, "entries": [tuple(row.entry) for row in rows]}

    def merge(self, changes: Obj) -> None:
        """Store another server's `changes`."""
        self.put(map(Entry._make, changes["entries"]))
        self._execute("INSERT OR REPLACE INTO cursors VALUES (?, ?)", (changes["database"], changes["seq"]))
