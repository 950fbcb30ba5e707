"""Run, interrupt and shield coroutines without leaving a task behind.

A function that raises a task's error first deletes its variables for the task. Otherwise the error, its traceback, the
frame and the task form a reference cycle, which keeps the variables of every frame in the traceback.
"""

import asyncio
import signal
import types
from collections.abc import Awaitable, Coroutine, Generator
from typing import Any

from windlass.parts import current_part, has_main_thread


@types.coroutine
def yield_to_loop() -> Generator[None]:
    """Let every other ready task run first.

    Requests that yield at the same points run the same code one after another, while it is still in the CPU cache
    (cohort scheduling, `docs/decisions/0008`).
    """
    yield


async def first(*work: Awaitable[Any]) -> set[int]:
    """Wait until one finishes and cancel the others.

    Return the indexes of those that finished, or raise their error.
    """
    tasks = [asyncio.ensure_future(job) for job in work]
    try:
        done, _ = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
    except asyncio.CancelledError as error:
        error.__traceback__ = None  # the frame of `wait` refers to the current task, which keeps this error
        raise
    finally:
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)
    try:
        for task in done:
            task.result()
        return {index for index, task in enumerate(tasks) if task in done}
    finally:
        del work, tasks, task
        done.clear()


def stop_signal() -> asyncio.Event:
    """Return an event that SIGTERM and SIGINT set from now on. Call it in a server's own event loop."""
    stop = asyncio.Event()
    loop = asyncio.get_running_loop()
    part = current_part()
    if part is None or has_main_thread():
        for number in (signal.SIGTERM, signal.SIGINT):
            loop.add_signal_handler(number, stop.set)
    else:
        part.request_stop = lambda: loop.call_soon_threadsafe(stop.set)
    return stop


async def every(*coroutines: Coroutine[Any, Any, Any]) -> list[Any]:
    """Run all to completion, then raise the first error or return the results in order.

    Unlike in a TaskGroup, a failure does not cancel the others.
    """
    if len(coroutines) == 1:
        return [await coroutines[0]]
    results = await asyncio.gather(*coroutines, return_exceptions=True)
    for result in results:
        if isinstance(result, BaseException):
            try:
                raise result
            finally:
                del result, results
    return results


async def shielded[T](work: Coroutine[Any, Any, T]) -> T:
    """Finish the work before propagating a cancellation. Use it where an interruption would leak a resource."""
    task = asyncio.ensure_future(work)
    try:
        return await asyncio.shield(task)
    except asyncio.CancelledError:
        if not task.done():
            await asyncio.wait({task})
        if not task.cancelled():
            task.exception()  # mark it as retrieved: the caller sees the cancellation instead
        raise
    finally:
        del task


class Interrupt:
    """A one-shot cancel scope for a single task. Unlike `first`, it creates no tasks."""

    def __init__(self) -> None:
        self._is_set = False
        self._scope: asyncio.Timeout | None = None

    def set(self) -> None:
        """Cancel the running work, and all later work as soon as it suspends."""
        if self._scope is not None and not self._is_set:
            self._scope.reschedule(0)
        self._is_set = True

    async def run[T](self, work: Awaitable[T]) -> T | None:
        """Return the result of the work, or None if it was interrupted."""
        scope = asyncio.timeout_at(0 if self._is_set else None)
        try:
            async with scope as self._scope:
                return await work
        except TimeoutError:
            if not scope.expired():
                raise
            return None
        finally:
            self._scope = None
