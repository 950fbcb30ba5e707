"""The client's side of a WebSocket on a `Wire`. wsproto reads and writes the frames.

It has the methods of aiohttp's that `Channels` uses, so that class works on either.
"""

import base64
import os
import threading
import time
from collections.abc import Sequence
from typing import TYPE_CHECKING, Any, NamedTuple

from windlass.client.access.frames import frames
from windlass.client.access.wire import ProtocolError, Wire

if TYPE_CHECKING:
    from wsproto.frame_protocol import Frame

MAX_MESSAGE_BYTES = 4 * 1024 * 1024
CLOSE_SECONDS = 10.0


class Message(NamedTuple):
    """A message's opcode, and its bytes. The data of a close frame is its code."""

    type: int
    data: Any


def handshake_headers(protocols: Sequence[str]) -> dict[str, str]:
    """Return the headers that request a WebSocket.

    Nothing compares the key with the response. It protects other servers from scripts in a browser.
    """
    headers = {"Connection": "Upgrade", "Upgrade": "websocket", "Sec-WebSocket-Version": "13"}
    headers["Sec-WebSocket-Key"] = base64.b64encode(os.urandom(16)).decode()
    if protocols:
        headers["Sec-WebSocket-Protocol"] = ",".join(protocols)
    return headers


class WebSocket:
    """An open WebSocket. One task or thread may receive while others send."""

    def __init__(self, wire: Wire, received: bytes = b"") -> None:
        self._wire = wire
        self._protocol = frames.FrameProtocol(client=True, extensions=[])
        self._protocol.receive_bytes(received)
        self._encoding = threading.Lock()  # wsproto would take a second thread's message for a part of the first's
        self._parts = bytearray()
        self._is_receiving = False
        self._is_closing = False
        self._has_ended = False

    async def receive(self) -> Message:
        """Return the next message, and reply to the pings before it. The last one is of the type CLOSE."""
        self._is_receiving = True
        try:
            while not self._has_ended:
                for frame in self._protocol.received_frames():
                    if message := self._handle(frame):
                        return message
                data = await self._wire.read_some()
                self._has_ended = not data
                self._protocol.receive_bytes(data)
        except OSError, frames.ParseFailed:
            self._has_ended = True
        finally:
            self._is_receiving = False
        return Message(frames.Opcode.CLOSE, frames.CloseReason.ABNORMAL_CLOSURE)

    def _handle(self, frame: Frame) -> Message | None:
        """Return the message that a frame completes, if any."""
        if isinstance(frame.payload, tuple):
            self._has_ended = True
            self.begin_closing()
            return Message(frames.Opcode.CLOSE, frame.payload[0])
        payload = frame.payload.encode() if isinstance(frame.payload, str) else frame.payload
        if frame.opcode is frames.Opcode.PING:
            # Waiting for space could deadlock: the server may not read until this side has read its output.
            self._wire.send_soon(bytes(self._protocol.pong(payload)))
        if frame.opcode.iscontrol():
            return None
        self._parts += payload
        if len(self._parts) > MAX_MESSAGE_BYTES:
            raise ProtocolError("a message is too long")
        if not frame.message_finished:
            return None
        message = Message(frame.opcode, bytes(self._parts))
        self._parts.clear()
        return message

    async def send_bytes(self, data: bytes) -> None:
        """Send a binary message. Raises ConnectionError."""
        if self._is_closing or self._has_ended:
            raise ConnectionResetError("the WebSocket is closed")
        with self._encoding:
            frame = self._protocol.send_data(data)
        try:
            await self._wire.send(bytes(frame))
        except OSError as error:
            raise ConnectionResetError("the connection was lost") from error

    def begin_closing(self) -> None:
        """Send the close frame if there is space for it."""
        if not self._is_closing:
            self._is_closing = True
            self._wire.send_soon(bytes(self._protocol.close(frames.CloseReason.NORMAL_CLOSURE)))

    async def close(self) -> None:
        """Close it, and wait for the server to confirm, because a reset could discard what it has not read yet."""
        self.begin_closing()
        deadline = time.monotonic() + CLOSE_SECONDS
        self._wire.timeout_seconds = CLOSE_SECONDS
        while not self._has_ended and not self._is_receiving and time.monotonic() < deadline:
            await self.receive()
        self._wire.close()
