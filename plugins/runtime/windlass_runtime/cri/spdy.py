"""As much of a SPDY/3.1 client as a CRI runtime's streaming server needs.

That server also speaks WebSocket, but in containerd 1.6 only the versions that cannot close stdin. It ignores SPDY's flow
control, opens no stream of its own, and accepts headers that are compressed without SPDY's dictionary.
"""

import asyncio
import struct
import zlib
from collections.abc import Sequence
from urllib.parse import urlsplit

from windlass import RuntimeDriverError
from windlass_runtime.lossless_socket import connect

PROTOCOL = "v4.channel.k8s.io"
CONNECT_SECONDS = 30.0
CHUNK_BYTES = 32 * 1024
CONTROL = 0x8003 << 16
"""The first word of a control frame of version 3, without its type."""
SYN_STREAM, SYN_REPLY, PING = CONTROL | 1, CONTROL | 2, CONTROL | 6
FIN = 1
_HEADER = struct.Struct(">II")


class SpdyConnection:
    """A connection with named streams. Writes raise OSError once it is closed."""

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter, names: Sequence[str]) -> None:
        self._reader, self._writer = reader, writer
        self._ids = {name: 2 * number + 1 for number, name in enumerate(names)}  # a client's streams have odd ids
        self._names = {stream_id: name for name, stream_id in self._ids.items()}

    @classmethod
    async def open(cls, url: str, names: Sequence[str]) -> "SpdyConnection":
        """Connect to the URL of an exec or attach, and open the streams. Raises RuntimeDriverError."""
        parts = urlsplit(url)
        if parts.scheme != "http":
            raise RuntimeDriverError(f"the runtime streams over {parts.scheme}; turn off TLS for its streaming server")
        try:
            async with asyncio.timeout(CONNECT_SECONDS):
                connection = cls(*await connect((parts.hostname or "127.0.0.1", parts.port or 80)), names)
                try:
                    await connection._upgrade(parts.netloc, parts.path)
                    await connection._open_streams()
                except BaseException:
                    connection.close()
                    raise
        except (OSError, EOFError, asyncio.LimitOverrunError) as error:
            problem = str(error) or type(error).__name__
            raise RuntimeDriverError(f"cannot connect to the runtime's streams at {parts.netloc}: {problem}") from error
        return connection

    async def _upgrade(self, host: str, path: str) -> None:
        self._writer.write(
            f"POST {path} HTTP/1.1\r\nHost: {host}\r\nConnection: Upgrade\r\nUpgrade: SPDY/3.1\r\n"
            f"X-Stream-Protocol-Version: {PROTOCOL}\r\nContent-Length: 0\r\n\r\n".encode()
        )
        status = (await self._reader.readuntil(b"\r\n\r\n")).partition(b"\r\n")[0].decode(errors="replace")
        if status.split()[1:2] != ["101"]:
            raise ConnectionError(status)

    async def _open_streams(self) -> None:
        compressor = zlib.compressobj(level=0)
        for name, stream_id in self._ids.items():
            headers = struct.pack(">II10sI", 1, 10, b"streamtype", len(name)) + name.encode()
            block = compressor.compress(headers) + compressor.flush(zlib.Z_SYNC_FLUSH)
            self._send(SYN_STREAM, struct.pack(">IIH", stream_id, 0, 0) + block)
        for name in self._ids:  # the server starts the command after its last reply
            kind, _ = await self._receive_frame()
            if kind != SYN_REPLY:
                raise ConnectionError(f"the stream {name} was rejected")

    def _send(self, kind: int, payload: bytes, flags: int = 0) -> None:
        if self._writer.is_closing():
            raise ConnectionResetError("the connection is closed")
        self._writer.write(_HEADER.pack(kind, flags << 24 | len(payload)) + payload)

    async def _receive_frame(self) -> tuple[int, bytes]:
        """Return the next frame's type, or its stream if it has data, and its payload. Respond to pings meanwhile."""
        while True:
            kind, flags_and_length = _HEADER.unpack(await self._reader.readexactly(_HEADER.size))
            payload = await self._reader.readexactly(flags_and_length & 0xFFFFFF)
            if kind != PING:
                return kind, payload
            if not self._writer.is_closing():  # more output may follow in the buffer
                self._send(PING, payload)

    async def receive(self) -> tuple[str, bytes] | None:
        """Return the next data with its stream's name, or None once the connection has ended."""
        try:
            while True:
                stream_id, data = await self._receive_frame()
                if data and stream_id in self._names:
                    return self._names[stream_id], data
        except (OSError, EOFError):
            return None

    async def write(self, name: str, data: bytes) -> None:
        """Send data. Waits while the server is not reading."""
        for at in range(0, len(data), CHUNK_BYTES):
            self._send(self._ids[name], data[at : at + CHUNK_BYTES])
            await self._writer.drain()

    def end(self, name: str) -> None:
        """End the client's half of a stream."""
        self._send(self._ids[name], b"", FIN)

    def close(self) -> None:
        """Close the connection, and discard what the server has not read."""
        self._writer.transport.abort()
