"""Exposes what uvicorn does not: the client certificate, pings, and a lost connection while nothing is reading."""

import asyncio
from typing import Any

from uvicorn.protocols.websockets.wsproto_impl import WSProtocol
from wsproto.connection import ConnectionState
from wsproto.events import Ping, Pong

from windlass.serving.links import LINK, Link
from windlass.serving.slow_readers import PAUSE_SECONDS, probe_peer
from windlass.serving.websocket import LOST, PEER_CERTIFICATE, PING, HangUp, peer_certificate

PONG_BYTES = 128 << 10
"""kubectl gives up after a minute without a pong, and the reply to its ping waits behind all buffered output.

So the output
carries a pong at this interval, as RFC 6455 allows in section 5.5.3."""


class PeerWebSocketProtocol(WSProtocol):
    """WebSockets with the peer certificate and the end of the connection in the scope's extensions."""

    _link: Link | None = None
    _bytes_since_pong = 0

    def adopt(self, link: Link | None) -> None:
        """Take over the connection's limits and identity from HTTP, before the application starts."""
        self._link = link
        if not hasattr(self, "scope"):  # a malformed handshake has none
            return
        self.scope["extensions"][LINK] = link  # type: ignore[assignment]
        if link is not None and (local := link.local_peer):
            self.scope["extensions"][PEER_CERTIFICATE] = local.certificate or {}  # type: ignore[assignment]
            self.scope["client"] = self.scope["server"] = local.address
            self.scope["scheme"] = "wss"

    def pause_writing(self) -> None:
        """Count the data that the client has not read."""
        super().pause_writing()
        if self._link is not None:
            self.loop.call_soon(self._link.check_memory)

    def handle_connect(self, event: Any) -> None:
        """Begin a WebSocket; the application starts only after this returns."""
        super().handle_connect(event)
        self.close_timeout = PAUSE_SECONDS  # the client can confirm the close only after it has read everything
        probe_peer(self.transport)
        self._lost = asyncio.Event()
        self._pong = asyncio.Event()
        self._hang_up = HangUp(self.transport)
        extensions: dict[str, Any] = {**(self.scope.get("extensions") or {})}
        extensions |= {PEER_CERTIFICATE: peer_certificate(self.transport) or {}, LOST: self._lost, PING: self._ping}
        self.scope["extensions"] = extensions

    async def send(self, message: Any) -> None:
        """Send an ASGI message."""
        await super().send(message)
        self._bytes_since_pong += len(message.get("bytes") or b"")
        if self._bytes_since_pong >= PONG_BYTES:
            self._bytes_since_pong = 0
            self._send_control(Pong())

    def _send_control(self, frame: Ping | Pong) -> None:
        if self.conn.state is ConnectionState.OPEN and not self.transport.is_closing():
            self.transport.write(self.conn.send(frame))

    async def _ping(self) -> None:
        self._pong.clear()
        self._send_control(Ping())
        await self._pong.wait()

    def handle_pong(self, event: Any) -> None:
        """Notify the application."""
        self._pong.set()
        super().handle_pong(event)

    def connection_lost(self, exc: Exception | None) -> None:
        """Notify the application."""
        lost = getattr(self, "_lost", None)
        if lost is not None:
            lost.set()
            self._hang_up.close()
            del self.scope["extensions"][PING]  # a reference cycle
        if self._link is not None:
            self._link.forget()
        super().connection_lost(exc)
