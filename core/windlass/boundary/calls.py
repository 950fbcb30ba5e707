"""The guard around one call into a plugin."""

import asyncio
import threading
from collections.abc import Awaitable, Callable, Coroutine
from contextvars import ContextVar, copy_context
from dataclasses import dataclass
from types import TracebackType
from typing import Any, Self

from prometheus_client import Counter

from windlass.aio.escapes import BlockedError, cancellations, describe, is_shutdown, original
from windlass.boundary.failures import PAUSE_SECONDS, Failures
from windlass.boundary.tasks import OnEscape, contain_new_tasks
from windlass.errors import ApiError, InternalServerError
from windlass.logs import get_logger

SLOW_SECONDS = 30.0
PLUGIN_FAILURES = Counter(
    "windlass_plugin_failures", "Plugin calls that raised an exception or timed out.", ["plugin", "hook"]
)
SLOW_CALLS = Counter(
    "windlass_plugin_slow_calls", "Plugin calls that took longer than `plugins.slow_seconds`.", ["plugin", "hook"]
)
CURRENT_CALL: ContextVar[Call | None] = ContextVar("plugin_call", default=None)
"""The call into a plugin that runs now, or that created the current task."""
log = get_logger(__name__)


class PluginCallError(InternalServerError):
    """A call into a plugin failed, and the failure has been recorded."""


@dataclass(frozen=True, slots=True)
class Errors:
    """What a caller expects from a plugin.

    - `expected`: exceptions that are a response, such as a denial. They pass, and are no failure.
    - `unchanged`: failures that are recorded, but keep their type because the caller handles it.
    - `raised`: creates the exception that replaces all others. Its type must be among `expected`.
    - `shows_text`: false if the message can reach a user who may not see the exception's text. The log has it.
    """

    expected: tuple[type[Exception], ...] = (ApiError,)
    unchanged: tuple[type[Exception], ...] = ()
    raised: Callable[[str], Exception] = PluginCallError
    shows_text: bool = True


API_ERRORS = Errors()


def _ignore(_reason: str, _hangs: bool) -> None:  # noqa: FBT001 - the signature of `on_failure`
    return None


class Boundary:
    """Guards the calls into one plugin, and records their failures.

    `on_failure` gets the reason of each failure that has no subject, and whether the plugin hangs. A built-in
    plugin's tasks and callbacks are not followed, so that a cluster without third-party plugins pays nothing for that.
    """

    def __init__(
        self,
        name: str,
        on_failure: Callable[[str, bool], None] = _ignore,
        *,
        failures: Failures | None = None,
        slow_seconds: float = SLOW_SECONDS,
        is_built_in: bool = False,
    ) -> None:
        self.name = name
        self.failures = failures or Failures()
        self.slow_seconds = slow_seconds
        self.is_built_in = is_built_in
        self._on_failure = on_failure

    def guard(self, call: str, errors: Errors = API_ERRORS, *, subject: str = "") -> Call:
        """Return the context manager for one call, synchronous or awaited. It must not span a `yield`.

        `subject` names the object that the call is for. Its failure is forgotten when the call succeeds.
        """
        return Call(self, call, errors, subject)

    def record(
        self, call: str, reason: str, cause: BaseException | None = None, *, subject: str = "", hangs: bool = False
    ) -> None:
        """Log, count and keep a failure. Only the log has the text of `cause`."""
        PLUGIN_FAILURES.labels(self.name, call).inc()
        about = {"subject": subject} if subject else {}
        log.error("plugin_call_failed", plugin=self.name, hook=call, **about, reason=reason, exc_info=cause)
        self.failures.add(call, subject, reason)
        if not subject:
            self._on_failure(reason, hangs)

    def failure(self, call: str, reason: str, cause: BaseException | None = None) -> PluginCallError:
        """Record a failure that the caller has found itself, and return the error to raise."""
        self.record(call, reason, cause)
        return PluginCallError(f"plugin {self.name}: {reason}")


class Call:
    """One call into a plugin; see `Boundary.guard`."""

    __slots__ = (
        "_cancellations",
        "_errors",
        "_has_ended",
        "_has_failed",
        "_slow_timer",
        "_token",
        "boundary",
        "has_timed_out",
        "name",
        "subject",
    )

    def __init__(self, boundary: Boundary, name: str, errors: Errors, subject: str) -> None:
        self.boundary = boundary
        self.name = name
        self.subject = subject
        self.has_timed_out = False
        self._has_ended = False
        self._has_failed = False
        self._errors = errors
        self._slow_timer: asyncio.TimerHandle | threading.Timer | None = None

    def __enter__(self) -> Self:
        if self.boundary.failures.is_paused(self.name, self.subject):
            reason = f"{self.name} has blocked the event loop, and is not called for {PAUSE_SECONDS:g} s"
            raise self._errors.raised(f"plugin {self.boundary.name}: {reason}")
        self._cancellations = cancellations()
        if self.boundary.is_built_in:
            self._token = CURRENT_CALL.set(None)
        else:
            self._token = CURRENT_CALL.set(self)
            contain_new_tasks(_on_escape)
        return self

    def __exit__(self, _type: object, error: BaseException | None, _traceback: TracebackType | None) -> None:
        self._has_ended = True
        if self._slow_timer is not None:
            self._slow_timer.cancel()
        overdue = self.boundary.failures.end_overdue(self)
        is_given_up = overdue and isinstance(error, asyncio.CancelledError)
        if is_given_up and not self._has_failed:
            self.boundary.failures.add(self.name, self.subject, f"{self.name} was cancelled because it did not return")
        if not isinstance(error, GeneratorExit):  # the garbage collector closes a coroutine in any context
            CURRENT_CALL.reset(self._token)
        if error is None:
            if self.subject and not self._has_failed:
                self.boundary.failures.resolve(self.name, self.subject)
            return
        if isinstance(error, self._errors.expected) or is_shutdown(error, self._cancellations):
            return
        replacement = self.raised(error)
        if not isinstance(error, self._errors.unchanged):
            try:
                raise replacement from error
            finally:
                del replacement  # its traceback has this frame

    def raised(self, error: BaseException) -> Exception:
        """Record an exception of the plugin, and return the one to raise instead."""
        cause = original(error)
        if isinstance(cause, BlockedError):
            return self.fail(str(cause), error)
        text = describe(cause) if self._errors.shows_text else type(cause).__name__
        return self.fail(f"raised {text}", error)

    def note_interrupted(self, problem: str) -> None:
        """Pause a call that has blocked the event loop. It runs in a signal handler, so it must take no lock.

        That cannot wait for the exception: a manager has lost its Lease by now, and cancels the call first.
        """
        self._has_failed = True
        self.boundary.failures.add(self.name, self.subject, f"{self.name} {problem}")
        self.boundary.failures.pause(self.name, self.subject)

    def raised_in_task(self, error: BaseException) -> Exception:
        """Like `raised`, for a task that the call has created. One that outlives the call is a failure of its own."""
        if not self._has_ended:
            return self.raised(error)
        return Call(self.boundary, f"a task of {self.name}", self._errors, self.subject).raised(error)

    def fail(self, problem: str, cause: BaseException | None = None) -> Exception:
        """Record a problem, such as "returned None", and return the exception to raise."""
        self._has_failed = True
        reason = f"{self.name} {problem}"
        self.boundary.record(self.name, reason, cause, subject=self.subject)
        return self._errors.raised(f"plugin {self.boundary.name}: {reason}")

    def report_if_slow(self) -> None:
        """Report the call for as long as it runs beyond the boundary's `slow_seconds`. It is not cancelled."""
        if self.boundary.is_built_in:
            return
        try:
            self._slow_timer = asyncio.get_running_loop().call_later(self.boundary.slow_seconds, self.report_slow)
        except RuntimeError:  # a command or a thread, without an event loop
            self._slow_timer = threading.Timer(self.boundary.slow_seconds, self.report_slow)
            self._slow_timer.daemon = True
            self._slow_timer.start()

    def report_slow(self) -> None:
        """Report from now on that the call is overdue."""
        boundary = self.boundary
        reason = f"{self.name} has been running for more than {boundary.slow_seconds:g} s"
        SLOW_CALLS.labels(boundary.name, self.name).inc()
        log.warning("plugin_call_slow", plugin=boundary.name, hook=self.name, subject=self.subject, reason=reason)
        boundary.failures.add_overdue(self, self.name, self.subject, reason)

    async def within[T](self, seconds: float | None, work: Awaitable[T], problem: str = "timed out after") -> T:
        """Await the plugin's work, and cancel it after `seconds`. Then the call fails, whatever the plugin does."""
        timeout = asyncio.timeout(seconds)
        cause = None
        try:
            async with timeout:
                result = await work
        except Exception as error:
            if not timeout.expired():
                raise
            cause = error
        if timeout.expired():
            self.has_timed_out = True
            raise self.fail(f"{problem} {seconds:g} s", cause) from cause
        return result


def _on_escape() -> OnEscape | None:
    call = CURRENT_CALL.get()
    return None if call is None else call.raised_in_task


async def outside_plugin(work: Coroutine[Any, Any, None]) -> None:
    """Run Windlass's own work for a plugin that has called it, without attributing that work to the plugin."""
    context = copy_context()
    context.run(CURRENT_CALL.set, None)
    await context.run(asyncio.create_task, work)
