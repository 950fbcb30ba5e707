"""Terminates the node's pods in order when the machine shuts down, and rejects new pods meanwhile."""

from collections.abc import Awaitable, Callable, Coroutine, Sequence
from pathlib import Path
from typing import Any

from windlass import ApiError, Clock, Obj
from windlass.aio import every, within
from windlass.logs import get_logger
from windlass.plugin.interfaces.degradation import Degradation, DegradedCondition
from windlass_hostagent.degraded import Degradations
from windlass_hostagent.pods.termination_reason import TerminationReason, disruption_target
from windlass_hostagent.shutdown.delay_limit import DEGRADED, DROP_IN, raised_limit, report_limit
from windlass_hostagent.shutdown.logind import Logind, LogindUnavailableError
from windlass_hostagent.shutdown.plan import Phase, ShutdownPolicy, phases

RETRY_SECONDS = 30.0
REPORT_SECONDS = 5.0
REASON = "Terminated"
MESSAGE = "Pod was terminated in response to imminent node shutdown."
DISRUPTED = disruption_target(MESSAGE)
log = get_logger(__name__)


class ShutdownGuard:
    """Handles logind's shutdown signal.

    `terminate(uid, cause)` waits for a pod's exit; `report` writes the Node's status.

    `shutting_down` keeps the node NotReady and new pods out.
    """

    def __init__(  # noqa: PLR0913 - keyword-only collaborators
        self,
        policy: ShutdownPolicy,
        clock: Clock,
        *,
        pods: Callable[[], Sequence[Obj]],
        terminate: Callable[[str, TerminationReason], Coroutine[Any, Any, None]],
        report: Callable[[], Awaitable[None]],
        degraded: Degradations | None = None,
        bus_address: str = "",
        drop_in: Path = DROP_IN,
    ) -> None:
        self.shutting_down = False
        self._wanted = self._policy = policy
        self._clock = clock
        self._pods = pods
        self._terminate = terminate
        self._report = report
        self._degraded = degraded or Degradations()
        self._bus_address = bus_address
        self._drop_in = drop_in

    async def run(self) -> None:
        """Listen until cancelled. Without logind, the node is reported as degraded and keeps running."""
        while True:
            try:
                async with (
                    Logind.connect(self._bus_address) as logind,
                    raised_limit(logind, self._wanted.grace_seconds, self._clock, self._drop_in) as allowed,
                ):
                    self._accept_limit(allowed)
                    await self._listen(logind)
            except LogindUnavailableError as error:
                self._degrade(f"Pods are not terminated gracefully at a shutdown, which needs systemd-logind: {error}.")
            await self._clock.sleep(RETRY_SECONDS)

    def _accept_limit(self, allowed: float) -> None:
        self._policy = self._wanted.shortened_to(allowed)
        report_limit(self._degraded, allowed, self._wanted.grace_seconds)

    def _degrade(self, message: str) -> None:
        log.warning("graceful_shutdown_limited", why=message)
        self._degraded.report(Degradation(DegradedCondition.RUNTIME, DEGRADED, message))

    async def _listen(self, logind: Logind) -> None:
        await logind.inhibit()
        log.info("shutdown_watched", grace_seconds=self._policy.grace_seconds)
        async for beginning in logind.announcements():
            self.shutting_down = beginning
            if not beginning:
                log.info("shutdown_called_off")
                await logind.inhibit()
                await self._try_report()
                continue
            try:
                await self.terminate_pods()
            finally:
                logind.release()

    async def terminate_pods(self) -> None:
        """Terminate all pods, phase by phase."""
        log.warning("node_shutting_down", pods=len(self._pods()))
        await every(self._try_report(), self._run_phases())

    async def _try_report(self) -> None:
        """Write the Node's status if possible. The API server may be shutting down too."""
        try:
            await within(self._clock, REPORT_SECONDS, self._report())
        except (ApiError, OSError) as error:
            log.warning("node_status_not_reported", error=str(error))

    async def _run_phases(self) -> None:
        for phase in phases(self._pods(), self._policy):
            await self._run_phase(phase)

    async def _run_phase(self, phase: Phase) -> None:
        """Terminate the pods of a phase. Return at its deadline, even if some are still running."""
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
