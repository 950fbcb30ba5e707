"""The command lines of a local cluster's processes, and how they combine with the configuration file."""

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from windlass.cli.local.cluster import LOOPBACK, LocalCluster
from windlass.cli.local.datadir import DataDir
from windlass.config import load_config
from windlass.config.interpreter import OWN_PYTHON

WINDLASS = (OWN_PYTHON, "-P", "-m", "windlass.cli")
"""-P keeps the working directory out of sys.path, where a file such as yaml.py would hide a library."""
CLUSTER_CHOICES = frozenset(
    {"store", "runtime", "network", "node_name", "node_ip", "pod_cidr", "max_pods", "cluster_cidr", "service_cidr"}
)
"""Keys that `up` and `join` read from the file themselves, because they plan and remember the cluster with them."""
Options = dict[str, Any]
"""Values by key of the configuration file. False, None and '' are left out, and a sequence repeats its option."""


def command_line(process: str, options: Options, config: str) -> list[str]:
    """Return the command of a process. An option that the file sets is left to the file. Raises ConfigError."""
    in_file = load_config(Path(config)).processes.get(process, {}).keys() - CLUSTER_CHOICES if config else ()
    kept = {key: value for key, value in options.items() if key not in in_file}
    return [*WINDLASS, process, *arguments({**kept, "config": config})]


def arguments(options: Mapping[str, Any]) -> list[str]:
    """Return options as command-line arguments."""
    found = []
    for key, value in options.items():
        flag = f"--{key.replace('_', '-')}"
        for item in value if isinstance(value, list | tuple) else [value]:
            if item is True:
                found.append(flag)
            elif item is not False and item not in (None, ""):
                found += [flag, str(item)]
    return found


def apiserver_options(cluster: LocalCluster, data_dir: DataDir, addresses: Sequence[str]) -> Options:
    """Return the options of the API server that listens on `addresses`."""
    return {
        "data_dir": data_dir.root,
        "store": cluster.store,
        "bind": [f"{address}:{cluster.port}" for address in addresses],
        "service_cidr": cluster.service_cidrs,
        "hold_sockets": True,
    }


def manager_options(cluster: LocalCluster, data_dir: DataDir) -> Options:
    """Return the options of the manager."""
    return {
        "kubeconfig": data_dir.kubeconfig("manager"),
        "port_fallback": True,
        "identity_file": data_dir.run / "manager.identity",
        "cluster_cidr": cluster.cluster_cidrs,
        "secure_address": "" if cluster.own_address == LOOPBACK else cluster.own_address,
        "tls_cert": data_dir.pki / "manager-server.crt",
        "tls_key": data_dir.pki / "manager-server.key",
    }
