"""Calls the short methods of a node worker inside its plugin's boundary. A failure is recorded, and becomes None."""

from typing import Any

from windlass.boundary.calls import PluginCallError
from windlass_hostagent.extensions import ANY_ERROR, Extension


def call(worker: Extension[Any], method: str, argument: Any) -> bool | None:
    """Return whether a synchronous method returns a true value; None if it fails."""
    try:
        with worker.calls.guard(method, ANY_ERROR):
            return bool(getattr(worker.driver, method)(argument))
    except PluginCallError:
        return None


async def call_within(seconds: float, worker: Extension[Any], method: str, *arguments: Any) -> Any:
    """Return the result of an async method; None if it fails or does not return in time."""
    try:
        with worker.calls.guard(method, ANY_ERROR) as running:
            running.report_if_slow()
            return await running.within(seconds, getattr(worker.driver, method)(*arguments), "did not return within")
    except PluginCallError:
        return None
