"""Move a running cluster from SQLite to ZooKeeper.

The objects are copied as a backup and a restore, while the API server is stopped, so no write can be missed. Its ports
stay open, so clients wait. The restore raises the revision, which makes every watcher list again. Until the commit,
SQLite is only read: a failed conversion leaves nothing to undo but a copy in ZooKeeper, which the next one replaces.

After a power failure, `windlass up` or the systemd unit starts the cluster again.
"""

import io
import os
from dataclasses import dataclass, replace
from functools import partial

import orjson

from windlass.certificates import write_private
from windlass.cli.local.control_plane import GRACE_SECONDS
from windlass.cli.local.datadir import DataDir
from windlass.cli.local.output import progress, report
from windlass.clock import SystemClock
from windlass.errors import ConfigError
from windlass.store.backup import transfer
from windlass.store.identity import IDENTITY
from windlass.store.interface import Store, value_limit
from windlass.store.zookeeper.url import ENVIRONMENT
from windlass.wording import shortened
from windlass_cluster.cluster import Cluster
from windlass_cluster.lifecycle.zookeeper import start_member
from windlass_cluster.processes import ProcessTable
from windlass_cluster.store.access import StoreAccess

SYSTEM_NAMESPACE = "core/namespaces/_/kube-system"
"""Its UID identifies a cluster, also in a copy."""
MAX_LISTED_OBJECTS = 10


@dataclass(frozen=True, slots=True)
class Conversion:
    """The steps that convert `cluster` to `store`. With `force`, they replace another cluster's objects."""

    cluster: Cluster
    store: str
    data_dir: DataDir
    processes: ProcessTable
    force: bool = False

    def run(self) -> None:
        """Convert the cluster. The caller then starts what `cluster.json` names, also after an error."""
        self.prepare()
        self.check()
        self.pause()
        self.copy()
        self.commit()

    def prepare(self) -> None:
        """Save the credentials, and start the member of a managed ensemble."""
        _save_credentials(self.data_dir)
        if self._converted.has_member:
            start_member(self._converted, self.data_dir, self.processes)

    def check(self) -> None:
        """Raise ConfigError if the new store is in use, or cannot hold every object."""
        cluster_uid = self._source.run(_cluster_uid)
        if not self.force and not self._target.run(partial(_is_replaceable, cluster_uid=cluster_uid)):
            raise ConfigError(
                "the ZooKeeper tree already holds a cluster; choose another path in --store, or stop that cluster "
                "and replace its objects with --force"
            )
        self._source.run(partial(_check_sizes, limit=self._target.run(_value_limit)))

    def pause(self) -> None:
        """Stop the only writer. The manager stops first, so that it sees no gap in the nodes' heartbeats."""
        progress("Pausing the API server; pods keep running")
        for name in ("manager", "apiserver"):
            self.processes.end(name, GRACE_SECONDS)

    def copy(self) -> None:
        """Replace the contents of the new store. The backup stays in memory, because it has Secrets in clear text."""
        backup = io.BytesIO()
        self._source.run(partial(transfer.back_up, file=backup, clock=SystemClock()))
        summary = self._target.run(partial(transfer.restore, file=backup, force=True))
        report(f"Copied {summary.objects} objects to ZooKeeper")

    def commit(self) -> None:
        """Switch to the new store."""
        self._converted.save(self.data_dir)

    @property
    def _converted(self) -> Cluster:
        return replace(self.cluster, store=self.store)

    @property
    def _source(self) -> StoreAccess:
        return StoreAccess.choose(self.data_dir, self.cluster.store, None)

    @property
    def _target(self) -> StoreAccess:
        return StoreAccess.choose(self.data_dir, self.store, None)


def _save_credentials(data_dir: DataDir) -> None:
    """Write credentials from the environment to their file, because a systemd unit does not have this shell's."""
    path = data_dir.zookeeper_credentials
    credentials = os.environ.get(ENVIRONMENT)
    if credentials and not path.exists():
        write_private(path, credentials.encode())
    elif credentials and path.read_text().strip() != credentials:
        raise ConfigError(f"${ENVIRONMENT} differs from {path}; unset the variable, or delete the file")


async def _cluster_uid(store: Store) -> str:
    namespace = await store.get(SYSTEM_NAMESPACE)
    return str(orjson.loads(namespace.value)["metadata"]["uid"]) if namespace else ""


async def _is_replaceable(store: Store, cluster_uid: str) -> bool:
    """Return whether a store is empty, or has only what an interrupted conversion of this cluster has left."""
    if await store.get(IDENTITY) is not None:  # an API server has served it
        return False
    is_empty = not (await store.list("", limit=1)).items
    return is_empty or await store.get(transfer.UNFINISHED) is not None or await _cluster_uid(store) == cluster_uid


async def _value_limit(store: Store) -> int:
    return value_limit(store)


async def _check_sizes(store: Store, limit: int) -> None:
    """Name the objects that are too large. The restore would find them too, but one at a time and during the pause."""
    found: list[str] = []
    after = ""
    more = True
    while more:
        page = await store.list("", limit=transfer.PAGE, after=after)
        found += [f"{item.key} ({len(item.value)} bytes)" for item in page.items if len(item.value) > limit]
        more = page.more
        after = page.items[-1].key if page.items else after
    if found:
        listed = shortened(found, MAX_LISTED_OBJECTS)
        raise ConfigError(f"ZooKeeper holds objects of up to {limit} bytes; shrink or delete {listed}")
