"""Restart the processes of a running cluster one at a time. Pods keep running."""

from collections.abc import Sequence
from contextlib import AbstractContextManager, nullcontext
from datetime import UTC, datetime

from windlass.cli.local.control_plane import (
    GRACE_SECONDS,
    start_apiserver,
    start_manager,
    wait_for_manager,
)
from windlass.cli.local.datadir import DataDir
from windlass.cli.local.output import report
from windlass.cli.local.processes.records import ZOOKEEPER
from windlass.errors import WindlassError
from windlass_cluster.api import Api
from windlass_cluster.cluster import Cluster
from windlass_cluster.lifecycle.ingress import ingress_process, start_ingress, wait_for_ingress
from windlass_cluster.lifecycle.members import Member, members, start_agent, wait_alive
from windlass_cluster.lifecycle.node_lease import ExtendAddresses, kept_ready
from windlass_cluster.lifecycle.ready import wait_for_api
from windlass_cluster.lifecycle.sequence import label_control_plane
from windlass_cluster.lifecycle.single_process import shareable_processes, start_single_process
from windlass_cluster.lifecycle.zookeeper import end_member_if_spared, start_member
from windlass_cluster.planning.drivers import Drivers
from windlass_cluster.processes import ProcessTable


class RestartError(WindlassError):
    """A process did not come back. The message adds advice for the command's user to the `reason`."""

    def __init__(self, reason: str) -> None:
        super().__init__(
            f"{reason}\nPods keep running, and no later process was restarted. "
            "Fix the cause and run `windlass restart` again."
        )
        self.reason = reason


def restart_processes(
    cluster: Cluster,
    data_dir: DataDir,
    processes: ProcessTable,
    drivers: Drivers,
    names: Sequence[str],
    *,
    extend_addresses: ExtendAddresses | None = None,
) -> None:
    """Restart each process and wait until it is ready before the next. Raises RestartError at the first that fails."""
    controllers = {ingress_process(member): member for member in members(cluster, data_dir)}
    for group in _groups(cluster, processes, names):
        try:
            if group[0] in controllers:
                _restart_controller(cluster, data_dir, controllers[group[0]], processes)
            else:
                _restart_servers(cluster, data_dir, processes, drivers, group, extend_addresses)
        except WindlassError as error:
            raise RestartError(str(error)) from error
        finally:
            processes.keep_running(*group)
        for name in group:
            report(f"restarted {name}")


def _groups(cluster: Cluster, processes: ProcessTable, names: Sequence[str]) -> list[list[str]]:
    """Return what restarts at once. Those are the servers that share a process, before or after the restart."""
    together = shareable_processes(cluster) if cluster.single_process or processes.sharing() else []
    alone = [[name] for name in names if name not in together]
    return [together, *alone] if len(alone) < len(names) else alone


def _restart_servers(
    cluster: Cluster,
    data_dir: DataDir,
    processes: ProcessTable,
    drivers: Drivers,
    names: Sequence[str],
    extend_addresses: ExtendAddresses | None,
) -> None:
    with _node_kept_ready(cluster, data_dir, processes, names[-1], extend_addresses):
        for name in (*names[1:], names[0]):  # the others need the API server to stop cleanly
            processes.end(name, GRACE_SECONDS)
        since = datetime.now(UTC)
        start_single_process(cluster, data_dir, processes, drivers)
        for name in names:
            _start(cluster, data_dir, processes, drivers, name, since)


def restart_member(cluster: Cluster, data_dir: DataDir, processes: ProcessTable, *, is_named: bool) -> None:
    """Restart the ZooKeeper member unless the quorum needs it. That is an error only if the user has named it."""
    reason = end_member_if_spared(data_dir, processes, may_pause=is_named)
    if reason:
        if is_named:
            raise WindlassError(f"{ZOOKEEPER} was not restarted: {reason}")
        report(f"skipped {ZOOKEEPER}: {reason}")
        return
    try:
        start_member(cluster, data_dir, processes)
    finally:
        processes.keep_running(ZOOKEEPER)
    report(f"restarted {ZOOKEEPER}")


def _node_kept_ready(
    cluster: Cluster, data_dir: DataDir, processes: ProcessTable, name: str, extend_addresses: ExtendAddresses | None
) -> AbstractContextManager[None]:
    for member in members(cluster, data_dir):
        if member.process == name and name in processes.running():
            return kept_ready(Api.of_agent(cluster, data_dir), member, extend_addresses)
    return nullcontext()


def _restart_controller(cluster: Cluster, data_dir: DataDir, member: Member, processes: ProcessTable) -> None:
    processes.end(ingress_process(member), GRACE_SECONDS)
    start_ingress(cluster, data_dir, member, processes)
    wait_for_ingress(cluster, data_dir, member, processes)


def _start(
    cluster: Cluster, data_dir: DataDir, processes: ProcessTable, drivers: Drivers, name: str, since: datetime
) -> None:
    if name == "apiserver":
        start_apiserver(cluster, data_dir, processes)
        wait_for_api(Api.of(cluster, data_dir), processes, for_pods=cluster.has_agents)
    elif name == "manager":
        start_manager(cluster, data_dir, processes)
        wait_for_manager(Api.of_agent(cluster, data_dir), processes, since)
    else:
        (member,) = (member for member in members(cluster, data_dir) if member.process == name)
        start_agent(cluster, data_dir, member, processes, drivers)
        wait_alive(cluster, data_dir, member, processes, since)
        label_control_plane(cluster, Api.of_agent(cluster, data_dir))
