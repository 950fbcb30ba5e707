"""Open a cluster's store from a command."""

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import nullcontext
from dataclasses import dataclass
from pathlib import Path
from typing import TypeVar
from urllib.parse import urlsplit

from windlass.cli.local.api import admin_context, fetch
from windlass.cli.local.control_plane import recover_records
from windlass.cli.local.datadir import DataDir
from windlass.cli.local.recall import recall_plugins
from windlass.config import load_config
from windlass.errors import ConfigError, UnusableStoreError
from windlass.plugin import hookspecs
from windlass.plugin.loading.manager import PluginManager
from windlass.serving.api_servers import MEMORY, remembered_servers
from windlass.store.backup.local_files import restore_command
from windlass.store.interface import Store
from windlass.store.managed import MANAGED
from windlass.store.marker import StoreMarker
from windlass_cluster.cluster import Cluster
from windlass_cluster.lifecycle.zookeeper import running_member
from windlass_cluster.processes import ProcessTable
from windlass_cluster.zookeeper.member_dir import MemberDir

T = TypeVar("T")
STOP = "windlass down --keep-pods --keep-store"


@dataclass(frozen=True, slots=True)
class StoreAccess:
    """A store, and the configuration file that it is opened with."""

    data_dir: DataDir
    url: str
    config: Path | None

    @classmethod
    def choose(cls, data_dir: DataDir, store: str, config: Path | None) -> StoreAccess:
        """Default the store and the configuration to those of the cluster. Raises ConfigError."""
        cluster = Cluster.load(data_dir)
        if cluster is not None and cluster.joined and not store:
            raise ConfigError(f"this machine has joined {cluster.joined} and has no store; run the command there")
        url = store or (cluster.store if cluster else "sqlite")
        if url.partition("://")[0] == "memory":
            raise ConfigError(
                "the memory store exists only inside the API server process and cannot be backed up or restored"
            )
        return cls(data_dir, url, recall_plugins(data_dir, config))

    @property
    def marker(self) -> StoreMarker:
        """Whether the store has held this data directory's cluster."""
        return StoreMarker(self.data_dir.root, self.url)

    def check_exists(self) -> None:
        """Raise a WindlassError instead of letting `run` create an empty SQLite file or ensemble."""
        self.marker.check_file()
        member_dir = MemberDir(self.data_dir)
        if self.url == MANAGED and not member_dir.exists:
            raise UnusableStoreError(
                f"there is no ZooKeeper member in {member_dir.directory}; check --store and --data-dir"
            )
        if self.url.partition("://")[0] == "sqlite" and not self.data_dir.database.exists():
            if self.data_dir.cluster_file.exists():
                raise UnusableStoreError(
                    f"{self.data_dir.database} is missing. Put the file back, or run "
                    f"`{restore_command(self.data_dir.root)}`"
                )
            raise ConfigError(f"no cluster in {self.data_dir.root}; specify the store with --store")

    def check_unused(self) -> None:
        """Raise ConfigError if the API server of another control plane serves from the store."""
        cluster = Cluster.load(self.data_dir)
        if cluster is None or cluster.store != self.url or not (self.data_dir.pki / "admin.crt").exists():
            return
        for server in remembered_servers(self.data_dir.agent(cluster.node_name) / MEMORY):
            if urlsplit(server).hostname == cluster.own_address:
                continue
            code, _ = fetch(server, "/livez", admin_context(self.data_dir))
            if code != 0:
                raise ConfigError(f"the API server at {server} is running; run `{STOP}` on every control plane first")

    def load_plugins(self) -> PluginManager:
        """Load the plugins as the API server does. Raises PluginError and ConfigError."""
        plugins = PluginManager(load_config(self.config).plugins)
        plugins.load()
        plugins.check()
        return plugins

    def run(
        self, work: Callable[[Store], Awaitable[T]], *, verify: bool = True, plugins: PluginManager | None = None
    ) -> T:
        """Open the store as the API server does, and call `work`. Without `verify`, a damaged file is opened too."""
        plugins = plugins or self.load_plugins()
        # More than one worker: the API server commits to the same file.
        settings = {"url": self.url, "data_dir": str(self.data_dir.root), "workers": 2}
        scheme = self.url.partition("://")[0]
        if scheme == "sqlite":
            settings["verify"] = verify
        if scheme == "zookeeper":
            settings["bulk"] = True

        async def opened() -> T:
            store: Store = plugins.driver(hookspecs.register_stores, scheme, settings)
            try:
                await store.start()
                return await work(store)
            finally:
                await store.close()

        with running_member(self.data_dir) if self.url == MANAGED else nullcontext():
            return asyncio.run(opened())


def check_stopped(data_dir: DataDir) -> None:
    """Raise ConfigError if this data directory's API server is running."""
    processes = ProcessTable(data_dir.run, data_dir.logs)
    recover_records(data_dir, processes)
    server = processes.get("apiserver")
    if server is not None and server.running:
        raise ConfigError(
            f"the API server is running (pid {server.pid}); stop every API server that uses this store first. "
            f"`{STOP}` leaves the containers running"
        )
