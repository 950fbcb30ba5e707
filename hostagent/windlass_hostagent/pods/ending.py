"""Ends a pod that has finished or is deleted: stops it, reports its final status, and releases its resources."""

import asyncio

from windlass.aio import every
from windlass.apimachinery.meta import is_terminal
from windlass_hostagent.failpoints import fail_point
from windlass_hostagent.pods.context import AgentContext
from windlass_hostagent.pods.outcome import PodOutcome
from windlass_hostagent.pods.pacer import StatusPacer
from windlass_hostagent.pods.plan import PodPlan, status_entries
from windlass_hostagent.pods.state import PodState
from windlass_hostagent.pods.steps import teardown, volumes
from windlass_hostagent.pods.steps.termination import (
    MIN_GRACE_SECONDS,
    deletion_grace,
    pod_grace,
)
from windlass_hostagent.pods.steps.termination_message import remove_pod_files
from windlass_hostagent.pods.stopper import Stopper
from windlass_kinds.core.v1.volumes.unsent_writes import awaited_uploads

UPLOAD_SECONDS = 60.0
"""How often a pod that waits for an upload is synced while nothing changes."""


class PodEnding:
    """`finish` and `delete` are each one sync, and return the seconds until the next, or None to wait for an event."""

    def __init__(
        self, context: AgentContext, state: PodState, outcome: PodOutcome, stopper: Stopper, pacer: StatusPacer
    ) -> None:
        self.ended = asyncio.Event()
        self.is_removed = False
        self.gone_grace_seconds = MIN_GRACE_SECONDS
        """The grace period once the pod has left the API."""
        self._context = context
        self._state = state
        self._outcome = outcome
        self._stopper = stopper
        self._pacer = pacer
        self._is_retired = False

    async def finish(self, plan: PodPlan) -> float | None:
        """Stop a pod that has completed or must fail, report its final status, and release its resources."""
        self._context.starts.leave(self._state.pod)
        if self._outcome.is_complete and self._state.observed.running():
            self._state.reporter.announce()  # the result is known, but sidecars may be slow to stop
        await self._stop_all(pod_grace(self._state.pod))
        is_adopted = is_terminal(self._state.pod) and not awaited_uploads(self._state.pod)
        if not await self._outcome.end_unless_uploading():
            return await self._wait_for_upload()
        await every(self._report_final_status(), self._retire(plan, is_adopted=is_adopted))
        return None

    async def delete(self) -> float | None:
        """Stop the containers within the grace period, report the status, remove everything, and delete the Pod."""
        self._context.starts.leave(self._state.pod)
        self._state.reporter.cancel_announcement()
        self._state.generation = self._state.pod["metadata"].get("generation", 0)
        await self._state.observe()
        if self._state.observed.running():
            self._state.reporter.announce()  # the deletion is a new generation, and the containers may be slow to stop
        await self._stop_all(self.gone_grace_seconds if self._state.is_gone else deletion_grace(self._state.pod))
        if not await self._outcome.end_unless_uploading():
            return await self._wait_for_upload()
        await self._report_final_status()
        fail_point("agent.after_final_status")
        async with self._context.removals.holding(self._state.pod):
            await teardown.remove_sandboxes(self._context, self._state.observed.sandboxes, self._state.pod)
            self._context.listeners.observe(self._state.pod, ())
            await self._unmount()
        fail_point("agent.after_unmount_volumes")
        self._state.history.remove()
        self._state.resizer.remove()
        remove_pod_files(self._context, self._state.uid)
        await self._pacer.write_in_turn(self._state.reporter.delete_pod)
        self._state.reporter.detach()
        self.is_removed = True
        return None

    async def _stop_all(self, grace_seconds: float) -> None:
        cause = self._outcome.cause
        if cause is not None and cause.grace_seconds is not None:
            grace_seconds = min(grace_seconds, cause.grace_seconds)
        await self._stopper.stop_all(grace_seconds)

    async def _wait_for_upload(self) -> float:
        """Report why the pod waits, and return the seconds until the next sync. Its volumes stay mounted."""
        try:
            await self._pacer.write_in_turn(self._state.reporter.report)
        finally:
            self.ended.set()
        return min(UPLOAD_SECONDS, self._state.active_seconds_left() or UPLOAD_SECONDS)

    async def _report_final_status(self) -> None:
        """Report the terminal phase, unless the API has a final status already."""
        try:
            shows_running = any("running" in entry["state"] for entry in status_entries(self._state.pod))
            if not is_terminal(self._state.pod) or shows_running or awaited_uploads(self._state.pod):
                await self._pacer.write_in_turn(self._state.reporter.report)
        finally:
            self.ended.set()

    async def _retire(self, plan: PodPlan, *, is_adopted: bool) -> None:
        """Release a finished pod's resources once. Its containers are kept for their logs."""
        if self._is_retired:
            return
        async with self._context.removals.holding(self._state.pod):
            for old in self._state.observed.sandboxes:
                if old.ready or not is_adopted:  # a sandbox that died still has its addresses
                    await teardown.stop_sandbox(self._context, old)
            await self._unmount()
        if not is_adopted:
            await teardown.remove_attempts(self._context, self._state.uid, self._state.observed, plan.remove)
        self._is_retired = True

    async def _unmount(self) -> None:
        if volumes.may_wait(self._state.pod):
            self._context.removals.leave(self._state.pod)
        await volumes.unmount(self._context, self._state.pod)
