"""The halt of one pod: its containers stop as at a deletion, but the pod does not end."""

import asyncio
from collections.abc import Sequence

from windlass import Clock, Obj
from windlass.aio import Deadline
from windlass.apimachinery.meta import key_of
from windlass.plugin.interfaces.runtime import ContainerStatus
from windlass_hostagent.pods.steps.termination import Terminator


class PodHalt:
    """The state of a halt, which a worker gets at its first one."""

    def __init__(self, clock: Clock, terminator: Terminator) -> None:
        self.is_requested = False
        self.is_done = asyncio.Event()
        self.warnings: list[str] = []
        self._clock = clock
        self._terminator = terminator
        self._grace_seconds = 0.0
        self._deadline: Deadline | None = None

    def request(self, grace_seconds: float) -> None:
        """Request a halt, or shorten the one in progress."""
        if not self.is_requested:
            self.is_requested = True
            self.is_done.clear()
            self.warnings = []
        self._grace_seconds = grace_seconds
        if self._deadline is not None:
            self._deadline.shorten(grace_seconds)

    async def stop(self, pod: Obj, running: Sequence[ContainerStatus], ip: str) -> None:
        """Stop the containers. Raises RuntimeDriverError, after which another call keeps the deadline."""
        if self._deadline is None:
            self._deadline = Deadline(self._clock, self._grace_seconds)
        await self._terminator.stop_all(pod, running, self._deadline, ip=ip)
        self.warnings += await self._terminator.warnings(pod, running, self._deadline)

    def give_up(self, pod: Obj, error: Exception) -> None:
        """Stop waiting for a pod whose runtime fails. Its worker tries again."""
        if not self.is_done.is_set():
            self.warnings.append(f"pod {key_of(pod)} did not stop gracefully: {error}")
            self.is_done.set()

    def finish(self) -> None:
        """Note that no container runs."""
        self._deadline = None
        self.is_done.set()
