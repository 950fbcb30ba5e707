"""Stores logs within a budget and an age. Every method blocks, and raises OSError.

A run is one attempt of a container, and its log is a sequence of compressed chunks. The chunk is the unit of eviction:
the oldest one of the namespace that uses most goes first. A deleted pod gets a last, empty chunk without a run, and its
rows are removed with that. So a pod without output counts for its namespace too.
"""

import os
import sqlite3
import zlib
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

from windlass.clock import Clock, gaps_of, seconds_in_gaps
from windlass.plugin.interfaces.runtime import ContainerStatus
from windlass_history.node.database import PAGE_BYTES, Database
from windlass_history.node.entries import newest_stamp
from windlass_hostlib.workers import PodContainers

KIB = 1 << 10
MIB = 1 << 20
ROW_BYTES = 512
"""What a chunk costs in addition to its data, for its rows and index entries."""
MARGIN_BYTES = 256 * MIB
"""The distance from the eviction threshold, or 1% of the disk if that is less."""
KEPT_RUNS = 10
"""Older runs of a container are forgotten once they have no chunks."""
OVER_BUDGET = "to stay within max_log_bytes"
DISK_LOW = "because the node's disk was nearly full"
TOO_OLD = "after max_log_days"
ERASED = "by an administrator"


@dataclass(frozen=True, slots=True)
class Piece:
    """Whole entries of a log, and the position after them. With `follows_gap`, earlier ones may have been lost."""

    format: str
    data: bytes
    cursor: str
    follows_gap: bool = False


class _ClockReading(NamedTuple):
    """The archive's own time, with both clocks at that moment. All are in seconds."""

    elapsed: float
    wall: float
    monotonic: float


class Archive:
    """The logs of one node. `floor_bytes` is the free space below which the agent evicts pods."""

    def __init__(self, directory: Path, clock: Clock, max_bytes: int, max_days: int) -> None:
        self.max_bytes = max_bytes
        self.chunk_bytes = min(max(max_bytes // 32, 16 * KIB), 256 * KIB)
        self.floor_bytes = 0
        self.freed_bytes = 0
        self.database = Database(directory, wal_bytes=4 * self.chunk_bytes)
        self._reserve = 6 * self.chunk_bytes + 128 * KIB  # the write-ahead log, and the commit that overfills it
        self._clock = clock
        self._max_age = max_days * 86400
        self._reading: _ClockReading | None = None

    def run_of(self, pod: PodContainers, container: ContainerStatus) -> sqlite3.Row:
        """Return a container's run, which is added if it is new."""
        key = pod.uid, container.name, container.id, container.attempt
        query = "SELECT * FROM runs WHERE (uid, container, container_id, attempt) = (?, ?, ?, ?)"
        with self.database.use() as db:
            if not db.execute(query, key).fetchone():
                db.execute("INSERT OR IGNORE INTO pods (uid, namespace) VALUES (?, ?)", (pod.uid, pod.namespace))
                db.execute("INSERT INTO runs (uid, container, container_id, attempt) VALUES (?, ?, ?, ?)", key)
                # The newest run whose lines were removed stays, so that a reader can still report why.
                db.execute(
                    """DELETE FROM runs WHERE uid = ?1 AND container = ?2 AND attempt < ?3
                    AND NOT EXISTS (SELECT 1 FROM chunks WHERE uid = ?1 AND run = runs.id)
                    AND id IS NOT
                        (SELECT max(id) FROM runs WHERE uid = ?1 AND container = ?2 AND removed_why NOTNULL)""",
                    (pod.uid, container.name, container.attempt - KEPT_RUNS),
                )
            run: sqlite3.Row = db.execute(query, key).fetchone()
            return run

    def append(self, run: int, cursor: str, piece: Piece) -> bool:
        """Add a piece and move the run's cursor, in one commit. Return False if it is no longer at `cursor`."""
        data = zlib.compress(piece.data, 1)
        newest = newest_stamp(piece.format, piece.data)
        with self.database.use() as db:
            why = self._evict_for(db, len(data) + 2 * PAGE_BYTES)
            if why:
                raise OSError(f"they were not stored {why}")
            row = db.execute("SELECT * FROM runs JOIN pods USING (uid) WHERE id = ?", (run,)).fetchone()
            if row is None or row["cursor"] != cursor:
                return False
            gap = row["newest"] if piece.follows_gap else None
            values = row["uid"], row["namespace"], run, self._elapsed(db), len(data) + ROW_BYTES, piece.format
            db.execute("INSERT INTO chunks VALUES (NULL, ?, ?, ?, ?, ?, ?, ?, ?, ?)", (*values, newest, gap, data))
            db.execute("UPDATE runs SET cursor = ?, newest = ? WHERE id = ?", (piece.cursor, newest, run))
            return True

    def complete(self, run: int) -> None:
        """Record that all of an exited container's log was copied."""
        with self.database.use() as db:
            db.execute("UPDATE runs SET is_complete = 1 WHERE id = ?", (run,))

    def mark_deleted(self, uid: str, namespace: str) -> None:
        """Let a pod's rows be evicted, after its logs."""
        with self.database.use() as db:
            db.execute("INSERT OR IGNORE INTO pods (uid, namespace) VALUES (?, ?)", (uid, namespace))
            db.execute("UPDATE pods SET is_deleted = 1 WHERE uid = ?", (uid,))
            db.execute("DELETE FROM chunks WHERE uid = ? AND run ISNULL", (uid,))
            values = uid, namespace, self._elapsed(db), 2 * ROW_BYTES
            db.execute("INSERT INTO chunks (uid, namespace, written, cost) VALUES (?, ?, ?, ?)", values)
            self._evict_for(db, 0)

    def rows(self, query: str, *values: object) -> list[sqlite3.Row]:
        """Return the result of a query. There is none before the first write."""
        if not self.database.path.exists():
            return []
        with self.database.use() as db:
            return db.execute(query, values).fetchall()

    def erase(self, uids: Iterable[str]) -> None:
        """Remove pods' logs, also from the file's free pages. The cursors of pods that still exist are kept."""
        chunks = [row for uid in uids for row in self.rows("SELECT id FROM chunks WHERE uid = ? ORDER BY id", uid)]
        if chunks:
            with self.database.use() as db:
                for chunk in chunks:
                    self._remove(db, chunk["id"], ERASED)
                self._shrink(db)

    def trim(self) -> None:
        """Remove what is too old, or does not fit. If a full disk prevents that, remove everything."""
        if not self.database.path.exists():
            return
        try:
            with self.database.use() as db:
                limit = self._elapsed(db) - self._max_age
                expired = False
                while row := db.execute("SELECT id, written FROM chunks LIMIT 1").fetchone():
                    if row["written"] >= limit:
                        break
                    self._remove(db, row["id"], TOO_OLD)
                    expired = True
                self._evict_for(db, 0)
                if expired or _size(db, "page_count") > self._limit(db)[0]:
                    self._shrink(db)
        except OSError as error:
            if getattr(error.__cause__, "sqlite_errorcode", 0) != sqlite3.SQLITE_FULL:
                raise
            self.freed_bytes += self.database.path.stat().st_size
            self.database.discard("the disk is full")

    def _limit(self, db: sqlite3.Connection) -> tuple[int, str]:
        """Return how large the file may be, and why."""
        disk = os.statvfs(self.database.path)
        margin = min(MARGIN_BYTES, disk.f_blocks * disk.f_frsize // 100)
        available = _size(db, "page_count") + disk.f_bavail * disk.f_frsize - self.floor_bytes - margin
        return min((self.max_bytes - self._reserve, OVER_BUDGET), (available, DISK_LOW))

    def _evict_for(self, db: sqlite3.Connection, wanted: int) -> str:
        """Evict chunks until `wanted` bytes fit. Return '', or why they do not."""
        limit, why = self._limit(db)
        while _size(db, "page_count") - _size(db, "freelist_count") + wanted > limit:
            largest = "SELECT namespace FROM shares ORDER BY cost DESC LIMIT 1"
            oldest = db.execute(f"SELECT min(id) FROM chunks WHERE namespace = ({largest})").fetchone()[0]  # noqa: S608
            if oldest is None:
                return why
            self._remove(db, oldest, why)
        return ""

    def _remove(self, db: sqlite3.Connection, chunk: int, why: str) -> None:
        """Remove a chunk, in a commit of its own, so that the write-ahead log stays small."""
        for uid, run, newest in db.execute("SELECT uid, run, newest FROM chunks WHERE id = ?", (chunk,)).fetchall():
            db.execute("DELETE FROM chunks WHERE id = ?", (chunk,))
            db.execute("UPDATE runs SET removed_until = ?, removed_why = ? WHERE id = ?", (newest, why, run))
            if run is None:  # the last chunk of a deleted pod
                for table in ("chunks", "runs", "pods"):
                    db.execute(f"DELETE FROM {table} WHERE uid = ?", (uid,))  # noqa: S608
        db.commit()

    def _shrink(self, db: sqlite3.Connection) -> None:
        """Return the free pages to the file system."""
        free = _size(db, "freelist_count")
        if free:
            self.freed_bytes += free
            for _ in range(0, free, self.chunk_bytes):
                db.executescript(f"PRAGMA incremental_vacuum({self.chunk_bytes // PAGE_BYTES + 1})")
        db.executescript("PRAGMA wal_checkpoint(TRUNCATE)")

    def _elapsed(self, db: sqlite3.Connection) -> float:
        """Return the archive's own time in seconds, by which chunks age.

        It follows the monotonic clock. The wall clock only adds the time for which the node was off, without the gaps,
        and at most a quarter of the maximum age at once. So a wrong clock neither erases logs nor keeps them for ever.
        """
        wall = self._clock.now().timestamp()
        monotonic = self._clock.monotonic()
        saved = db.execute("SELECT elapsed, wall FROM clock").fetchone()
        if self._reading:
            last = self._reading
        elif saved:
            last = _ClockReading(saved["elapsed"], saved["wall"], monotonic)
        else:
            last = _ClockReading(0.0, wall, monotonic)
        skipped = seconds_in_gaps(gaps_of(self._clock), last.wall)
        by_wall = min(wall - last.wall - skipped, self._max_age / 4)
        by_monotonic = monotonic - last.monotonic
        elapsed = last.elapsed + max(by_wall, by_monotonic)
        self._reading = _ClockReading(elapsed, wall, monotonic)
        if saved is None or abs(elapsed - saved["elapsed"]) + abs(wall - saved["wall"]) > self._max_age / 4:
            db.execute("INSERT OR REPLACE INTO clock VALUES (0, ?, ?)", (elapsed, wall))
        return float(elapsed)


def _size(db: sqlite3.Connection, pages: str) -> int:
    return int(db.execute(f"PRAGMA {pages}").fetchone()[0]) * PAGE_BYTES
