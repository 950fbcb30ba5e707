"""Tracks the newest version of one pod, and reports its status immediately or after a delay.

Each report returns a new version, which the watch delivers too, before or after the response. Only versions that
another client wrote may trigger a sync, or every report would cause one more.
"""

import asyncio
from collections.abc import Callable, Iterator
from contextlib import contextmanager

from windlass import Obj
from windlass.objects import is_ready
from windlass_hostagent.failpoints import fail_point
from windlass_hostagent.pods.context import AgentContext, is_newer
from windlass_hostagent.pods.status.announcer import Announcer
from windlass_hostagent.pods.status.writer import StatusWriter


def desired_state_differs(pod: Obj, before: Obj) -> bool:
    """Return whether a pod's desired state has changed, and not only its status. Pure."""
    keys = ("labels", "annotations", "deletionTimestamp")
    new = pod["metadata"]
    old = before["metadata"]
    return bool(pod["spec"] != before["spec"] or any(new.get(key) != old.get(key) for key in keys))


class StatusReporter:
    """`build` returns the current status of a version of the pod.

    `on_change` is called when another client changed it.
    """

    def __init__(
        self,
        context: AgentContext,
        pod: Obj,
        announcer: Announcer,
        *,
        build: Callable[[Obj], Obj],
        on_change: Callable[[], None],
    ) -> None:
        self.pod = pod
        """The newest known version."""
        self.status: Obj = pod.get("status") or {}
        """The last status that was built, which is never older than the API's."""
        self.is_gone = False
        """Whether the pod is no longer in the API, so that there is nothing to report to."""
        self._uid: str = pod["metadata"]["uid"]
        self._announcer = announcer
        self._starts = context.starts
        self._build = build
        self._on_change = on_change
        self._writer = StatusWriter(context)
        self._reporting = asyncio.Lock()
        self._arrived: Obj | None = None

    def update(self, pod: Obj) -> None:
        """Accept a version of the pod from the watch."""
        if self._reporting.locked() and not pod["metadata"].get("deletionTimestamp"):
            self._arrived = pod  # the response shows whether it is our own update
            return
        version = pod["metadata"].get("resourceVersion")
        if version and version == self.pod["metadata"].get("resourceVersion"):
            return
        if is_newer(pod, self.pod):
            self.pod = pod
        self._on_change()

    def announce(self) -> None:
        """Report soon, unless `report` or `cancel_announcement` is called first."""
        self._announcer.schedule(self._uid, self._report_unless_in_burst)

    async def _report_unless_in_burst(self) -> None:
        """Postpone the report while only other pods slow this one down, unless it may have to stop getting traffic."""
        is_starting = self._starts.is_holding(self.pod) or self._starts.is_waiting(self.pod)
        if is_starting and self._starts.waiting and not self.shows_ready:
            self.announce()
        else:
            await self.report()

    @property
    def shows_ready(self) -> bool:
        """Whether the API has the pod as ready."""
        return is_ready(self.pod)

    @contextmanager
    def queued(self) -> Iterator[None]:
        """Announce that the pod waits for a start slot during the block."""
        if self.shows_ready:
            self.announce()
        else:
            self._announcer.schedule_queued(self._uid, self.report)
        try:
            yield
        finally:
            self._announcer.cancel_queued(self._uid)

    def cancel_announcement(self) -> None:
        """Drop the report that `announce` has scheduled."""
        self._announcer.cancel(self._uid)

    async def report(self) -> None:
        """Bring the API's status up to date. Raises ApiError."""
        self.cancel_announcement()
        if self.is_gone:
            return
        try:
            async with self._reporting:
                fail_point("agent.before_write_status")
                written = await self._writer.write(self.pod, self._build_status)
                fail_point("agent.after_write_status")
                if is_newer(written, self.pod):
                    has_changed = desired_state_differs(written, self.pod)
                    self.pod = written
                    if has_changed:
                        self._on_change()
        finally:
            arrived = self._arrived
            self._arrived = None
            if arrived is not None:
                self.update(arrived)

    def _build_status(self, pod: Obj) -> Obj:
        self.status = self._build(pod)
        return self.status

    async def delete_pod(self) -> None:
        """Delete the Pod from the API after its cleanup. Raises ApiError."""
        if not self.is_gone:
            await self._writer.finish(self.pod)
            fail_point("agent.after_delete_pod")

    def detach(self) -> None:
        """Forget the callbacks, which form a reference cycle with their owner. A late report changes nothing."""
        self._build = lambda pod: pod.get("status") or {}
        self._on_change = lambda: None
