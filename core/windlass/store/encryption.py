"""Encrypt Secrets at rest, so that they cannot be read from a server's disk, a snapshot or a copy of the store.

The key is derived from credentials: a random file for SQLite, and for ZooKeeper those that protect the tree. Every API
server has them. A slow key derivation would not help: ZooKeeper stores a plain SHA-1 of the credentials in every ACL.
"""

import hashlib
import os
import secrets
from contextlib import suppress
from functools import cached_property
from pathlib import Path
from typing import TYPE_CHECKING

from windlass.files import atomic_file

if TYPE_CHECKING:
    from cryptography.hazmat.primitives.ciphers.aead import AESGCM

SECRETS = "core/secrets/"
ENCRYPTED = b"\x01"
"""First byte of an encrypted value. Others are JSON: Secrets that were stored without encryption."""
NONCE_BYTES = 12
KEY_FILE = "state.key"
"""The key of a SQLite store, and of the backups in the data directory.

It is outside `pki/`, which restores and rotations replace.
"""
MIN_KEY_CHARACTERS = 32


class UndecryptableError(ValueError):
    """A value is damaged, or was encrypted with other credentials."""


class Cipher:
    """Encrypts the values of Secrets, and leaves all others as they are. Without credentials it encrypts nothing."""

    def __init__(self, credentials: str) -> None:
        self._credentials = credentials

    @cached_property
    def _aead(self) -> AESGCM:
        from cryptography.hazmat.primitives.ciphers.aead import AESGCM  # noqa: PLC0415 - a store without Secrets needs none

        return AESGCM(hashlib.blake2b(self._credentials.encode(), digest_size=32, person=b"windlass secrets").digest())

    def encrypt(self, key: str, value: bytes) -> bytes:
        """Return what to store under a key. It can be read back under this key only."""
        if not self._credentials or not key.startswith(SECRETS):
            return value
        nonce = os.urandom(NONCE_BYTES)
        return ENCRYPTED + nonce + self._aead.encrypt(nonce, value, key.encode())

    def decrypt(self, key: str, value: bytes) -> bytes:
        """Undo `encrypt`. Raises UndecryptableError for what was not encrypted for this key with these credentials."""
        if not value.startswith(ENCRYPTED) or not key.startswith(SECRETS):
            return value
        from cryptography.exceptions import InvalidTag  # noqa: PLC0415

        start = len(ENCRYPTED) + NONCE_BYTES
        try:
            return self._aead.decrypt(value[len(ENCRYPTED) : start], value[start:], key.encode())
        except (InvalidTag, ValueError) as error:
            raise UndecryptableError(
                "cannot decrypt the value: it was not encrypted for this key with the configured credentials"
            ) from error


def own_credentials(path: Path) -> str:
    """Return the credentials in a file, which is created if there is none. Raises OSError."""
    if not path.exists():
        # The only key to a store must be complete on the disk before the store exists. Another worker may be faster.
        with suppress(FileExistsError), atomic_file(path, sync=True, exclusive=True) as file:
            file.write(f"windlass:{secrets.token_urlsafe(24)}".encode())
    return path.read_text().strip()
