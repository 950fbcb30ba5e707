"""Read what a store has before a restore replaces it.

A restore first empties the store. So it keeps a copy in the data directory until it has succeeded. Otherwise, repeating
an interrupted restore would bring back everything that was revoked.
"""

import io
from collections.abc import Collection, Mapping
from dataclasses import dataclass, field
from pathlib import Path

import orjson

from windlass.apis.resources import NAMESPACES
from windlass.certificates import write_private
from windlass.cli.local.datadir import DataDir
from windlass.cli.local.ready import NotReadyError
from windlass.clock import SystemClock, rfc3339
from windlass.errors import BackupError, CorruptStoreError, UnusableStoreError
from windlass.plugin.interfaces.stored_objects import StoredObjects
from windlass.store.backup.transfer import COPY_AT, PAGE, UNFINISHED
from windlass.store.encryption import KEY_FILE, SECRETS, UndecryptableError
from windlass.store.interface import SkipsUnreadable, Store
from windlass.store.managed import MANAGED
from windlass.store.sqlite.encryption import load_key
from windlass_cluster.cluster import Cluster
from windlass_cluster.restoring.contents import Objects, encode_backup, is_readable
from windlass_cluster.store.access import StoreAccess
from windlass_cluster.zookeeper.member_dir import MemberDir


@dataclass(frozen=True, slots=True)
class Present:
    """A store's contents. `values` is empty if they are lost.

    `is_occupied`: replacing them needs `--force`. `missing_copy`: where an interrupted restore has left them.
    """

    values: Mapping[str, bytes] = field(default_factory=dict)
    unreadable: Collection[str] = ()
    is_occupied: bool = False
    missing_copy: str = ""

    def continuing(self, backup: StoredObjects) -> StoredObjects | None:
        """Return the objects if they are a state of the backup's cluster. A damaged one counts as unchanged."""
        if not self.values:
            return None
        repaired = {key: value for key, value in backup.encoded().items() if key in self.unreadable}
        objects = StoredObjects({**self.values, **repaired}, rfc3339(SystemClock().now()))
        return objects if _cluster_id(objects) == _cluster_id(backup) else None


def _cluster_id(objects: StoredObjects) -> str:
    namespace = objects.get(NAMESPACES, "kube-system")
    return str(namespace["metadata"].get("uid", "")) if namespace else ""


def read_present(access: StoreAccess, data_dir: DataDir, *, force: bool) -> Present:
    """Read a store without creating it. Raises WindlassError if it is unreachable, or damaged without `force`."""
    if not _may_exist(access):
        return Present()
    try:
        values = access.run(_read_all)
    except CorruptStoreError:
        if not force:
            raise
        return Present(is_occupied=True)
    except NotReadyError:  # ZooKeeper exits if it cannot load its files
        if not force or MemberDir(access.data_dir).peers:
            raise
        return Present(is_occupied=True)
    except UnusableStoreError:
        if access.marker.is_set:
            raise
        return Present()  # this machine has never served it, and may need the backup's credentials
    if UNFINISHED in values:
        return _read_copy(data_dir, orjson.loads(values[UNFINISHED]).get(COPY_AT, ""))
    readable = {key: value for key, value in values.items() if is_readable(value)}
    return Present(readable, values.keys() - readable.keys(), is_occupied=bool(values))


def _may_exist(access: StoreAccess) -> bool:
    data_dir = access.data_dir
    if access.url == MANAGED:
        return MemberDir(data_dir).exists
    if access.url.partition("://")[0] == "sqlite":
        return data_dir.database.exists()
    # Opening it would generate credentials, which then take the place of the backup's.
    cluster = Cluster.load(data_dir)
    is_own = cluster is not None and cluster.store == access.url
    return is_own or access.marker.is_set or data_dir.zookeeper_credentials.exists()


async def _read_all(store: Store) -> dict[str, bytes]:
    page = await store.list("", limit=PAGE)
    values = {item.key: item.value for item in page.items}
    while page.more:
        page = await store.list("", limit=PAGE, after=next(reversed(values), ""))
        values |= {item.key: item.value for item in page.items}
    if isinstance(store, SkipsUnreadable):
        values |= dict.fromkeys(store.unreadable_keys, b"")
    return values


def copy_path(data_dir: DataDir) -> Path:
    """Return the file that has the store's former contents during a restore."""
    return data_dir.root / "before-restore"


def save_copy(data_dir: DataDir, present: StoredObjects) -> None:
    """Write the copy, encrypted as Secrets are. Raises BackupError."""
    plain = encode_backup(present.encoded(), present.made, 0, {})
    try:
        write_private(copy_path(data_dir), load_key(data_dir.root / KEY_FILE).encrypt(SECRETS, plain))
    except OSError as error:
        raise BackupError(f"cannot write {copy_path(data_dir)}: {error.strerror}. Nothing was restored") from error


def _read_copy(data_dir: DataDir, place: str) -> Present:
    if not place:  # that restore had no present state either
        return Present(is_occupied=True)
    try:
        content = copy_path(data_dir).read_bytes()
        plain = load_key(data_dir.root / KEY_FILE).decrypt(SECRETS, content)
        return Present(Objects(io.BytesIO(plain)).encoded(), is_occupied=True)
    except OSError, UndecryptableError, BackupError:
        return Present(is_occupied=True, missing_copy=place)
