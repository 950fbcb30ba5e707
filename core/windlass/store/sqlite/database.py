"""The database file: schema, and every statement that the store runs. Synchronous; called from the store's threads."""

import errno
import sqlite3
from contextlib import closing
from pathlib import Path
from typing import NamedTuple

from windlass.store import pages
from windlass.store.interface import Change, ChangeType, Stored

FORMAT_VERSION = 2
"""That of a file with encrypted Secrets. Any other has version 1."""
OBJECTS = """
CREATE TABLE objects (
    key TEXT PRIMARY KEY NOT NULL, revision INTEGER NOT NULL, create_revision INTEGER NOT NULL, value BLOB NOT NULL
);
"""
"""WITHOUT ROWID would need large pages: a search reads the overflow pages of every row that it compares. The value is
last, so that the revisions are read without them too."""
HISTORY = """
CREATE TABLE changes (
    revision INTEGER PRIMARY KEY AUTOINCREMENT, type TEXT NOT NULL, key TEXT NOT NULL, value BLOB NOT NULL,
    create_revision INTEGER NOT NULL
);
CREATE TABLE compaction (id INTEGER PRIMARY KEY CHECK (id = 1), revision INTEGER NOT NULL);
INSERT INTO compaction VALUES (1, 0);
"""
BUSY_TIMEOUT_MS = 5000
PAGE_BYTES = 2048
"""The page size of new files. Even the renewal of a Lease writes three whole pages. Smaller ones cost more CPU time."""
AUTOMATIC_CHECKPOINT_BYTES = 16 << 20
KEPT_WAL_BYTES = 16 << 20
"""A WAL that has grown beyond this is truncated when it begins again."""
STATEMENTS = 160
"""The number of cached prepared statements: inserts of 1 to 64 rows into two tables, and the few others."""
LAST = "\U0010ffff"
"""The highest code point. Appended to a prefix, it is the upper bound of the keys with that prefix."""
_SELECT = "SELECT key, CAST(value AS BLOB), revision, create_revision FROM objects"
"""A value that was edited with the `sqlite3` command is text."""
_PAGE = _SELECT + " WHERE key {} ? AND key < ? ORDER BY key LIMIT ?"
PAGE_FROM = _PAGE.format(">=")
PAGE_AFTER = _PAGE.format(">")
_CHANGES = (
    "SELECT type, key, value, revision, create_revision FROM changes WHERE revision > ? ORDER BY revision LIMIT ?"
)
_SIZES = """
SELECT page_size, page_size * page_count, page_size * freelist_count \
FROM pragma_page_size, pragma_page_count, pragma_freelist_count
"""
_NO_SPACE = (sqlite3.SQLITE_FULL, sqlite3.SQLITE_IOERR_SHMSIZE, sqlite3.SQLITE_IOERR_WRITE)
"""The second is that of the WAL's index, and the third that of a quota."""


class Sizes(NamedTuple):
    """The size of a database, of which `free_bytes` are in unused pages."""

    page_bytes: int
    total_bytes: int
    free_bytes: int

    @property
    def used_bytes(self) -> int:
        """The size without the unused pages."""
        return self.total_bytes - self.free_bytes


def initialize(connection: sqlite3.Connection) -> None:
    """Give an empty file the schema."""
    connection.executescript(f"PRAGMA page_size = {PAGE_BYTES}; BEGIN; {OBJECTS} {HISTORY} COMMIT")


def connect(path: Path) -> sqlite3.Connection:
    """Open an existing file, with full durability."""
    # Only SQLite may open the file: closing any descriptor of it drops all locks of this process, and the next process
    # to exit would remove the log that we still write ("How To Corrupt An SQLite Database File", 2.2).
    connection = sqlite3.connect(
        f"{path.absolute().as_uri()}?mode=rw",
        uri=True,
        timeout=BUSY_TIMEOUT_MS / 1000,
        isolation_level=None,
        check_same_thread=False,
        cached_statements=STATEMENTS,
    )
    try:
        connection.execute("PRAGMA journal_mode = WAL")  # a copy from VACUUM INTO or .dump has another mode
        connection.execute("PRAGMA synchronous = FULL")
        # Some builds overwrite every page that becomes free, which writes each change again when it is compacted.
        connection.execute("PRAGMA secure_delete = FAST")
        (page_bytes,) = connection.execute("PRAGMA page_size").fetchone()
        connection.execute(f"PRAGMA wal_autocheckpoint = {AUTOMATIC_CHECKPOINT_BYTES // page_bytes}")
        connection.execute(f"PRAGMA journal_size_limit = {KEPT_WAL_BYTES}")
        # Otherwise a statement of many rows creates a file for its undo log.
        connection.execute("PRAGMA temp_store = MEMORY")
    except sqlite3.Error:
        connection.close()
        raise
    return connection


def sizes(connection: sqlite3.Connection) -> Sizes:
    """Return the size of the database, with what the open transaction has changed."""
    return Sizes(*connection.execute(_SIZES).fetchone())


def lacks_space(error: sqlite3.Error | OSError) -> bool:
    """Return whether a full disk may be the cause of an error."""
    if isinstance(error, OSError):
        return error.errno in (errno.ENOSPC, errno.EDQUOT)
    return getattr(error, "sqlite_errorcode", 0) in _NO_SPACE


def format_version(connection: sqlite3.Connection) -> int:
    """Return the file's format version. A file without one has version 1."""
    return int(connection.execute("PRAGMA user_version").fetchone()[0]) or 1


def last_revision(connection: sqlite3.Connection) -> int:
    """Return the newest revision, also when its change has been compacted away."""
    row = connection.execute("SELECT seq FROM sqlite_sequence WHERE name = 'changes'").fetchone()
    return int(row[0]) if row else 0


def compacted_revision(connection: sqlite3.Connection) -> int:
    """Return the newest revision whose change was compacted."""
    return int(connection.execute("SELECT revision FROM compaction").fetchone()[0])


def read_one(connection: sqlite3.Connection, key: str) -> Stored | None:
    """Read a key."""
    row = connection.execute(_SELECT + " WHERE key = ?", (key,)).fetchone()
    return Stored(*row) if row else None


def read_page(connection: sqlite3.Connection, prefix: str, after: str, limit: int) -> tuple[list[Stored], int, bool]:
    """Read the keys with a prefix in order, and the store's revision, from one snapshot."""
    connection.execute("BEGIN")
    try:
        # One lower bound: given two, SQLite seeks to the first and walks to the second, which makes paging quadratic.
        beyond = PAGE_AFTER if after >= prefix else PAGE_FROM
        parameters = (max(prefix, after), prefix + LAST, limit + 1 if limit else -1)
        items: list[Stored] = []
        size_bytes = 0
        more = False
        with closing(connection.execute(beyond, parameters)) as rows:
            for row in rows:
                more = bool(limit) and (len(items) >= limit or size_bytes >= pages.PAGE_BYTES)
                if more:
                    break
                items.append(Stored(*row))
                size_bytes += len(row[1])
        revision = last_revision(connection)
    finally:
        connection.execute("COMMIT")
    return items, revision, more


def read_history(connection: sqlite3.Connection, since: int, limit: int, limit_bytes: int) -> tuple[list[Change], int]:
    """Read changes after a revision until one of the limits is reached.

    Also return the newest compacted revision, or 0 if the changes continue `since` without a gap.
    """
    changes: list[Change] = []
    with closing(connection.execute(_CHANGES, (since, limit))) as rows:
        for kind, key, value, revision, created in rows:
            changes.append(Change(ChangeType(kind), key, value, revision, created or revision))
            limit_bytes -= len(value)
            if limit_bytes <= 0:
                break
    if changes and changes[0].revision == since + 1:
        return changes, 0
    return changes, compacted_revision(connection)
