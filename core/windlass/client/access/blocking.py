"""Blocking requests, for commands that take less time than importing aiohttp."""

import http.client
import ssl
import threading
import weakref
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager, closing, suppress
from http import HTTPStatus
from urllib.parse import urlencode, urlsplit

from windlass.certificates import Reloader
from windlass.client.access.failures import lost, unreachable
from windlass.client.access.options import AccessOptions, bearer
from windlass.client.blocking_connection import FAILURES, BlockingConnection
from windlass.client.messages import HttpRequest, HttpResponse, HttpStream

CONNECT_SECONDS = 10.0
REQUEST_SECONDS = 60.0
PROBE_SECONDS = 1.5
"""Long enough for one lost SYN to be sent again."""


def first_ready(names: Mapping[str, str | None], tls: ssl.SSLContext) -> str:
    """Return the first server that is ready, or else that accepts a connection, or else the first one.

    `names` has the TLS server name for each URL. No server is ready while the store elects a leader.
    """
    reached = []
    for server, name in names.items():
        with suppress(*FAILURES, ValueError), closing(BlockingConnection(server)) as connection:
            connection.open(tls, PROBE_SECONDS, name)
            reached.append(server)
            response = connection.send("GET", f"{urlsplit(server).path}/readyz", (), PROBE_SECONDS)
            if response.status < HTTPStatus.INTERNAL_SERVER_ERROR:
                return server
    return next(iter(reached or names))


class BlockingReader:
    """A `Transport` for one request at a time. Its methods block, and `get` needs no event loop."""

    def __init__(self, server: str, tls: Reloader[ssl.SSLContext] | None, token: str, options: AccessOptions) -> None:
        self._server = server
        self._prefix = urlsplit(server).path
        self._tls = tls
        self._token = token
        self._options = options
        self._connection = BlockingConnection(server)
        self._lock = threading.Lock()
        weakref.finalize(self, self._connection.close)  # `Connection.get` has no matching close

    def get(self, request: HttpRequest, timeout_seconds: float) -> HttpResponse:
        """Send a request and read the whole response. Raises the errors of `Transport.request`."""
        with self._lock:  # a command's threads share the connection
            response, headers = self._send(request, timeout_seconds)
            try:
                return HttpResponse(response.status, headers, response.read())
            except FAILURES as error:
                self._connection.close()
                raise lost(error) from error

    async def request(self, request: HttpRequest) -> HttpResponse:
        """Send a request and read the whole response."""
        return self.get(request, REQUEST_SECONDS)

    @asynccontextmanager
    async def stream(self, request: HttpRequest) -> AsyncIterator[HttpStream]:
        """Send a request and stream the response."""
        with closing(self._connection):
            response, headers = self._send(request, None)
            yield HttpStream(response.status, headers, _chunks(response))

    async def close(self) -> None:
        """Close the connection. The next request opens another."""
        self._connection.close()

    def _send(self, request: HttpRequest, seconds: float | None) -> tuple[http.client.HTTPResponse, dict[str, str]]:
        if request.method != "GET":  # a write cannot be sent again if the server has closed the idle connection
            self._connection.close()
        is_reused = self._connection.is_open
        plugin = self._options.plugin
        credential = plugin and plugin.credential()
        if not is_reused:
            tls = (credential and credential.tls) or (self._tls.current if self._tls else None)
            try:
                self._connection.open(tls, min(seconds or CONNECT_SECONDS, CONNECT_SECONDS), self._options.server_name)
            except (OSError, UnicodeError) as error:
                raise unreachable(self._server, error) from error
        token = credential.token if credential else self._token
        headers = [*bearer(token), *self._options.impersonation, *request.headers.items()]
        query = f"?{urlencode(request.params, errors='surrogateescape')}" if request.params else ""
        target = f"{self._prefix}{request.path}{query}"
        try:
            response = self._connection.send(request.method, target, headers, seconds, request.body)
        except FAILURES as error:
            self._connection.close()
            if is_reused and not isinstance(error, TimeoutError):
                return self._send(request, seconds)
            raise lost(error) from error
        if response.status == HTTPStatus.UNAUTHORIZED and plugin and credential:
            plugin.discard(credential)
        return response, {name.lower(): value for name, value in response.getheaders()}


async def _chunks(response: http.client.HTTPResponse) -> AsyncIterator[bytes]:
    try:
        while chunk := response.read1(2**16):
            yield chunk
        if response.length:
            raise http.client.IncompleteRead(b"", response.length)
    except FAILURES as error:
        raise lost(error) from error
