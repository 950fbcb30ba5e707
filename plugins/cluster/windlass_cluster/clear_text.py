"""Finds out, on a control plane, whether `windlass join` would need an encrypted network on another machine.

if read_protection(data_dir) is Protection.UNDECIDED and find_exposure(data_dir, run_ip, address):
    ...  # run `windlass up --encrypt` first
"""

from collections.abc import Callable
from contextlib import closing
from enum import Enum, auto
from typing import Any

from windlass.cli.local.datadir import DataDir
from windlass.errors import ConfigError
from windlass_cluster.api import Api
from windlass_cluster.cluster import Cluster
from windlass_cluster.encryption.choice import encrypts, exposure_to_servers, trusts_network
from windlass_cluster.encryption.paths import Paths
from windlass_hostlib.encryption import setting_of

__all__ = ["Protection", "find_exposure", "read_protection"]


class Protection(Enum):
    """What the administrator has chosen for the traffic between nodes."""

    ENCRYPTED = auto()
    """Every machine needs WireGuard."""
    TRUSTED = auto()
    """Any machine can join without encryption."""
    UNDECIDED = auto()
    """A machine can join only if its traffic is not exposed."""


def read_protection(data_dir: DataDir) -> Protection:
    """Return the choice of the running cluster. Blocks. Raises ConfigError."""
    with closing(Api.of(_load(data_dir), data_dir)) as api:
        if any(encrypts(setting_of(node)) for node in api.get("/api/v1/nodes").get("items", ())):
            return Protection.ENCRYPTED
        return Protection.TRUSTED if trusts_network(api) else Protection.UNDECIDED


def find_exposure(data_dir: DataDir, run_ip: Callable[..., list[dict[str, Any]]], address: str, via: str = "") -> str:
    """Return why strangers could read the traffic of a node with `address`, or ''. Blocks. Raises ConfigError.

    `run_ip` returns the result of `ip -json` with its arguments on that machine, and raises ConfigError if that fails.
    `via` is a URL of the API server whose path counts too.
    """
    servers = [_load(data_dir).server, via] if via else [_load(data_dir).server]
    return exposure_to_servers(Paths(run_ip), address, servers)


def _load(data_dir: DataDir) -> Cluster:
    cluster = Cluster.load(data_dir)
    if cluster is None or cluster.joined:
        raise ConfigError(f"{data_dir.root} is not the data directory of a control plane")
    return cluster
