"""Relays messages between two WebSockets until one closes or the idle timeout expires.

Each direction has one message in flight, so a slow reader slows the sender down.
"""

import asyncio
import socket
import struct
from contextlib import suppress
from typing import TYPE_CHECKING

from windlass.aio import first
from windlass.aio.turns import paced
from windlass.logs import get_logger
from windlass.serving.websocket import GOING_AWAY, INTERNAL_ERROR, NORMAL, PeerGoneError, WebSocketPeer
from windlass_api.connections.spdy_channels import SpdyChannels

if TYPE_CHECKING:
    import aiohttp

UNSENDABLE_CODES = frozenset({1004, 1005, 1006, 1015})
"""RFC 6455, section 7.4.1, reserves these codes, so they cannot be forwarded in a close frame."""
CLOSE_SECONDS = 2.0
ABNORMAL_CLOSURE = 1006
"""aiohttp's close code after a cancelled read, which means that the client disconnected first."""
log = get_logger(__name__)


class Relay:
    """Connects a client to a backend. The caller aborts the backend's connection afterwards."""

    def __init__(
        self, peer: WebSocketPeer | SpdyChannels, backend: aiohttp.ClientWebSocketResponse, idle_seconds: float
    ) -> None:
        self._peer = peer
        self._backend = backend
        self._idle_seconds = idle_seconds
        self._loop = asyncio.get_running_loop()

    async def run(self) -> None:
        """Relay until either side closes, then close the other."""
        try:
            async with asyncio.timeout(self._idle_seconds) as self._deadline:
                await first(paced(self._to_backend), paced(self._to_client), self._peer.lost())
        except PeerGoneError:
            log.debug("relay_client_disconnected")
        except TimeoutError:
            await self._peer.close(GOING_AWAY, f"idle for {self._idle_seconds:g} s")
        except OSError as error:  # the backend's connection broke while it was written to
            await self._peer.close(INTERNAL_ERROR, f"the backend disconnected: {error}")
        await self.close_backend()

    async def close_backend(self) -> None:
        """Close the backend's WebSocket with a short timeout.

        TLS would wait 30 s for a peer that has stopped reading.
        """
        connection = self._backend.get_extra_info("socket")
        if connection is not None and hasattr(socket, "TCP_USER_TIMEOUT"):
            connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT, int(CLOSE_SECONDS * 1000))
        if connection is not None and self._backend.close_code == ABNORMAL_CLOSURE:
            # `close` would block on the full send buffer. With zero linger, the caller's abort resets the connection.
            with suppress(OSError):  # macOS rejects options if the peer has reset it already
                connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            return
        try:
            async with asyncio.timeout(CLOSE_SECONDS):
                await self._backend.close()
        except (TimeoutError, OSError) as error:
            log.debug("relay_backend_close_failed", error=str(error))

    def _extend_deadline(self) -> None:
        """Extend the idle deadline, at most once a second because each extension costs a timer."""
        wanted = self._loop.time() + self._idle_seconds
        when = self._deadline.when()
        if when is not None and wanted - when > min(1.0, self._idle_seconds / 4):
            self._deadline.reschedule(wanted)

    async def _to_backend(self) -> None:
        while (message := await self._peer.receive()) is not None:
            self._extend_deadline()
            # The client may not have the last output of a backend that has closed. `_to_client` ends the session.
            with suppress(ConnectionError):
                if isinstance(message, bytes):
                    await self._backend.send_bytes(message)
                else:
                    await self._backend.send_str(message)

    async def _to_client(self) -> None:
        import aiohttp  # noqa: PLC0415 - already imported to open the backend

        while True:
            try:
                message = await self._backend.receive()
            except ConnectionError:  # aiohttp could not reply to a ping, but has the messages that followed it
                continue
            self._extend_deadline()
            if message.type in (aiohttp.WSMsgType.BINARY, aiohttp.WSMsgType.TEXT):
                await self._peer.send(message.data)
                continue
            if message.type is aiohttp.WSMsgType.CLOSE:
                # Not `close_code`, which aiohttp replaces if the backend has disconnected before the reply.
                code = message.data or NORMAL
                await self._peer.close(INTERNAL_ERROR if code in UNSENDABLE_CODES else code, str(message.extra or ""))
            else:
                await self._peer.close(INTERNAL_ERROR, "the backend disconnected")
            return
