"""Guard the functions that a plugin gives to Windlass, which calls them later and from its own tasks."""

from collections.abc import Awaitable, Callable, Iterable, Mapping
from typing import Any

from windlass.boundary.calls import CURRENT_CALL, Errors, PluginCallError
from windlass.errors import ApiError, ConflictError, WindlassError

RECONCILE_ERRORS = Errors(expected=(ConflictError, PluginCallError), unchanged=(ApiError,))
"""A conflict only means that a cache is stale. A work queue reads the delay of a retry from other API errors."""


def guarded_callback[**P, T](name: str, function: Callable[P, T]) -> Callable[P, T]:
    """Return a function inside the boundary of the plugin that runs now. Without one, return it unchanged."""
    registering = CURRENT_CALL.get()
    if registering is None:
        return function
    boundary = registering.boundary

    def call(*arguments: P.args, **named: P.kwargs) -> T:
        with boundary.guard(name):
            return function(*arguments, **named)

    return call


def guarded_index[T](name: str, function: Callable[[Any], Iterable[T]]) -> Callable[[Any], Any]:
    """Like `guarded_callback`, for an index function. It leaves out the objects for which it fails.

    Informers are shared, so an exception would hide the object's change from all other controllers.
    """
    registering = CURRENT_CALL.get()
    if registering is None:
        return function
    boundary = registering.boundary

    def values(obj: Mapping[str, Any]) -> list[T]:
        metadata = obj["metadata"]
        key = "/".join(filter(None, [metadata.get("namespace"), metadata.get("name")]))
        try:
            with boundary.guard(name, subject=key):
                return list(function(obj))
        except WindlassError:
            return []

    return values


def guarded_reconcile(
    name: str, reconcile: Callable[[str], Awaitable[float | None]]
) -> Callable[[str], Awaitable[float | None]]:
    """Like `guarded_callback`, with the key as the subject. A slow call is reported, and the result is checked."""
    registering = CURRENT_CALL.get()
    if registering is None:
        return reconcile
    boundary = registering.boundary

    async def call(key: str) -> float | None:
        with boundary.guard(name, RECONCILE_ERRORS, subject=str(key)) as running:
            running.report_if_slow()
            again: Any = await reconcile(key)
            if again is not None and not hasattr(again, "__float__"):
                raise running.fail(f"returned {type(again).__name__}, not None or a number of seconds")
        return None if again is None else float(again)

    return call
