"""Tell a real cancellation from the exceptions that only escape `except Exception`.

asyncio ends the whole event loop for a `SystemExit`, and silently ends a task for a `CancelledError`. A library raises
the first for bad input, and awaiting a cancelled task raises the second. A cancellation is real only if the task's
count of requested cancellations has grown during the call.
"""

import asyncio
from collections.abc import Awaitable, Callable
from types import TracebackType
from typing import Any


class BlockedError(BaseException):
    """Raised inside code that blocks the event loop. It is no `Exception`, so that a retry loop does not swallow it."""


class EscapeError(Exception):
    """Takes the place of its cause, which is no `Exception`."""


def cancellations() -> int:
    """Return how many cancellations of the current task are requested; 0 outside a task."""
    try:
        task = asyncio.current_task()
    except RuntimeError:
        return 0
    return task.cancelling() if task else 0


def is_shutdown(error: BaseException, earlier_cancellations: int) -> bool:
    """Return whether an exception must pass, because the task or the process is being stopped."""
    if isinstance(error, asyncio.CancelledError):
        return cancellations() > earlier_cancellations
    return isinstance(error, KeyboardInterrupt | GeneratorExit)


def original(error: BaseException) -> BaseException:
    """Return the exception that the plugin raised, without the wrappers of `contained` and of a task group."""
    if isinstance(error, EscapeError) and error.__cause__:
        return original(error.__cause__)
    if isinstance(error, BaseExceptionGroup) and len(error.exceptions) == 1:
        return original(error.exceptions[0])
    return error


def describe(error: BaseException) -> str:
    """Return an exception's type and text."""
    error = original(error)
    if isinstance(error, asyncio.CancelledError):
        return "CancelledError although the call was not cancelled; did it await a cancelled task?"
    try:
        text = str(error)
    except Exception:  # noqa: BLE001 - `__str__` is the plugin's code too
        text = ""
    return f"{type(error).__name__}: {text}" if text else type(error).__name__


class contained:  # noqa: N801 - used like contextlib.suppress
    """A context manager that turns `sys.exit` and a stray `CancelledError` into an `Exception`.

    Put it around calls of the hooks that your plugin declares, so that `except Exception` catches all their failures. A
    real cancellation passes.
    """

    __slots__ = ("_cancellations",)

    def __enter__(self) -> None:
        self._cancellations = cancellations()

    def __exit__(self, _type: object, error: BaseException | None, _traceback: TracebackType | None) -> None:
        if error is None or isinstance(error, Exception) or is_shutdown(error, self._cancellations):
            return
        raise EscapeError(describe(error)) from error


async def in_own_task[T](work: Callable[[], Awaitable[T]], *, grace_seconds: float | None = None) -> T:
    """Await work in a child task, so that the caller stops exactly when it is cancelled. Raises like `contained`.

    The work may cancel its own task, swallow the caller's cancellation, or raise something else during its cleanup.
    If it still runs `grace_seconds` after that cancellation, the caller stops without it.
    """

    async def run() -> T:
        with contained():
            return await work()

    task = asyncio.create_task(run())
    try:
        await asyncio.wait({task})
    except asyncio.CancelledError:
        task.cancel()
        _stopping.add(task)
        task.add_done_callback(_forget)
        await _wait_for_cleanup(task, grace_seconds)
        raise
    try:
        with contained():
            return task.result()
    finally:
        del task  # see `windlass.aio.tasks`


async def _wait_for_cleanup(task: asyncio.Task[Any], seconds: float | None) -> None:
    try:
        await asyncio.wait({task}, timeout=seconds)
    except asyncio.CancelledError:
        task.cancel()  # as `await task` would forward it
        raise


_stopping: set[asyncio.Task[Any]] = set()
"""Cancelled tasks that may outlive their callers. The event loop has only weak references to them."""


def _forget(task: asyncio.Task[Any]) -> None:
    _stopping.discard(task)
    if not task.cancelled() and task.exception():
        task.get_loop().call_exception_handler({"message": "cleanup failed", "exception": task.exception()})


def drop_tracebacks(error: BaseException) -> None:
    """Free the frames of an error that has been handled, and those of its causes, even if they refer to the error."""
    pending: list[BaseException | None] = [error]
    while pending:
        current = pending.pop()
        if current is not None and current.__traceback__ is not None:
            current.__traceback__ = None
            pending += (current.__cause__, current.__context__)
            if isinstance(current, BaseExceptionGroup):
                pending += current.exceptions
