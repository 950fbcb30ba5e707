"""Calls a device driver with a deadline, and attributes a failure to its plugin."""

import asyncio
from collections.abc import Awaitable
from typing import Any, TypeVar

from windlass import RuntimeDriverError, WindlassError
from windlass_hostagent.extensions import Extension

T = TypeVar("T")
CALL_SECONDS = 10.0
PRE_START_SECONDS = 30.0
"""The kubelet's timeout for PreStartContainer."""


class CallError(RuntimeDriverError):
    """A driver's call failed or timed out."""

    def __init__(self, extension: Extension[Any], method: str, why: str) -> None:
        super().__init__(f"{extension.title}: {method} failed: {why}", reason="CreateContainerError")
        self._calls = extension.calls
        self._method = method

    def report(self) -> None:
        """Log and count the failure."""
        self._calls.failure(self._method, str(self), self.__cause__)


async def call(extension: Extension[Any], method: str, work: Awaitable[T], timeout_seconds: float | None = None) -> T:
    """Await a call of a driver. Raises CallError."""
    seconds = timeout_seconds or CALL_SECONDS
    try:
        async with asyncio.timeout(seconds):
            return await work
    except TimeoutError as error:
        raise CallError(extension, method, f"no result within {seconds:g} s") from error
    except Exception as error:
        raise CallError(extension, method, str(error) if isinstance(error, WindlassError) else repr(error)) from error
