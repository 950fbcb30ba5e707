"""The client's side of a WebSocket (RFC 6455) on a `Wire`, without extensions.

It has the methods of aiohttp's that `Channels` uses, so that class works on either.
"""

import base64
import os
import time
from collections.abc import Sequence
from typing import Any, NamedTuple

from windlass.client.access.http1 import SWITCHING_PROTOCOLS, Response
from windlass.client.access.wire import ProtocolError, Wire

CONTINUATION, TEXT, BINARY = range(3)
CLOSE, PING, PONG = range(8, 11)
LOST = -1
"""The type of the last message if the connection has ended without a close frame."""
NORMAL_CLOSURE = 1000
FINAL = 0x80
MASKED = 0x80
EXTENDED_LENGTHS = {126: 2, 127: 8}
"""The lengths which mean that the real one follows, and its size in bytes."""
MAX_MESSAGE_BYTES = 4 * 1024 * 1024
CLOSE_SECONDS = 10.0


class Message(NamedTuple):
    """A message's opcode, and its bytes. The data of a close frame is its code."""

    type: int
    data: Any


def handshake_headers(protocols: Sequence[str]) -> dict[str, str]:
    """Return the headers that request a WebSocket."""
    headers = {"Connection": "Upgrade", "Upgrade": "websocket", "Sec-WebSocket-Version": "13"}
    headers["Sec-WebSocket-Key"] = base64.b64encode(os.urandom(16)).decode()
    if protocols:
        headers["Sec-WebSocket-Protocol"] = ",".join(protocols)
    return headers


def is_accepted(response: Response) -> bool:
    """Return whether a response opens a WebSocket.

    Sec-WebSocket-Accept is not compared. It protects other servers from scripts in a browser, and proves no identity.
    """
    return response.status == SWITCHING_PROTOCOLS and response.headers.get("upgrade", "").lower() == "websocket"


class WebSocket:
    """An open WebSocket. One task or thread may receive while others send."""

    def __init__(self, wire: Wire) -> None:
        self._wire = wire
        self._parts = bytearray()
        self._type_of_parts: int | None = None
        self._is_receiving = False
        self._is_closing = False
        self._has_ended = False

    async def receive(self) -> Message:
        """Return the next message, and reply to the pings before it. The last one is of the type CLOSE or LOST."""
        self._is_receiving = True
        try:
            while not self._has_ended:
                message = self._handle(*await self._read_frame())
                if message is not None:
                    return message
        except OSError:
            self._has_ended = True
        finally:
            self._is_receiving = False
        return Message(LOST, b"")

    async def _read_frame(self) -> tuple[int, bytes]:
        """Return a frame's first byte and its payload."""
        first, length = await self._wire.peek(2)
        if length & MASKED:
            raise ProtocolError("the server has masked a frame")
        start = 2 + EXTENDED_LENGTHS.get(length, 0)
        if length in EXTENDED_LENGTHS:
            length = int.from_bytes((await self._wire.peek(start))[2:])
        if len(self._parts) + length > MAX_MESSAGE_BYTES:
            raise ProtocolError("a message is too long")
        await self._wire.peek(start + length)
        return first, self._wire.take(start + length)[start:]

    def _handle(self, first: int, payload: bytes) -> Message | None:
        """Return the message that a frame completes, if any."""
        opcode = first & ~FINAL
        if opcode == PING:
            # Waiting for space could deadlock: the server may not read until this side has read its output.
            self._wire.send_soon(_frame(PONG, payload))
        if opcode in (PING, PONG):
            return None
        if opcode == CLOSE:
            self._has_ended = True
            self.begin_closing()
            return Message(CLOSE, int.from_bytes(payload[:2]))
        expected = (TEXT, BINARY) if self._type_of_parts is None else (CONTINUATION,)
        if opcode not in expected:
            raise ProtocolError(f"a frame has the unexpected opcode {opcode}")
        self._type_of_parts = self._type_of_parts or opcode
        self._parts += payload
        if not first & FINAL:
            return None
        message = Message(self._type_of_parts, bytes(self._parts))
        self._type_of_parts = None
        self._parts.clear()
        return message

    async def send_bytes(self, data: bytes) -> None:
        """Send a binary message. Raises ConnectionError."""
        if self._is_closing or self._has_ended:
            raise ConnectionResetError("the WebSocket is closed")
        try:
            await self._wire.send(_frame(BINARY, data))
        except OSError as error:
            raise ConnectionResetError("the connection was lost") from error

    def begin_closing(self) -> None:
        """Send the close frame if there is space for it."""
        if not self._is_closing:
            self._is_closing = True
            self._wire.send_soon(_frame(CLOSE, NORMAL_CLOSURE.to_bytes(2)))

    async def close(self) -> None:
        """Close it, and wait for the server to confirm, because a reset could discard what it has not read yet."""
        self.begin_closing()
        deadline = time.monotonic() + CLOSE_SECONDS
        self._wire.timeout_seconds = CLOSE_SECONDS
        while not self._has_ended and not self._is_receiving and time.monotonic() < deadline:
            await self.receive()
        self._wire.close()


def _frame(opcode: int, payload: bytes) -> bytes:
    size = len(payload)
    if size < 126:
        length = bytes([MASKED | size])
    else:
        marker = 126 if size < 2**16 else 127
        length = bytes([MASKED | marker]) + size.to_bytes(EXTENDED_LENGTHS[marker])
    key = os.urandom(4)
    mask = (key * (size // 4 + 1))[:size]
    masked = int.from_bytes(payload) ^ int.from_bytes(mask)  # far faster than a loop over the bytes
    return bytes([FINAL | opcode]) + length + key + masked.to_bytes(size)
