"""The host agents of a cluster on this machine: one beside the control plane, or one on each host."""

import os
import subprocess
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import TYPE_CHECKING

from windlass.cli.local.api import OTHER_CA
from windlass.cli.local.command_lines import WINDLASS, Options, arguments, command_line
from windlass.cli.local.datadir import DataDir
from windlass.cli.local.output import progress, warn
from windlass.cli.local.processes.records import clean_environment
from windlass.errors import WindlassError
from windlass_cluster.api import Api
from windlass_cluster.cluster import Cluster, renew_node_certificate
from windlass_cluster.expiry import REJOIN, check_node_certificate
from windlass_cluster.hosts import host_network, simulated
from windlass_cluster.hosts.simulated import Host
from windlass_cluster.lifecycle.daemons import start_daemon, stop_daemons
from windlass_cluster.lifecycle.ready import wait_for_current_degradations, wait_for_node, wait_untainted
from windlass_cluster.planning.command_lines import agent_options, node_options
from windlass_cluster.processes import ProcessTable
from windlass_cluster.processes.progress import run_while_progressing
from windlass_hostlib.leftovers import describe_leftovers, pod_processes

if TYPE_CHECKING:  # `windlass status` imports this module, and loads no plugins
    from windlass_cluster.planning.drivers import Drivers

GRACE_SECONDS = 20
CLEANUP_SECONDS = 300
"""How long a node's cleanup may make no progress. A wait within a pod's grace period is progress."""


@dataclass(frozen=True, slots=True)
class Member:
    """One agent. An empty `pod_cidr` is allocated by the cluster. `host` is None for this machine itself."""

    name: str
    ip: str
    pod_cidr: str = ""
    host: Host | None = None

    @property
    def process(self) -> str:
        """The name of its process record."""
        return f"hostagent-{self.name}" if self.host else "hostagent"

    def options(self, cluster: Cluster, data_dir: DataDir) -> Options:
        """Return the options that identify its node."""
        return node_options(cluster, data_dir, self.name, self.ip, self.pod_cidr)

    def report(self, message: str) -> None:
        """Print a message about its node."""
        progress(f"{self.name}: {message}")

    def inside(self, command: Sequence[str]) -> list[str]:
        """Wrap a command so that it runs in the agent's network namespace."""
        return self.host.enter(command) if self.host else list(command)


def members(cluster: Cluster, data_dir: DataDir) -> list[Member]:
    """Return the cluster's agents, by name."""
    if not cluster.has_agents:
        return []
    underlay = cluster.underlay_of(simulated.cluster_tag(data_dir))
    if underlay is None:
        return [Member(cluster.node_name, cluster.node_ip, cluster.pod_cidr)]
    return [Member(host.name, host.ip, host=host) for host in underlay.hosts(cluster.nodes)]


def runtime_endpoint(cluster: Cluster, member: Member, drivers: Drivers) -> str:
    """Return the address of a node's runtime, or '' if that is left to the runtime."""
    needs = drivers.of_runtime(cluster, member.name)
    return needs.daemon.endpoint if needs.daemon else os.environ.get(needs.endpoint_variable, "")


def start_runtime(
    cluster: Cluster, data_dir: DataDir, member: Member, processes: ProcessTable, drivers: Drivers
) -> None:
    """Start the daemon that a node's runtime needs, if any, unless it runs."""
    daemon = drivers.of_runtime(cluster, member.name).daemon
    if daemon:
        start_daemon(daemon, cluster, data_dir, member.name, member.host, processes)


def start_agent(
    cluster: Cluster,
    data_dir: DataDir,
    member: Member,
    processes: ProcessTable,
    drivers: Drivers,
    *,
    may_register: bool = True,
) -> None:
    """Start a runtime's daemon and its agent, unless they run. Raises HostError and NotReadyError."""
    start_runtime(cluster, data_dir, member, processes, drivers)
    known = processes.get(member.process)
    if known is None or not known.running:
        command = prepare_agent(cluster, data_dir, member, drivers, may_register=may_register)
        processes.start(member.process, command, cluster.environment_in(data_dir, member.name))


def prepare_agent(
    cluster: Cluster, data_dir: DataDir, member: Member, drivers: Drivers, *, may_register: bool = True
) -> list[str]:
    """Give an agent its certificate and its address, and return the command that starts it. Raises HostError.

    With `may_register`, the agent of a control plane gets a certificate that no earlier deletion of its Node revokes.
    """
    if not cluster.joined:
        try:
            renew_node_certificate(data_dir, cluster, member.name, keep_date=not may_register)
        except OSError as error:  # on a full disk, it is the agent that frees space
            warn(f"node {member.name} keeps its previous certificate: {error}")
    elif cluster.has_private_address:
        host_network.add_node_address(cluster.node_ip)
    if member.host is not None:
        simulated.connect(member.host, connected=True)
    endpoint = runtime_endpoint(cluster, member, drivers)
    options = member.options(cluster, data_dir) | agent_options(cluster, data_dir, member.name, endpoint)
    return member.inside(command_line("hostagent", options, cluster.config))


def wait_alive(
    cluster: Cluster,
    data_dir: DataDir,
    member: Member,
    processes: ProcessTable,
    since: datetime,
    *,
    was_running: bool = False,
) -> None:
    """Wait until the Node accepts pods and its agent has renewed its Lease after `since`. Raises NotReadyError."""
    with closing(Api.of_agent(cluster, data_dir)) as api:
        if wait_for_node(api, member.name, since, processes, member.process):
            wait_untainted(api, member.name)
        if not was_running:
            wait_for_current_degradations(api, member.name, since)


def run_joined(cluster: Cluster, data_dir: DataDir, processes: ProcessTable, drivers: Drivers) -> None:
    """Start the agent of a machine that has joined a cluster elsewhere, and wait for its Node. Raises WindlassError."""
    check_node_certificate(cluster, data_dir)
    _check_same_authority(cluster, data_dir)
    (member,) = members(cluster, data_dir)
    since = datetime.now(UTC)
    was_running = member.process in processes.running()
    start_agent(cluster, data_dir, member, processes, drivers)
    try:
        wait_alive(cluster, data_dir, member, processes, since, was_running=was_running)
    except WindlassError:
        if not was_running:
            processes.end(member.process, GRACE_SECONDS)  # its record makes `down` clean up
        raise
    data_dir.pods_kept.unlink(missing_ok=True)


def _check_same_authority(cluster: Cluster, data_dir: DataDir) -> None:
    with closing(Api.of(cluster, data_dir)) as api:
        if api.fetch("/livez") == (0, OTHER_CA.encode()):
            raise WindlassError(f"{cluster.server}: {OTHER_CA}. If this node has missed `windlass rotate-ca`, {REJOIN}")


def stop_agent(member: Member, processes: ProcessTable) -> None:
    """Stop an agent. Its pods keep running."""
    processes.stop(member.process, GRACE_SECONDS)


def clean_member(
    cluster: Cluster,
    data_dir: DataDir,
    member: Member,
    processes: ProcessTable,
    drivers: Drivers,
    *,
    grace_seconds: float = 0.0,
) -> None:
    """Remove the pods and the network of a stopped agent, and stop its runtime's daemon. Raises WindlassError.

    Each pod gets its own grace period, limited to `grace_seconds`. The pods that had to be killed are reported.
    """
    if member.host is not None and not member.host.exists:  # as after a reboot, which leaves only the records
        stop_daemons(cluster, data_dir, member.name, processes)
        if pod_processes(data_dir.agent(member.name)):
            raise WindlassError(f"the network namespace of host {member.name} was deleted while its pods run")
        return
    options = {"cleanup": True, "cleanup_grace": str(grace_seconds), "config": cluster.config}
    command = member.inside([*WINDLASS, "hostagent", *arguments(options | member.options(cluster, data_dir))])
    environment = clean_environment(cluster.environment_in(data_dir, member.name))
    try:
        start_runtime(cluster, data_dir, member, processes, drivers)  # only the daemon can remove its containers
        result = run_while_progressing(command, environment, CLEANUP_SECONDS, member.report)
    except subprocess.TimeoutExpired as error:
        raise WindlassError(f"the cleanup of node {member.name} made no progress for {error.timeout:g} s") from error
    finally:
        stop_daemons(cluster, data_dir, member.name, processes)
    if result.returncode != 0:
        # The agent prints an expected error after `windlass: `. Without that prefix, it has crashed.
        _, is_own_error, text = f"\n{result.stderr.strip()}".rpartition("\nwindlass: ")
        crash = f"the host agent of {member.name} could not clean up:{text[-2000:]}"
        raise WindlassError(text if is_own_error else crash)


def containers_left(cluster: Cluster, data_dir: DataDir) -> list[str]:
    """Return a message for each node that still has containers after a failed cleanup."""
    found = {member.name: describe_leftovers(data_dir.agent(member.name)) for member in members(cluster, data_dir)}
    return [f"node {name}: {what}" for name, what in found.items() if what]


def remove_members(
    cluster: Cluster,
    data_dir: DataDir,
    processes: ProcessTable,
    drivers: Drivers,
    *,
    grace_seconds: float = 0.0,
    force: bool = False,
) -> list[str]:
    """Clean up the stopped members concurrently and remove the hosts. Continues after errors, and returns them.

    If a member could not be cleaned up, the hosts are kept for another attempt, unless `force` is set and no container
    is left.
    """

    def clean(member: Member) -> list[str]:
        try:
            clean_member(cluster, data_dir, member, processes, drivers, grace_seconds=grace_seconds)
        except (WindlassError, OSError) as error:
            return [str(error)]
        return []

    found = members(cluster, data_dir)
    with ThreadPoolExecutor(len(found)) as pool:
        problems = [problem for errors in pool.map(clean, found) for problem in errors]
    underlay = cluster.underlay_of(simulated.cluster_tag(data_dir))
    may_remove = not problems or (force and not containers_left(cluster, data_dir))
    if underlay is not None and may_remove:
        problems += simulated.remove_hosts(underlay, underlay.hosts(cluster.nodes))
    return problems
