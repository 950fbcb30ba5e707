"""What a running cluster cannot do on this machine, with the consequence and the fix."""

import os
from collections.abc import Iterator, Sequence

from windlass.apimachinery.types import Obj
from windlass.cli.local.datadir import DataDir
from windlass_cluster.api import read_nodes
from windlass_cluster.cluster import Cluster
from windlass_cluster.expiry import REJOIN
from windlass_cluster.hosts.host_network import is_local_address
from windlass_cluster.output import warn
from windlass_cluster.planning.preflight import is_loopback

FALLBACK_RUNTIMES = {
    "hollow": "no Docker daemon responded and this user is not root, so the hollow runtime was chosen: containers are "
    "only simulated. Run `windlass up` as root",
    "process": "no Docker daemon responded, so the process runtime was chosen: it cannot pull images and runs only "
    "those of `windlass images import`. Start Docker, then run `windlass down` and `windlass up --runtime docker`",
}


def report_degradations(cluster: Cluster, data_dir: DataDir) -> None:
    """Print a warning for each degradation."""
    for message in (*of_options(cluster), *of_nodes(read_nodes(cluster, data_dir))):
        warn(message)


def lost_address(cluster: Cluster) -> str:
    """Return what to do if the machine no longer has the Node address that was chosen for it, else ''."""
    if cluster.nodes or cluster.auto_node_ip or is_local_address(cluster.node_ip):
        return ""
    fix = REJOIN if cluster.joined else "run `windlass down` and `windlass up --node-ip ADDRESS`"
    return f"this machine no longer has the Node address {cluster.node_ip}. To use its new one, {fix}"


def of_options(cluster: Cluster) -> Iterator[str]:
    """Describe what the cluster lacks because of its runtime and its Node address."""
    if problem := lost_address(cluster):
        yield problem
    if cluster.auto_runtime and cluster.runtime in FALLBACK_RUNTIMES:
        yield FALLBACK_RUNTIMES[cluster.runtime]
    if not cluster.has_pod_network or cluster.nodes:
        return
    if os.geteuid() != 0:
        yield "without root, pods have no network, and Services and DNS do not work. Run `windlass up` as root"
    elif is_loopback(cluster.node_ip):
        yield (
            f"the Node address is {cluster.node_ip}, so pods cannot reach the API server. "
            "Run `windlass down` and `windlass up --node-ip auto`"
        )


def of_nodes(nodes: Sequence[Obj]) -> Iterator[str]:
    """Describe every true Node condition whose type ends in Degraded, once for all Nodes that share it."""
    names: dict[str, list[str]] = {}
    for node in nodes:
        for condition in node.get("status", {}).get("conditions", ()):
            if condition["type"].endswith("Degraded") and condition["status"] == "True":
                names.setdefault(condition.get("message") or condition["type"], []).append(node["metadata"]["name"])
    for message, affected in names.items():
        yield f"node{'s' * (len(affected) > 1)} {', '.join(affected)}: {message}"
