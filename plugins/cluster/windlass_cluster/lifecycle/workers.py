"""Lets node workers remove what they keep outside the data directory. The agents may have stopped long before."""

import asyncio

from windlass.aio.escapes import in_own_task
from windlass.cli.local.datadir import DataDir
from windlass.cli.local.output import warn
from windlass.logs import silenced
from windlass.plugin import hookspecs
from windlass_cluster.cluster import Cluster
from windlass_cluster.planning.drivers import Drivers
from windlass_hostlib.workers import Purging

STATE_DIRS = "agent/*/node_workers/*"
PURGE_SECONDS = 120.0


def purge_workers(cluster: Cluster, data_dir: DataDir) -> None:
    """Call the workers that have state on this machine. A failure is a warning."""
    state_dirs = sorted(data_dir.root.glob(STATE_DIRS))
    if not state_dirs:
        return
    drivers = Drivers.recall(data_dir)
    hook = hookspecs.register_node_workers
    with silenced():
        registered = drivers.plugins.drivers(hook)
    for state_dir in state_dirs:
        if state_dir.name not in registered:
            continue
        node = state_dir.parents[1].name
        try:
            with silenced():
                worker = drivers.plugins.driver(hook, state_dir.name, {"node_name": node, "state_dir": str(state_dir)})
            if isinstance(worker, Purging):
                asyncio.run(asyncio.wait_for(in_own_task(worker.purge), PURGE_SECONDS))
        except Exception as error:  # noqa: BLE001 - a plugin may raise anything
            # The daemon of a simulated host has stopped, and its data is deleted with the directory.
            if not (cluster.nodes and drivers.of_runtime(cluster, node).daemon):
                warn(f"node {node}: {state_dir.name}: {str(error) or type(error).__name__}")
