"""Transports to an API server: over HTTPS, or directly into an ASGI application in this process.

Both return bytes and know nothing of Kubernetes. Connection failures raise `UnavailableError` (the request was not
sent) or `RequestTimeoutError` (it may have been), so callers handle one family of errors.
"""

import asyncio
import socket
import ssl
import weakref
from collections.abc import AsyncIterator, Callable, Iterator, Mapping, Sequence
from contextlib import AbstractAsyncContextManager, asynccontextmanager, contextmanager, suppress
from dataclasses import dataclass, field
from typing import Any, Protocol

import aiohttp
from aiohttp.connector import Connection
from yarl import URL

from windlass.apimachinery.status import from_status
from windlass.certificates import Reloader
from windlass.client.asgi import AsgiExchange, asgi_scope, call_application
from windlass.errors import RequestTimeoutError, UnavailableError

CONNECT_SECONDS = 10.0
REQUEST_SECONDS = 60.0
MAX_HANDSHAKES = 4
REQUESTS_PER_TURN = 16
"""How many requests start in one iteration of the event loop. Each costs about 0.3 ms. Fewer reduce throughput."""
KEEPALIVE_IDLE_SECONDS, KEEPALIVE_INTERVAL_SECONDS, KEEPALIVE_PROBES = 15, 5, 3
"""TCP keep-alive: the idle time before the first probe, the probe interval, and the number of probes."""


@dataclass(frozen=True, slots=True)
class HttpRequest:
    """One request. `path` is absolute and already quoted; `params` are not."""

    method: str
    path: str
    params: Sequence[tuple[str, str]] = ()
    headers: Mapping[str, str] = field(default_factory=dict)
    body: bytes | None = None


@dataclass(frozen=True, slots=True)
class HttpResponse:
    """A complete response. Header names are in lower case."""

    status: int
    headers: Mapping[str, str]
    body: bytes


@dataclass(frozen=True, slots=True)
class HttpStream:
    """A response whose body is still arriving."""

    status: int
    headers: Mapping[str, str]
    chunks: AsyncIterator[bytes]


class Transport(Protocol):
    """A connection to one API server."""

    async def request(self, request: HttpRequest) -> HttpResponse:
        """Send a request and read the whole response. Raises UnavailableError or RequestTimeoutError."""
        ...

    def stream(self, request: HttpRequest) -> AbstractAsyncContextManager[HttpStream]:
        """Send a request and stream the response until the context exits. Raises the same errors as `request`."""
        ...

    async def close(self) -> None:
        """Close the connections. The transport can still be used afterwards."""
        ...


class _Connector(aiohttp.TCPConnector):
    """Opens a few connections at a time, so that a burst of TLS handshakes cannot make all of them time out.

    The wait is not part of the connect timeout, and a request that waited often finds an idle connection to reuse.
    """

    def __init__(self, socket_factory: Callable[[Any], socket.socket]) -> None:
        super().__init__(limit=0, limit_per_host=0, socket_factory=socket_factory)
        self._handshakes = asyncio.Semaphore(MAX_HANDSHAKES)
        self._starts = asyncio.Semaphore(REQUESTS_PER_TURN)
        self.switches = 0

    async def wait_for_turn(self) -> None:
        """Return at once, or in a later iteration of the event loop if this one has started enough requests."""
        await self._starts.acquire()
        asyncio.get_running_loop().call_soon(self._starts.release)

    async def connect(self, *args: Any, **kwargs: Any) -> Connection:
        """Return an idle connection or a new one."""
        switches = self.switches
        async with self._handshakes:
            if switches != self.switches:
                raise UnavailableError("the request was not sent, because the client switched to another API server")
            return await super().connect(*args, **kwargs)


class HttpTransport:
    """HTTPS or HTTP through aiohttp. It authenticates with a client certificate in `ssl_context`, or a bearer token."""

    def __init__(self, server: str, ssl_context: ssl.SSLContext | None = None, token: str = "") -> None:
        self.server = server.rstrip("/")
        self._ssl = ssl_context
        self._token = token
        self._headers = {"Authorization": f"Bearer {token}"} if token else {}
        self._session: aiohttp.ClientSession | None = None
        self._connector: _Connector | None = None
        self._reserved: HttpTransport | None = None
        self._sockets: weakref.WeakSet[socket.socket] = weakref.WeakSet()
        self._server_name: str | None = None
        self.reloader: Reloader[ssl.SSLContext] | None = None
        """Keeps the CA and the client certificate current. aiohttp opens new connections for a new context."""
        self.on_failure: Callable[[], None] = lambda: None
        """Called when a connection to the server fails."""

    async def request(self, request: HttpRequest) -> HttpResponse:
        """Send a request and read the whole response."""
        if self._connector is not None:
            await self._connector.wait_for_turn()
        timeout = aiohttp.ClientTimeout(total=REQUEST_SECONDS, connect=CONNECT_SECONDS)
        with _translated(self.on_failure):
            async with self._open(request, timeout) as response:
                body = await response.read()
                return HttpResponse(response.status, _lower(response.headers), body)

    @asynccontextmanager
    async def stream(self, request: HttpRequest) -> AsyncIterator[HttpStream]:
        """Send a request and stream the response."""
        timeout = aiohttp.ClientTimeout(total=None, connect=CONNECT_SECONDS)
        with _translated(self.on_failure):
            response = await self._open(request, timeout)
        try:
            yield HttpStream(response.status, _lower(response.headers), _chunks(response))
        finally:
            response.close()

    @asynccontextmanager
    async def websocket(
        self, request: HttpRequest, protocols: Sequence[str]
    ) -> AsyncIterator[aiohttp.ClientWebSocketResponse]:
        """Open a WebSocket, as `exec` and `attach` need, until the context exits.

        Raises the same errors as `request`, or the ApiError for the status of a rejected handshake.
        """
        with _translated(self.on_failure):
            try:
                opened = await self._current_session().ws_connect(
                    self._url(request),
                    protocols=protocols,
                    headers=dict(request.headers),
                    ssl=self._ssl if self._ssl is not None else True,
                    server_hostname=self._server_name,
                )
            except aiohttp.WSServerHandshakeError as error:  # aiohttp discards the response's body
                message = f"the API server rejected the WebSocket with status {error.status}"
                raise from_status({"message": message}, error.status) from error
        async with opened:
            yield opened

    async def close(self) -> None:
        """Close the connections."""
        if self._session is not None:
            await self._session.close()
            self._session = self._connector = None
        if self._reserved is not None:
            await self._reserved.close()

    def _open_socket(self, address: tuple[Any, ...]) -> socket.socket:
        opened = _open_socket(address)
        self._sockets.add(opened)
        return opened

    def copy(self) -> "HttpTransport":
        """Return a transport with the same server and credentials, and its own connections."""
        other = HttpTransport(self.server, self._ssl, self._token)
        other.reloader, other._server_name = self.reloader, self._server_name
        return other

    def reserved(self) -> "HttpTransport":
        """Return a transport for requests that must not wait behind this one's, such as the renewal of a Lease.

        It has its own connections, and follows `switch` and `close`.
        """
        if self._reserved is None:
            self._reserved = self.copy()
            self._reserved.on_failure = lambda: self.on_failure()  # noqa: PLW0108 - the attribute may be set later
        return self._reserved

    def switch(self, server: str, server_name: str | None = None) -> None:
        """Use another server, whose certificate must be valid for `server_name` if that is given.

        Requests and watches that are under way fail at once, instead of waiting for a server that is gone.
        """
        self.server, self._server_name = server, server_name
        if self._connector is not None:
            self._connector.switches += 1
        if self._reserved is not None:
            self._reserved.switch(server, server_name)
        for opened in list(self._sockets):
            with suppress(OSError):
                opened.shutdown(socket.SHUT_RDWR)

    def _current_session(self) -> aiohttp.ClientSession:
        if self.reloader is not None:
            self._ssl = self.reloader.current
        if self._session is None:
            self._connector = _Connector(self._open_socket)
            self._session = aiohttp.ClientSession(connector=self._connector, headers=self._headers)
        return self._session

    def _url(self, request: HttpRequest) -> URL:
        url = URL(self.server + request.path, encoded=True)
        return url.with_query(list(request.params)) if request.params else url

    def _open(self, request: HttpRequest, timeout: aiohttp.ClientTimeout) -> Any:
        # aiohttp verifies with the default certificates when it gets True; a context has our CAs and client certificate.
        return self._current_session().request(
            request.method,
            self._url(request),
            data=request.body,
            headers=dict(request.headers),
            timeout=timeout,
            ssl=self._ssl if self._ssl is not None else True,
            server_hostname=self._server_name,
            allow_redirects=False,
        )


class InProcessTransport:
    """Calls an ASGI application directly, without a socket or a copy. For tests and single-process clusters.

    `user` and `groups` are presented as the scope's TLS client certificate. `headers`, such as Authorization, are sent
    with every request.
    """

    def __init__(
        self, app: Any, *, user: str = "", groups: Sequence[str] = (), headers: Mapping[str, str] | None = None
    ) -> None:
        self._app = app
        self._headers = dict(headers or {})
        self._extensions = {PEER_CERTIFICATE: peer_certificate(user, groups)} if user else {}

    async def request(self, request: HttpRequest) -> HttpResponse:
        """Send a request and read the whole response."""
        return HttpResponse(*await call_application(self._app, self._scope(request), request.body or b""))

    @asynccontextmanager
    async def stream(self, request: HttpRequest) -> AsyncIterator[HttpStream]:
        """Send a request and stream the response."""
        exchange = AsgiExchange(self._app, request.body or b"")
        try:
            status, headers = await exchange.start(self._scope(request))
            yield HttpStream(status, headers, exchange.chunks())
        finally:
            await exchange.close()

    def _scope(self, request: HttpRequest) -> dict[str, Any]:
        query = URL.build(query=list(request.params)).raw_query_string if request.params else ""
        headers = {**self._headers, **request.headers}
        scope = asgi_scope(request.method, request.path, query, headers, request.body or b"")
        scope["extensions"] = dict(self._extensions)
        return scope

    async def close(self) -> None:
        """Do nothing: there is no connection."""


PEER_CERTIFICATE = "windlass.peercert"
"""The key of the peer's certificate in an ASGI scope's extensions, in the format of `ssl.SSLSocket.getpeercert`."""


def peer_certificate(user: str, groups: Sequence[str]) -> dict[str, Any]:
    """Return what `getpeercert` returns for a client certificate of that user."""
    organizations = tuple((("organizationName", group),) for group in groups)
    return {"subject": (*organizations, (("commonName", user),))}


def _open_socket(address: tuple[Any, ...]) -> socket.socket:
    """Create a socket with TCP keep-alive. A watch sends nothing, so it would not notice a dead server for minutes."""
    family, kind, protocol, *_ = address
    opened = socket.socket(family, kind, protocol)
    opened.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
    opened.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPIDLE, KEEPALIVE_IDLE_SECONDS)
    opened.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPINTVL, KEEPALIVE_INTERVAL_SECONDS)
    opened.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPCNT, KEEPALIVE_PROBES)
    return opened


def _lower(headers: Mapping[str, str]) -> dict[str, str]:
    return {name.lower(): value for name, value in headers.items()}


async def _chunks(response: aiohttp.ClientResponse) -> AsyncIterator[bytes]:
    with _translated():
        async for chunk in response.content.iter_any():
            yield chunk


@contextmanager
def _translated(on_failure: Callable[[], None] = lambda: None) -> Iterator[None]:
    """Translate aiohttp's errors into ours, and call `on_failure` for each."""
    try:
        yield
    except aiohttp.ClientConnectorError as error:
        on_failure()
        detail = str(error).replace(f" ssl:{error.ssl}", "")  # without the repr of the SSLContext
        raise UnavailableError(f"the API server cannot be reached: {detail}") from error
    except (aiohttp.ClientError, asyncio.IncompleteReadError, OSError) as error:
        on_failure()
        raise RequestTimeoutError(f"the connection to the API server was lost: {error!r}") from error
