"""Contain the failures of the hook implementations that pluggy calls.

pluggy orders implementations, runs wrappers and collects results. It has no deadlines, lets one exception end the whole
call, and does not record which plugin returned a result. So each implementation of a Windlass hook is registered inside
a guard that adds those three things and passes values through unchanged. Hooks that plugins declare for each other are
not guarded: they behave as in any pluggy project, and their exceptions reach the plugin that called them.
"""

import asyncio
import inspect
import threading
import time
import traceback
from collections import deque
from collections.abc import Callable, Coroutine, Generator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from functools import partial, wraps
from types import ModuleType
from typing import Any

import pluggy

from windlass.aio.escapes import describe, in_own_task
from windlass.boundary.calls import PLUGIN_FAILURES, Boundary, Errors, PluginCallError
from windlass.errors import PluginError
from windlass.logs import get_logger
from windlass.plugin import hookspecs
from windlass.plugin.introspection import SPECS, Implementation
from windlass.plugin.isolation.startup import HungError, call_with_deadline
from windlass.plugin.loading.contract import accepted_arguments
from windlass.plugin.loading.records import HookCall, PluginRecord, summarize
from windlass.signatures import signature_of

KEPT_CALLS = 1000
WHOLE_CALL = "(all)"
"""The plugin name in the trace entry that has a hook's final result."""
log = get_logger(__name__)

Adopt = Callable[[str, str, Sequence[Any]], Sequence[Any]]
"""Takes a plugin, a hook and the plugin's registrations; returns those that wrappers and the caller get."""
Origins = list[tuple[Any, str]]
"""Registrations, each with the name of the plugin that returned it."""


class _GuardedCallError(Exception):
    """An implementation failed, and its plugin's record has the reason."""


@dataclass
class _ThreadState(threading.local):
    """The start times of this thread's nested hook calls, and the origins of the registrations being collected."""

    started: list[float] = field(default_factory=list)
    origins: Origins | None = None


@dataclass(slots=True)
class Startup:
    """One call of `on_startup`.

    It holds the call's arguments beyond pluggy's, and the coroutines of its `async def` implementations.
    """

    client: Callable[[], Any] = lambda: None
    section: Callable[[str], Mapping[str, Any]] = lambda _plugin: {}
    boundary: Callable[[str], Boundary] = Boundary
    tasks: list[tuple[PluginRecord, Callable[[], Coroutine[Any, Any, None]]]] = field(default_factory=list)

    async def run(self) -> None:
        """Run the `async def` implementations until cancelled. A plugin whose task raises becomes `failed`."""

        async def contain(record: PluginRecord, task: Callable[[], Coroutine[Any, Any, None]]) -> None:
            try:
                with self.boundary(record.name).guard("on_startup", Errors(expected=(PluginCallError,))):
                    await in_own_task(task)
            except PluginCallError as error:
                record.fail(f"on_startup raised {describe(error.__cause__ or error)}", trace=traceback.format_exc())

        async with asyncio.TaskGroup() as group:
            for record, task in self.tasks:
                group.create_task(contain(record, task))
            await asyncio.Event().wait()


class Dispatcher:
    """Guards and traces the hook calls of a pluggy manager. `calls` is the trace of recent ones."""

    def __init__(self, pm: pluggy.PluginManager, deadline_seconds: float, adopt: Adopt) -> None:
        self.pm = pm
        self.pm.add_hookcall_monitoring(self._before_call, self._after_call)
        self.calls: deque[HookCall] = deque(maxlen=KEPT_CALLS)
        self._deadline_seconds = deadline_seconds
        self._adopt = adopt
        self._state = _ThreadState()
        self.startup = Startup()

    def guarded(self, record: PluginRecord, implementations: Sequence[Implementation]) -> ModuleType:
        """Return what pluggy registers in place of a plugin's module: its implementations, inside their guards."""
        namespace = ModuleType(record.name)
        for index, implementation in enumerate(reversed(implementations)):
            if implementation.hook not in SPECS:
                setattr(namespace, implementation.attribute, implementation.function)
                continue
            # pluggy reads attributes alphabetically; the number keeps the order of definition.
            setattr(namespace, f"{implementation.hook}_{index:04}", self._guard(record, implementation))
        return namespace

    @contextmanager
    def tracking_origins(self) -> Generator[Origins]:
        """Yield a list that gets every registration which this thread's hook calls see, with its plugin."""
        origins: Origins = []
        outer = self._state.origins
        self._state.origins = origins
        try:
            yield origins
        finally:
            self._state.origins = outer

    def config_schema(self, plugin: str) -> Mapping[str, Any] | None:
        """Return one plugin's `register_config_schema`, as wrappers leave it. Raises PluginError if it fails."""
        caller = self.pm.hook.register_config_schema
        others = [
            implementation.plugin
            for implementation in caller.get_hookimpls()
            if implementation.plugin_name != plugin and not implementation.wrapper
        ]
        declared = next(iter(self.pm.subset_hook_caller(caller.name, others)()), None)
        if declared and not isinstance(declared, Mapping):
            expected = '{"section": NAME, "schema": SchemaClass}'
            raise PluginError(f"plugin {plugin}: {caller.name} must return {expected}, got {declared!r:.100}")
        return declared

    def trace(self, hook: str, plugin: str, started: float, outcome: str) -> None:
        """Record a call that began at `started`, a `time.perf_counter` value."""
        call = HookCall(hook, plugin, time.perf_counter() - started, outcome)
        self.calls.append(call)
        log.debug("plugin_hook_called", hook=hook, plugin=plugin, seconds=round(call.seconds, 6), outcome=outcome)

    def _before_call(self, _hook: str, _impls: Sequence[pluggy.HookImpl], _arguments: Mapping[str, Any]) -> None:
        self._state.started.append(time.perf_counter())

    def _after_call(
        self, outcome: pluggy.Result[Any], hook: str, impls: Sequence[pluggy.HookImpl], _arguments: Mapping[str, Any]
    ) -> None:
        started = self._state.started.pop()
        if impls:
            error = outcome.exception
            self.trace(hook, WHOLE_CALL, started, f"raised {error!r}" if error else summarize(outcome.get_result()))

    def _guard(self, record: PluginRecord, one: Implementation) -> Callable[..., Any]:
        """Return the function that pluggy calls. It has the spec's signature, so it receives every argument."""
        spec = SPECS[one.hook]
        run = self._run_wrapper if one.is_wrapper else self._run

        def bound(values: Sequence[Any]) -> Callable[[], Any]:
            if not values:  # most hooks take no arguments, and reading a signature costs more than the call
                return one.function
            arguments = dict(zip(signature_of(spec).parameters, values, strict=False))
            if spec is hookspecs.on_startup:
                return partial(self._start_plugin, record, one.function, arguments)
            return partial(one.function, **accepted_arguments(one.function, arguments))

        def plain(*values: Any, **_defaults: Any) -> Any:
            return run(record, one, bound(values))

        def wrapper(*values: Any, **_defaults: Any) -> Generator[None, Any, Any]:
            return (yield from plain(*values))

        mark = hookspecs.hookimpl(
            specname=one.hook,
            wrapper=one.is_wrapper,
            tryfirst=one.options["tryfirst"],
            trylast=one.options["trylast"],
        )
        return mark(wraps(spec, updated=())(wrapper if one.is_wrapper else plain))

    def _start_plugin(self, record: PluginRecord, function: Callable[..., Any], arguments: Mapping[str, Any]) -> Any:
        """Call an `on_startup` with the plugin's own section, or keep an `async def` one for the event loop."""
        accepted = accepted_arguments(function, {**arguments, "client": None, "config": None})
        if "client" in accepted:
            accepted["client"] = self.startup.client()
        if "config" in accepted:
            accepted["config"] = self.startup.section(record.name)
        if not inspect.iscoroutinefunction(function):
            return function(**accepted)
        self.startup.tasks.append((record, partial(function, **accepted)))
        return None

    def _run(self, record: PluginRecord, one: Implementation, call: Callable[[], Any]) -> Any:
        """Run an implementation. If it fails, it contributes no result."""
        try:
            result = self._call(record, one.hook, call)
            if result is None or not one.returns_registrations:
                return result
            _check_registrations(record, one.hook, result)
        except _GuardedCallError:
            return None
        result = self._adopt(record.name, one.hook, result)
        if self._state.origins is not None:
            self._state.origins += [(item, record.name) for item in result]
        return result

    def _run_wrapper(
        self, record: PluginRecord, one: Implementation, call: Callable[[], Any]
    ) -> Generator[None, Any, Any]:
        """Run both halves of a wrapper. If it fails, the results stay as they were."""
        generator = call()
        try:
            self._call(record, one.hook, partial(_start, generator))
        except _GuardedCallError:
            return (yield)
        results = yield
        copied = [list(result) for result in results] if one.returns_registrations else list(results)
        try:
            changed = self._call(record, one.hook, partial(_resume, generator, copied, one))
            if not one.returns_registrations:
                return results if changed is None else changed
            for result in changed if isinstance(changed, list | tuple) else [changed]:
                _check_registrations(record, one.hook, result, "a wrapper must return a list of sequences")
        except _GuardedCallError:
            return results
        if self._state.origins is not None:
            seen = {id(item) for item, _ in self._state.origins}
            self._state.origins += [(item, record.name) for each in changed for item in each if id(item) not in seen]
        return changed

    def _call(self, record: PluginRecord, hook: str, call: Callable[[], Any]) -> Any:
        started = time.perf_counter()
        deadline_seconds = record.deadline(self._deadline_seconds)
        try:
            result = call() if deadline_seconds is None else call_with_deadline(call, deadline_seconds)
        except BaseException as error:  # a plugin may raise anything, including SystemExit
            hung = isinstance(error, HungError)
            reason = f"{hook} {error}" if hung else f"{hook} raised {describe(error)}"
            PLUGIN_FAILURES.labels(record.name, hook).inc()
            self.trace(hook, record.name, started, reason)
            if hook == hookspecs.register_config_schema.__name__:  # the plugin must not run with unchecked settings
                raise PluginError(f"plugin {record.name}: {reason}") from error
            # pluggy raises ValueError for a hook that is already declared.
            is_clash = hook == hookspecs.add_hooks.__name__ and isinstance(error, ValueError)
            record.fail(reason, trace="" if hung else traceback.format_exc(), breaks_contract=is_clash)
            raise _GuardedCallError from error
        self.trace(hook, record.name, started, summarize(result))
        return result


def _start(generator: Generator[None, Any, Any]) -> None:
    """Run a wrapper up to its `yield`."""
    for _ in generator:
        return
    raise RuntimeError("a wrapper must yield exactly once")


def _resume(generator: Generator[None, Any, Any], results: list[Any], one: Implementation) -> Any:
    """Run a wrapper from its `yield` to its end and return the results that it chose."""
    outcome = pluggy.Result.from_call(lambda: results)
    old_style = one.options["hookwrapper"]
    try:
        generator.send(outcome if old_style else results)
    except StopIteration as stop:
        return outcome.get_result() if old_style else stop.value
    raise RuntimeError("a wrapper must yield exactly once")


def _check_registrations(record: PluginRecord, hook: str, result: Any, rule: str = "must return a sequence") -> None:
    if not isinstance(result, list | tuple) or not all(
        hasattr(registration, "name") or hasattr(registration, "kind") for registration in result
    ):
        record.fail(f"{hook}: {rule} of registrations, got {result!r:.100}", breaks_contract=True)
        raise _GuardedCallError
