"""Calls one handler inside its plugin's boundary, and reports on the object what goes wrong."""

import asyncio
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager
from functools import partial

from windlass.aio import first, within
from windlass.aio.escapes import describe, in_own_task, original
from windlass.apimachinery.meta import key_of
from windlass.apimachinery.types import Obj
from windlass.boundary.calls import Boundary, Call, Errors, PluginCallError
from windlass.errors import ApiError, ConflictError
from windlass.operators.handling import Handler, Handling, PermanentError, TemporaryError
from windlass.plugin.interfaces.controller import ControllerContext

ERRORS = Errors(expected=(ConflictError, TemporaryError, PermanentError, PluginCallError), unchanged=(ApiError,))


class HandlerCalls:
    """The calls of one operator. `while_slow` returns a context that lasts until an overdue handler returns."""

    def __init__(
        self,
        name: str,
        boundary: Boundary,
        context: ControllerContext,
        *,
        timeout_seconds: float | None,
        while_slow: Callable[[], AbstractContextManager[None]],
    ) -> None:
        self._name = name
        self._boundary = boundary
        self._context = context
        self._timeout_seconds = timeout_seconds
        self._while_slow = while_slow

    async def call(self, handler: Handler, handling: Handling, obj: Obj) -> None:
        """Call a handler, and raise its error after recording an Event. `obj` is safe from the handler's changes."""
        name = getattr(handler, "__name__", "handler")
        with self.reporting(name, obj) as call, ExitStack() as slow:
            await first(self._run(handler, handling), self._report_when_slow(call, slow, name, obj))

    @contextmanager
    def reporting(self, name: str, obj: Obj) -> Iterator[Call]:
        """Guard a handler, or a write of its results, and record its error as an Event."""
        call = self._boundary.guard(f"controllers/{self._name} {name}", ERRORS, subject=subject_of(obj))
        try:
            with call:
                yield call
        except ConflictError:
            raise  # only a stale cache
        except Exception as error:
            if isinstance(error, TemporaryError | PermanentError):  # the handler works as its author intends
                self._boundary.failures.resolve(call.name, call.subject)
            self._warn(obj, "HandlerFailed", f"{name}: {_text(error)}")
            raise

    def forget(self, subject: str) -> None:
        """Stop reporting the failures for an object."""
        self._boundary.failures.forget(subject)

    async def _run(self, handler: Handler, handling: Handling) -> None:
        """Raise TimeoutError only once the handler has ended, so that an object never has two at a time."""
        work = in_own_task(partial(handler, handling))
        if self._timeout_seconds is None:
            await work
        else:
            await within(self._context.clock, self._timeout_seconds, work)

    async def _report_when_slow(self, call: Call, slow: ExitStack, name: str, obj: Obj) -> None:
        """Run until cancelled. This also reports a handler that ignores its timeout."""
        seconds = self._boundary.slow_seconds
        await self._context.clock.sleep(seconds)
        call.report_slow()
        self._warn(obj, "HandlerSlow", f"{name}: has been running for more than {seconds:g} s")
        slow.enter_context(self._while_slow())
        await asyncio.Event().wait()

    def _warn(self, obj: Obj, reason: str, message: str) -> None:
        self._context.recorder.event(obj, "Warning", reason, f"{self._name}: {message}")


def subject_of(obj: Obj) -> str:
    """Return an object's name in a plugin's failures, such as `ConfigMap default/settings`."""
    return f"{obj['kind']} {key_of(obj)}"


def _text(error: Exception) -> str:
    """Return the message of the handler's own exception."""
    replaced = error.__cause__ if isinstance(error, PluginCallError) else None
    raised = original(replaced or error)
    if isinstance(raised, Exception):
        return str(raised) or type(raised).__name__
    return describe(raised)
