"""Proxies one request. Bodies stream in both directions without buffering, under an idle timeout."""

import asyncio
import ssl
from collections.abc import AsyncIterator, Awaitable
from contextlib import suppress
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any

from windlass.aio import first
from windlass.aio.fairness import offload, preload
from windlass.api.http.connection import Connection
from windlass.api.http.request import ApiRequest
from windlass.api.http.response import ApiResponse, SendChunk, Stream, Upgraded
from windlass.api.http.streams import NO_SPDY
from windlass.errors import BadRequestError, UnavailableError
from windlass.logs import get_logger
from windlass.serving.links import StreamAbortedError, link_of
from windlass.serving.websocket import WebSocketPeer
from windlass_api.connections.agents import CONNECT_TIMEOUT_SECONDS, MAX_MESSAGE_BYTES, failure_cause, reject_redirects
from windlass_api.connections.links import ENCODINGS, MAX_PAGE_BYTES, Links
from windlass_api.connections.relay import Relay
from windlass_api.connections.rules import Headers, request_headers, response_headers

if TYPE_CHECKING:  # aiohttp is imported where it is used
    import aiohttp

OCTETS = "application/octet-stream"
BODILESS = frozenset({204, 304})
log = get_logger(__name__)


@dataclass(frozen=True, slots=True)
class ProxyTarget:
    """`origin` is the scheme and authority. `path` and `query` are sent unchanged.

    `headers` are added to the client's. `hostname`, if set, is the name that the backend's certificate must have.
    `prefix`, if set, is the path under which clients reach the backend; redirects and links in HTML are rewritten for
    it.
    """

    origin: str
    path: str
    query: str
    tls: ssl.SSLContext | bool
    headers: Headers = field(default_factory=list)
    hostname: str | None = None
    prefix: str = ""

    @property
    def url(self) -> str:
        """The whole URL."""
        return self.origin + self.path + (f"?{self.query}" if self.query else "")


class ReverseProxy:
    """Forwards requests. `idle_seconds` is how long an exchange may make no progress."""

    def __init__(self, idle_seconds: float) -> None:
        self._idle_seconds = idle_seconds

    async def forward(self, request: ApiRequest, target: ProxyTarget) -> ApiResponse | Stream | Upgraded:
        """Send a request to its target and return the response. Raises 503 if the connection fails."""
        await preload("aiohttp")
        import aiohttp  # noqa: PLC0415 - see above

        if request.is_spdy:
            raise BadRequestError(NO_SPDY)
        timeout = aiohttp.ClientTimeout(total=None, sock_connect=CONNECT_TIMEOUT_SECONDS, sock_read=self._idle_seconds)
        session = aiohttp.ClientSession(
            timeout=timeout,
            auto_decompress=False,
            cookie_jar=aiohttp.DummyCookieJar(),
            skip_auto_headers=("User-Agent", "Accept", "Accept-Encoding", "Content-Type"),
            middlewares=(reject_redirects,) if request.is_websocket else (),
        )
        try:
            if request.is_websocket:
                return await self._upgrade(session, request, target)
            return await self._exchange(session, request, target)
        except (aiohttp.ClientError, OSError, TimeoutError) as error:
            await session.close()
            log.info("proxied_request_failed", url=target.url, error=str(error))
            raise UnavailableError(
                f"error trying to reach {target.hostname or target.origin}: {failure_cause(error)}"
            ) from error
        except BaseException:
            await session.close()
            raise

    async def _exchange(
        self, session: aiohttp.ClientSession, request: ApiRequest, target: ProxyTarget
    ) -> ApiResponse | Stream:
        from yarl import URL  # noqa: PLC0415 - comes with aiohttp

        method = request.method
        body = _Body(request, self._idle_seconds)
        sent = session.request(
            method,
            URL(target.url, encoded=True),
            headers=_sent_headers(request, target),
            data=body.chunks() if body.exists else None,
            ssl=target.tls,
            server_hostname=target.hostname,
            allow_redirects=False,
        )
        response: aiohttp.ClientResponse = await _unless_client_disconnects(sent, body, request.connection)
        headers = response_headers(response.headers.items())
        content_type = response.headers.get("Content-Type", OCTETS)
        links = Links(target.prefix, target.origin.partition("//")[2], request.header(b"host"))
        encoding = response.headers.get("Content-Encoding", "").lower()
        rewrites = bool(target.prefix) and _is_page(response, encoding)
        if target.prefix:
            headers = [(name, links.url(value) if name == "location" else value) for name, value in headers]
        if rewrites:
            headers = [header for header in headers if header[0] != "content-length"]
        if method == "HEAD" or response.status in BODILESS:
            await session.close()
            return ApiResponse(b"", response.status, content_type, headers)

        async def run(send: SendChunk) -> None:
            try:
                if rewrites:
                    await send(await _rewritten_page(response.content, links, encoding))
                async for chunk in response.content.iter_any():
                    await send(chunk)
            except Exception as error:  # aiohttp's parser has errors that are not a ClientError
                raise StreamAbortedError(f"{target.origin}: {error!r}") from error

        async def close() -> None:
            response.close()  # one that was not read to its end still holds its connection
            await session.close()

        return Stream(run, content_type, headers, close, response.status)

    async def _upgrade(self, session: aiohttp.ClientSession, request: ApiRequest, target: ProxyTarget) -> Upgraded:
        import aiohttp  # noqa: PLC0415 - see above
        from yarl import URL  # noqa: PLC0415 - comes with aiohttp

        try:
            backend = await session.ws_connect(
                URL(target.url, encoded=True),
                protocols=WebSocketPeer.offers(request.scope),
                headers=_sent_headers(request, target),
                ssl=target.tls,
                server_hostname=target.hostname,
                max_msg_size=MAX_MESSAGE_BYTES,
            )
        except aiohttp.WSServerHandshakeError as error:
            await session.close()
            raise BadRequestError(
                f"the backend rejected the WebSocket handshake: it returned {error.status}"
            ) from error

        async def run(peer: WebSocketPeer) -> None:
            await Relay(peer, backend, self._idle_seconds).run()

        async def close() -> None:
            await session.close()
            with suppress(TimeoutError):
                async with asyncio.timeout(0):
                    await backend.close()  # a backend that was never relayed still holds its connection

        return Upgraded(run, backend.protocol or "", close=close)


def _is_page(response: aiohttp.ClientResponse, encoding: str) -> bool:
    """Return whether the body is a whole HTML page that can be decoded."""
    return response.content_type == "text/html" and response.status != 206 and encoding in ENCODINGS


async def _rewritten_page(content: aiohttp.StreamReader, links: Links, encoding: str) -> bytes:
    """Read a page and rewrite its links. If it is too large, return the part that was read, unchanged."""
    body = bytearray()
    while len(body) <= MAX_PAGE_BYTES:
        chunk = await content.readany()
        if not chunk:
            return await offload(links.page, bytes(body), encoding)
        body += chunk
    return bytes(body)


class _Body:
    """The client's request body."""

    def __init__(self, request: ApiRequest, idle_seconds: float) -> None:
        self._request = request
        self._idle_seconds = idle_seconds
        self.exists = _has_body(request)
        self.ended = asyncio.Event()
        if not self.exists:
            self.ended.set()

    async def chunks(self) -> AsyncIterator[bytes]:
        """Yield the body. If the client stops halfway, fail, so that the backend does not treat it as complete."""
        pieces = self._request.connection.chunks()
        link = link_of(self._request.scope)
        while True:
            async with asyncio.timeout(self._idle_seconds):
                piece = await anext(pieces, None)
            if piece is None:
                break
            if piece:
                yield piece
            if link is not None:
                link.consumed()
        self.ended.set()


def _has_body(request: ApiRequest) -> bool:
    length = request.header(b"content-length").strip()
    return length not in ("", "0") or bool(request.header(b"transfer-encoding"))


def _sent_headers(request: ApiRequest, target: ProxyTarget) -> Headers:
    return [*request_headers(request.scope["headers"], request.scope.get("client"), request.path), *target.headers]


async def _unless_client_disconnects(sent: Awaitable[Any], body: _Body, connection: Connection) -> Any:
    """Return the backend's response once its headers arrive. Raises 400 if the client disconnects first."""

    async def disconnected() -> None:
        await body.ended.wait()
        await connection.disconnected()

    response = asyncio.ensure_future(sent)
    if 0 not in await first(response, disconnected()):
        raise BadRequestError("the client disconnected")
    return response.result()
