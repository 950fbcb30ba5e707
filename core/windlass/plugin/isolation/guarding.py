"""Call third-party code with a deadline, synchronous code in a separate thread.

Built-in plugins are called directly. Third-party code may block, spin, raise SystemExit or never return. Its caller
then gets an error that names the plugin, and other requests continue. A plugin that hangs is not called again until its
thread returns, so that threads do not accumulate.

Calls from the event loop can be concurrent, so each gets a new thread. Synchronous calls are sequential, and the
scheduler issues thousands per second. They share one thread, which reduces their cost to a quarter.
"""

import asyncio
import inspect
import threading
import weakref
from collections.abc import Awaitable, Callable
from functools import partial
from queue import SimpleQueue
from typing import Any

from windlass.aio.escapes import describe
from windlass.apimachinery.meta import deep_copy_json
from windlass.boundary.calls import PLUGIN_FAILURES, Boundary, Errors
from windlass.errors import ApiError, InternalServerError, WindlassError
from windlass.logs import get_logger
from windlass.plugin.interfaces.admission import AdmissionRequest

SCHEDULER_ERRORS = Errors(expected=(WindlassError,))
log = get_logger(__name__)


class PluginHungError(InternalServerError):
    """A plugin did not return within its deadline, or has not returned from an earlier call."""


class PluginCalls(Boundary):
    """A plugin's boundary, with the calls that have its deadline."""

    def __init__(
        self, name: str, deadline_seconds: float, on_failure: Callable[[str, bool], None], **options: Any
    ) -> None:
        super().__init__(name, on_failure, **options)
        self._deadline = deadline_seconds
        self._hanging: _Call | None = None
        self._worker: _Worker | None = None

    async def call(self, hook: str, function: Callable[..., Any], *arguments: Any) -> Any:
        """Call without blocking the event loop.

        Raises the plugin's ApiError, or an InternalServerError that names it.
        """
        self._reject_while_hanging(hook)
        loop = asyncio.get_running_loop()
        done: asyncio.Future[None] = loop.create_future()
        call = _Call(function, arguments, lambda: _wake(loop, done))
        threading.Thread(target=call.run, daemon=True, name="plugin-call").start()
        await asyncio.wait((done,), timeout=self._deadline)
        return self._outcome(hook, call)

    async def call_async(self, hook: str, function: Callable[..., Awaitable[Any]], *arguments: Any) -> Any:
        """Await a coroutine function on the event loop, and cancel it at the deadline.

        Raises the same errors as `call`.
        """
        with self.guard(hook) as call:
            return await call.within(self._deadline, function(*arguments), "did not return within")

    def call_blocking(self, hook: str, function: Callable[..., Any], *arguments: Any) -> Any:
        """Call from synchronous code, and block until the result or the deadline. Raises the same errors as `call`."""
        self._reject_while_hanging(hook)
        if self._worker is None:
            self._worker = _Worker()
        call = self._worker.run(function, arguments, self._deadline)
        if not call.outcome:
            self._worker = None  # abandon the thread, which may still return
        return self._outcome(hook, call)

    def _reject_while_hanging(self, hook: str) -> None:
        if self._hanging is None:
            return
        if self._hanging.outcome:
            self._hanging = None
            return
        PLUGIN_FAILURES.labels(self.name, hook).inc()
        raise PluginHungError(f"plugin {self.name} has not returned from an earlier call; skipping {hook}")

    def _outcome(self, hook: str, call: _Call) -> Any:
        if not call.outcome:
            self._hanging = call
            why = f"{hook} did not return within {self._deadline:g} s"
            self.record(hook, why, hangs=True)
            raise PluginHungError(f"plugin {self.name}: {why}")
        value, error = call.outcome[0]
        if error is None:
            return value
        if isinstance(error, ApiError):
            raise error
        raise self.failure(hook, f"{hook} raised {describe(error)}", error) from error


class _Call:
    """One call. `outcome` is empty until it has returned."""

    def __init__(self, function: Callable[..., Any], arguments: tuple[Any, ...], done: Callable[[], None]) -> None:
        self.outcome: list[tuple[Any, BaseException | None]] = []
        self._function = function
        self._arguments = arguments
        self._done = done

    def run(self) -> None:
        """Run the call in the current thread."""
        try:
            self.outcome.append((self._function(*self._arguments), None))
        except BaseException as error:  # noqa: BLE001 - isolation: a plugin may raise anything, even SystemExit
            self.outcome.append((None, error))
        self._done()


class _Worker:
    """A daemon thread that runs calls in sequence. It exits when its owner is garbage collected."""

    def __init__(self) -> None:
        self._calls: SimpleQueue[_Call | None] = SimpleQueue()
        threading.Thread(target=_work, args=(self._calls,), daemon=True, name="plugin-calls").start()
        weakref.finalize(self, self._calls.put, None)

    def run(self, function: Callable[..., Any], arguments: tuple[Any, ...], deadline_seconds: float) -> _Call:
        """Run a call, and wait until it finishes or the deadline passes."""
        returned = threading.Lock()
        returned.acquire()
        call = _Call(function, arguments, returned.release)
        self._calls.put(call)
        returned.acquire(timeout=deadline_seconds)
        return call


def _work(calls: SimpleQueue[_Call | None]) -> None:
    while (call := calls.get()) is not None:
        call.run()
        del call  # an idle thread must not keep the plugin's objects alive


def _wake(loop: asyncio.AbstractEventLoop, done: asyncio.Future[None]) -> None:
    try:
        loop.call_soon_threadsafe(lambda: None if done.done() else done.set_result(None))
    except RuntimeError as error:
        log.debug("plugin_returned_after_the_loop", error=str(error))


class GuardedAdmission:
    """A third-party admission plugin. It fails closed: writes are rejected while it fails."""

    def __init__(self, plugin: Any, calls: PluginCalls) -> None:
        self.name = str(getattr(plugin, "name", calls.name))
        self._plugin = plugin
        self._calls = calls
        # A plugin with neither method has misspelled one, so it is called, and fails.
        has_method = hasattr(plugin, "admit") or hasattr(plugin, "validate")
        for name, method in (("admits", "admit"), ("validates", "validate")):
            resources = getattr(plugin, name, None)
            if isinstance(resources, tuple | list | set | frozenset):
                setattr(self, name, resources)
            elif has_method and not hasattr(plugin, method):
                setattr(self, name, ())

    async def admit(self, request: AdmissionRequest) -> None:
        """See `AdmissionPlugin.admit`."""
        await self._run_phase("admit", request)

    async def validate(self, request: AdmissionRequest) -> None:
        """See `AdmissionPlugin.validate`."""
        await self._run_phase("validate", request)

    async def _run_phase(self, method: str, request: AdmissionRequest) -> None:
        request.old = deep_copy_json(request.old)  # it shares parts with other objects
        is_async = inspect.iscoroutinefunction(getattr(self._plugin, method, None))
        call = self._calls.call_async if is_async else self._calls.call
        result = await call(method, lambda: getattr(self._plugin, method)(request))
        if inspect.isawaitable(result):  # as from a decorator that is not `async def`; the check has not run yet
            await self._calls.call_async(method, lambda: result)


class GuardedMethods:
    """A scheduler plugin. Its synchronous methods have the deadline. The others may wait, as `permit` does."""

    def __init__(self, plugin: Any, calls: PluginCalls) -> None:
        self._plugin = plugin
        self._calls = calls

    def __getattr__(self, name: str) -> Any:
        """Return the plugin's attribute, a method with its guard."""
        found = getattr(self._plugin, name)
        if inspect.iscoroutinefunction(found):
            return partial(self._await, name, found)
        if name == "events_to_register":
            return self._events_to_register
        if callable(found):
            return partial(self._calls.call_blocking, name, found)
        return found

    def report_failure(self, method: str, problem: str) -> None:
        """Record a result that the scheduler has rejected."""
        self._calls.record(method, f"{method} {problem}")

    def _events_to_register(self) -> list[Any]:
        def events() -> list[Any]:
            return [self._with_guarded_hint(event) for event in self._plugin.events_to_register()]

        found: list[Any] = self._calls.call_blocking("events_to_register", events)
        return found

    def _with_guarded_hint(self, event: Any) -> Any:
        def hint(*arguments: Any) -> Any:
            with self._calls.guard("queueing_hint"):
                return event.queueing_hint(*arguments)

        return event._replace(queueing_hint=hint) if getattr(event, "queueing_hint", None) else event

    async def _await(self, name: str, method: Callable[..., Awaitable[Any]], *arguments: Any) -> Any:
        with self._calls.guard(name, SCHEDULER_ERRORS) as call:
            if name != "permit":
                call.report_if_slow()
            return await method(*arguments)
