"""HTTP/1.1 for uvicorn, with the client certificate in the ASGI scope, limits on headers, and a faster response path.

Neither uvicorn nor gunicorn exposes the peer certificate. TLS has already verified it; it is read once per connection.

uvicorn limits neither the time nor the size of request headers, and clients send them before they are authenticated.

uvicorn scans each response header several times, and writes headers and body as two TLS records. `Exchange` replaces
that, which saves about 20% of the CPU time of a GET (`bench/compare.py`). It depends on uvicorn's internals, so the
uvicorn version is pinned.
"""

import asyncio
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, cast
from urllib.parse import unquote

import httptools
from uvicorn.protocols.http.httptools_impl import STATUS_LINE, HttpToolsProtocol, RequestResponseCycle

from windlass.aio import yield_to_loop
from windlass.serving.links import LINK, Link, StreamAbortedError
from windlass.serving.slow_readers import PAUSE_SECONDS, close_when_sent
from windlass.serving.spdy.upgrade import SpdyUpgrade
from windlass.serving.websocket import PEER_CERTIFICATE, peer_certificate

if TYPE_CHECKING:
    from windlass.serving.websocket_protocol import PeerWebSocketProtocol

FIRST_REQUEST_SECONDS = 0.5
HEAD_SECONDS = 30.0
"""The time allowed from connecting, or from a request's first byte, to the end of its headers."""
HEAD_BYTES = 2 << 20
"""The maximum size of incomplete headers or trailers."""
JOIN_BYTES = 1 << 16
"""Bodies up to this size are joined with the headers. For larger ones the copy costs more than a second write."""
PIECE_BYTES = 1 << 19
"""Longer bodies are written in pieces of this size.

A chunk of a stream is not, so that cancellation cannot truncate it.
"""
WRITE_SECONDS = 30.0
"""How long a client may leave a full send buffer unread before it is disconnected, unless the
response allows pauses.
"""
MAX_PIPELINED = 256
"""The requests that may wait on one connection. Each costs a hundred times its size in memory."""
NEWLINE, RETURN = b"\n\r"
BODILESS = frozenset({204, 304})


class Exchange(RequestResponseCycle):
    """One request and its response. The headers are held back and written together with the first part of the body."""

    task: asyncio.Task[None]

    def __init__(self, connection: PeerCertificateProtocol, *, keep_alive: bool) -> None:
        # Positional, because twelve keywords cost a percent of a GET.
        super().__init__(
            connection.scope,
            connection.transport,
            connection.flow,
            connection.logger,
            connection.access_logger,
            False,
            connection.server_state.default_headers,
            asyncio.Event(),
            connection.expect_100_continue,
            keep_alive,
            connection.on_response_complete,
        )
        self._head = b""
        self._link = connection.link

    async def serve(self, app: Any, tasks: set[asyncio.Task[None]]) -> None:
        """Run the application, and leave `tasks` afterwards. A response that it did not complete is a failure."""
        try:
            try:
                await app(self.scope, self.receive, self.send)
            except asyncio.CancelledError:  # as when a user's access is revoked
                pass
            except StreamAbortedError as error:  # as when a proxied server stops during a watch
                self.logger.warning("The response to %s was aborted: %s", self.scope["path"], error)
            except BaseException:
                self.logger.exception("Exception in ASGI application")
            if self.response_complete or self.disconnected:
                return
            if self.response_started:
                self.transport.close()
            else:
                await self.send_500_response()
        finally:
            tasks.discard(self.task)
            del self.task, self.on_response  # both would form reference cycles

    async def send(self, message: Any) -> None:
        """Send an ASGI message. Raises RuntimeError if the body does not match Content-Length."""
        if message["type"] == "http.response.start":
            self._head = self._begin(message["status"], message["headers"])
            self.response_started = True
            self.waiting_for_100_continue = False
            return
        body = message.get("body", b"")
        more = message.get("more_body", False)
        if len(body) > PIECE_BYTES and not self.chunked_encoding:
            await self._send_in_pieces(body, more=more)
            return
        if self._head and not more:
            await yield_to_loop()  # TLS and the kernel
        if self.flow.write_paused and not self.disconnected:
            await self.flow.drain()
        if self.disconnected:
            return
        self._write(self._framed(body, more=more))
        if not more:
            if self.expected_content_length:
                raise RuntimeError("the body is shorter than Content-Length")
            self._end()

    async def _send_in_pieces(self, body: bytes, *, more: bool) -> None:
        """Send a long body without blocking the loop to encrypt all of it, and without buffering a copy."""
        for end in range(PIECE_BYTES, len(body) + PIECE_BYTES, PIECE_BYTES):
            await yield_to_loop()
            await self.send(
                {
                    "type": "http.response.body",
                    "body": body[end - PIECE_BYTES : end],
                    "more_body": more or end < len(body),
                }
            )
            if self.disconnected:
                return

    def _begin(self, status: int, headers: list[tuple[bytes, bytes]]) -> bytes:
        """Return the encoded status line and headers."""
        named = dict(headers)
        lines = [*map(b": ".join, self.default_headers), *map(b": ".join, headers)]
        length = named.get(b"content-length")
        self.expected_content_length = int(length or 0)
        self.chunked_encoding = length is None and self.scope["method"] != "HEAD" and status not in BODILESS
        if self.chunked_encoding:
            lines.append(b"transfer-encoding: chunked")
        if b"connection" in named and b"close" in named[b"connection"].lower():
            self.keep_alive = False
        elif not self.keep_alive:
            lines.append(b"connection: close")
        joined = b"".join(lines)
        if NEWLINE in joined or RETURN in joined:
            raise RuntimeError("a header has more than one line")
        return STATUS_LINE[status] + b"\r\n".join([*lines, b"\r\n"])

    def _framed(self, body: bytes, *, more: bool) -> bytes:
        """Return a part of the body as it is sent."""
        if self.scope["method"] == "HEAD":
            self.expected_content_length = 0
            return b""
        if self.chunked_encoding:
            chunk = b"%x\r\n%b\r\n" % (len(body), body) if body else b""
            return chunk if more else chunk + b"0\r\n\r\n"
        self.expected_content_length -= len(body)
        if self.expected_content_length < 0:
            raise RuntimeError("the body is longer than Content-Length")
        return body

    def _write(self, data: bytes) -> None:
        head = self._head
        self._head = b""
        write = self.transport.write if self._link is None or self._link.is_exempt else self._link.write
        if head and len(data) <= JOIN_BYTES:
            write(head + data)
            return
        if head:
            write(head)
        write(data)

    def _end(self) -> None:
        self.response_complete = True
        self.message_event.set()
        if not self.keep_alive:
            if self._link is not None and self._link.allows_pauses:
                close_when_sent(self.transport)
            else:
                self.transport.close()
        self.on_response()


class PeerCertificateProtocol(HttpToolsProtocol):
    """HTTP/1.1 with the peer certificate, and limits on headers, idle time and clients that do not read."""

    link: Link | None = None

    def connection_made(self, transport: asyncio.Transport) -> None:  # type: ignore[override]
        """Read the client certificate and start the timer for the first request's headers."""
        super().connection_made(transport)
        certificate = peer_certificate(transport)
        if self.link is not None:
            self.link.transport = transport
            if local := self.link.local_peer:
                certificate = local.certificate
                self.client = self.server = local.address
                self.scheme = "https"
        self._extensions: Mapping[str, Any] = {PEER_CERTIFICATE: certificate, LINK: self.link}
        self._in_head = True
        self._head_bytes = 0
        self._idle_until: float | None = None
        self._idle_timer: asyncio.TimerHandle | None = None
        self._write_timer: asyncio.TimerHandle | None = None
        self._head_timer: asyncio.TimerHandle | None = self.loop.call_later(HEAD_SECONDS, self._too_slow)

    def data_received(self, data: bytes | memoryview) -> None:
        """Parse data. The header timer starts only if the headers are incomplete, which is rare."""
        self._head_bytes += len(data)
        if self.link is not None:
            self.link.received(len(data))
        super().data_received(data)
        if self._head_bytes > HEAD_BYTES:
            self.send_400_response(f"the request's headers are longer than {HEAD_BYTES} bytes")
        elif self._in_head and self._head_timer is None:
            self._head_timer = self.loop.call_later(HEAD_SECONDS, self._too_slow)

    def on_message_begin(self) -> None:
        """Begin a request."""
        super().on_message_begin()
        self.scope["extensions"] = self._extensions  # type: ignore[typeddict-item]
        self._in_head = True
        self._idle_until = None

    def on_headers_complete(self) -> None:
        """Serve the request, after any earlier ones on this connection."""
        self._in_head = False
        self._head_bytes = 0
        self._idle_until = None
        self._stop_timer()
        if self.link is not None:
            self.link.renew_deadline()
        scope = self.scope
        scope["method"] = self.parser.get_method().decode("ascii")
        scope["http_version"] = version = self.parser.get_http_version()
        if self.parser.should_upgrade() and self._should_upgrade():
            return
        url = httptools.parse_url(self.url)
        scope["raw_path"] = url.path
        scope["path"] = unquote(url.path.decode("ascii"))
        scope["query_string"] = url.query or b""
        keep_alive = version != "1.0" and self.parser.should_keep_alive()
        if self.parser.should_upgrade() and self._announces_body():
            keep_alive = False  # httptools skips the body of any upgrade, so uvicorn would read it as the next request
        before = self.cycle
        self.cycle = Exchange(self, keep_alive=keep_alive)
        if before is None or before.response_complete:
            self._start_asgi_task(self.cycle, self.app)
        elif len(self.pipeline) >= MAX_PIPELINED:
            raise ValueError("too many pipelined requests")  # uvicorn responds with 400 and closes the connection
        else:
            self.flow.pause_reading()
            self.pipeline.appendleft((self.cycle, self.app))

    def _announces_body(self) -> bool:
        headers = dict(self.headers)
        has_length = bool(headers.get(b"content-length", b"").lstrip(b"0"))
        return has_length or b"transfer-encoding" in headers or self.scope["method"] == "CONNECT"

    def _start_asgi_task(self, cycle: Any, app: Any) -> None:
        """Run a request in a task that unregisters itself. A done callback would cost an iteration of the loop."""
        if self.link is not None:
            self.link.allows_pauses = False
        cycle.task = self.loop.create_task(cycle.serve(app, self.tasks))
        self.tasks.add(cycle.task)

    def _should_upgrade(self) -> bool:
        return super()._should_upgrade() or (
            self._get_upgrade() == b"spdy/3.1" and self.scope["method"] in ("GET", "POST")
        )

    def handle_websocket_upgrade(self) -> None:
        """Hand the connection over to the protocol that the client requested: WebSocket or SPDY."""
        self.parser = None  # type: ignore[assignment]  # a reference cycle, and `connection_lost` will not be called
        if self._get_upgrade() == b"websocket":
            super().handle_websocket_upgrade()
            cast("PeerWebSocketProtocol", self.transport.get_protocol()).adopt(self.link)
            return
        self.connections.discard(self)
        SpdyUpgrade(self, self.link).start()

    def on_body(self, body: bytes) -> None:
        """Receive part of the body. The application limits its size."""
        self._head_bytes = 0
        super().on_body(body)

    def on_response_complete(self) -> None:
        """Serve the next request or wait for one. One idle timer is reused; uvicorn sets one per request."""
        if self.link is not None:
            self.link.consumed()
        if self.pipeline or self.transport.is_closing():
            super().on_response_complete()
            return
        self.flow.resume_reading()
        self._idle_until = self.loop.time() + self._timeout(self.timeout_keep_alive)
        if self._idle_timer is None:
            self._idle_timer = self.loop.call_later(self.timeout_keep_alive, self._close_if_idle)

    def _timeout(self, usual_seconds: float) -> float:
        """Return how long to wait for the client. A connection looks idle while the client still reads from buffers."""
        return PAUSE_SECONDS if self.link is not None and self.link.allows_pauses else usual_seconds

    def shutdown(self) -> None:
        """Close the connection, but let a client that has just connected send its request: it would not retry."""
        if self.cycle is None:
            self.loop.call_later(FIRST_REQUEST_SECONDS, self._shut_down)
        else:
            self._shut_down()

    def _shut_down(self) -> None:
        """End a stream at once. It would never finish, and uvicorn would wait for it and then log its cancellation."""
        cycle = self.cycle
        if cycle is not None and cycle.chunked_encoding and not cycle.response_complete:
            self.transport.abort()
        else:
            super().shutdown()

    def connection_lost(self, exc: Exception | None) -> None:
        """Cancel the timers."""
        self._in_head = False
        self._stop_timer()
        if self.link is not None:
            self.link.forget()
        for timer in (self._write_timer, self._idle_timer):
            if timer is not None:
                timer.cancel()
        super().connection_lost(exc)  # resumes writing, so that no sender waits for ever

    def pause_writing(self) -> None:
        """Start the timer for a client that has stopped reading."""
        super().pause_writing()
        self._write_timer = self.loop.call_later(self._timeout(WRITE_SECONDS), self.transport.abort)

    def resume_writing(self) -> None:
        """Cancel the write timer."""
        if self._write_timer is not None:
            self._write_timer.cancel()
            self._write_timer = None
        super().resume_writing()

    def _stop_timer(self) -> None:
        if self._head_timer is not None:
            self._head_timer.cancel()
            self._head_timer = None

    def _close_if_idle(self) -> None:
        self._idle_timer = None
        if self._idle_until is None:
            return
        remaining = self._idle_until - self.loop.time()
        if remaining > 0:  # another request may shorten it
            self._idle_timer = self.loop.call_later(min(remaining, self.timeout_keep_alive), self._close_if_idle)
        else:
            self.timeout_keep_alive_handler()

    def _too_slow(self) -> None:
        self._head_timer = None
        if not self.transport.is_closing():
            self.transport.abort()


def websocket_protocol(**arguments: Any) -> PeerWebSocketProtocol:
    """Build the protocol of an upgraded connection, for uvicorn's setting `ws`."""
    from windlass.serving.websocket_protocol import PeerWebSocketProtocol  # noqa: PLC0415 - many servers never need it

    return PeerWebSocketProtocol(**arguments)
