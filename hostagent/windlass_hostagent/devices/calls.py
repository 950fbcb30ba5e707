"""Calls a device driver inside its plugin's boundary, with a deadline."""

from collections.abc import Awaitable, Callable
from typing import Any

from windlass import RuntimeDriverError, WindlassError
from windlass.boundary.calls import Errors, PluginCallError
from windlass_hostagent.extensions import Extension, raised_by_plugin

CALL_SECONDS = 10.0
PRE_START_SECONDS = 30.0
"""The kubelet's timeout for PreStartContainer."""
ERRORS = Errors(expected=(WindlassError, OSError))
"""Absent hardware raises these at every poll, so the caller decides when to report them."""


class CallError(RuntimeDriverError):
    """A driver's call failed or timed out."""

    def __init__(self, extension: Extension[Any], method: str, why: str, *, is_recorded: bool = False) -> None:
        super().__init__(f"{extension.title}: {method} failed: {why}", reason="CreateContainerError")
        self._calls = extension.calls
        self._method = method
        self._is_recorded = is_recorded

    def report(self) -> None:
        """Log and count the failure, unless the boundary has."""
        if not self._is_recorded:
            self._calls.record(self._method, str(self), self.__cause__)


async def call[T](
    extension: Extension[Any],
    method: str,
    work: Callable[[], Awaitable[T]],
    timeout_seconds: float | None = None,
    *,
    returns: type = object,
) -> T:
    """Call a driver. Raises CallError, also for a result that is no instance of `returns`."""
    seconds = timeout_seconds or CALL_SECONDS
    running = extension.calls.guard(method, ERRORS)
    try:
        with running:
            running.report_if_slow()
            result = await running.within(seconds, work(), "gave no result within")
    except PluginCallError as error:
        why = f"no result within {seconds:g} s" if running.has_timed_out else raised_by_plugin(error) or str(error)
        raise CallError(extension, method, why, is_recorded=True) from error
    except WindlassError as error:
        raise CallError(extension, method, str(error)) from error
    except OSError as error:
        raise CallError(extension, method, repr(error)) from error
    if not isinstance(result, returns):
        why = f"expected a {returns.__name__}, not {type(result).__name__}"
        CallError(extension, method, why).report()
        raise CallError(extension, method, why, is_recorded=True)
    return result
