"""The node's private key, which stays in its state directory. Blocks."""

import base64
import json
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from cryptography.hazmat.primitives.asymmetric.x25519 import X25519PrivateKey

from windlass.plugin.hostfs.files import write_atomically


class Key(NamedTuple):
    """Both halves in Base64, as WireGuard's tools show them."""

    private: str
    public: str


def load_key(path: Path, owner: str) -> Key:
    """Return the stored key, or a new one if there is none or it was made for another `owner`. Raises OSError."""
    with suppress(FileNotFoundError, ValueError, KeyError, TypeError):
        stored = json.loads(path.read_bytes())
        if stored["owner"] == owner:
            return _key_of(X25519PrivateKey.from_private_bytes(base64.b64decode(stored["key"])))
    key = _key_of(X25519PrivateKey.generate())
    write_atomically(path, json.dumps({"owner": owner, "key": key.private}), sync=True)
    return key


def _key_of(key: X25519PrivateKey) -> Key:
    return Key(
        *(base64.b64encode(raw).decode() for raw in (key.private_bytes_raw(), key.public_key().public_bytes_raw()))
    )
