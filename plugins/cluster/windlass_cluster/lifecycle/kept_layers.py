"""Deletes the writable layers that runtimes keep, of which Docker's can be outside of the data directory."""

import asyncio

from windlass.cli.local.datadir import DataDir
from windlass.cli.local.output import warn
from windlass.logs import silenced
from windlass.plugin import hookspecs
from windlass.plugin.interfaces.runtime import RuntimeDriver
from windlass.plugin.interfaces.runtime_features import LayerKeeping
from windlass_cluster.planning.drivers import Drivers

RECORDS = "agent/*/*/kept-layers/*.json"
"""Below the directories of a node and of its runtime."""


def purge_kept_layers(data_dir: DataDir) -> None:
    """Call the runtimes that have layers on this machine. A failure is a warning."""
    for state_dir in sorted({record.parents[1] for record in data_dir.root.glob(RECORDS)}):
        node = state_dir.parent.name
        try:
            with silenced():
                config = {"node_name": node, "state_dir": str(state_dir)}
                runtime = Drivers.recall(data_dir).plugins.driver(hookspecs.register_runtimes, state_dir.name, config)
            asyncio.run(_purge(runtime))
        except Exception as error:  # noqa: BLE001 - a plugin may raise anything
            warn(f"node {node}: the kept files of Compose's services were not deleted: {error}")


async def _purge(runtime: RuntimeDriver) -> None:
    try:
        if isinstance(runtime, LayerKeeping):
            for layer in await runtime.list_kept_layers():
                await runtime.remove_kept_layer(layer.name)
    finally:
        await runtime.close()
