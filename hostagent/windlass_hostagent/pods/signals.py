"""How other tasks reach a pod's worker: they wake it between syncs, or interrupt the step that it is in."""

import asyncio
from collections.abc import Awaitable, Callable, Coroutine
from typing import Any

from windlass import Clock
from windlass.aio import Interrupt, first, wait_event

ABANDON_SECONDS = 2.0
"""How long a pod that must terminate waits for a network or volume driver.

A call that does not hang finishes undisturbed.
"""


class Wakeup:
    """Whether a worker has a reason to sync again."""

    def __init__(self) -> None:
        self.event = asyncio.Event()
        self.needs_sync = False
        """Whether the worker was woken for a change outside the runtime."""

    @property
    def is_due(self) -> bool:
        """Whether the next sync must follow at once."""
        return self.needs_sync or self.event.is_set()

    def request_sync(self) -> None:
        """Wake the worker for a change that observing the runtime does not show."""
        self.needs_sync = True
        self.event.set()

    def clear(self) -> None:
        """Forget all reasons, because a sync begins."""
        self.event.clear()
        self.needs_sync = False

    def clear_runtime_events(self) -> None:
        """Forget the reasons that the next observation covers."""
        if not self.needs_sync:
            self.event.clear()


class Interruption:
    """Cancels the steps that start a pod once it must stop. `seconds_left` is the time until its active deadline."""

    def __init__(self, clock: Clock, seconds_left: Callable[[], float | None]) -> None:
        self._clock = clock
        self._seconds_left = seconds_left
        self._interrupt = Interrupt()
        self._must_terminate = asyncio.Event()

    @property
    def is_set(self) -> bool:
        """Whether the pod must stop."""
        return self._must_terminate.is_set()

    def set(self) -> None:
        """Cancel the running step, and all later ones."""
        self._interrupt.set()
        self._must_terminate.set()

    def clear(self) -> None:
        """Let later steps run again, as after a halt."""
        self._interrupt = Interrupt()
        self._must_terminate.clear()

    async def run(self, work: Awaitable[None]) -> None:
        """Run the work until it finishes or is interrupted. The active deadline does not apply."""
        await self._interrupt.run(work)

    async def unless_interrupted(self, work: Coroutine[Any, Any, Any]) -> bool:
        """Run the work until it finishes or the pod must terminate. Return whether it finished."""
        return bool(await self._interrupt.run(self._while_active(work)))

    async def _while_active(self, work: Coroutine[Any, Any, Any]) -> bool:
        left = self._seconds_left()
        if left is not None:
            return 0 in await first(work, self._clock.sleep(left))
        await work
        return True

    async def unless_hung(self, work: Coroutine[Any, Any, Any]) -> bool:
        """Like `unless_interrupted`, but give the work `ABANDON_SECONDS` more."""

        async def abandon() -> None:
            await wait_event(self._must_terminate, self._clock, self._seconds_left())
            await self._clock.sleep(ABANDON_SECONDS)

        return 0 in await first(work, abandon())
