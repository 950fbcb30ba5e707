"""Start and stop the processes of a local cluster, in order."""

import json
from collections.abc import Collection
from contextlib import suppress
from dataclasses import replace
from datetime import UTC, datetime
from typing import TYPE_CHECKING, NoReturn
from urllib.parse import urlsplit

from windlass.apimachinery.meta import labels_of
from windlass.apimachinery.names import CONTROL_PLANE_LABEL
from windlass.cli.local.api import admin_context, fetch
from windlass.cli.local.api_access import ApiAccess
from windlass.cli.local.control_plane import (
    GRACE_SECONDS,
    MANAGER_LEASE,
    ROLLBACK_GRACE_SECONDS,
    close_apiserver,
    start_apiserver,
    start_manager,
)
from windlass.cli.local.datadir import DataDir
from windlass.cli.local.output import report, warn
from windlass.cli.local.processes.records import ZOOKEEPER
from windlass.cli.local.ready import wait_until
from windlass.errors import ConfigError, WindlassError
from windlass_cluster.api import Api, error_message, other_servers, read_nodes
from windlass_cluster.cluster import Cluster
from windlass_cluster.hosts import host_network, simulated
from windlass_cluster.lifecycle.daemons import daemon_names
from windlass_cluster.lifecycle.ingress import (
    ingress_process,
    remove_ingress,
    start_ingress,
    stop_controller,
    wait_for_ingress,
)
from windlass_cluster.lifecycle.members import members, remove_members, start_agent, stop_agent, wait_alive
from windlass_cluster.lifecycle.ready import wait_for_api
from windlass_cluster.lifecycle.single_process import start_single_process
from windlass_cluster.lifecycle.unfinished import unfinished_role_change
from windlass_cluster.lifecycle.zookeeper import roll_back_member, start_member, stop_member
from windlass_cluster.processes import ProcessTable
from windlass_cluster.processes.rollout_helper import helper_paused, stop_helper
from windlass_cluster.zookeeper.member_dir import MemberDir
from windlass_cluster.zookeeper.membership import admit

if TYPE_CHECKING:  # `windlass status` imports this module, and loads no plugins
    from windlass_cluster.planning.drivers import Drivers

NODE_CONTINUES = (
    "The host agent and its pods keep running, and use the other control planes. See `windlass status`, and run "
    "`windlass up` again."
)


def was_started(data_dir: DataDir, processes: ProcessTable) -> bool:
    """Return whether the cluster runs, or has left pods, links or rules that no `down` has removed yet."""
    return bool(processes.all()) or data_dir.pods_kept.exists()


def process_names(cluster: Cluster, data_dir: DataDir) -> list[str]:
    """Return the names of Windlass's processes on this machine, in the order in which they start."""
    found = members(cluster, data_dir)
    control_plane = [] if cluster.joined else ["apiserver", "manager"]
    if cluster.has_member:
        control_plane.insert(0, ZOOKEEPER)
    agents = [member.process for member in found]
    ingresses = [ingress_process(member) for member in found] if cluster.ingress else []
    return [*control_plane, *agents, *ingresses]


def start_cluster(cluster: Cluster, data_dir: DataDir, processes: ProcessTable, drivers: Drivers) -> None:
    """Start what does not run and wait until it is ready. Raises WindlassError.

    A failed start is undone, unless the cluster has other control planes: this machine's pods can use those.
    """
    running = processes.running()
    try:
        _start(cluster, data_dir, processes, drivers, running)
    except WindlassError as error:
        agent = members(cluster, data_dir)[0].process if cluster.has_agents else None
        if agent is None or agent not in processes.running() or not _other_control_planes(cluster, data_dir):
            _roll_back(cluster, data_dir, processes, drivers, running)
            raise
        if unfinished_role_change(cluster, data_dir):  # it is not a control plane yet, or no longer
            _roll_back(cluster, data_dir, processes, drivers, {*running, agent, *daemon_names(processes)})
        _keep_node(cluster, data_dir, processes, error)
    data_dir.pods_kept.unlink(missing_ok=True)
    if cluster.has_member:
        _admit(data_dir, processes)


def _other_control_planes(cluster: Cluster, data_dir: DataDir) -> list[str]:
    """Return the URLs of the other control planes.

    The agent never forgets a server, so ZooKeeper's roster filters out those that were removed.
    """
    servers = other_servers(cluster, data_dir)
    if not servers or not cluster.has_member:
        return servers
    member_dir = MemberDir(data_dir)
    addresses = {peer.address for peer in member_dir.peers} if member_dir.exists else set()
    return [server for server in servers if urlsplit(server).hostname in addresses]


def start_node_alone(
    cluster: Cluster, data_dir: DataDir, processes: ProcessTable, drivers: Drivers, error: WindlassError
) -> None:
    """Run the agent of a control plane whose member cannot start. If it runs, raise `error` with a note of that."""
    if not cluster.has_agents:
        return
    member = members(cluster, data_dir)[0]
    if _is_registered(member.name, other_servers(cluster, data_dir), data_dir):
        start_agent(cluster, data_dir, member, processes, drivers, may_register=False)
        _keep_node(cluster, data_dir, processes, error)


def _is_registered(node: str, servers: Collection[str], data_dir: DataDir) -> bool:
    """Return whether one of the servers has the Node, and accepts its certificate."""
    path = f"/api/v1/nodes/{node}"
    user = f"node-{node}"
    return any(fetch(server, path, admin_context(data_dir, user))[0] == 200 for server in servers)


def _start_agent_early(cluster: Cluster, data_dir: DataDir, processes: ProcessTable, drivers: Drivers) -> None:
    """Start the agent if another control plane can serve it."""
    if not cluster.has_agents or cluster.single_process:
        return
    member = members(cluster, data_dir)[0]
    servers = _other_control_planes(cluster, data_dir)
    if servers and member.process not in processes.running() and _is_registered(member.name, servers, data_dir):
        start_agent(cluster, data_dir, member, processes, drivers, may_register=False)


def _keep_node(cluster: Cluster, data_dir: DataDir, processes: ProcessTable, error: WindlassError) -> NoReturn:
    """Supervise the agent and whatever else a failed start has left, which may only be slow. Then raise the error."""
    data_dir.pods_kept.unlink(missing_ok=True)
    if cluster.ingress:
        with suppress(WindlassError):  # the first error matters more
            start_ingress(cluster, data_dir, members(cluster, data_dir)[0], processes)
    processes.keep_running(*processes.running())
    raise WindlassError(f"{error}\n{NODE_CONTINUES}") from error


def _admit(data_dir: DataDir, processes: ProcessTable) -> None:
    """Admit a joining ZooKeeper member. If that fails halfway, it may have a vote already, so it must keep running."""
    try:
        admit(data_dir)
    except WindlassError:
        processes.keep_running()
        raise


def sync_ingress(cluster: Cluster, before: str, data_dir: DataDir, processes: ProcessTable) -> None:
    """Start, move or remove the ingress of a running cluster. `before` are its previous ports. Raises WindlassError.

    A change that fails is undone.
    """
    try:
        _sync_ingress(cluster, data_dir, processes, changed=cluster.ingress != before)
    except WindlassError as error:
        if cluster.ingress != before:
            previous = replace(cluster, ingress=before)
            previous.save(data_dir)
            with suppress(WindlassError):
                _sync_ingress(previous, data_dir, processes, changed=True)
        processes.keep_running()
        raise WindlassError(f"{error}\nThe rest of the cluster is running.") from error


def _sync_ingress(cluster: Cluster, data_dir: DataDir, processes: ProcessTable, *, changed: bool) -> None:
    found = members(cluster, data_dir)
    for member in found:
        if not cluster.ingress:
            remove_ingress(cluster, data_dir, member, processes)
            continue
        if changed:
            stop_controller(member, processes)
        start_ingress(cluster, data_dir, member, processes)
    if cluster.ingress:
        for member in found:
            wait_for_ingress(cluster, data_dir, member, processes)


def stop_keeping_pods(
    cluster: Cluster, data_dir: DataDir, processes: ProcessTable, *, keep_member: bool = False
) -> None:
    """Stop Windlass's own processes. Containers, the ingress, DNS, networks, hosts and runtimes' daemons stay."""
    data_dir.pods_kept.touch(0o600)
    with helper_paused(data_dir, processes):
        processes.stop("manager", GRACE_SECONDS)  # first, so that it does not react to the agents' absence
        for member in members(cluster, data_dir):
            stop_controller(member, processes)
            stop_agent(member, processes)
    stop_apiserver(data_dir, processes)
    if not keep_member:
        stop_member(processes)
    for record in processes.all():
        if record.name != ZOOKEEPER:
            processes.release(record.name)


def end_node_processes(processes: ProcessTable) -> None:
    """Stop the processes whose connections have the node's previous certificate."""
    for name in ("hostagent", "ingress"):
        processes.end(name, GRACE_SECONDS)


def release_node_address(cluster: Cluster, data_dir: DataDir, processes: ProcessTable) -> None:
    """Stop the processes that use the cluster's previous Node address, and remove it if `up` had added it."""
    if processes.running():
        report(f"Restarting Windlass to change the Node address from {cluster.node_ip}; pods keep running")
        stop_keeping_pods(cluster, data_dir, processes)
    if cluster.has_private_address:
        host_network.remove_node_address(cluster.node_ip)


def _start(
    cluster: Cluster, data_dir: DataDir, processes: ProcessTable, drivers: Drivers, running: Collection[str]
) -> None:
    began = datetime.now(UTC)
    underlay = cluster.underlay_of(simulated.cluster_tag(data_dir))
    if underlay is not None:
        for advice in simulated.create_hosts(underlay, underlay.hosts(cluster.nodes), cluster.port):
            warn(advice)
    if cluster.has_private_address:
        host_network.add_node_address(cluster.node_ip)
    _start_agent_early(cluster, data_dir, processes, drivers)
    if cluster.has_member:
        try:
            start_member(cluster, data_dir, processes)
        except WindlassError:
            _start_agent_early(cluster, data_dir, processes, drivers)  # the others may have booted meanwhile
            raise
    else:
        stop_member(processes)  # of a previous --store
    start_single_process(cluster, data_dir, processes, drivers)
    start_apiserver(cluster, data_dir, processes)
    start_manager(cluster, data_dir, processes)
    found = members(cluster, data_dir)
    # Nothing waits for the API server yet: the processes import their modules at the same time, and retry until it
    # responds.
    for member in found:
        start_agent(cluster, data_dir, member, processes, drivers)
    api = Api.of(cluster, data_dir)
    wait_for_api(api, processes, for_pods=cluster.has_agents)
    wait_until(lambda: api.fetch(MANAGER_LEASE)[0] == 200, processes, "manager", goal=lambda: "elect a leader")
    for member in found:
        # For an agent that was already running, any earlier renewal of its Lease counts.
        since = datetime.fromtimestamp(0, UTC) if member.process in running else began
        wait_alive(cluster, data_dir, member, processes, since)
    if underlay is not None:
        _route_pods(cluster, data_dir, underlay)
    label_control_plane(cluster, api)


def label_control_plane(cluster: Cluster, api: Api) -> None:
    """Give this machine's Node the role label, which a node may not set itself. Simulated hosts are only workers."""
    path = f"/api/v1/nodes/{cluster.node_name}"
    if cluster.joined or cluster.nodes or not cluster.has_agents or CONTROL_PLANE_LABEL in labels_of(api.get(path)):
        return
    patch = json.dumps({"metadata": {"labels": {CONTROL_PLANE_LABEL: ""}}}).encode()
    headers = {"Content-Type": "application/merge-patch+json"}
    code, body = api.fetch(f"{path}?fieldManager=windlass", headers, patch, method="PATCH")
    if code != 200:
        warn(f"cannot label node {cluster.node_name} as a control plane: {error_message(code, body)}")


def stop_apiserver(data_dir: DataDir, processes: ProcessTable, grace_seconds: float = GRACE_SECONDS) -> None:
    """Stop the API server, and let another take the shared address."""
    close_apiserver(data_dir, processes, grace_seconds)
    address = ApiAccess.load(data_dir).address
    if address:
        with suppress(ConfigError):  # it expires in any case
            host_network.release_announced(address)


def _route_pods(cluster: Cluster, data_dir: DataDir, underlay: simulated.Underlay) -> None:
    """Let this machine, and so the API server's proxy, reach the pods of every host."""
    ranges = {node["metadata"]["name"]: node["spec"].get("podCIDRs") or () for node in read_nodes(cluster, data_dir)}
    for host in underlay.hosts(cluster.nodes):
        for cidr in ranges.get(host.name, ()):
            if ":" not in cidr and not simulated.route_pods(underlay, host, cidr):
                report(
                    f"The pod range {cidr} of {host.name} is in use on this machine, so `kubectl proxy` cannot reach "
                    "its pods. Choose another with `cluster_cidrs` in the --config file"
                )


def _roll_back(
    cluster: Cluster, data_dir: DataDir, processes: ProcessTable, drivers: Drivers, running: Collection[str]
) -> None:
    """Stop what was started, and remove the hosts if nothing ran before. `running` has the processes to leave alone."""
    if "manager" not in running:
        processes.stop("manager", ROLLBACK_GRACE_SECONDS)
    _end_new_agents(cluster, data_dir, processes, running)
    if not running:
        stop_helper(processes)
    if "apiserver" not in running:
        stop_apiserver(data_dir, processes, ROLLBACK_GRACE_SECONDS)
    if ZOOKEEPER not in running:
        roll_back_member(data_dir, processes)
    if cluster.nodes and not running and not data_dir.pods_kept.exists():
        remove_members(cluster, data_dir, processes, drivers, force=True)
    for name in set(daemon_names(processes)).difference(running):
        processes.stop(name, ROLLBACK_GRACE_SECONDS)
    if cluster.has_private_address and not was_started(data_dir, processes):
        host_network.remove_node_address(cluster.node_ip)


def _end_new_agents(cluster: Cluster, data_dir: DataDir, processes: ProcessTable, running: Collection[str]) -> None:
    for member in members(cluster, data_dir):
        if member.process not in running:
            processes.end(member.process, ROLLBACK_GRACE_SECONDS)  # its record stays, so that `down` cleans up
