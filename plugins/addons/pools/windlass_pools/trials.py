"""The scheduler plugin, which only passes the scheduler's simulation to the controller in the same manager."""

import asyncio
from typing import ClassVar

from windlass.client import InformerFactory
from windlass.plugin.interfaces.cluster_view import Simulation
from windlass.plugin.interfaces.scheduler import SchedulerHandle
from windlass_pools.names import SCHEDULER_PLUGIN


class Trials:
    """The controllers and the scheduler of one leader share their informers, so those are the key."""

    simulations: ClassVar[dict[InformerFactory, Simulation]] = {}

    def __init__(self) -> None:
        self._opening: tuple[InformerFactory, asyncio.Task[None]] | None = None

    async def start(self, handle: SchedulerHandle) -> None:
        """See `StartPlugin`. The simulation opens only after all plugins have started."""
        if not (handle.is_read_only or handle.is_offline):
            self._opening = handle.informers, asyncio.create_task(self._open(handle))

    def stop(self) -> None:
        """See `StopPlugin`."""
        if self._opening:
            informers, task = self._opening
            task.cancel()
            self.simulations.pop(informers, None)

    async def _open(self, handle: SchedulerHandle) -> None:
        if handle.simulation:
            self.simulations[handle.informers] = await handle.simulation(SCHEDULER_PLUGIN)
