"""Decide whether a restore installs the backup's keys.

`--force` is needed for every restore in place, so it is no consent to keys that the cluster has replaced. It replaces
only keys that are not the cluster's, such as those that `windlass up` has generated on a new machine.
"""

from collections.abc import Mapping
from dataclasses import dataclass
from enum import Enum, auto

import orjson
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec

from windlass.apimachinery.types import Obj
from windlass.auth.pki import authority_hashes
from windlass.auth.service_accounts.keys import NEXT_KEY_FILE, key_id_of
from windlass.cli.local.datadir import DataDir
from windlass.errors import BackupError
from windlass.plugin.hostfs.files import read_or_empty
from windlass.plugin.interfaces.stored_objects import StoredObjects
from windlass.store.backup.files import CA_FILE
from windlass.store.identity import IDENTITY
from windlass.store.marker import MARKER_FILE
from windlass_cluster.store.keys import REPLACED_FILE, TOKEN_KEY_FILE, differs


class KeyAction(Enum):
    """What happens to `pki/`."""

    SKIP = auto()
    """The backup has no keys, or they are not wanted."""
    ADD = auto()
    """The files that are missing are written."""
    KEEP = auto()
    """It has newer keys than the backup."""
    REPLACE = auto()
    """It is renamed, and the backup's keys take its place."""


@dataclass(frozen=True, slots=True)
class KeyChoice:
    """A backup's `files`, and what is known about the cluster's present keys."""

    data_dir: DataDir
    files: Mapping[str, bytes]
    present: StoredObjects | None
    has_other_cluster: bool

    def decide(self, *, force: bool, keys_only: bool, allow_old: bool) -> KeyAction:
        """Return what to do. Raises BackupError if that needs an option."""
        root = self.data_dir.root
        different = [name for name in (CA_FILE, TOKEN_KEY_FILE) if differs(self.data_dir, self.files, name)]
        if allow_old:
            return KeyAction.REPLACE if different else KeyAction.ADD
        if self._are_replaced():
            if keys_only or not (root / CA_FILE).exists() or not (root / TOKEN_KEY_FILE).exists():
                raise BackupError(
                    "the cluster has replaced the backup's keys, so revoked certificates and tokens would work again. "
                    "Use a newer backup, restore only the objects with --skip-keys, or pass --allow-old-keys"
                )
            return KeyAction.KEEP
        if not different:
            return KeyAction.ADD
        if not keys_only and CA_FILE not in different:
            return KeyAction.ADD  # another token key is a newer one, and stays
        if not keys_only and self._may_have_successor():
            return KeyAction.KEEP
        if not force:
            raise BackupError(
                f"{root / different[0]} differs from the backup; use --force to replace it, or --skip-keys to keep it"
            )
        return KeyAction.REPLACE

    def _identity(self) -> Obj:
        """Return which keys the cluster's API servers had last. It is empty from a restore until the next start."""
        values = self.present.encoded() if self.present else {}
        return dict(orjson.loads(values.get(IDENTITY, b"{}")))

    def _are_replaced(self) -> bool:
        """Return whether the cluster is known to reject one of the backup's keys."""
        authorities = _hashes(self.files.get(CA_FILE, b""))
        retired = set(read_or_empty(self.data_dir.root / REPLACED_FILE).split())
        if (authorities & retired) - self._own_authorities():
            return True
        identity = self._identity()
        if not authorities.issubset(identity.get("authorities", authorities)):
            return True
        token_key = identity.get("tokenKey")
        key_ids = {_key_id(self.files[name]) for name in (TOKEN_KEY_FILE, f"pki/{NEXT_KEY_FILE}") if name in self.files}
        return bool(token_key and key_ids) and token_key not in key_ids

    def _may_have_successor(self) -> bool:
        """Return whether the data directory's CA may be a later one of the backup's cluster."""
        own = self._own_authorities()
        if not own or self.has_other_cluster:
            return False
        if self.present is None:
            return (self.data_dir.root / MARKER_FILE).exists()
        return not own.isdisjoint(self._identity().get("authorities", own))

    def _own_authorities(self) -> set[str]:
        path = self.data_dir.root / CA_FILE
        return _hashes(path.read_bytes()) if path.exists() else set()


def _hashes(bundle: bytes) -> set[str]:
    try:
        return set(authority_hashes(bundle))
    except ValueError:
        return set()


def _key_id(pem: bytes) -> str:
    try:
        key = serialization.load_pem_private_key(pem, password=None)
    except ValueError, TypeError:
        return ""
    return key_id_of(key.public_key()) if isinstance(key, ec.EllipticCurvePrivateKey) else ""
