"""The database as a file: create it atomically, reject one that is damaged or too new, and lock it for writing."""

import fcntl
import os
import sqlite3
import time
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path

from windlass.errors import CorruptStoreError, StoreUnavailableError, UnusableStoreError
from windlass.files import sync_directory
from windlass.store.backup.local_files import restore_command
from windlass.store.encryption import KEY_FILE
from windlass.store.sqlite import database
from windlass.store.sqlite.encryption import load_key, mark_encrypted
from windlass.store.sqlite.layout import convert_layout
from windlass.store.sqlite.spare_files import SpareFiles

FILE_NAME = "state.db"
SUFFIXES = ("-wal", "-shm", "-journal", "")
"""The suffixes of a database's files."""
TABLES = frozenset({"objects", "changes", "compaction"})
LOCK_RETRY_SECONDS = 0.001


@contextmanager
def write_lock(path: Path) -> Iterator[None]:
    """Exclude other processes' commits and checkpoints. Blocks. Raises OSError, TimeoutError among them.

    SQLite's own locks let a checkpoint overlap another connection's commit. Before 3.51.3 that can lose committed pages
    (https://sqlite.org/wal.html, "The WAL-Reset Bug"). Automatic checkpoints run inside COMMIT, so this lock covers
    them.
    """
    descriptor = os.open(path.with_name(f".{path.name}.lock"), os.O_RDONLY | os.O_CREAT, 0o600)
    try:
        deadline = time.monotonic() + database.BUSY_TIMEOUT_MS / 1000
        while True:
            try:
                fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
                break
            except BlockingIOError:
                if time.monotonic() > deadline:
                    raise TimeoutError("another process holds the write lock") from None
                time.sleep(LOCK_RETRY_SECONDS)
        yield
    finally:
        os.close(descriptor)


def open_database(path: Path, *, verify: bool, convert: bool = False) -> sqlite3.Connection:
    """Open the file, or create it if there is no trace of it. Raises StoreUnavailableError.

    `verify` reads every page. `convert` gives a stored file the layout of a new one.
    """
    try:
        path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
        with write_lock(path):
            _create_unless_present(path)
            with SpareFiles(path).reused():
                connection = database.connect(path)
        try:
            _check(connection, path, verify=verify)
            if convert:
                convert_layout(connection, path)
        except BaseException:
            connection.close()
            raise
    except (sqlite3.Error, OSError) as error:
        raise describe_failure(path, "open", error) from error
    return connection


def describe_failure(path: Path, action: str, error: sqlite3.Error | OSError) -> StoreUnavailableError:
    """Return the store's error for one of SQLite or of the file system."""
    # The low byte of an extended result code is the primary code.
    if getattr(error, "sqlite_errorcode", 0) & 0xFF in (sqlite3.SQLITE_CORRUPT, sqlite3.SQLITE_NOTADB):
        return _corrupt(path, f"is corrupt ({error})")
    return StoreUnavailableError(f"SQLite could not {action} {path}: {error}")


def check_present(path: Path, inode: int) -> None:
    """Raise StoreUnavailableError if the open file has lost its name."""
    try:
        replaced = path.stat().st_ino != inode
    except OSError as error:
        raise StoreUnavailableError(f"{path} is no longer accessible: {error.strerror}") from error
    if replaced:
        raise StoreUnavailableError(f"{path} was replaced while it was open; restart the API server")


def move_aside(path: Path, label: str) -> Path:
    """Rename a database that no process has open, with its log, and return its new path."""
    path = path.resolve()
    target = path.with_name(f"{path.name}.{label}")
    for suffix in SUFFIXES:
        part = Path(f"{path}{suffix}")
        if part.exists():
            part.rename(f"{target}{suffix}")
    SpareFiles(path).remove()
    return target


def _create_unless_present(path: Path) -> None:
    """Creation is atomic, so an empty file is always damaged. SQLite would treat it as new and delete the log."""
    if path.exists():
        if path.stat().st_size == 0:
            raise _corrupt(path, "is empty (0 bytes)")
        return
    if Path(f"{path}-wal").exists():
        raise _corrupt(path, "is missing, although its write-ahead log exists")
    target = path.resolve()  # it may be a symbolic link to another disk
    temporary = target.with_name(f".{target.name}.new")
    for suffix in SUFFIXES:
        Path(f"{temporary}{suffix}").unlink(missing_ok=True)
    cipher = load_key(path.with_name(KEY_FILE))
    temporary.touch(0o600)
    with closing(sqlite3.connect(temporary, isolation_level=None)) as connection:
        database.initialize(connection)
        mark_encrypted(connection, cipher)
        connection.execute("PRAGMA journal_mode = WAL")
    temporary.rename(target)
    sync_directory(target.parent)


def _check(connection: sqlite3.Connection, path: Path, *, verify: bool) -> None:
    version = database.format_version(connection)
    if version > database.FORMAT_VERSION:
        raise UnusableStoreError(
            f"{path} has format version {version}, but this release of Windlass reads only up to version "
            f"{database.FORMAT_VERSION}. Upgrade Windlass, or move the file away and restore a backup from this release"
        )
    if missing := TABLES - {name for (name,) in connection.execute("SELECT name FROM sqlite_master")}:
        raise _corrupt(path, f"lacks the tables {', '.join(sorted(missing))}")
    if verify:
        with closing(connection.execute("PRAGMA quick_check(1)")) as rows:
            (result,) = rows.fetchone()
        if result != "ok":
            raise _corrupt(path, f"is corrupt ({result.splitlines()[-1]})")


def _corrupt(path: Path, problem: str) -> CorruptStoreError:
    advice = f"Restore a backup with `{restore_command(path.parent)}`, which keeps the damaged file under another name"
    return CorruptStoreError(f"{path} {problem}. {advice}")
