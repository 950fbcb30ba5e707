"""Decides when a worker writes its pod's status: in turn with other pods, or while it waits for containers to stop."""

from collections.abc import Awaitable, Callable, Coroutine
from typing import Any

from windlass import ApiError
from windlass.aio import first, wait_event
from windlass_hostagent.pods.context import AgentContext
from windlass_hostagent.pods.probes.table import ProbeTable
from windlass_hostagent.pods.signals import Interruption, Wakeup
from windlass_hostagent.pods.state import PodState
from windlass_hostagent.static.manifest import is_static


class StatusPacer:
    """Paces one pod's reports. All pods share the slots of `context.status_writes`."""

    def __init__(
        self, context: AgentContext, state: PodState, probes: ProbeTable, wakeup: Wakeup, interruption: Interruption
    ) -> None:
        self._context = context
        self._state = state
        self._probes = probes
        self._wakeup = wakeup
        self._interruption = interruption

    async def report_in_turn(self, seconds: float | None) -> bool:
        """Report the status. Return False if the next sync is due first, whose status then replaces this one."""
        writes = self._context.status_writes
        try:
            if not is_static(self._state.pod) and not writes.request(self._state.pod):
                self._state.reporter.cancel_announcement()
                woken = wait_event(self._wakeup.event, self._context.clock, seconds)
                if 0 not in await first(writes.acquire(self._state.pod), woken):
                    self._state.reporter.announce()  # the next sync may take long
                    return False
            await self._interruption.run(self._state.reporter.report())
        finally:
            writes.leave(self._state.pod)
        return True

    async def write_in_turn(self, write: Callable[[], Awaitable[None]]) -> None:
        """Wait for a slot, and make a write that no later sync replaces."""
        self._state.reporter.cancel_announcement()
        if self._state.is_gone or is_static(
            self._state.pod
        ):  # these send no request, and must not wait for the API server
            await write()
            return
        async with self._context.status_writes.holding(self._state.pod):
            await write()

    async def reporting_readiness(self, stopping: Coroutine[Any, Any, object]) -> None:
        """Await the stop of containers, which can take long.

        A pod that fails its probe meanwhile must get no more traffic.
        """

        async def follow() -> None:
            reported = self._state.observed.health
            while True:
                health = self._probes.health(self._state.uid)
                if health != reported:
                    reported = health
                    try:
                        await self._state.reporter.report()
                    except ApiError:
                        self._state.reporter.announce()
                await self._wakeup.event.wait()
                self._wakeup.event.clear()

        await (first(stopping, follow()) if self._state.observed.health else stopping)
