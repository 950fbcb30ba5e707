"""Runs the loops."""

import asyncio

from windlass.plugin.interfaces.controller import ControllerContext
from windlass_backups.controllers.backups import Backups
from windlass_backups.controllers.cluster import Cluster
from windlass_backups.controllers.cluster_backups import ClusterBackups
from windlass_backups.controllers.metrics import exporting
from windlass_backups.controllers.repositories import Repositories
from windlass_backups.controllers.restores import Restores
from windlass_backups.controllers.schedules import Schedules
from windlass_backups.controllers.writer import establish_writer


class BackupController:
    """The loops share one `Cluster`, so they start and fail together."""

    def __init__(self, context: ControllerContext) -> None:
        self._cluster = Cluster(context)
        self._root_ca = context.root_ca

    async def run(self) -> None:
        """Run until cancelled."""
        await self._cluster.wait_synced()
        await establish_writer(self._cluster, self._root_ca)
        with exporting(self._cluster):
            async with asyncio.TaskGroup() as group:
                for loop in (Repositories, Schedules, Backups, Restores):
                    group.create_task(loop(self._cluster).run())
                group.create_task(ClusterBackups(self._cluster, self._root_ca).run())
