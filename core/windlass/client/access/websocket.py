"""The client's side of a WebSocket on a `Wire`. wsproto reads and writes the frames.

It has the methods of aiohttp's that `Channels` uses, so that class works on either.
"""

import base64
import os
import threading
import time
from collections.abc import Sequence
from contextlib import suppress
from typing import Any, NamedTuple

from wsproto import events
from wsproto.connection import Connection, ConnectionType
from wsproto.frame_protocol import CloseReason, Opcode
from wsproto.utilities import LocalProtocolError

from windlass.client.access.wire import ProtocolError, Wire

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
        self._connection = Connection(ConnectionType.CLIENT, trailing_data=received)
        self._encoding = threading.Lock()  # wsproto would take a second thread's message for a part of the first's
        self._parts = bytearray()
        self._is_receiving = False
        self._has_ended = False

    async def receive(self) -> Message:
        """Return the next message, and reply to the pings before it. The last one is of the type CLOSE."""
        self._is_receiving = True
        try:
            while not self._has_ended:
                for event in self._connection.events():
                    if message := self._handle(event):
                        return message
                self._connection.receive_data(await self._wire.read_some() or None)
        except OSError:
            self._has_ended = True
        finally:
            self._is_receiving = False
        return Message(Opcode.CLOSE, CloseReason.ABNORMAL_CLOSURE)

    def _handle(self, event: events.Event) -> Message | None:
        """Return the message that an event completes, if any."""
        if isinstance(event, events.Message):
            is_text = isinstance(event.data, str)
            self._parts += event.data.encode() if is_text else event.data
            if len(self._parts) > MAX_MESSAGE_BYTES:
                raise ProtocolError("a message is too long")
            if event.message_finished:
                data = bytes(self._parts)
                self._parts.clear()
                return Message(Opcode.TEXT if is_text else Opcode.BINARY, data)
        elif isinstance(event, events.Ping):
            # Waiting for space could deadlock: the server may not read until this side has read its output.
            self._send_soon(event.response())
        elif isinstance(event, events.CloseConnection):  # also for an invalid frame and for a lost connection
            self._has_ended = True
            self.begin_closing()
            return Message(Opcode.CLOSE, event.code)
        return None

    async def send_bytes(self, data: bytes) -> None:
        """Send a binary message. Raises ConnectionError."""
        try:
            await self._wire.send(self._encode(events.BytesMessage(data)))
        except LocalProtocolError:
            raise ConnectionResetError("the WebSocket is closed") from None
        except OSError as error:
            raise ConnectionResetError("the connection was lost") from error

    def begin_closing(self) -> None:
        """Send the close frame if there is space for it."""
        self._send_soon(events.CloseConnection(CloseReason.NORMAL_CLOSURE))

    async def close(self) -> None:
        """Close it, and wait for the server to confirm, because a reset could discard what it has not read yet."""
        self.begin_closing()
        deadline = time.monotonic() + CLOSE_SECONDS
        self._wire.timeout_seconds = CLOSE_SECONDS
        while not self._has_ended and not self._is_receiving and time.monotonic() < deadline:
            await self.receive()
        self._wire.close()

    def _send_soon(self, event: events.Event) -> None:
        with suppress(LocalProtocolError):  # nothing may follow the close frame
            self._wire.send_soon(self._encode(event))

    def _encode(self, event: events.Event) -> bytes:
        with self._encoding:
            return self._connection.send(event)
