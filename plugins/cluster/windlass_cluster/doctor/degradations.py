"""What a running cluster cannot do on this machine, with the consequence and the fix."""

from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING

from windlass.apimachinery.types import Obj
from windlass.cli.local.datadir import DataDir
from windlass.cli.local.output import warn
from windlass.cli.local.preflight import is_local_address
from windlass.files import write_atomically
from windlass.plugin.hostfs.privileges import Ability, can
from windlass.plugin.interfaces.prerequisites import Level
from windlass.tls import is_loopback
from windlass_cluster.api import read_nodes
from windlass_cluster.cluster import Cluster
from windlass_cluster.doctor import host
from windlass_cluster.encryption.choice import report_clear_text
from windlass_cluster.encryption.host import advice
from windlass_cluster.expiry import REJOIN
from windlass_cluster.lifecycle.machine import Machine

if TYPE_CHECKING:  # `windlass status` imports this module, and loads no plugins
    from windlass_cluster.planning.drivers import Drivers

AUTO_WARNING = "auto-warning"
"""The file in `run` with the runtime's `auto_warning`, so that `windlass status` need not load any plugin."""


def report_degradations(cluster: Cluster, data_dir: DataDir) -> None:
    """Print a warning for each degradation, and for what the machine lacks."""
    for message in (*of_cluster(cluster, data_dir, read_nodes(cluster, data_dir)), *of_machine(cluster, data_dir)):
        warn(message)


def of_machine(cluster: Cluster, data_dir: DataDir) -> Iterator[str]:
    """Describe the findings of `windlass doctor` with which a Node is Ready, but fails some or all of its pods."""
    if not cluster.has_agents or cluster.runtime == "hollow" or not can(Ability.CONTAINERS):
        return
    for finding in (host.check_kernel(), host.check_cgroups(), host.check_mount(data_dir.root)):
        if finding and finding.level is not Level.OK:
            yield f"{finding.detail}; {finding.fix}"
    disk = host.check_disk(data_dir.root)
    if disk.level is Level.FAILED:
        yield f"{disk.detail} by default; {disk.fix}"


def of_cluster(cluster: Cluster, data_dir: DataDir, nodes: Sequence[Obj]) -> list[str]:
    """Describe all degradations."""
    clear_text = report_clear_text(cluster, data_dir, nodes)
    return [*of_options(cluster, data_dir), *of_nodes(nodes), *advice(cluster, nodes), *clear_text]


def lost_address(cluster: Cluster, data_dir: DataDir) -> str:
    """Return what to do if the machine no longer has the Node address that was chosen for it, else ''."""
    if cluster.nodes or cluster.auto_node_ip or is_local_address(cluster.node_ip):
        return ""
    fix = REJOIN if cluster.joined else "run `windlass down` and `windlass up --node-ip ADDRESS`"
    if cluster.joined and Machine.load(data_dir).follows_address:
        fix = "run `windlass up`"
    return f"this machine no longer has the Node address {cluster.node_ip}. To use its new one, {fix}"


def note_auto_warning(cluster: Cluster, data_dir: DataDir, drivers: Drivers) -> None:
    """Record what `of_options` is to report about a runtime that `auto` chose."""
    warning = drivers.auto_warning(cluster)
    if warning:
        write_atomically(data_dir.run / AUTO_WARNING, warning)
    else:
        (data_dir.run / AUTO_WARNING).unlink(missing_ok=True)


def of_options(cluster: Cluster, data_dir: DataDir) -> Iterator[str]:
    """Describe what the cluster lacks because of its runtime and its Node address."""
    problem = lost_address(cluster, data_dir)
    if problem:
        yield problem
    note = data_dir.run / AUTO_WARNING
    if note.exists():
        yield note.read_text()
    if not cluster.has_pod_network or cluster.nodes:
        return
    if is_loopback(cluster.node_ip) and can(Ability.POD_NETWORK):  # the Node reports a missing network
        yield (
            f"the Node address is {cluster.node_ip}, so pods cannot reach the API server. "
            "Run `windlass down` and `windlass up --node-ip auto`"
        )


def is_unisolated(cluster: Cluster, nodes: Sequence[Obj]) -> bool:
    """Return whether this machine's Node reports that its pods are plain processes."""
    for node in nodes:
        if node["metadata"]["name"] == cluster.node_name:
            conditions = node.get("status", {}).get("conditions", ())
            return any("NotIsolated" in condition.get("reason", "").split(",") for condition in conditions)
    return False


def of_nodes(nodes: Sequence[Obj]) -> Iterator[str]:
    """Describe every true Node condition whose type ends in Degraded, once for all Nodes that share it."""
    names: dict[str, list[str]] = {}
    for node in nodes:
        for condition in node.get("status", {}).get("conditions", ()):
            if condition["type"].endswith("Degraded") and condition["status"] == "True":
                names.setdefault(condition.get("message") or condition["type"], []).append(node["metadata"]["name"])
    for message, affected in names.items():
        noun = "nodes" if len(affected) > 1 else "node"
        yield f"{noun} {', '.join(affected)}: {message}"
