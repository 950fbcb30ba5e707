"""Terminates the node's pods in order when the machine shuts down, and rejects new pods meanwhile."""

from collections.abc import Awaitable, Callable, Coroutine, Sequence
from typing import Any

from windlass import Clock, Obj
from windlass.aio import every, within
from windlass.logs import get_logger
from windlass_hostagent.pods.termination_reason import TerminationReason, disruption_target
from windlass_hostagent.shutdown.logind import Logind, LogindUnavailableError
from windlass_hostagent.shutdown.plan import Phase, ShutdownPolicy, phases

RETRY_SECONDS = 30.0
REASON = "Terminated"
MESSAGE = "Pod was terminated in response to imminent node shutdown."
DISRUPTED = disruption_target(MESSAGE)
log = get_logger(__name__)


class ShutdownGuard:
    """Waits for logind's word. `terminate(uid, cause)` returns when that pod has ended; `report` writes the Node's status.

    `shutting_down` keeps the node NotReady and new pods out.
    """

    def __init__(
        self,
        policy: ShutdownPolicy,
        clock: Clock,
        *,
        pods: Callable[[], Sequence[Obj]],
        terminate: Callable[[str, TerminationReason], Coroutine[Any, Any, None]],
        report: Callable[[], Awaitable[None]],
        bus_address: str = "",
    ) -> None:
        self.shutting_down = False
        self._policy = policy
        self._clock = clock
        self._pods = pods
        self._terminate = terminate
        self._report = report
        self._bus_address = bus_address

    async def run(self) -> None:
        """Listen until cancelled. Without logind, a warning is logged and the node keeps running."""
        while True:
            try:
                async with Logind.connect(self._bus_address) as logind:
                    await self._listen(logind)
            except LogindUnavailableError as error:
                log.warning("graceful_shutdown_off", error=str(error))
            await self._clock.sleep(RETRY_SECONDS)

    async def _listen(self, logind: Logind) -> None:
        await logind.inhibit()
        allowed = await logind.max_delay_seconds()
        if allowed < self._policy.grace_seconds:
            log.warning("shutdown_delay_too_short", wanted=self._policy.grace_seconds, allowed=allowed)
        log.info("shutdown_watched", grace_seconds=self._policy.grace_seconds)
        async for beginning in logind.announcements():
            self.shutting_down = beginning
            if not beginning:
                log.info("shutdown_called_off")
                await logind.inhibit()
                await self._report()
                continue
            try:
                await self.end_pods()
            finally:
                logind.release()

    async def end_pods(self) -> None:
        """End all pods, phase by phase, each within its time."""
        log.warning("node_shutting_down", pods=len(self._pods()))
        await self._report()
        for phase in phases(self._pods(), self._policy):
            await self._end(phase)

    async def _end(self, phase: Phase) -> None:
        """End the pods of a phase; go on after its time, whatever has not ended."""
        causes = [
            (uid, TerminationReason(REASON, MESSAGE, grace_seconds=grace, conditions=(DISRUPTED,)))
            for uid, grace in phase.pods
        ]
        try:
            await within(self._clock, phase.seconds, every(*(self._terminate(uid, cause) for uid, cause in causes)))
        except TimeoutError:
            log.warning("shutdown_phase_over", seconds=phase.seconds)
        except Exception:  # the next phase must run whatever happened in this one
            log.exception("shutdown_phase_failed")
