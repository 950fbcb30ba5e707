"""Encrypt or decrypt the Secrets of an existing SQLite store, and find the copies that Windlass has made of it.

An UPDATE would leave old values in unused parts of pages. So the database is changed and vacuumed in memory, and then
replaces every page of the file in one transaction. After a crash or on a full disk, SQLite rolls that back.
"""

import glob
import shlex
import sqlite3
from collections.abc import Iterator
from contextlib import closing, suppress
from pathlib import Path

from windlass.certificates import write_private
from windlass.cli.local.datadir import DataDir
from windlass.cli.local.output import report
from windlass.errors import StoreUnavailableError
from windlass.plugin.interfaces.prerequisites import Finding, Level
from windlass.store.backup import encryption as backups
from windlass.store.encryption import KEY_FILE, SECRETS, Cipher, UndecryptableError
from windlass.store.sqlite.database import FORMAT_VERSION
from windlass.store.sqlite.encryption import cipher_of, load_key, mark_encrypted
from windlass.store.sqlite.file import open_database
from windlass.store.sqlite.spare_files import SpareFiles

_CONVERT = "UPDATE {} SET value = converted(key, CAST(value AS BLOB)) WHERE key GLOB ?"
_UNMARK = "DROP TRIGGER IF EXISTS encrypted; DROP TABLE IF EXISTS encryption; PRAGMA user_version = 1"
_NEEDS = "The command needs the file's size in free space, and no API server or backup may have the file open"


def key_in_use(data_dir: DataDir) -> Path | None:
    """Return the key file, if there is an encrypted SQLite store. Raises StoreUnavailableError, also for a bad key."""
    if not data_dir.database.exists():
        return None
    with closing(open_database(data_dir.database, verify=False)) as connection:
        return data_dir.root / KEY_FILE if cipher_of(connection, data_dir.database) else None


def rewrite(database: Path, *, encrypt: bool) -> None:
    """Rewrite a file that no process has open. Raises StoreUnavailableError, and then leaves it as it was."""
    try:
        with closing(open_database(database, verify=True)) as file, closing(sqlite3.connect(":memory:")) as copy:
            file.execute("PRAGMA locking_mode = EXCLUSIVE")
            # This deletes the WAL, and fails while there is another connection. The commit itself empties the journal.
            file.execute("PRAGMA journal_mode = TRUNCATE")
            file.backup(copy)
            old_cipher = cipher_of(file, database)
            new_cipher = load_key(database.with_name(KEY_FILE)) if encrypt else None
            _convert(copy, old_cipher, new_cipher)
            copy.backup(file)
            with suppress(sqlite3.Error):  # the next process that opens the file repeats it
                file.execute("PRAGMA journal_mode = WAL")
    except sqlite3.Error as error:
        raise StoreUnavailableError(f"cannot rewrite {database}, which is unchanged: {error}. {_NEEDS}") from error
    SpareFiles(database).remove()


def _convert(copy: sqlite3.Connection, old: Cipher | None, new: Cipher | None) -> None:
    def converted(key: str, value: bytes) -> bytes:
        with suppress(UndecryptableError):  # a damaged value stays, and the API server reports it
            plain = old.decrypt(key, value) if old else value
            return new.encrypt(key, plain) if new else plain
        return value

    copy.create_function("converted", 2, converted)
    copy.execute("PRAGMA temp_store = MEMORY")
    for table in ("objects", "changes"):
        copy.execute(_CONVERT.format(table), (f"{SECRETS}*",))
    copy.executescript(_UNMARK)
    if new:
        mark_encrypted(copy, new)
    copy.executescript("VACUUM")


def encrypt_upgrade_backups(data_dir: DataDir) -> None:
    """Encrypt the plain backups of `windlass upgrade`, with the store's key as their passphrase. Raises OSError."""
    key_file = data_dir.root / KEY_FILE
    for path in sorted(data_dir.root.glob("before-upgrade-*.backup")):
        content = path.read_bytes()
        if not content.startswith(backups.MAGIC):
            write_private(path, backups.encrypt(content, {}, backups.read_passphrase(key_file)))
            report(f"Encrypted {path}; to restore it, pass --passphrase-file {key_file}")


def check_encryption(data_dir: DataDir) -> Finding:
    """Report whether the Secrets of an existing SQLite store are encrypted, and name its unencrypted copies."""
    try:
        key_file = key_in_use(data_dir)
        if not key_file:
            return Finding(Level.WARNING, "Secrets", "not encrypted in SQLite", "run `windlass encrypt-secrets`")
    except (StoreUnavailableError, sqlite3.Error) as error:
        return Finding(Level.FAILED, "Secrets", str(error))
    database = data_dir.database.resolve()  # it may be a link to another disk
    copies = shlex.join(_plain_copies(database))
    if copies:
        detail = "encrypted in the store, but not in its earlier copies"
        return Finding(Level.WARNING, "Secrets", detail, f"if you no longer need them, run `rm {copies}`")
    return Finding(Level.OK, "Secrets", f"encrypted with {key_file}")


def _plain_copies(database: Path) -> Iterator[str]:
    """Yield the unencrypted files that `restore` and `convert` have moved aside."""
    for path in sorted(database.parent.glob(f"{glob.escape(database.name)}.*-*Z")):
        with path.open("rb") as file:
            # The file may be damaged, so only SQLite's header is read. Its bytes 60 to 63 are `user_version`.
            user_version = int.from_bytes(file.read(64)[60:])
        if user_version != FORMAT_VERSION:
            yield from sorted(map(str, path.parent.glob(f"{glob.escape(path.name)}*")))
