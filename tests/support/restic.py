"""restic repositories that open quickly, and trees to back up."""

import base64
import hashlib
import json
import os
import stat
from pathlib import Path

from cryptography.hazmat.primitives.ciphers import Cipher, algorithms, modes
from cryptography.hazmat.primitives.poly1305 import Poly1305

from windlass.plugin.hostfs.privileges import Ability, can

PASSWORD = "correct horse"


def create_repository(directory: Path) -> Path:
    """Write an empty repository with a cheap key. With a key from `restic init`, each command takes 0.3 s longer."""
    master, salt = os.urandom(64), os.urandom(64)
    keys = {"encrypt": _text(master[:32]), "mac": {"k": _text(master[32:48]), "r": _text(master[48:])}}
    derived = hashlib.scrypt(PASSWORD.encode(), salt=salt, n=2, r=1, p=1, dklen=64)
    key = {"kdf": "scrypt", "N": 2, "r": 1, "p": 1, "salt": _text(salt), "data": _text(_seal(derived, keys))}
    for name in ("keys", "data", "index", "locks", "snapshots"):
        (directory / name).mkdir(parents=True)
    content = json.dumps(key).encode()
    (directory / "keys" / hashlib.sha256(content).hexdigest()).write_bytes(content)
    config = {"version": 2, "id": os.urandom(32).hex(), "chunker_polynomial": "3440afe5ec8cf9"}
    (directory / "config").write_bytes(_seal(master, config))
    return directory


def _text(content: bytes) -> str:
    return base64.b64encode(content).decode()


def _seal(key: bytes, document: dict) -> bytes:
    """Encrypt with AES-256-CTR and Poly1305-AES."""
    nonce = os.urandom(16)
    sealed = Cipher(algorithms.AES(key[:32]), modes.CTR(nonce)).encryptor().update(json.dumps(document).encode())
    mask = Cipher(algorithms.AES(key[32:48]), modes.ECB()).encryptor().update(nonce)
    return nonce + sealed + Poly1305.generate_tag(key[48:] + mask, sealed)


def fill(directory: Path) -> Path:
    """Create files with every kind of metadata that a backup keeps."""
    (directory / "sub").mkdir(parents=True)
    (directory / "sub/file").write_text("content")
    (directory / "--option, with\nodd name").write_text("odd")
    (directory / "hard").hardlink_to(directory / "sub/file")
    (directory / "soft").symlink_to("/nowhere")
    for path, mode in ((directory / "sub/file", 0o4640), (directory, 0o2750)):
        if can(Ability.CHOWN):
            os.chown(path, 1234, 5678)
        os.setxattr(path, "user.note", b"\0kept")
        path.chmod(mode)
    return directory


def describe_tree(directory: Path) -> dict:
    """Return the content and the metadata of a directory and of all below it."""
    return {str(path.relative_to(directory)): _describe(path) for path in (directory, *directory.rglob("*"))}


def _describe(path: Path) -> tuple:
    status = path.lstat()
    metadata = (stat.filemode(status.st_mode), status.st_uid, status.st_gid)
    if path.is_symlink():
        return *metadata, path.readlink()
    xattrs = {name: os.getxattr(path, name) for name in os.listxattr(path)}
    content = (path.read_bytes(), status.st_nlink) if path.is_file() else None
    return *metadata, status.st_mtime_ns, xattrs, content
