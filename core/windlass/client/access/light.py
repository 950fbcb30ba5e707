"""The transport of commands, which take less time than importing aiohttp.

It has what one user's command needs: requests, streams and WebSockets, over connections that it keeps alive. It lacks
what `HttpTransport` has for daemons, such as failover, metrics and a limit on requests. It supports no proxy, so a
command uses `HttpTransport` if its kubeconfig has one.
"""

import ssl
import time
from collections import deque
from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import asynccontextmanager, closing, suppress
from typing import TYPE_CHECKING
from urllib.parse import urlencode, urlsplit

from windlass.apimachinery.status import from_status
from windlass.certificates import Reloader
from windlass.client.access.failures import lost, unreachable
from windlass.client.access.http1 import Response, exchange
from windlass.client.access.options import AccessOptions
from windlass.client.access.waiting import Waiter, complete
from windlass.client.access.wire import Wire
from windlass.client.messages import HttpRequest, HttpResponse, HttpStream, error_of

if TYPE_CHECKING:
    from windlass.client.access.websocket import WebSocket

CONNECT_SECONDS = 10.0
REQUEST_SECONDS = 60.0
PROBE_SECONDS = 1.5
"""Long enough for one lost SYN to be sent again."""
IDLE_SECONDS = 3.0
"""A write is not repeated, so it must not meet a server that closes an idle connection. Few do that within 5 s."""


def first_ready(names: Mapping[str, str | None], tls: ssl.SSLContext) -> str:
    """Return the first server that is ready, or else that accepts a connection, or else the first one. Blocks.

    `names` has the TLS server name for each URL. No server is ready while the store elects a leader.
    """
    reached = []
    for server, name in names.items():
        opening = Wire.open(server, tls, name, PROBE_SECONDS, Waiter())
        with suppress(OSError, ValueError), closing(complete(opening)) as wire:
            reached.append(server)
            wire.timeout_seconds = PROBE_SECONDS
            if complete(exchange(wire, "GET", f"{urlsplit(server).path}/readyz", ())).status < 500:
                return server
    return next(iter(reached or names))


class LightTransport:
    """A `Transport` that waits as its `waiter` does. If that blocks, several threads may share the transport."""

    def __init__(
        self, server: str, tls: Reloader[ssl.SSLContext] | None, token: str, options: AccessOptions, waiter: Waiter
    ) -> None:
        self.server = server
        self._prefix = urlsplit(server).path
        self._tls = tls
        self._token = token
        self._options = options
        self._waiter = waiter
        self._idle: deque[tuple[Wire, float]] = deque()
        """The unused connections, each with the time at which it expires."""

    async def request(self, request: HttpRequest) -> HttpResponse:
        """Send a request and read the whole response. The timeout limits each wait for the server."""
        response = await self._send(request, request.timeout_seconds or REQUEST_SECONDS)
        try:
            return await _whole(response)
        finally:
            self._finish(response)

    @asynccontextmanager
    async def stream(self, request: HttpRequest) -> AsyncIterator[HttpStream]:
        """Send a request and stream the response."""
        response = await self._send(request, None)
        try:
            yield HttpStream(response.status, response.headers, _chunks(response))
        finally:
            self._finish(response)

    @asynccontextmanager
    async def websocket(self, request: HttpRequest, protocols: Sequence[str]) -> AsyncIterator[WebSocket]:
        """Open a WebSocket until the context exits. Raises ApiError, also if the server rejects the handshake."""
        from windlass.client.access import websocket  # noqa: PLC0415 - most commands open none

        headers = {**request.headers, **websocket.handshake_headers(protocols)}
        response = await self._send(HttpRequest("GET", request.path, request.params, headers), REQUEST_SECONDS)
        with closing(response.wire):
            if response.status >= 400:
                raise error_of(await _whole(response))
            if response.upgraded is None or response.headers["upgrade"].lower() != "websocket":
                message = f"the response with status {response.status} did not open a WebSocket"
                raise from_status({"message": message}, response.status)
            response.wire.timeout_seconds = None
            opened = websocket.WebSocket(response.wire, response.upgraded)
            try:
                yield opened
            finally:
                opened.begin_closing()
            await opened.close()

    async def close(self) -> None:
        """Close the idle connections. The next request opens another."""
        with suppress(IndexError):
            while True:
                self._idle.pop()[0].close()

    async def _send(self, request: HttpRequest, timeout_seconds: float | None) -> Response:
        """Send a request and read the response's head."""
        plugin = self._options.plugin
        credential = plugin and plugin.cached
        if plugin and not credential:
            credential = await self._waiter.call(plugin.credential)
            await self.close()  # those connections may have the previous certificate
        wire, is_reused = await self._wire(credential.tls if credential else None, timeout_seconds)
        wire.timeout_seconds = timeout_seconds
        own = set(map(str.lower, request.headers))  # a request's own header replaces the transport's
        identity = self._options.headers(credential.token if credential else self._token)
        headers = [*(header for header in identity if header[0].lower() not in own), *request.headers.items()]
        query = f"?{urlencode(request.params, errors='surrogateescape')}" if request.params else ""
        try:
            response = await exchange(wire, request.method, self._prefix + request.path + query, headers, request.body)
        except OSError as error:
            wire.close()
            # The server may have closed the idle connection. A handshake is no read: it may have started a command.
            is_read = request.method == "GET" and "upgrade" not in own
            if is_reused and is_read and not isinstance(error, TimeoutError):
                return await self._send(request, timeout_seconds)
            raise lost(error) from error
        except BaseException:
            wire.close()
            raise
        if response.status == 401 and plugin and credential:
            plugin.discard(credential)
        return response

    async def _wire(self, tls: ssl.SSLContext | None, timeout_seconds: float | None) -> tuple[Wire, bool]:
        """Return a connection, and whether it has been used before."""
        if idle := self._take_idle():
            return idle, True
        async with self._waiter.turn_to_connect:
            if idle := self._take_idle():
                return idle, True
            tls = tls or (self._tls.current if self._tls else None)
            seconds = min(timeout_seconds or CONNECT_SECONDS, CONNECT_SECONDS)
            try:
                return await Wire.open(self.server, tls, self._options.server_name, seconds, self._waiter), False
            except (OSError, UnicodeError) as error:
                raise unreachable(self.server, error) from error

    def _take_idle(self) -> Wire | None:
        with suppress(IndexError):
            while True:
                wire, expires = self._idle.pop()
                if time.monotonic() < expires and wire.is_quiet():
                    return wire
                wire.close()
        return None

    def _finish(self, response: Response) -> None:
        if response.leaves_wire_usable:
            self._idle.append((response.wire, time.monotonic() + IDLE_SECONDS))
        else:
            response.wire.close()


async def _whole(response: Response) -> HttpResponse:
    try:
        return HttpResponse(response.status, response.headers, await response.read())
    except OSError as error:
        raise lost(error) from error


async def _chunks(response: Response) -> AsyncIterator[bytes]:
    try:
        while chunk := await response.read_some():
            yield chunk
    except OSError as error:
        raise lost(error) from error
