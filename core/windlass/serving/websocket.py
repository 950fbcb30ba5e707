"""Server-side WebSockets for the API server and the host agent.

`WebSocketPeer` wraps one connection. It does not read ahead, so a slow reader slows the sender down.
"""

import asyncio
import base64
import binascii
import select
import ssl
from collections.abc import Awaitable, Callable, Mapping, Sequence
from typing import Any

from windlass.errors import UnauthorizedError, WindlassError

PEER_CERTIFICATE = "windlass.peercert"
"""Key in the ASGI scope's extensions under which the server puts `ssl.getpeercert()`."""
LOST = "windlass.lost"
PING = "windlass.ping"
SPDY = "windlass.spdy"
"""The extension that marks a SPDY upgrade (`spdy/upgrade.py`). Its value is the HTTP method."""
DENIAL = "websocket.http.response"
BEARER_PREFIX = "base64url.bearer.authorization.k8s.io."
SETTINGS: Mapping[str, Any] = {"ws_ping_interval": 10.0, "ws_ping_timeout": None, "ws_per_message_deflate": False}
"""uvicorn's settings for long streams: pings detect a vanished peer, but a slow reply does not close the connection."""
NORMAL = 1000
GOING_AWAY = 1001
INTERNAL_ERROR = 1011
MAX_REASON_BYTES = 120
"""A close frame's payload has at most 125 bytes, including the code (RFC 6455, section 5.5)."""
HANG_UP_SECONDS = 1.0
HANG_UP_POLL_SECONDS = 0.5
FAILED_CLOSE_SECONDS = 10.0
Message = bytes | str
Receive = Callable[[], Awaitable[Any]]
Send = Callable[[Any], Awaitable[None]]


class PeerGoneError(WindlassError):
    """The peer of a WebSocket has disconnected."""


def peer_certificate(transport: asyncio.BaseTransport) -> dict[str, Any] | None:
    """Return the verified client certificate of a connection, or None."""
    connection: ssl.SSLObject | None = transport.get_extra_info("ssl_object")
    certificate: dict[str, Any] | None = connection.getpeercert() if connection is not None else None
    return certificate or None


class HangUp:
    """Aborts a connection that the peer has closed.

    asyncio does not poll a paused transport, so this uses its own epoll.

    The application has one second to read what the peer sent before closing. Without epoll, as on macOS, a timer polls.
    """

    def __init__(self, transport: asyncio.Transport) -> None:
        self._transport = transport
        self._loop = asyncio.get_running_loop()
        self._timer: asyncio.TimerHandle | None = None
        self._descriptor: int = transport.get_extra_info("socket").fileno()
        self._epoll = select.epoll() if hasattr(select, "epoll") else None
        if self._epoll is None:
            self._poll()
        else:
            self._epoll.register(self._descriptor, select.EPOLLRDHUP)
            self._loop.add_reader(self._epoll.fileno(), self._seen)

    def _poll(self) -> None:
        poller = select.poll()
        # macOS has no POLLRDHUP. It reports the end of the peer's data as POLLHUP.
        poller.register(self._descriptor, getattr(select, "POLLRDHUP", select.POLLHUP))
        if poller.poll(0):
            self._seen()
        else:
            self._timer = self._loop.call_later(HANG_UP_POLL_SECONDS, self._poll)

    def _seen(self) -> None:
        self.close()
        self._timer = self._loop.call_later(HANG_UP_SECONDS, self._transport.abort)

    def close(self) -> None:
        """Stop watching."""
        if self._timer is not None:
            self._timer.cancel()
        if self._epoll is not None:
            self._loop.remove_reader(self._epoll.fileno())
            self._epoll.close()
            self._epoll = None


def bearer_token(offered: Sequence[str]) -> str:
    """Return the token that a browser sends as a subprotocol, '' when there is none. Raises UnauthorizedError."""
    found = [name.removeprefix(BEARER_PREFIX) for name in offered if name.startswith(BEARER_PREFIX)]
    if not found:
        return ""
    try:
        return base64.b64decode(found[0] + "=" * (-len(found[0]) % 4), altchars=b"-_", validate=True).decode("ascii")
    except binascii.Error, ValueError:
        raise UnauthorizedError("Unauthorized") from None


class WebSocketPeer:
    """One WebSocket of a client. `offered` are its subprotocols, without tokens."""

    def __init__(self, scope: Mapping[str, Any], receive: Receive, send: Send) -> None:
        self.offered = self.offers(scope)
        extensions: Mapping[str, Any] = scope.get("extensions") or {}
        self._lost: asyncio.Event | None = extensions.get(LOST)
        self._ping: Callable[[], Awaitable[None]] | None = extensions.get(PING)
        self.is_spdy = SPDY in extensions
        self._denies = DENIAL in extensions
        self._receive = receive
        self._send = send
        self._closed = False

    @staticmethod
    def offers(scope: Mapping[str, Any]) -> tuple[str, ...]:
        """Return the subprotocols that a client offers, without tokens."""
        return tuple(name for name in scope.get("subprotocols") or () if not name.startswith(BEARER_PREFIX))

    async def connect(self) -> None:
        """Receive the opening event. Call this first."""
        await self._receive()

    async def accept(self, protocol: str = "") -> None:
        """Accept the handshake. Raises PeerGoneError."""
        await self._send_event({"type": "websocket.accept", "subprotocol": protocol or None})

    async def reject(self, status: int, headers: Sequence[tuple[str, str]], body: bytes) -> None:
        """Reject the handshake with an HTTP response."""
        self._closed = True
        if not self._denies:
            await self._send({"type": "websocket.close", "code": 4000})
            return
        encoded = [(name.lower().encode("latin-1"), value.encode("latin-1")) for name, value in headers]
        encoded.append((b"content-length", str(len(body)).encode()))
        await self._send({"type": f"{DENIAL}.start", "status": status, "headers": encoded})
        await self._send({"type": f"{DENIAL}.body", "body": body})

    async def receive(self) -> Message | None:
        """Return the next message; None when the client has ended the connection."""
        event = await self._receive()
        if event["type"] != "websocket.receive":
            self._closed = True
            return None
        data: Message | None = event.get("bytes")
        return data if data is not None else str(event.get("text") or "")

    async def send(self, message: Message) -> None:
        """Send a message, waiting while the client's buffer is full. Raises PeerGoneError."""
        await self._send_event({"type": "websocket.send", "text" if isinstance(message, str) else "bytes": message})

    async def close(self, code: int = NORMAL, reason: str = "") -> None:
        """Close the WebSocket, unless the client has already disconnected."""
        if self._closed:
            return
        self._closed = True
        short = reason.encode()[:MAX_REASON_BYTES].decode("utf-8", "ignore")
        try:
            async with asyncio.timeout(None if code == NORMAL else FAILED_CLOSE_SECONDS):
                await self._send({"type": "websocket.close", "code": code, "reason": short})
        except OSError, RuntimeError:  # the client disconnected at the same moment, or does not read
            return

    async def ping(self) -> None:
        """Return when the client has responded to a ping. Never returns if the server cannot send one."""
        await (self._ping or asyncio.Event().wait)()

    async def lost(self) -> None:
        """Return when the connection is lost, even while nothing is receiving.

        Never returns if the server cannot tell.
        """
        await (self._lost or asyncio.Event()).wait()

    async def _send_event(self, event: dict[str, Any]) -> None:
        if self._closed:
            raise PeerGoneError("the client disconnected")
        try:
            await self._send(event)
        except OSError as error:
            self._closed = True
            raise PeerGoneError("the client disconnected") from error
