"""Decides how a pod ends, and when its status may show that.

A pod completes, or the node has a cause to terminate it. Its final phase then waits for the files that its remote
volumes have yet to upload.
"""

from collections.abc import Callable

from windlass.apimachinery.meta import is_terminal
from windlass_hostagent.pods.context import AgentContext
from windlass_hostagent.pods.plan import PodPlan
from windlass_hostagent.pods.state import PodState
from windlass_hostagent.pods.status.pod import PodTermination, build_status
from windlass_hostagent.pods.steps import volumes
from windlass_hostagent.pods.termination_reason import DEADLINE_EXCEEDED, TerminationReason
from windlass_hostagent.pods.volumes.unsent.pod_end import Uploads
from windlass_hostagent.static.manifest import is_static
from windlass_kinds.core.v1.volumes.unsent_writes import WRITES_SET_ASIDE


class PodOutcome:
    """`request_sync` is called when an upload has progressed."""

    def __init__(self, context: AgentContext, state: PodState, request_sync: Callable[[], None]) -> None:
        self.cause = state.history.cause
        """Why the node terminates the pod, if it does."""
        self.is_complete = False
        self.termination: PodTermination | None = None
        """Set once the status may show the final phase."""
        self.awaited_uploads = ""
        """Describes the files for which the pod's end waits."""
        self._context = context
        self._state = state
        self._request_sync = request_sync
        self._is_uploaded = False

    @property
    def is_decided(self) -> bool:
        """Whether the pod has completed or must fail."""
        return self.is_complete or self.cause is not None

    def fail(self, cause: TerminationReason) -> None:
        """Record why the node terminates the pod, unless its outcome is known already."""
        if self.cause is None and not (self.is_complete or self.termination):
            self.cause = cause
            if not is_static(self._state.pod):  # a static pod runs again after a shutdown
                self._state.history.cause = cause
            self._context.event(self._state.pod, "Warning", cause.reason, cause.message)

    def must_finish(self, plan: PodPlan) -> bool:
        """Return whether the pod has completed or must fail. What happened first determines its phase."""
        self.is_complete = self.is_complete or plan.finished or is_terminal(self._state.pod)
        if self.cause is None and not self.is_complete and self._state.active_seconds_left() == 0.0:
            self.cause = self._state.history.cause = DEADLINE_EXCEEDED
            self._context.event(self._state.pod, "Normal", DEADLINE_EXCEEDED.reason, DEADLINE_EXCEEDED.message)
        return self.is_decided

    async def end_unless_uploading(self) -> bool:
        """Let a stopped pod get its final phase. Return False while the server of a volume lacks its files.

        A pod that has failed claims no success, so its phase waits only until the claims show the files. That does not
        apply to a deleted pod, which any further deletion would remove at once if its phase were final. Without a Pod
        in the API there is nothing to hold back, and the volume's driver does not unstage it.
        """
        uploads = Uploads()
        if not (self._is_uploaded or self._state.is_gone):
            uploads = await volumes.uploads(self._context, self._state.pod, self._request_sync)
        if uploads.awaited and uploads.awaited != self.awaited_uploads:
            self._context.event(self._state.pod, "Warning", "WaitingForUpload", uploads.awaited)
        self.awaited_uploads = uploads.awaited
        self._is_uploaded = not uploads.awaited
        if self.termination is None:
            self._fail_without_upload(uploads)
        may_fail_now = uploads.is_published and not self._state.is_deleted
        if self._is_uploaded or (may_fail_now and self._has_failed()):
            self.termination = PodTermination(self.cause)
        return self._is_uploaded

    def _fail_without_upload(self, uploads: Uploads) -> None:
        """Fail a pod whose files were set aside, or whose deadline has passed while they wait."""
        if is_terminal(self._state.pod):
            return
        if uploads.lost:
            cause = TerminationReason(
                WRITES_SET_ASIDE, uploads.lost, conditions=self.cause.conditions if self.cause else ()
            )
        elif uploads.awaited and self._state.active_seconds_left() == 0.0 and not self._has_failed():
            cause = DEADLINE_EXCEEDED
        else:
            return
        if cause != self.cause:
            self.cause = cause
            self._state.history.cause = cause
            self._state.save_history()
            self._context.event(self._state.pod, "Warning", cause.reason, cause.message)

    def _has_failed(self) -> bool:
        """Return whether the final phase of a stopped pod is Failed."""
        ending = PodTermination(self.cause)
        status = build_status(
            self._state.pod,
            self._state.observed,
            self._context.facts,
            self._state.began,
            began=self._state.began,
            ending=ending,
        )
        return bool(status["phase"] == "Failed")
