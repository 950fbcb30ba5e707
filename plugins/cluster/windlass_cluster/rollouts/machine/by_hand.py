"""What `windlass restart` does first if it replaces another release, or processes of another Python.

A rollout keeps a machine's environment, so it cannot change the Python. An administrator who installs a new
environment instead gets the rollout's checks here, and the wheels of the cluster's plugins for that Python.
"""

import sys
from collections.abc import Iterable, Iterator
from contextlib import closing, suppress
from pathlib import Path

from windlass.cli.local.datadir import DataDir
from windlass.cli.local.processes.records import ProcessRecord, is_server
from windlass.config.cluster_plugins import read_entries
from windlass.config.interpreter import OWN_PYTHON
from windlass.plugin.loading.requirements import read_packages
from windlass.version import FORMER_DISTRIBUTION, __version__, commit, describe
from windlass_cluster.cluster import Cluster
from windlass_cluster.processes import ProcessTable
from windlass_cluster.rollouts import wire
from windlass_cluster.rollouts.client import check_idle
from windlass_cluster.rollouts.directory import RolloutDir
from windlass_cluster.rollouts.machine import hosts
from windlass_cluster.rollouts.machine.connection import Connection
from windlass_cluster.rollouts.machine.plugin_sets import PluginSets, prepared_plugins
from windlass_cluster.rollouts.machine.releases import check_plugins
from windlass_cluster.rollouts.machine.step import Host, Plan
from windlass_cluster.rollouts.model import RolloutError


def prepare_machine(cluster: Cluster, data_dir: DataDir, processes: ProcessTable, *, dry_run: bool) -> bool:
    """Check the machine, and switch its plugins to this Python's wheels. Return whether it has switched them.

    It needs the API server. Raises WindlassError, and then nothing has changed.
    """
    _check_own_plugins(processes)
    with closing(Connection(cluster, data_dir)) as connection:
        host = hosts.build_host(cluster, data_dir, processes, connection)
        # The helper holds the lock for some seconds after a rollout, and after each restart of a process.
        with hosts.locked(RolloutDir(data_dir), waits=True):
            plan = _prepare_plugins(host, connection)
            plugins = prepared_plugins(host) if plan.notes else None
            check_plugins(host, f"`plugins check` of Windlass {describe(__version__, commit())}", plugins=plugins)
            if dry_run:
                return False
            PluginSets().apply(host, plan)
            return bool(plan.notes)


def _prepare_plugins(host: Host, connection: Connection) -> Plan:
    if not read_entries(host.data_dir.cluster_plugins):
        return Plan()
    rollout = wire.rollout_of(connection.stored_rollout())
    check_idle(rollout)
    directory = RolloutDir(host.data_dir)
    if not hosts.accepts_rollouts(host.cluster, directory, rollout):
        return Plan()
    plan = PluginSets().prepare(host, hosts.as_catch_up(rollout))
    hosts.delete_downloads(directory)
    return plan


def _check_own_plugins(processes: ProcessTable) -> None:
    """Raise RolloutError if a plugin would be lost, because it is installed only in the running environment."""
    own = _plugins_in(sys.path)
    for prefix in {Path(record.command[0]).parents[1] for record in _servers(processes)}:
        sites = prefix.glob("lib/python*/site-packages")
        missing = ", ".join(sorted(_plugins_in(map(str, sites)) - own - {FORMER_DISTRIBUTION}))
        if missing:
            raise RolloutError(
                f"nothing was changed: {prefix} has plugins that {sys.prefix} lacks: {missing}. Install them with "
                f"`{sys.prefix}/bin/pip install`, or remove them with "
                f"`{prefix}/bin/windlass plugins uninstall`"
            )


def _plugins_in(path: Iterable[str]) -> set[str]:
    return {name for name, package in read_packages(path).items() if package.is_third_party_plugin}


def runs_other_python(processes: ProcessTable) -> bool:
    """Return whether a server runs from another environment, or from an interpreter that has since been replaced."""
    for record in _servers(processes):
        with suppress(OSError):  # it has exited
            is_same_interpreter = Path(f"/proc/{record.pid}/exe").samefile(OWN_PYTHON)
            if not is_same_interpreter or Path(record.command[0]).parent != Path(OWN_PYTHON).parent:
                return True
    return False


def _servers(processes: ProcessTable) -> Iterator[ProcessRecord]:
    for record in processes.all():
        # On a simulated host, the command starts with nsenter.
        if record.running and is_server(record.command) and Path(record.command[0]).name.startswith("python"):
            yield record
