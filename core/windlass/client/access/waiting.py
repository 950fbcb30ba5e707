"""How the light transport waits, so that one implementation works both with and without an event loop.

The transport is written as coroutines, and awaits only a `Waiter`. This one blocks instead of suspending, so `complete`
can run those coroutines without asyncio, whose import would add a fifth to a short command. `loop_waiting.py` has the
waiter for an event loop.
"""

import select
import time
from collections.abc import Awaitable, Callable
from contextlib import AbstractAsyncContextManager, nullcontext

from windlass.clock import SystemClock


def complete[T](work: Awaitable[T]) -> T:
    """Run a coroutine that never suspends, and return its result. Raises RuntimeError if it does suspend."""
    steps = work.__await__()
    try:
        steps.send(None)
    except StopIteration as stop:
        result: T = stop.value
        return result
    steps.close()
    raise RuntimeError("work that runs without an event loop may await only its client")


class BlockingClock(SystemClock):
    """The clock for work that `complete` runs."""

    async def sleep(self, seconds: float) -> None:
        """Block for that many seconds."""
        time.sleep(seconds)  # noqa: ASYNC251 - there is no event loop


class Waiter:
    """Waits by blocking the calling thread."""

    def __init__(self) -> None:
        self.turn_to_connect: AbstractAsyncContextManager[object] = nullcontext()
        """Limits the connections that are being opened."""

    async def until_ready(self, descriptor: int, timeout_seconds: float | None, *, to_write: bool) -> None:
        """Wait until a socket can be read or written, or has failed. Raises TimeoutError."""
        poller = select.poll()
        poller.register(descriptor, select.POLLOUT if to_write else select.POLLIN)
        if not poller.poll(None if timeout_seconds is None else min(max(timeout_seconds, 0) * 1000, 2**31 - 1)):
            raise TimeoutError("timed out")

    async def call[T](self, function: Callable[[], T], discard: Callable[[T], None] | None = None) -> T:  # noqa: ARG002
        """Return the result of a function that blocks. `discard` gets it instead if the caller has been cancelled."""
        return function()

    async def let_others_run(self) -> None:
        """Keep a socket that is always ready from starving other work. The kernel does that for threads."""

    def release(self, descriptor: int) -> None:
        """End the waits for a socket that is about to be closed. Its shutdown does that for threads."""
