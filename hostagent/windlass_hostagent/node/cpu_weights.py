"""Keeps the CPU weights of the cgroups above the pods' cgroups current.

This makes CPU requests apply across QoS classes.
"""

import asyncio
from collections.abc import Callable, Sequence

from windlass import Obj, RuntimeDriverError
from windlass.aio import wait_event
from windlass.apimachinery.quantity import cpu_millis
from windlass.logs import get_logger
from windlass.plugin.interfaces.runtime import CpuWeighting
from windlass_hostagent.pods.config.resources import parent_cpu_millis
from windlass_hostagent.pods.context import AgentContext

SETTLE_SECONDS = 0.5
"""A burst of pod events causes one update, after the workers have seen them."""
RESYNC_SECONDS = 60.0
log = get_logger(__name__)


class CpuWeights:
    """`pods` returns the node's pods, and `on_event` is a handler for their informer."""

    def __init__(self, context: AgentContext, runtime: CpuWeighting, pods: Callable[[], Sequence[Obj]]) -> None:
        self._context = context
        self._runtime = runtime
        self._pods = pods
        self._changed = asyncio.Event()

    def on_event(self, _event_type: str, _old: Obj | None, _new: Obj | None) -> None:
        """Schedule an update."""
        self._changed.set()

    async def run(self, started: asyncio.Event) -> None:
        """Update the weights until cancelled. Until `started` is set, `pods` may omit pods that are running."""
        context = self._context
        applied = None
        await started.wait()
        while True:
            self._changed.clear()
            allocatable = cpu_millis(context.allocatable["cpu"])
            wanted = parent_cpu_millis(self._pods(), context.options.cgroup_root, allocatable)
            if wanted != applied:
                try:
                    await self._runtime.set_cpu_weights(wanted)
                    applied = wanted
                except RuntimeDriverError as error:
                    log.warning("cpu_weights_not_set", error=str(error))
            await wait_event(self._changed, context.clock, RESYNC_SECONDS)
            await context.clock.sleep(SETTLE_SECONDS)
