"""Keeps a cluster's virtual time from running ahead of its worker threads.

Some writes wait for a thread, such as those that the history records. On a busy machine, an `advance` would otherwise
end before that thread has run.
"""

import asyncio
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import ExitStack, suppress

from windlass.testing.cluster.idle import SkippingClock

MAX_STOP_SECONDS = 1.0
"""Time continues after this much real time, because the call may be waiting for the clock or for the test."""


class ClockStoppingExecutor(ThreadPoolExecutor):
    """An event loop's default executor, whose calls take no virtual time."""

    def __init__(self, clock: SkippingClock) -> None:
        super().__init__(thread_name_prefix="asyncio")
        self._clock = clock

    def submit[**P, T](self, function: Callable[P, T], /, *args: P.args, **kwargs: P.kwargs) -> Future[T]:
        """Start a call. Only the loop's own thread may do that."""
        loop = asyncio.get_running_loop()
        future = super().submit(function, *args, **kwargs)
        stop = ExitStack()
        stop.enter_context(self._clock.stopped())
        timer = loop.call_later(MAX_STOP_SECONDS, stop.close)
        stop.callback(timer.cancel)

        def resume(_future: Future[T]) -> None:
            with suppress(RuntimeError):  # the loop has been closed
                loop.call_soon_threadsafe(stop.close)

        # The caller adds its callback first, so that the result reaches the loop before time continues.
        loop.call_soon(future.add_done_callback, resume)
        return future
