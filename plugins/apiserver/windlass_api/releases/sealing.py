"""Compress and encrypt the content of releases, which has the values of Secrets.

The key is itself a Secret. So the content is protected at rest and in backups as Secrets are, and a role that may read
every kind in one namespace learns nothing about the Secrets of another.
"""

import base64
import os
import zlib
from contextlib import suppress

import orjson
from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers.aead import AESGCM

from windlass.apimachinery.apply import envelope
from windlass.apimachinery.meta import new_uid
from windlass.apimachinery.types import Obj
from windlass.clock import rfc3339
from windlass.errors import GoneError, KeyExistsError
from windlass.registry.backend import Backend

KEY_NAMESPACE = "kube-system"
KEY_NAME = "windlass-releases"
NONCE_BYTES = 12
_STORE_KEY = f"core/secrets/{KEY_NAMESPACE}/{KEY_NAME}"


async def read_key(backend: Backend) -> bytes:
    """Return the cluster's key, which is created at its first use."""
    stored = await backend.store.get(_STORE_KEY)
    if stored is None:
        with suppress(KeyExistsError):
            await backend.store.create(_STORE_KEY, envelope.dump_object(_new_secret(backend)))
        return await read_key(backend)
    return base64.b64decode(orjson.loads(stored.value)["data"]["key"])


def _new_secret(backend: Backend) -> Obj:
    identity = {"uid": new_uid(), "creationTimestamp": rfc3339(backend.clock.now())}
    return {
        "apiVersion": "v1",
        "kind": "Secret",
        "metadata": {"name": KEY_NAME, "namespace": KEY_NAMESPACE, **identity},
        "type": "windlass.dev/releases-key",
        "immutable": True,
        "data": {"key": base64.b64encode(AESGCM.generate_key(256)).decode()},
    }


def seal(key: bytes, name: str, content: bytes) -> bytes:
    """Return what to store. It can be read back under the same name only. CPU-bound."""
    nonce = os.urandom(NONCE_BYTES)
    return nonce + AESGCM(key).encrypt(nonce, zlib.compress(content, 1), name.encode())


def unseal(key: bytes, name: str, sealed: bytes) -> bytes:
    """Undo `seal`. CPU-bound. Raises 410."""
    try:
        return zlib.decompress(AESGCM(key).decrypt(sealed[:NONCE_BYTES], sealed[NONCE_BYTES:], name.encode()))
    except InvalidTag, ValueError:
        raise GoneError(
            f"the content of release {name} is incomplete, or the Secret {KEY_NAMESPACE}/{KEY_NAME} was deleted"
        ) from None
