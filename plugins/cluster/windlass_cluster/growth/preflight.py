"""Decide whether a cluster can be converted or get a LAN address, before anything is stopped."""

from pathlib import Path

from windlass.cli.local.datadir import DataDir
from windlass.cli.local.output import warn
from windlass.cli.local.preflight import is_port_free
from windlass.config import load_config
from windlass.errors import ConfigError
from windlass.store.marker import StoreMarker
from windlass_cluster.cluster import Cluster

SQLITE = "sqlite"
ZOOKEEPER = "zookeeper"


def scheme_of(store: str) -> str:
    """Return the kind of a store, without the credentials that its URL may have."""
    return store.partition("://")[0]


def check_convertible(known: Cluster, store: str) -> None:
    """Raise ConfigError unless a cluster can move to `store`, or already has."""
    if known.joined:
        raise ConfigError(f"this machine has joined {known.joined} and has no store; run the command there")
    if scheme_of(store) != ZOOKEEPER:
        raise ConfigError("--store must be zookeeper, or zookeeper://host:port[,host:port...][/chroot]")
    if scheme_of(known.store) != SQLITE and known.store != store:
        raise ConfigError(
            f"only a SQLite cluster can be converted, but this one uses {scheme_of(known.store)}; "
            "move its objects with `windlass backup` and `windlass restore --store`"
        )


def check_not_configured(cluster: Cluster, keys: set[str]) -> None:
    """Raise ConfigError if the configuration file sets one of these options: the next `up` would apply it again."""
    sections = load_config(Path(cluster.config) if cluster.config else None).processes
    for name, section in sections.items():
        found = sorted(keys & section.keys())
        if found:
            raise ConfigError(f"{cluster.config}: remove `{found[0]}` from [{name}]; the data directory remembers it")


def is_opened_to_lan(known: Cluster, cluster: Cluster) -> bool:
    """Return whether `--node-ip` replaces a private Node address. Pods can stay, because no other node knows it."""
    return known.auto_node_ip and not cluster.auto_node_ip and not cluster.nodes and known.node_ip != cluster.node_ip


def check_api_port(cluster: Cluster) -> None:
    """Raise ConfigError if an API server could not listen at an address that this machine does not serve yet."""
    if not is_port_free(cluster.node_ip, cluster.port):
        raise ConfigError(
            f"the API server cannot listen on {cluster.node_ip}:{cluster.port}; "
            "stop the program that `ss -ltnp` shows there"
        )


def check_objects_follow(known: Cluster, cluster: Cluster, data_dir: DataDir, *, is_running: bool) -> None:
    """Point to `windlass convert` if `windlass up` would leave SQLite for a ZooKeeper store without the objects."""
    if scheme_of(known.store) != SQLITE or scheme_of(cluster.store) != ZOOKEEPER or not data_dir.database.exists():
        return
    if not is_running and StoreMarker(data_dir.root, cluster.store).is_set:  # `windlass restore` has filled it
        return
    option = "" if cluster.store == ZOOKEEPER else " with the same --store"
    problem = f"the cluster's objects are in SQLite; to move them to ZooKeeper, run `windlass convert`{option}"
    if is_running or cluster.store == ZOOKEEPER:
        raise ConfigError(problem)
    warn(f"{problem} instead. To go back, run `windlass down` and `windlass up --store sqlite`")
