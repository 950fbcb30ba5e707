"""The transport to an API server over HTTPS.

It returns bytes and knows nothing of Kubernetes. Connection failures raise `UnavailableError` (the request was not
sent) or `RequestTimeoutError` (it may have been), so callers handle one family of errors.
"""

import asyncio
import socket
import ssl
import time
import weakref
from collections.abc import AsyncIterator, Callable, Iterator, Mapping, Sequence
from contextlib import asynccontextmanager, contextmanager, suppress
from http import HTTPStatus
from typing import Any

import aiohttp
from aiohttp.connector import Connection
from yarl import URL

from windlass.apimachinery.status import from_status
from windlass.certificates import Reloader
from windlass.client.access.exec_plugin import Credential
from windlass.client.access.failures import lost, unreachable
from windlass.client.access.light import CONNECT_SECONDS, REQUEST_SECONDS
from windlass.client.access.options import AccessOptions
from windlass.client.access.wire import keep_alive
from windlass.client.in_flight import Flow, InFlight, flow_of
from windlass.client.messages import HttpRequest, HttpResponse, HttpStream, error_of
from windlass.client.request_counts import NO_RESPONSE, REQUESTS
from windlass.client.socks import SocksConnector, TunnelError, is_socks
from windlass.errors import ApiError, UnavailableError
from windlass.parts import LOCAL_SERVERS, PARTS
from windlass.tls import client_context

MAX_HANDSHAKES = 4
MAX_REQUESTS = 64
IDLE_SECONDS = 15.0
RESERVED_IDLE_SECONDS = 50.0
"""Longer than the interval of heartbeats, so that they need no handshake. Load balancers often close after 60 s."""
REQUESTS_PER_TURN = 16
"""How many requests start in one iteration of the event loop. Each costs about 0.3 ms. Fewer reduce throughput."""
OVERLOAD_STATUSES = (HTTPStatus.TOO_MANY_REQUESTS, HTTPStatus.SERVICE_UNAVAILABLE, HTTPStatus.GATEWAY_TIMEOUT)
CONNECTION_ERRORS = (aiohttp.ClientError, asyncio.IncompleteReadError, OSError)


class _Connector(SocksConnector):
    """Opens a few connections at a time, so that a burst of TLS handshakes cannot make all of them time out.

    The wait is not part of the connect timeout, and ends when a connection becomes idle. So the established
    connections stay in use while the server is too busy for handshakes.
    """

    def __init__(
        self, on_open: Callable[[socket.socket], socket.socket], idle_seconds: float, proxy_url: str = ""
    ) -> None:
        # aiohttp's limit would count watches, which never end. `InFlight` limits the other requests.
        super().__init__(
            lambda _: proxy_url,
            on_open,
            limit=0,
            limit_per_host=0,
            keepalive_timeout=idle_seconds,
            socket_factory=lambda address: on_open(socket.socket(*address[:3])),
        )
        self._on_open = on_open
        self._connecting = 0
        self._queue = asyncio.Lock()
        self._changed = asyncio.Event()
        self._starts = asyncio.Semaphore(REQUESTS_PER_TURN)
        self.switches = 0

    async def wait_for_turn(self) -> None:
        """Return at once, or in a later iteration of the event loop if this one has started enough requests."""
        await self._starts.acquire()
        asyncio.get_running_loop().call_soon(self._starts.release)

    async def connect(self, req: aiohttp.ClientRequest, *args: Any, **kwargs: Any) -> Connection:
        """Return an idle connection or a new one."""
        if not self._has_idle(req):
            await self._wait_to_connect(req)
        self._connecting += 1
        try:
            connection = await super().connect(req, *args, **kwargs)
        finally:
            self._connecting -= 1
            self._changed.set()
        connection.add_callback(self._changed.set)
        return connection

    def _has_idle(self, req: aiohttp.ClientRequest) -> bool:
        return any(protocol.is_connected() for protocol, _ in self._conns.get(req.connection_key, ()))

    async def _wait_to_connect(self, req: aiohttp.ClientRequest) -> None:
        """Wait until a connection is idle, or another handshake may begin."""
        switches = self.switches
        async with self._queue:
            while self._connecting >= MAX_HANDSHAKES and not self._has_idle(req):
                self._changed.clear()
                await self._changed.wait()
        if switches != self.switches:
            raise UnavailableError("the request was not sent, because the client switched to another API server")


class _LocalConnector(_Connector):
    """Connects to a server in this process without TCP and encryption. See `windlass.serving.same_process`."""

    async def _create_connection(self, req: aiohttp.ClientRequest, *args: Any, **kwargs: Any) -> Any:
        connection = _connect_locally(req)
        if connection is None:
            return await super()._create_connection(req, *args, **kwargs)
        return (await self._loop.create_unix_connection(self._factory, sock=self._on_open(connection)))[1]


def _connect_locally(request: aiohttp.ClientRequest) -> socket.socket | None:
    """Return None if the server is elsewhere or the handshake fails. TCP then reports that failure as usual."""
    host = request.url.raw_host or ""
    connect = LOCAL_SERVERS.get((host, request.url.port or 0))
    if connect is None or not request.is_ssl() or not isinstance(request.ssl, ssl.SSLContext):
        return None
    try:
        return connect(request.ssl, request.server_hostname or host)
    except OSError:
        return None


class HttpTransport:
    """HTTPS or HTTP through aiohttp. It authenticates with a client certificate in `ssl_context`, or a bearer token."""

    def __init__(
        self,
        server: str,
        ssl_context: ssl.SSLContext | None = None,
        token: str = "",
        *,
        options: AccessOptions | None = None,
    ) -> None:
        """`load_kubeconfig` sets `options`."""
        self.server = server.rstrip("/")
        self._ssl = ssl_context
        self._token = token
        self._options = options or AccessOptions()
        self._session: aiohttp.ClientSession | None = None
        self._connector: _Connector | None = None
        self._reserved: HttpTransport | None = None
        self._is_reserved = False
        self._in_flight: InFlight | None = None
        self.max_requests = MAX_REQUESTS
        """The limit on requests in flight, apart from watches and streams. Set it before the first request."""
        self.updates = 0
        """How many updates and patches have succeeded. While it grows, the server and its store work."""
        self._sockets: weakref.WeakSet[socket.socket] = weakref.WeakSet()
        self._server_name = self._options.server_name
        self.reloader: Reloader[ssl.SSLContext] | None = None
        """Keeps the CA and the client certificate current. aiohttp opens new connections for a new context."""
        self.on_failure: Callable[[], None] = lambda: None
        """Called when a connection to the server fails."""

    async def request(self, request: HttpRequest) -> HttpResponse:
        """Send a request and read the whole response. Its timeout starts when it has a slot among `max_requests`."""
        flow = flow_of(request)
        if flow is None:
            return await self._send(request)
        transport = self.reserved() if flow.is_heartbeat and not self._is_reserved else self
        response = await transport._send_in_slot(request, flow)  # noqa: SLF001 - of this class
        if response.status == HTTPStatus.OK and request.method in ("PUT", "PATCH"):
            self.updates += 1
        return response

    async def _send_in_slot(self, request: HttpRequest, flow: Flow) -> HttpResponse:
        if self._in_flight is None:
            self._in_flight = InFlight(self.max_requests, REQUEST_SECONDS)
        in_flight = self._in_flight
        await in_flight.acquire(flow)
        try:
            response = await self._send(request)
        except ApiError:
            in_flight.release_after_backoff(flow)
            raise
        except BaseException:
            in_flight.release(flow)
            raise
        if response.status in OVERLOAD_STATUSES:
            in_flight.release_after_backoff(flow)
        else:
            in_flight.note_response()
            in_flight.release(flow)
        return response

    async def _send(self, request: HttpRequest) -> HttpResponse:
        if self._connector is not None:
            await self._connector.wait_for_turn()
        timeout = aiohttp.ClientTimeout(total=request.timeout_seconds or REQUEST_SECONDS, connect=CONNECT_SECONDS)
        credential = await self._credential()
        started = time.perf_counter()
        code: int | str = NO_RESPONSE
        try:
            with self._translated():
                async with self._open(request, timeout, credential) as response:
                    code = response.status
                    self._note_status(response.status, credential)
                    body = await response.read()
                    return HttpResponse(response.status, _lower(response.headers), body)
        finally:
            REQUESTS.observe(request.method, code, time.perf_counter() - started)

    @asynccontextmanager
    async def stream(self, request: HttpRequest) -> AsyncIterator[HttpStream]:
        """Send a request and stream the response."""
        timeout = aiohttp.ClientTimeout(total=None, connect=CONNECT_SECONDS)
        credential = await self._credential()
        with self._translated():
            response = await self._open(request, timeout, credential)
        self._note_status(response.status, credential)
        try:
            yield HttpStream(response.status, _lower(response.headers), _chunks(response))
        finally:
            response.close()

    @asynccontextmanager
    async def websocket(
        self, request: HttpRequest, protocols: Sequence[str]
    ) -> AsyncIterator[aiohttp.ClientWebSocketResponse]:
        """Open a WebSocket, as `exec` and `attach` need, until the context exits.

        Raises the same errors as `request`, or the ApiError with which the server rejects the handshake.
        """
        credential = await self._credential()
        with self._translated():
            try:
                arguments = self._arguments(request, credential)
                opened = await self._current_session().ws_connect(self._url(request), protocols=protocols, **arguments)
            except ApiError as error:
                self._note_status(error.code, credential)
                raise
            except aiohttp.WSServerHandshakeError as error:
                message = f"the response with status {error.status} did not open a WebSocket: {error.message}"
                raise from_status({"message": message}, error.status) from error
        async with opened:
            yield opened

    async def close(self) -> None:
        """Close the connections."""
        if self._in_flight is not None:
            self._in_flight.close()
            self._in_flight = None
        if self._session is not None:
            await self._session.close()
            self._session = self._connector = None
        # An abandoned stream still waits for the end of its TLS shutdown, which would outlast a command's event loop.
        self._shut_down_sockets()
        if self._reserved is not None:
            await self._reserved.close()

    def _track(self, opened: socket.socket) -> socket.socket:
        if opened.family != socket.AF_UNIX:
            keep_alive(opened)
        self._sockets.add(opened)
        return opened

    def copy(self) -> HttpTransport:
        """Return a transport with the same server and credentials, and its own connections."""
        other = HttpTransport(self.server, self._ssl, self._token, options=self._options)
        other.reloader = self.reloader
        other._server_name = self._server_name
        other.max_requests = self.max_requests
        return other

    def reserved(self) -> HttpTransport:
        """Return a transport for requests that must not wait behind this one's, such as the renewal of a Lease.

        It has its own connections, and follows `switch` and `close`. `request` uses it for Leases and Nodes' status.
        """
        if self._reserved is None:
            self._reserved = self.copy()
            self._reserved._is_reserved = True  # noqa: SLF001 - of this class
            self._reserved.on_failure = lambda: self.on_failure()  # noqa: PLW0108 - the attribute may be set later
        return self._reserved

    def switch(self, server: str, server_name: str | None = None) -> None:
        """Use another server, whose certificate must be valid for `server_name` if that is given.

        Requests and watches that are under way fail at once, instead of waiting for a server that is gone.
        """
        self.server = server
        self._server_name = server_name or self._options.server_name
        if self._connector is not None:
            self._connector.switches += 1
        if self._reserved is not None:
            self._reserved.switch(server, server_name)
        self._shut_down_sockets()

    def _shut_down_sockets(self) -> None:
        for opened in list(self._sockets):
            with suppress(OSError):
                opened.shutdown(socket.SHUT_RDWR)

    async def _credential(self) -> Credential | None:
        plugin = self._options.plugin
        if plugin is None:
            return None
        return plugin.cached or await asyncio.to_thread(plugin.credential)

    def _note_status(self, status: int, credential: Credential | None) -> None:
        if status == HTTPStatus.UNAUTHORIZED and credential and self._options.plugin:
            self._options.plugin.discard(credential)

    def _current_session(self) -> aiohttp.ClientSession:
        if self._session is None:
            proxy_url = self._options.proxy_url or ""
            idle_seconds = RESERVED_IDLE_SECONDS if self._is_reserved else IDLE_SECONDS
            connector = _LocalConnector if PARTS and not proxy_url else _Connector
            self._connector = connector(self._track, idle_seconds, proxy_url)
            http_proxy = proxy_url if proxy_url and not is_socks(proxy_url) else None
            self._session = aiohttp.ClientSession(
                connector=self._connector, proxy=http_proxy, middlewares=[_raise_rejection]
            )
        return self._session

    def _arguments(self, request: HttpRequest, credential: Credential | None) -> dict[str, Any]:
        """Return what determines identity and trust, for requests and WebSockets alike."""
        if self.reloader is not None:
            self._ssl = self.reloader.current
        headers = self._options.headers(credential.token if credential else self._token)
        if headers and request.headers:  # a request's own header replaces the transport's
            own = set(map(str.lower, request.headers))
            headers = [header for header in headers if header[0].lower() not in own]
        if self._ssl is None and self.server.startswith("https:"):
            self._ssl = client_context()
        tls = (credential and credential.tls) or self._ssl or True  # aiohttp takes no None, even for plain HTTP
        return {"headers": [*headers, *request.headers.items()], "ssl": tls, "server_hostname": self._server_name}

    def _url(self, request: HttpRequest) -> URL:
        url = URL(self.server + request.path, encoded=True)
        return url.with_query(list(request.params)) if request.params else url

    def _open(self, request: HttpRequest, timeout: aiohttp.ClientTimeout, credential: Credential | None) -> Any:
        arguments = self._arguments(request, credential)
        arguments["middlewares"] = ()  # the session's is for `ws_connect`, which takes none of its own
        return self._current_session().request(
            request.method, self._url(request), data=request.body, timeout=timeout, allow_redirects=False, **arguments
        )

    @contextmanager
    def _translated(self) -> Iterator[None]:
        """Translate aiohttp's errors into ours, and call `on_failure` for each."""
        try:
            yield
        except aiohttp.ClientHttpProxyError as error:
            self.on_failure()
            raise unreachable(self.server, f"it responded with {error.status}", self._options.proxy_url) from error
        except TunnelError as error:
            self.on_failure()
            raise unreachable(self.server, str(error), self._options.proxy_url) from error
        except (aiohttp.ClientConnectorError, aiohttp.ConnectionTimeoutError) as error:
            self.on_failure()
            raise unreachable(self.server, error, self._options.proxy_url) from error
        except CONNECTION_ERRORS as error:
            self.on_failure()
            raise lost(error) from error


async def _raise_rejection(request: aiohttp.ClientRequest, send: aiohttp.ClientHandlerType) -> aiohttp.ClientResponse:
    """Raise the Status of a rejected WebSocket handshake. `ws_connect` would discard the response's body."""
    response = await send(request)
    if response.status < HTTPStatus.BAD_REQUEST:
        return response
    async with response:
        raise error_of(HttpResponse(response.status, _lower(response.headers), await response.read()))


def _lower(headers: Mapping[str, str]) -> dict[str, str]:
    return {name.lower(): value for name, value in headers.items()}


async def _chunks(response: aiohttp.ClientResponse) -> AsyncIterator[bytes]:
    try:
        async for chunk in response.content.iter_any():
            yield chunk
    except CONNECTION_ERRORS as error:
        raise lost(error) from error
