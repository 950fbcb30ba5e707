"""The archive's SQLite file.

SQLite commits a piece of a log together with its cursor, packs small logs into shared pages, and finds one pod among
any number without an index in memory. A commit survives a killed agent. A power failure may undo the last ones.
"""

import sqlite3
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from windlass.logs import get_logger
from windlass_history.sqlite_file import SqliteFile, is_corruption

VERSION = 1
PAGE_BYTES = 4096
SCHEMA = """
CREATE TABLE pods (uid TEXT PRIMARY KEY, namespace TEXT, usage TEXT, is_deleted INT DEFAULT 0) WITHOUT ROWID;
CREATE INDEX present_pods ON pods (uid) WHERE NOT is_deleted;
CREATE TABLE runs (
    id INTEGER PRIMARY KEY AUTOINCREMENT, uid TEXT, container TEXT, container_id TEXT, attempt INT,
    cursor TEXT DEFAULT '', newest TEXT DEFAULT '', is_complete INT DEFAULT 0, removed_until TEXT, removed_why TEXT
);
CREATE INDEX runs_by_pod ON runs (uid, container);
CREATE TABLE chunks (
    id INTEGER PRIMARY KEY AUTOINCREMENT, uid TEXT, namespace TEXT, run INT, written REAL, cost INT,
    format TEXT, newest TEXT, gap TEXT, data BLOB
);
CREATE INDEX chunks_by_pod ON chunks (uid, run);
CREATE INDEX chunks_by_namespace ON chunks (namespace);
CREATE TABLE shares (namespace TEXT PRIMARY KEY, cost INT) WITHOUT ROWID;
CREATE TRIGGER added AFTER INSERT ON chunks BEGIN
    INSERT INTO shares VALUES (new.namespace, new.cost) ON CONFLICT (namespace) DO UPDATE SET cost = cost + new.cost;
END;
CREATE TRIGGER removed AFTER DELETE ON chunks BEGIN
    UPDATE shares SET cost = cost - old.cost WHERE namespace = old.namespace;
    DELETE FROM shares WHERE namespace = old.namespace AND cost = 0;
END;
CREATE TABLE outbox (id INTEGER PRIMARY KEY AUTOINCREMENT, uid TEXT UNIQUE, measurement BLOB);
CREATE TABLE clock (id INTEGER PRIMARY KEY, elapsed REAL, wall REAL);
-- An id that a thread still has from a discarded file must not name another pod's row.
INSERT INTO sqlite_sequence
    SELECT name, abs(random() >> 20) FROM sqlite_master WHERE name IN ('runs', 'chunks', 'outbox');
"""
log = get_logger(__name__)


class Database(SqliteFile):
    """A node's archive. Its write-ahead log is reused after `wal_bytes`."""

    def __init__(self, directory: Path, wal_bytes: int) -> None:
        super().__init__(directory / "archive.db")
        self.failure = ""
        """Why a use has failed. Its reader clears it."""
        self._wal_bytes = wal_bytes

    @contextmanager
    def use(self) -> Iterator[sqlite3.Connection]:
        """Yield the connection, and commit afterwards. Blocks. Raises OSError. A corrupt file is discarded."""
        with self._lock:
            try:
                with self._connected() as connection:
                    yield connection
            except OSError as error:
                self.failure = str(error)
                raise
            except sqlite3.Error as error:
                self.failure = f"{self.path}: {error}"
                if is_corruption(error):
                    self.discard(str(error))
                raise OSError(f"{self.path}: {error}") from error

    def _open(self) -> sqlite3.Connection:
        self.path.parent.mkdir(0o700, parents=True, exist_ok=True)
        with self._opening(cached_statements=32) as connection:
            connection.row_factory = sqlite3.Row
            connection.execute("PRAGMA locking_mode = EXCLUSIVE")
            version = connection.execute("PRAGMA user_version").fetchone()[0]
            if version > VERSION:
                raise OSError(f"{self.path} was written by a newer release; upgrade this node, or delete the file")
            if version == 0:
                connection.executescript(f"PRAGMA page_size = {PAGE_BYTES}; PRAGMA auto_vacuum = INCREMENTAL")
            connection.executescript(f"""
                PRAGMA journal_mode = WAL; PRAGMA synchronous = NORMAL; PRAGMA secure_delete = FAST;
                PRAGMA cache_size = 48; PRAGMA wal_autocheckpoint = {self._wal_bytes // PAGE_BYTES};
                PRAGMA journal_size_limit = {self._wal_bytes}""")
            if version == 0:
                connection.executescript(f"BEGIN; {SCHEMA} PRAGMA user_version = {VERSION}; COMMIT")
        return connection

    def discard(self, why: str) -> None:
        """Delete the file."""
        with self._lock:
            log.warning("log_archive_discarded", path=str(self.path), reason=why)
            self.close()
            for suffix in ("-wal", ""):
                Path(f"{self.path}{suffix}").unlink(missing_ok=True)
