"""Timeouts. Use `within`: it measures time on the injected clock, so tests can advance it."""

import asyncio
from collections.abc import Awaitable, Coroutine
from contextlib import suppress
from typing import Any

from windlass.aio.tasks import first
from windlass.clock import Clock, housekeeping

JUMP_CHECK_SECONDS = 5.0
JUMP_SECONDS = 30.0


async def within[T](clock: Clock, seconds: float, work: Awaitable[T]) -> T:
    """Return the result of the work, or cancel it after `seconds` and raise TimeoutError. Its own errors propagate."""
    task = asyncio.ensure_future(work)
    try:
        if 0 not in await first(task, clock.sleep(max(seconds, 0.0))):
            raise TimeoutError(f"timed out after {seconds:g} s")
        return task.result()
    finally:
        del task, work  # see `windlass.aio.tasks`


async def wait_event(event: asyncio.Event, clock: Clock, seconds: float | None) -> None:
    """Wait until the event is set, but at most `seconds`. None means no limit."""
    with suppress(TimeoutError):
        await (event.wait() if seconds is None else within(clock, seconds, event.wait()))


async def clock_jump(clock: Clock) -> None:
    """Wait until the wall clock is set or the machine resumes from a suspend. Timers notice neither."""

    def offset() -> float:
        return clock.now().timestamp() - clock.monotonic()

    before = offset()
    while abs(offset() - before) < JUMP_SECONDS:
        await housekeeping(clock).sleep(JUMP_CHECK_SECONDS)


class Deadline:
    """A point in time that can be moved earlier, such as the end of a grace period.

    `granted` is the number of seconds that it was last set to.
    """

    def __init__(self, clock: Clock, seconds: float) -> None:
        self.granted = seconds
        self._clock = clock
        self._at = clock.monotonic() + seconds
        self._moved = asyncio.Event()

    def remaining(self) -> float:
        """Return the seconds left, never negative."""
        return max(0.0, self._at - self._clock.monotonic())

    def shorten(self, seconds: float) -> None:
        """Move the deadline to `seconds` from now, if that is earlier."""
        at = self._clock.monotonic() + seconds
        if at < self._at:
            self._at = at
            self.granted = seconds
            self._moved.set()
            self._moved = asyncio.Event()

    def moved(self) -> Coroutine[Any, Any, Any]:
        """Wait until the deadline is shortened. A change between this call and the `await` counts."""
        return self._moved.wait()

    async def passed(self) -> None:
        """Wait until the deadline has passed."""
        while (left := self.remaining()) > 0:
            await first(self._clock.sleep(left), self.moved())


class SharedTimeout:
    """One fixed timeout for many tasks, on the event loop's clock. For hot paths, where a timer per call is too costly.

    The task that started first expires first, so a single timer is enough. With `is_queue`, the tasks are served in
    order, and a task does not expire while those before it keep succeeding.
    """

    def __init__(self, seconds: float, *, is_queue: bool = False) -> None:
        self._seconds = seconds
        self._is_queue = is_queue
        self._earliest_expiry = 0.0
        self._deadlines: dict[asyncio.Task[Any], float] = {}
        self._expired: set[asyncio.Task[Any]] = set()
        self._timer: asyncio.TimerHandle | None = None

    async def run[T](self, work: Awaitable[T]) -> T:
        """Return the result of the work, or cancel it and raise TimeoutError.

        A nested call keeps the outer deadline.
        """
        task = asyncio.current_task()
        loop = asyncio.get_running_loop()
        assert task is not None
        if task in self._deadlines:
            return await work
        self._deadlines[task] = loop.time() + self._seconds
        if self._timer is None:
            self._timer = loop.call_later(self._seconds, self._cancel_expired)
        try:
            result = await work
        except asyncio.CancelledError:
            if task in self._expired and not task.uncancel():
                raise TimeoutError from None
            raise
        else:
            if self._is_queue and next(iter(self._deadlines), None) is task:
                self._earliest_expiry = loop.time() + self._seconds
            return result
        finally:
            self._deadlines.pop(task, None)
            self._expired.discard(task)

    def _cancel_expired(self) -> None:
        self._timer = None
        loop = asyncio.get_running_loop()
        for task, own_deadline in list(self._deadlines.items()):
            deadline = max(own_deadline, self._earliest_expiry)
            if deadline > loop.time():
                self._timer = loop.call_at(deadline, self._cancel_expired)
                return
            del self._deadlines[task]
            self._expired.add(task)
            task.cancel()
