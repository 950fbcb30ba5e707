"""A proxy that calls every public method of a third-party driver inside its plugin's boundary.

The proxy has exactly the driver's attributes, so that `isinstance` still finds its optional Protocols. A slow call is
reported but never cancelled: only the caller knows how long a pull or a mount may take.
"""

import asyncio
import inspect
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from functools import wraps
from typing import Any

from windlass.boundary.calls import Boundary, Call, Errors
from windlass.plugin.introspection import methods_of
from windlass.plugin.isolation.results import item_problem, result_problem, returned_protocol
from windlass.plugin.isolation.volume_errors import redacting

OPEN_ENDED = frozenset(
    {
        "serve",
        "follow_nodes",
        "wait",
        "write",
        "exec_sync",
        "stop_container",
        "pull_image",
        "import_images",
        "unpack_image",
        "present_challenges",
    }
)
"""Methods that are never slow: they last as long as a user's command, a grace period, a transfer or a DNS change."""
POLLED = frozenset({"status", "degradations", "runtime_features", "container_stats", "list_images", "list_containers"})
"""Methods that their callers cancel before they count as slow. Without a record, a hang there would name no plugin."""
POLL_SECONDS = 4.5


def guard_driver(
    driver: Any,
    boundary: Boundary,
    errors: Errors,
    protocols: Sequence[type],
    prefix: str = "",
    *,
    by_method: Mapping[str, Errors] | None = None,
) -> Any:
    """Return the proxy. The results of the Protocols' methods are checked.

    `prefix` starts the name of each call. `by_method` overrides `errors`.
    """
    methods = _Methods(boundary, errors, by_method or {}, methods_of(*protocols), prefix)

    def read(_proxy: object, name: str) -> Any:
        value = getattr(driver, name)
        return methods.guarded(name, value) if inspect.isroutine(value) and not name.startswith("_") else value

    def forwarding(name: str) -> property:
        return property(lambda proxy: read(proxy, name))

    # A Protocol's `isinstance` does not call `__getattr__`.
    members: dict[str, Any] = {name: forwarding(name) for name in dir(driver) if not name.startswith("_")}
    members["__getattr__"] = read
    members["__setattr__"] = lambda _proxy, name, value: setattr(driver, name, value)
    members["__class__"] = property(lambda _proxy: type(driver))
    return type(type(driver).__name__, (), members)()


class _Methods:
    """Wraps the methods of one driver."""

    def __init__(
        self,
        boundary: Boundary,
        errors: Errors,
        by_method: Mapping[str, Errors],
        declared: Mapping[str, Any],
        prefix: str,
    ) -> None:
        self._boundary = boundary
        self._errors = errors
        self._by_method = by_method
        self._declared = declared
        self._prefix = prefix

    def guarded(self, name: str, method: Callable[..., Any]) -> Callable[..., Any]:
        @wraps(method)
        async def call_async(*arguments: Any, **named: Any) -> Any:
            return await self._awaited(name, lambda: method(*arguments, **named))

        @wraps(method)
        def call(*arguments: Any, **named: Any) -> Any:
            with self._guard(name) as running:
                running.report_if_slow()
                result = method(*arguments, **named)
                if inspect.isawaitable(result):
                    return self._awaited(name, lambda: result)
                if inspect.iscoroutinefunction(self._declared.get(name)):
                    raise running.fail("must be `async def`")
                return self._checked(name, running, result)

        return call_async if inspect.iscoroutinefunction(method) else call

    def _errors_of(self, name: str) -> Errors:
        return self._by_method.get(name, self._errors)

    @contextmanager
    def _guard(self, name: str) -> Iterator[Call]:
        errors = self._errors_of(name)
        with self._boundary.guard(self._prefix + name, errors) as running, redacting(errors.expected):
            yield running

    async def _awaited(self, name: str, start: Callable[[], Awaitable[Any]]) -> Any:
        began = time.monotonic()
        try:
            with self._guard(name) as running:
                if name not in OPEN_ENDED:
                    running.report_if_slow()
                return self._checked(name, running, await start())
        except asyncio.CancelledError:
            seconds = min(POLL_SECONDS, self._boundary.slow_seconds)
            if name in POLLED and time.monotonic() - began >= seconds:
                running.fail(f"did not return within {seconds:g} s")
            raise

    def _checked(self, name: str, running: Call, result: Any) -> Any:
        declared = self._declared.get(name)
        if declared is None:
            return result
        problem = result_problem(declared, result)
        if problem:
            raise running.fail(problem)
        protocol = returned_protocol(declared)
        if protocol:
            return guard_driver(result, self._boundary, self._errors_of(name), [protocol], f"{running.name}.")
        return self._items(name, aiter(result)) if hasattr(result, "__aiter__") else result

    async def _items(self, name: str, items: AsyncIterator[Any]) -> AsyncIterator[Any]:
        """Guard each step of a stream. The caller's own code runs between them."""
        end = object()
        try:
            while True:
                with self._guard(name) as running:
                    item = await anext(items, end)
                    if item is end:
                        return
                    if problem := item_problem(self._declared.get(name), item):
                        raise running.fail(problem)
                yield item
        finally:
            if hasattr(items, "aclose"):
                with suppress(*self._errors_of(name).expected), self._guard(name):
                    await items.aclose()
