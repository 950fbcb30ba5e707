"""Opens one control plane's SQLite file, format version 1, and runs its transactions. The server's workers share it."""

import asyncio
import sqlite3
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Concatenate

from windlass import UnavailableError
from windlass_history.server.tables import Tables
from windlass_history.sqlite_file import SqliteFile, is_corruption

FORMAT = 1
HUNG_SECONDS = 120
OPENING_BYTES = 256 << 10
SCHEMA = f"""
PRAGMA auto_vacuum = FULL;
PRAGMA journal_mode = WAL;
BEGIN IMMEDIATE;
CREATE TABLE IF NOT EXISTS entries (
    seq INTEGER PRIMARY KEY AUTOINCREMENT, kind, uid, part, version, namespace, time, data, UNIQUE (uid, kind, part)
);
CREATE INDEX IF NOT EXISTS by_time ON entries (kind, time);
CREATE INDEX IF NOT EXISTS by_namespace ON entries (kind, namespace, time);
CREATE TABLE IF NOT EXISTS terms (term, time, seq, PRIMARY KEY (term, time, seq)) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS sizes (namespace PRIMARY KEY, bytes) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS cursors (database PRIMARY KEY, seq) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS identity (one INTEGER PRIMARY KEY, name);
CREATE TRIGGER IF NOT EXISTS grow AFTER INSERT ON entries WHEN new.kind != 'gap' BEGIN
    INSERT INTO sizes VALUES (new.namespace, length(new.data))
    ON CONFLICT (namespace) DO UPDATE SET bytes = bytes + excluded.bytes;
END;
CREATE TRIGGER IF NOT EXISTS shrink AFTER DELETE ON entries WHEN old.kind != 'gap' BEGIN
    UPDATE sizes SET bytes = bytes - length(old.data) WHERE namespace = old.namespace;
    DELETE FROM sizes WHERE namespace = old.namespace AND bytes = 0;
END;
PRAGMA user_version = {FORMAT};
COMMIT;
"""  # noqa: S608 - a constant
SETTINGS = """
PRAGMA synchronous = FULL;
PRAGMA secure_delete = ON;
PRAGMA cache_size = -256;
PRAGMA wal_autocheckpoint = 128;
PRAGMA journal_size_limit = 524288;
"""


class Database(SqliteFile):
    """Runs transactions in a thread. The first one creates the file."""

    def __init__(self, path: Path, max_bytes: int) -> None:
        super().__init__(path)
        self._max_bytes = max_bytes
        self._turn = asyncio.Lock()
        """Keeps callers that wait for a slow disk out of the server's thread pool."""
        self._failure = ""
        self._busy_since: float | None = None

    @property
    def problem(self) -> str:
        """Why the file cannot be written, or ''. Only a write ends a failure, because a full disk can be read."""
        since = self._busy_since
        if since is not None and time.monotonic() - since >= HUNG_SECONDS:
            return f"the history in {self.path} has not responded for {HUNG_SECONDS} s; check the control plane's disk"
        return self._failure

    async def try_writing(self) -> None:
        """Write to the file without changing its contents. Raises UnavailableError."""
        async with self._turn:
            await asyncio.to_thread(self._rewrite_header)

    async def run[**P, T](self, work: Callable[Concatenate[Tables, P], T], *args: P.args, **kwargs: P.kwargs) -> T:
        """Call `work` in a transaction, which is on disk when this returns. Raises UnavailableError."""
        async with self._turn:
            return await asyncio.to_thread(self._transact, lambda tables: work(tables, *args, **kwargs))

    async def purge_journal(self) -> None:
        """Overwrite the copies of erased records that the file and its write-ahead log still have."""
        async with self._turn:
            await asyncio.to_thread(self._checkpoint)

    def _checkpoint(self) -> None:
        with self._opened() as connection:
            connection.execute("PRAGMA wal_checkpoint(TRUNCATE)")

    def _rewrite_header(self) -> None:
        with self._opened() as connection:
            connection.execute(f"PRAGMA user_version = {FORMAT}")
            self._failure = ""

    def _transact[T](self, work: Callable[[Tables], T]) -> T:
        with self._opened() as connection, connection:
            connection.execute("BEGIN IMMEDIATE")
            return work(Tables(connection, self.path, self._max_bytes))

    @contextmanager
    def _opened(self) -> Iterator[sqlite3.Connection]:
        try:
            with self._lock:
                self._busy_since = time.monotonic()
                try:
                    connection = self._connected()
                    changes = connection.total_changes
                    yield connection
                    if connection.total_changes != changes:
                        self._failure = ""
                finally:
                    self._busy_since = None
        except UnavailableError as error:
            self._failure = error.message
            raise
        except (sqlite3.Error, OSError) as error:
            is_damaged = is_corruption(error)
            if is_damaged:  # on a full disk it stays open, because opening needs space and reading does not
                self.close()
            fix = "move its directory away to start a new one" if is_damaged else "check the control plane's disk"
            message = f"the history in {self.path} cannot be used: {error}; {fix}"
            self._failure = message
            raise UnavailableError(message) from error

    def _open(self) -> sqlite3.Connection:
        self.path.parent.mkdir(mode=0o700, exist_ok=True)
        self._check_space()
        with self._opening(isolation_level=None) as connection:
            (version,) = connection.execute("PRAGMA user_version").fetchone()
            if version > FORMAT:
                raise UnavailableError(f"the history in {self.path} has the format {version}; upgrade Windlass")
            connection.executescript(SETTINGS if version else SETTINGS + SCHEMA)
        return connection

    def _check_space(self) -> None:
        """Raise OSError on a full disk, where SQLite's mapped index could kill the API server with SIGBUS."""
        with tempfile.TemporaryFile(dir=self.path.parent) as probe:
            probe.write(bytes(OPENING_BYTES))
