"""The connection to the API server, with the kubeconfig's credentials."""

import asyncio
import re
from collections.abc import AsyncIterator, Callable, Coroutine, Mapping, Sequence
from contextlib import AbstractAsyncContextManager, AsyncExitStack, asynccontextmanager
from typing import Any
from urllib.parse import parse_qsl

import aiohttp
from aiohttp import web

from windlass import ApiError, Clock, UnavailableError
from windlass.aio import within
from windlass.client import Client, Failover, HttpRequest, HttpStream, HttpTransport
from windlass.errors import BadRequestError, RequestTimeoutError

USER_AGENT = "windlass-dashboard"
PREFIX = "/cluster"
REQUEST_HEADERS = ("Accept", "Content-Type")
"""The only headers that are forwarded. The session token is not among them."""
RESPONSE_HEADERS = ("content-type", "retry-after", "warning", "windlass-missing")
"""The only headers that are returned. A proxied pod cannot set a cookie, redirect, or replace the security policy."""
RESPONSE_SECONDS = 75.0
"""The time until a response must begin. It exceeds the API server's own limit of 60 s, whose error says more."""
_PATH = re.compile(r"/[!-~]*")


class Upstream:
    """Sends requests as the user, and moves to another API server when the current one cannot be reached."""

    def __init__(self, transport: HttpTransport, clock: Clock) -> None:
        self.transport = transport
        self.client = Client(transport, user_agent=USER_AGENT)
        self.failover = Failover(transport, clock)
        self._clock = clock
        self._failing_over = asyncio.Lock()

    def stream(
        self, method: str, target: str, headers: Mapping[str, str], body: bytes | None = None
    ) -> AbstractAsyncContextManager[HttpStream]:
        """Send a request for `target`, a quoted path with its query. Raises ApiError if there is no response."""
        request = _request(method, target, headers, body)
        return self._connect(lambda: self.transport.stream(request))

    def websocket(
        self, target: str, protocols: Sequence[str]
    ) -> AbstractAsyncContextManager[aiohttp.ClientWebSocketResponse]:
        """Open a WebSocket. Raises ApiError."""
        request = _request("GET", target, {}, None)
        return self._connect(lambda: self.transport.websocket(request, protocols))

    async def forward(self, request: web.Request) -> web.StreamResponse:
        """Handle `/cluster/PATH` by relaying it to the API server's `/PATH`."""
        headers = {name: request.headers[name] for name in REQUEST_HEADERS if name in request.headers}
        target = request.rel_url.raw_path_qs.removeprefix(PREFIX)
        async with self.stream(request.method, target, headers, await request.read() or None) as stream:
            returned = {name: stream.headers[name] for name in RESPONSE_HEADERS if name in stream.headers}
            response = web.StreamResponse(status=stream.status, headers=returned)
            try:
                await response.prepare(request)
                async for chunk in stream.chunks:
                    await response.write(chunk)
            except ApiError, ConnectionError:
                if request.transport is not None:
                    request.transport.close()  # a truncated body must not look complete
            return response

    @asynccontextmanager
    async def _connect[T](self, connect: Callable[[], AbstractAsyncContextManager[T]]) -> AsyncIterator[T]:
        async with AsyncExitStack() as stack:
            try:
                opened = await self._in_time(stack.enter_async_context(connect()))
            except UnavailableError:  # the request was not sent, so it can be repeated
                async with self._failing_over:
                    await self.failover.check()
                opened = await self._in_time(stack.enter_async_context(connect()))
            yield opened

    async def _in_time[T](self, opening: Coroutine[Any, Any, T]) -> T:
        try:
            return await within(self._clock, RESPONSE_SECONDS, opening)
        except TimeoutError:
            message = f"the API server did not respond within {RESPONSE_SECONDS:g} s; a change may still take effect"
            raise RequestTimeoutError(message) from None


def _request(method: str, target: str, headers: Mapping[str, str], body: bytes | None) -> HttpRequest:
    path, _, query = target.partition("?")
    if not _PATH.fullmatch(path):  # it is appended to the server's URL, where anything else could change the host
        raise BadRequestError(f"{path!r} is not an absolute, quoted path")
    params = parse_qsl(query, keep_blank_values=True)
    return HttpRequest(method, path, params, {**headers, "User-Agent": USER_AGENT}, body)
