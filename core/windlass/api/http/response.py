"""The results of handlers: a complete response, a stream, or an accepted WebSocket."""

from collections.abc import AsyncIterator, Awaitable, Callable, Coroutine, Sequence
from dataclasses import dataclass, field
from typing import Any

import orjson

from windlass.serving.websocket import WebSocketPeer

JSON = "application/json"
MAX_WARNING_LENGTH = 1024
MAX_WARNINGS = 32
SendChunk = Callable[[bytes], Awaitable[None]]


@dataclass(slots=True)
class ApiResponse:
    """A response of known content. `rest` continues `body` if that is too long to be kept in one piece."""

    body: bytes
    status: int = 200
    content_type: str = JSON
    headers: list[tuple[str, str]] = field(default_factory=list)
    rest: AsyncIterator[bytes] | None = None


@dataclass(slots=True)
class LongBody(AsyncIterator[bytes]):
    """The `resp.stream` of a long list. Unlike a watch, it ends as soon as the client has read it."""

    first: bytes
    rest: AsyncIterator[bytes]

    async def __anext__(self) -> bytes:
        chunk = self.first
        self.first = b""
        return chunk or await anext(self.rest)


@dataclass(slots=True)
class Stream:
    """A response of unknown length. `run` sends chunks, and is cancelled if the client disconnects.

    `close` is always awaited at the end, even if `run` never started.
    """

    run: Callable[[SendChunk], Coroutine[Any, Any, None]]
    content_type: str = JSON
    headers: list[tuple[str, str]] = field(default_factory=list)
    close: Callable[[], Awaitable[None]] | None = None
    status: int = 200


@dataclass(slots=True)
class Upgraded:
    """An accepted WebSocket. `run` lasts until either side closes. `close` is as in `Stream`."""

    run: Callable[[WebSocketPeer], Coroutine[Any, Any, None]]
    protocol: str = ""
    close: Callable[[], Awaitable[None]] | None = None
    status: int = 101


@dataclass(slots=True)
class Pending:
    """A response that takes longer than the request timeout. `finish` must limit its own time."""

    finish: Callable[[], Awaitable[Response]]


Response = ApiResponse | Stream | Upgraded


def json_response(value: Any, status: int = 200, warnings: Sequence[str] = ()) -> ApiResponse:
    """Return a response with any JSON value."""
    return ApiResponse(orjson.dumps(value), status, JSON, warning_headers(warnings))


def warning_headers(warnings: Sequence[str]) -> list[tuple[str, str]]:
    """Return RFC 7234 Warning headers, in order and without duplicates."""
    headers = []
    for text in list(dict.fromkeys(warnings))[:MAX_WARNINGS]:
        clean = "".join(char if char.isprintable() and char.isascii() else "?" for char in text[:MAX_WARNING_LENGTH])
        quoted = clean.replace("\\", "\\\\").replace('"', '\\"')
        headers.append(("warning", f'299 - "{quoted}"'))
    return headers
