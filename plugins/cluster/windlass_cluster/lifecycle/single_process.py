"""`up --single-process`: start the API server, the manager and this machine's own host agent as one process."""

from pathlib import Path
from typing import TYPE_CHECKING

from windlass.cli.local.control_plane import apiserver_command, manager_command, manager_variables
from windlass.cli.local.datadir import DataDir
from windlass.config import load_config
from windlass.errors import ConfigError
from windlass_cluster.cluster import Cluster
from windlass_cluster.lifecycle.members import members, prepare_agent, start_runtime
from windlass_cluster.processes import ProcessTable

if TYPE_CHECKING:  # `windlass status` imports this module, and loads no plugins
    from windlass_cluster.planning.drivers import Drivers

SWITCH_BACK = "on a cluster that has the option, first run `windlass restart --no-single-process`"


def shareable_processes(cluster: Cluster) -> list[str]:
    """Return the processes that the option combines. The agent of a simulated host has another network namespace."""
    if cluster.joined:
        return []
    has_own_agent = cluster.has_agents and not cluster.nodes
    return ["apiserver", "manager", "hostagent"] if has_own_agent else ["apiserver", "manager"]


def check_single_process(cluster: Cluster) -> None:
    """Raise ConfigError if a cluster has the option, but cannot use it."""
    if not cluster.single_process:
        return
    if cluster.joined:
        raise ConfigError("--single-process is for a control plane; a worker runs only the host agent anyway")
    if cluster.has_member:
        raise ConfigError(
            "--single-process cannot be combined with --store zookeeper, because a control plane's node must outlive "
            f"its API server there; {SWITCH_BACK}"
        )
    section = load_config(Path(cluster.config)).processes.get("apiserver", {}) if cluster.config else {}
    if section.get("workers", 1) != 1:
        raise ConfigError(
            f"--single-process cannot be combined with `workers` in [apiserver] of {cluster.config}; "
            f"remove that key, or, {SWITCH_BACK}"
        )


def start_single_process(cluster: Cluster, data_dir: DataDir, processes: ProcessTable, drivers: Drivers) -> None:
    """Start the shared process if the cluster has the option, and none of its servers runs. Raises WindlassError."""
    names = shareable_processes(cluster) if cluster.single_process else []
    if not names or not processes.running().isdisjoint(names):
        return
    commands = [apiserver_command(cluster, data_dir)]
    node = ""
    if "hostagent" in names:
        (member,) = members(cluster, data_dir)
        start_runtime(cluster, data_dir, member, processes, drivers)
        commands.append(prepare_agent(cluster, data_dir, member, drivers))
        node = member.name
    # The last one has the main thread. Of all plugins, controllers are the most likely to need interrupting.
    commands.append(manager_command(cluster, data_dir))
    processes.start_together(commands, cluster.environment_in(data_dir, node) | manager_variables(data_dir))
