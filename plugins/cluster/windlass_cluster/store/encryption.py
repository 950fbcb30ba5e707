"""Encrypt or decrypt the Secrets of an existing SQLite store, and find the copies that Windlass has made of it.

An UPDATE would leave old values in unused parts of pages. So the database is changed and vacuumed in memory, and then
replaces every page of the file in one transaction. After a crash or on a full disk, SQLite rolls that back.
"""

import glob
import shlex
import sqlite3
from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from pathlib import Path

from windlass.certificates import write_private
from windlass.cli.local.datadir import DataDir
from windlass.errors import BackupError, StoreUnavailableError
from windlass.plugin.interfaces.prerequisites import Finding, Level
from windlass.store.backup import encryption as backups
from windlass.store.encryption import SECRETS, Cipher, UndecryptableError
from windlass.store.sqlite.database import FORMAT_VERSION
from windlass.store.sqlite.encryption import KEY_FILE, cipher_of, load_key, mark_encrypted
from windlass.store.sqlite.file import describe_failure, open_database

UPGRADE_BACKUPS = "before-upgrade-*.backup"
USER_VERSION = slice(60, 64)
"""Its place in the header of a SQLite file."""
_UNMARK = "DROP TRIGGER IF EXISTS encrypted; DROP TABLE IF EXISTS encryption; PRAGMA user_version = 1"


def key_in_use(data_dir: DataDir) -> Path | None:
    """Return the key file, if there is an encrypted SQLite store. Raises StoreUnavailableError, also for a bad key."""
    if not data_dir.database.exists():
        return None
    with _opened(data_dir.database, "read", verify=False) as connection:
        return data_dir.root / KEY_FILE if cipher_of(connection, data_dir.database) else None


def rewrite(database: Path, *, encrypt: bool) -> None:
    """Rewrite a file that no process has open. Raises StoreUnavailableError, and then leaves it as it was."""
    with (
        _opened(database, "rewrite", verify=True) as file,
        closing(sqlite3.connect(":memory:", isolation_level=None)) as copy,
    ):
        file.execute("PRAGMA locking_mode = EXCLUSIVE")
        # This deletes the WAL, and fails while there is another connection. The journal is emptied by the commit itself.
        file.execute("PRAGMA journal_mode = TRUNCATE")
        old, new = cipher_of(file, database), load_key(database.with_name(KEY_FILE)) if encrypt else None
        file.backup(copy)
        _convert(copy, old, new)
        copy.backup(file)
        with suppress(sqlite3.Error):  # the next process that opens the file repeats it
            file.execute("PRAGMA journal_mode = WAL")


@contextmanager
def _opened(database: Path, action: str, *, verify: bool) -> Iterator[sqlite3.Connection]:
    try:
        with closing(open_database(database, verify=verify)) as connection:
            yield connection
    except sqlite3.Error as error:
        if error.sqlite_errorcode == sqlite3.SQLITE_BUSY:
            raise StoreUnavailableError(
                f"{database} is in use; stop the API server or backup that has it open"
            ) from error
        raise describe_failure(database, action, error) from error


def _convert(copy: sqlite3.Connection, old: Cipher | None, new: Cipher | None) -> None:
    def converted(key: str, value: bytes) -> bytes:
        with suppress(UndecryptableError):  # a damaged value stays, and the API server reports it
            plain = old.decrypt(key, value) if old else value
            return new.encrypt(key, plain) if new else plain
        return value

    copy.create_function("converted", 2, converted)
    copy.execute("PRAGMA temp_store = MEMORY")
    for table in ("objects", "changes"):
        copy.execute(f"UPDATE {table} SET value = converted(key, CAST(value AS BLOB)) WHERE key GLOB '{SECRETS}*'")  # noqa: S608 - only constants
    copy.executescript(_UNMARK)
    if new:
        mark_encrypted(copy, new)
    copy.execute("VACUUM")


def encrypt_upgrade_backups(data_dir: DataDir) -> Iterator[Path]:
    """Encrypt the plain backups of `windlass upgrade`, with the store's key as their passphrase, and yield each."""
    for path in _plain_upgrade_backups(data_dir):
        passphrase = backups.read_passphrase(data_dir.root / KEY_FILE)
        try:
            write_private(path, backups.encrypt(path.read_bytes(), {}, passphrase))
        except OSError as error:
            raise BackupError(f"cannot encrypt {path}: {error.strerror}; run the command again") from error
        yield path


def key_of_backup(file: Path, data_dir: DataDir) -> Path | None:
    """Return the store's key file if it is the passphrase of a backup."""
    if file.match(UPGRADE_BACKUPS) and _head(file).startswith(backups.MAGIC):
        with suppress(BackupError):
            backups.decrypt(file.read_bytes(), backups.read_passphrase(data_dir.root / KEY_FILE))
            return data_dir.root / KEY_FILE
    return None


def check_encryption(data_dir: DataDir) -> Finding:
    """Report whether the Secrets of an existing SQLite store are encrypted, and name the copies in which they are not."""
    try:
        if not key_in_use(data_dir):
            return Finding(
                Level.WARNING, "Secrets", f"in clear text in {data_dir.database}", "run `windlass encrypt-secrets`"
            )
    except StoreUnavailableError as error:
        return Finding(Level.FAILED, "Secrets", str(error))
    if copies := [str(path) for path in (*_plain_upgrade_backups(data_dir), *_plain_databases(data_dir))]:
        detail = f"encrypted in the store, but in clear text in {', '.join(copies)}"
        return Finding(Level.WARNING, "Secrets", detail, f"if you no longer need them, run `rm {shlex.join(copies)}`")
    return Finding(Level.OK, "Secrets", f"encrypted with {data_dir.root / KEY_FILE}")


def _plain_upgrade_backups(data_dir: DataDir) -> list[Path]:
    return [path for path in sorted(data_dir.root.glob(UPGRADE_BACKUPS)) if not _head(path).startswith(backups.MAGIC)]


def _plain_databases(data_dir: DataDir) -> Iterator[Path]:
    """Yield the files that `restore` and `convert` have moved aside. They may be damaged, so only the header is read."""
    database = data_dir.database.resolve()  # it may be a link to another disk
    for label in ("corrupt", "converted"):
        for path in sorted(database.parent.glob(f"{glob.escape(database.name)}.{label}-*Z")):
            if int.from_bytes(_head(path)[USER_VERSION]) != FORMAT_VERSION:
                yield from sorted(path.parent.glob(f"{glob.escape(path.name)}*"))


def _head(path: Path) -> bytes:
    with path.open("rb") as file:
        return file.read(USER_VERSION.stop)
