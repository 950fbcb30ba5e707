"""Deletes the Docker volumes that a cluster's nodes have created. The agents may have stopped long before."""

import asyncio
from collections.abc import Sequence
from pathlib import Path

from windlass.cli.local.datadir import DataDir
from windlass.cli.local.output import warn
from windlass.logs import silenced
from windlass.plugin import hookspecs
from windlass.plugin.interfaces.named_volumes import VolumeNaming
from windlass.plugin.interfaces.runtime import RuntimeDriver
from windlass_cluster.cluster import Cluster
from windlass_cluster.planning.drivers import Drivers
from windlass_cluster.volumes import docker_links
from windlass_kinds.objects.docker_volumes import CREATED_IN


def purge_docker_volumes(cluster: Cluster, data_dir: DataDir) -> None:
    """Delete the volumes that no container uses. A failure is a warning, and `describe_retained` names what is left."""
    links = docker_links(data_dir)
    if not links:
        return
    try:
        with silenced():
            plugins = Drivers.recall(data_dir).plugins
            runtime = plugins.driver(hookspecs.register_runtimes, cluster.runtime, {"node_name": cluster.node_name})
        asyncio.run(_purge(runtime, links))
    except Exception as error:  # noqa: BLE001 - a plugin may raise anything
        warn(f"the Docker volumes were not deleted: {error}")


async def _purge(runtime: RuntimeDriver, links: Sequence[Path]) -> None:
    try:
        if isinstance(runtime, VolumeNaming):
            await remove_created(runtime, links)
    finally:
        await runtime.close()


async def remove_created(docker: VolumeNaming, links: Sequence[Path]) -> None:
    """Remove each link's volume if the agent that has the link created it. Raises RuntimeDriverError and OSError."""
    for link in links:
        found = await docker.find_named_volume(link.readlink().parent.name)
        if found is not None and _is_same(found.labels.get(CREATED_IN, ""), link.parent):
            await docker.remove_named_volume(found.name)


def _is_same(recorded: str, folder: Path) -> bool:
    return bool(recorded) and Path(recorded).resolve() == folder.resolve()
