"""An encrypted backup: a header line, then one AES-256-GCM message that also authenticates the header.

    {"format":"windlass-encrypted-backup","version":2,"kdf":"scrypt","salt":"..."}

The message is a JSON line with the included files in base64, followed by a plain backup. Each file has a new salt and
therefore a new key, so the nonce can be constant. It is written as a stream, because servers write backups.

The two parameter sets of scrypt are among those that OWASP's Password Storage Cheat Sheet lists as similarly strong.
"""

import base64
import io
import os
from collections.abc import Iterator, Mapping
from enum import Enum
from pathlib import Path
from typing import IO

import orjson
from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers import Cipher, algorithms, modes
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.kdf.hkdf import HKDF
from cryptography.hazmat.primitives.kdf.scrypt import Scrypt

from windlass.config.text import MAX_BYTES
from windlass.errors import BackupError
from windlass.store.backup.format import Output
from windlass.store.backup.memory import spare_memory_bytes

FORMAT = "windlass-encrypted-backup"
VERSION = 2
MAGIC = b'{"format":"%s"' % FORMAT.encode()
SCRYPT_COST = 1 << 17
SMALL_SCRYPT_COST = 1 << 14
AMPLE_MEMORY_BYTES = 512 << 20
NONCE = bytes(12)
TAG_BYTES = 16
MAX_HEADER_BYTES = 1 << 10
READ_BYTES = 256 << 10


class Kdf(Enum):
    """How the key is derived from the passphrase."""

    SCRYPT = None
    """Version 1: N = 2**17, r = 8, p = 1, which takes 128 MiB. Releases up to 0.6.0 read no other."""
    SMALL_SCRYPT = "scrypt"
    """N = 2**14, r = 8, p = 5, which takes 16 MiB. Servers use it."""
    HKDF = "hkdf"
    """Only for a random key, which no cost makes harder to guess."""


def affordable_kdf() -> Kdf:
    """Return the derivation for a command: the one that every release reads, unless memory is short."""
    return Kdf.SCRYPT if spare_memory_bytes() >= AMPLE_MEMORY_BYTES else Kdf.SMALL_SCRYPT


class EncryptingWriter:
    """Encrypts a plain backup into a file, which is incomplete until `end` is called. Creating one blocks."""

    def __init__(self, file: Output, files: Mapping[str, bytes], passphrase: str, kdf: Kdf) -> None:
        salt = os.urandom(16)
        version = {"version": 1} if kdf is Kdf.SCRYPT else {"version": VERSION, "kdf": kdf.value}
        header = orjson.dumps({"format": FORMAT, **version, "salt": salt.hex()}) + b"\n"
        self._file = file
        self._encryptor = _cipher(passphrase, salt, kdf).encryptor()
        self._encryptor.authenticate_additional_data(header)
        file.write(header)
        self.write(orjson.dumps({name: base64.b64encode(content).decode() for name, content in files.items()}) + b"\n")

    def write(self, data: bytes, /) -> int:
        """Append a part of the plain backup."""
        self._file.write(self._encryptor.update(data))
        return len(data)

    def flush(self) -> None:
        """Flush the file."""
        self._file.flush()

    def end(self) -> None:
        """Append the authentication tag."""
        self._file.write(self._encryptor.finalize())
        self._file.write(self._encryptor.tag)


def encrypt(backup: bytes, files: Mapping[str, bytes], passphrase: str) -> bytes:
    """Return the content of an encrypted backup. Blocks while the key is derived."""
    content = io.BytesIO()
    writer = EncryptingWriter(content, files, passphrase, affordable_kdf())
    writer.write(backup)
    writer.end()
    return content.getvalue()


def decrypt(content: bytes, passphrase: str) -> tuple[bytes, dict[str, bytes]]:
    """Return the plain backup and the included files. Raises BackupError."""
    included, _, backup = b"".join(_decrypted_parts(io.BytesIO(content), passphrase)).partition(b"\n")
    try:
        return backup, {name: base64.b64decode(text) for name, text in orjson.loads(included).items()}
    except (AttributeError, TypeError, ValueError) as error:
        raise BackupError(f"the encrypted backup is damaged: {error!r}") from error


def is_intact(path: Path, passphrase: str) -> bool:
    """Return whether a file is a whole backup that the passphrase opens. Blocks."""
    try:
        with path.open("rb") as file:
            for _ in _decrypted_parts(file, passphrase):
                pass
    except BackupError, OSError:
        return False
    return True


def read_passphrase(path: Path) -> str:
    """Return the first line of a file. Raises BackupError if it is unreadable or empty.

    The key is derived from the line's bytes, which may be random. So `decode_text` would change the key of some files.
    """
    try:
        with path.open(encoding="utf-8-sig", errors="surrogateescape") as file:
            passphrase = file.readline(MAX_BYTES).removesuffix("\n")
    except OSError as error:
        raise BackupError(f"cannot read the passphrase file {path}: {error.strerror}") from error
    if not passphrase:
        raise BackupError(f"the first line of the passphrase file {path} is empty")
    return passphrase


def _decrypted_parts(file: IO[bytes], passphrase: str) -> Iterator[bytes]:
    """Yield the message, which is authentic only if the iteration ends without BackupError."""
    header = file.readline(MAX_HEADER_BYTES)
    try:
        decryptor = _cipher(passphrase, *_parse_header(header)).decryptor()
        decryptor.authenticate_additional_data(header)
        tail = b""
        while part := file.read(READ_BYTES):
            pending = tail + part
            tail = pending[-TAG_BYTES:]
            yield decryptor.update(pending[:-TAG_BYTES])
        yield decryptor.finalize_with_tag(tail)
    except InvalidTag:
        raise BackupError(
            "cannot decrypt the backup: the passphrase is wrong, or the file is damaged. "
            "The same words in another encoding, such as UTF-16, are another passphrase"
        ) from None
    except (KeyError, TypeError, ValueError) as error:
        raise BackupError(f"the encrypted backup is damaged: {error!r}") from error


def _parse_header(header: bytes) -> tuple[bytes, Kdf]:
    fields = orjson.loads(header)
    version = fields["version"]
    if version not in (1, VERSION):
        raise BackupError(
            f"the encrypted backup has version {version}; this Windlass reads up to version {VERSION}. Upgrade Windlass"
        )
    return bytes.fromhex(fields["salt"]), Kdf.SCRYPT if version == 1 else Kdf(fields["kdf"])


def _cipher(passphrase: str, salt: bytes, kdf: Kdf) -> Cipher[modes.GCM]:
    secret = passphrase.encode(errors="surrogateescape")
    if kdf is Kdf.HKDF:
        key = HKDF(SHA256(), length=32, salt=salt, info=FORMAT.encode()).derive(secret)
    elif kdf is Kdf.SMALL_SCRYPT:
        key = Scrypt(salt, length=32, n=SMALL_SCRYPT_COST, r=8, p=5).derive(secret)
    else:
        key = Scrypt(salt, length=32, n=SCRYPT_COST, r=8, p=1).derive(secret)
    return Cipher(algorithms.AES(key), modes.GCM(NONCE))
