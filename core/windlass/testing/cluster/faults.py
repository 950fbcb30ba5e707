"""Inject API faults, in an ASGI layer that only external clients pass.

The cluster's own components bypass it, so that a fault affects only the client under test.
"""

import asyncio
import threading
from collections.abc import Awaitable, Callable, Mapping, MutableMapping
from dataclasses import dataclass
from fnmatch import fnmatchcase
from typing import Any

import orjson

from windlass.apimachinery.status import to_status
from windlass.errors import ApiError, InternalServerError

Scope = MutableMapping[str, Any]
App = Callable[[Scope, Any, Any], Awaitable[None]]


@dataclass(slots=True)
class Fault:
    """An injected fault: an error, a delay in seconds, or a hang. `times` counts down; -1 means unlimited."""

    method: str
    path: str
    times: int = -1
    error: ApiError | None = None
    seconds: float = 0.0
    hangs: bool = False
    met: int = 0

    def concerns(self, method: str, path: str) -> bool:
        """Return whether a request matches this fault. `path` is a pattern such as `/api/v1/*/pods`."""
        return self.times != 0 and fnmatchcase(method, self.method) and fnmatchcase(path, self.path)


class ApiFaults:
    """The active API faults. The methods are thread-safe. If several faults match a request, the latest applies."""

    def __init__(self) -> None:
        self._faults: list[Fault] = []
        self._lock = threading.Lock()

    def fail(self, method: str, path: str, error: ApiError | None = None, *, times: int = -1) -> Fault:
        """Fail matching requests with an error, by default InternalServerError."""
        return self._add(Fault(method, path, times, error or InternalServerError("injected failure")))

    def delay(self, method: str, path: str, seconds: float, *, times: int = -1) -> Fault:
        """Delay the response to matching requests."""
        return self._add(Fault(method, path, times, seconds=seconds))

    def hang(self, method: str, path: str, *, times: int = -1) -> Fault:
        """Never respond to matching requests, so that the client has to time out."""
        return self._add(Fault(method, path, times, hangs=True))

    def clear(self) -> None:
        """Remove all faults. Requests in progress are not affected."""
        with self._lock:
            self._faults.clear()

    def meet(self, method: str, path: str) -> Fault | None:
        """Return the fault that applies to a request, and count it."""
        with self._lock:
            for fault in reversed(self._faults):
                if fault.concerns(method, path):
                    # -1 means unlimited.
                    if fault.times > 0:
                        fault.times -= 1
                    fault.met += 1
                    return fault
        return None

    def _add(self, fault: Fault) -> Fault:
        with self._lock:
            self._faults.append(fault)
        return fault


class FaultyApp:
    """An ASGI application that injects faults before it calls the wrapped one."""

    def __init__(self, app: App, faults: ApiFaults) -> None:
        self._app = app
        self._faults = faults

    async def __call__(self, scope: Scope, receive: Any, send: Any) -> None:
        """Serve one request, unless a fault applies to it."""
        fault = self._faults.meet(scope["method"], scope["path"]) if scope["type"] == "http" else None
        if fault is not None and fault.hangs:
            await _wait_for_disconnect(receive)
            return
        if fault is not None and fault.error is not None:
            await _send_error(fault.error, send)
            return
        if fault is not None:
            await asyncio.sleep(fault.seconds)
        await self._app(scope, receive, send)


async def _wait_for_disconnect(receive: Callable[[], Awaitable[Mapping[str, Any]]]) -> None:
    while (await receive())["type"] != "http.disconnect":
        continue


async def _send_error(error: ApiError, send: Callable[[Mapping[str, Any]], Awaitable[None]]) -> None:
    status = to_status(error)
    body = orjson.dumps(status)
    headers = [(b"content-type", b"application/json"), (b"content-length", str(len(body)).encode())]
    await send({"type": "http.response.start", "status": int(status["code"]), "headers": headers})
    await send({"type": "http.response.body", "body": body})
