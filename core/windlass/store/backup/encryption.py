"""An encrypted backup: a header line, then one AES-256-GCM message that also authenticates the header.

    {"format":"windlass-encrypted-backup","version":1,"salt":"..."}

The message is a JSON line with the included files in base64, followed by a plain backup. Version 1 derives the key from
the passphrase with scrypt (N = 2**17, r = 8, p = 1). Each file has a new salt and therefore a new key, so the nonce can
be constant. The message is held in memory, where it is smaller than the API server's cache.
"""

import base64
import os
from collections.abc import Mapping
from pathlib import Path

import orjson
from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers.aead import AESGCM
from cryptography.hazmat.primitives.kdf.scrypt import Scrypt

from windlass.errors import BackupError

FORMAT = "windlass-encrypted-backup"
VERSION = 1
MAGIC = b'{"format":"%s"' % FORMAT.encode()
SCRYPT_COST = 1 << 17
NONCE = bytes(12)


def encrypt(backup: bytes, files: Mapping[str, bytes], passphrase: str) -> bytes:
    """Return the content of an encrypted backup. Blocks while the key is derived."""
    salt = os.urandom(16)
    header = orjson.dumps({"format": FORMAT, "version": VERSION, "salt": salt.hex()}) + b"\n"
    included = orjson.dumps({name: base64.b64encode(content).decode() for name, content in files.items()})
    return header + _cipher(passphrase, salt).encrypt(NONCE, included + b"\n" + backup, header)


def decrypt(content: bytes, passphrase: str) -> tuple[bytes, dict[str, bytes]]:
    """Return the plain backup and the included files. Raises BackupError."""
    header, newline, message = content.partition(b"\n")
    try:
        fields = orjson.loads(header)
        if fields["version"] != VERSION:
            raise BackupError(
                f"the encrypted backup has version {fields['version']}; this Windlass reads version {VERSION}. "
                "Upgrade Windlass"
            )
        plain = _cipher(passphrase, bytes.fromhex(fields["salt"])).decrypt(NONCE, message, header + newline)
        included, _, backup = plain.partition(b"\n")
        return backup, {name: base64.b64decode(text) for name, text in orjson.loads(included).items()}
    except InvalidTag:
        raise BackupError("cannot decrypt the backup: the passphrase is wrong, or the file is damaged") from None
    except (KeyError, TypeError, ValueError) as error:
        raise BackupError(f"the encrypted backup is damaged: {error!r}") from error


def read_passphrase(path: Path) -> str:
    """Return the first line of a file. Raises BackupError if it is unreadable or empty."""
    try:
        passphrase = path.read_text(encoding="utf-8-sig", errors="surrogateescape").partition("\n")[0]
    except OSError as error:
        raise BackupError(f"cannot read the passphrase file {path}: {error.strerror}") from error
    if not passphrase:
        raise BackupError(f"the first line of the passphrase file {path} is empty")
    return passphrase


def _cipher(passphrase: str, salt: bytes) -> AESGCM:
    secret = passphrase.encode(errors="surrogateescape")
    return AESGCM(Scrypt(salt, length=32, n=SCRYPT_COST, r=8, p=1).derive(secret))
