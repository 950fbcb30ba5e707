"""Whether a file's Secrets are encrypted.

The file records that, so that a lost key is an error instead of clear text.
"""

import os
import sqlite3
from pathlib import Path

from windlass.errors import CorruptStoreError, UnusableStoreError
from windlass.store.backup.local_files import restore_command
from windlass.store.encryption import KEY_FILE, MIN_KEY_CHARACTERS, SECRETS, Cipher, UndecryptableError, own_credentials
from windlass.store.sqlite.database import FORMAT_VERSION

_MARK = f"""
CREATE TABLE encryption (proof BLOB NOT NULL);
CREATE TRIGGER encrypted BEFORE INSERT ON compaction BEGIN
    SELECT RAISE(ABORT, 'its Secrets are encrypted; run `windlass encrypt-secrets --undo` with the newer release');
END;
PRAGMA user_version = {FORMAT_VERSION};
"""
"""The trigger stops a release that ignores the version, which runs that INSERT whenever it opens a file."""


def load_key(key_file: Path) -> Cipher:
    """Return the cipher of a key file, which is created if there is none. Raises UnusableStoreError."""
    try:
        key = own_credentials(key_file)
    except (OSError, UnicodeError) as error:
        raise UnusableStoreError(f"cannot use {key_file}, the key to the store's Secrets: {error}") from error
    if len(key) < MIN_KEY_CHARACTERS:
        raise UnusableStoreError(f"{key_file} is too short to be a key. Put the right file back, or delete it")
    return Cipher(key)


def mark_encrypted(connection: sqlite3.Connection, cipher: Cipher) -> None:
    """Record that a database, which is not in use yet, has its Secrets encrypted with `cipher`."""
    connection.executescript(_MARK)
    connection.execute("INSERT INTO encryption VALUES (?)", (cipher.encrypt(SECRETS, b""),))


def cipher_of(connection: sqlite3.Connection, path: Path) -> Cipher | None:
    """Return the cipher of the open file at `path`, or None if it is not encrypted. Raises UnusableStoreError."""
    if connection.execute("SELECT 1 FROM sqlite_master WHERE name = 'encryption'").fetchone() is None:
        return None
    key_file = path.with_name(KEY_FILE)
    if not os.path.lexists(key_file):
        raise CorruptStoreError(f"the Secrets in {path} are encrypted, but {key_file} is missing. {_advice(path)}")
    cipher = load_key(key_file)
    try:
        cipher.decrypt(SECRETS, connection.execute("SELECT proof FROM encryption").fetchone()[0])
    except UndecryptableError:
        raise CorruptStoreError(f"{key_file} is not the key to the Secrets in {path}. {_advice(path)}") from None
    return cipher


def _advice(path: Path) -> str:
    return f"Put the key back. If it is lost, restore a backup with `{restore_command(path.parent)}`"
