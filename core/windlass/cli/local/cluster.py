"""How a cluster on this machine was started: written by `up`, read by `down`, `status` and the next `up`."""

import json
from dataclasses import asdict, dataclass, field, fields
from typing import Any, ClassVar, Self

from windlass.certificates import write_private
from windlass.cli.local.datadir import DataDir
from windlass.cli.local.recall import plugins_dirs_now, with_current_paths
from windlass.config import INHERITED_VARIABLE, PLUGINS_VARIABLE
from windlass.config.cluster_plugins import FILE_VARIABLE, NODE_VARIABLE
from windlass.errors import ConfigError
from windlass.store.managed import MANAGED

SERVICE_CIDR = "10.96.0.0/12"
SERVICE_CIDRS = (SERVICE_CIDR,)
LOOPBACK = "127.0.0.1"
CHANGEABLE_BY_RESTART = frozenset({"config", "plugins_dirs", "single_process"})
"""The options for which `up` refers to `windlass restart` while the cluster runs."""
FORMAT_VERSION = 1
"""The version of the data directory's format. A file without one has version 1."""


@dataclass(frozen=True, slots=True)
class LocalCluster:
    """The options of `windlass up` or `join`. Fields that are not compared may change while the cluster runs.

    `runtime`: '' for a control plane without a host agent.
    `nodes`: the number of simulated hosts on the range `underlay`, named node1 and so on; 0 if this machine is the
    node.
    `ingress`: the ports of HTTP and HTTPS, as in 80:443; '' for none.
    `joined`: the API server's URL, if `windlass join` added this machine to a cluster elsewhere.
    `plugins_dirs`: those of `--plugins-dir`, separated as in PATH.
    `single_process`: the API server, the manager and this machine's own host agent share a process.
    `auto_node_ip`: `up` chose `node_ip`, because no `--node-ip` was given.
    `tls_sans`: more names and addresses for the API server's certificate.
    `auto_runtime`: `up` chose `runtime`, because no `--runtime` was given.
    `inherited`: the file with the settings that `windlass join` took from the cluster, or ''.
    """

    DEFAULT_POD_CIDR: ClassVar[str] = "10.244.0.0/24"

    store: str
    runtime: str
    port: int
    node_name: str
    node_ip: str
    pod_cidr: str
    config: str = ""
    nodes: int = 0
    underlay: str = ""
    network: str = "bridge"
    cluster_cidrs: tuple[str, ...] = ()
    service_cidrs: tuple[str, ...] = SERVICE_CIDRS
    max_pods: int = 110
    ingress: str = ""
    joined: str = ""
    plugins_dirs: str = field(default_factory=plugins_dirs_now)
    single_process: bool = field(default=False, kw_only=True)
    auto_node_ip: bool = field(default=False, compare=False)
    auto_runtime: bool = field(default=False, compare=False)
    tls_sans: tuple[str, ...] = field(default=(), compare=False)
    inherited: str = field(default="", compare=False)

    @property
    def has_agents(self) -> bool:
        """Whether this machine runs host agents, and so has Nodes."""
        return bool(self.runtime)

    @property
    def has_member(self) -> bool:
        """Whether Windlass runs the cluster's ZooKeeper, with a member on this machine."""
        return self.store == MANAGED

    @property
    def has_private_address(self) -> bool:
        """Whether `node_ip` is on the link that `up` creates, where only this machine and its pods reach it."""
        return self.auto_node_ip and self.node_ip != LOOPBACK

    @property
    def environment(self) -> dict[str, str]:
        """The additional environment variables of the cluster's processes, whichever command starts them."""
        variables = {PLUGINS_VARIABLE: self.plugins_dirs, INHERITED_VARIABLE: self.inherited}
        return {name: value for name, value in variables.items() if value}

    def environment_in(self, data_dir: DataDir, node: str = "") -> dict[str, str]:
        """Return `environment` with the plugins from the cluster. `node` is given for a host agent."""
        return {**self.environment, FILE_VARIABLE: str(data_dir.cluster_plugins.absolute()), NODE_VARIABLE: node}

    @property
    def address(self) -> str:
        """The API server's address in kubeconfigs: `--node-ip`, or loopback."""
        return LOOPBACK if self.auto_node_ip or ":" in self.node_ip else self.node_ip

    @property
    def own_address(self) -> str:
        """The address at which pods and other nodes reach this machine."""
        return self.address if self.nodes else self.node_ip

    @property
    def server(self) -> str:
        """The API server's URL."""
        return self.joined or f"https://{self.address}:{self.port}"

    def server_at(self, shared_address: str) -> str:
        """Return the API's URL for outside clients: at the shared address, or `server` if that is ''."""
        return f"https://{shared_address}:{self.port}" if shared_address else self.server

    @property
    def user(self) -> str:
        """The user of this machine's commands: the administrator, or the node itself on a joined machine."""
        return f"node-{self.node_name}" if self.joined else "admin"

    def save(self, data_dir: DataDir) -> None:
        """Write it to the data directory."""
        options = asdict(self)
        if options.pop("single_process"):
            write_private(data_dir.single_process, b"")
        else:
            data_dir.single_process.unlink(missing_ok=True)
        write_private(data_dir.cluster_file, json.dumps({"version": FORMAT_VERSION, **options}).encode())

    @classmethod
    def load(cls, data_dir: DataDir) -> Self | None:
        """Read it from a data directory; None if that has no cluster. Raises ConfigError."""
        try:
            known = json.loads(data_dir.cluster_file.read_text())
            version = known.pop("version", 1)
            if version > FORMAT_VERSION:
                raise ConfigError(
                    f"{data_dir.root} has format version {version}, but this release of Windlass reads only version "
                    f"{FORMAT_VERSION}. Upgrade Windlass"
                )
            known["single_process"] = data_dir.single_process.exists() and not known.get("joined")
            return cls._from_fields(with_current_paths(known, data_dir))
        except FileNotFoundError:
            return None
        except (ValueError, KeyError, TypeError, AttributeError) as error:
            raise ConfigError(
                f"{data_dir.cluster_file} is damaged ({error!r}); "
                "delete it and run `windlass up` with the cluster's options"
            ) from error

    @staticmethod
    def is_unversioned(data_dir: DataDir) -> bool:
        """Return whether the file, which must exist, has no format version."""
        return "version" not in json.loads(data_dir.cluster_file.read_text())

    @classmethod
    def _from_fields(cls, known: dict[str, Any]) -> Self:
        ranges: dict[str, Any] = {
            name: tuple(known[name]) for name in ("cluster_cidrs", "service_cidrs", "tls_sans") if name in known
        }
        # A file may lack both fields. Its default Node address was then the loopback address.
        defaults = {"plugins_dirs": "", "auto_node_ip": known["node_ip"] == LOOPBACK}
        values: dict[str, Any] = {**defaults, **known, **ranges}
        return cls(**values)


def changed_options(known: LocalCluster, cluster: LocalCluster) -> set[str]:
    """Return the fields in which two clusters differ, except for a Node address that `up` has chosen for both."""
    ignored = {"node_ip"} if known.auto_node_ip and cluster.auto_node_ip else set()
    compared = {setting.name for setting in fields(LocalCluster) if setting.compare} - ignored
    return {name for name in compared if getattr(known, name) != getattr(cluster, name)}
