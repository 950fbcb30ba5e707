"""As much of a SPDY/3.1 client as a CRI runtime's streaming server needs.

That server also speaks WebSocket, but in containerd 1.6 only the versions that cannot close stdin.
It ignores SPDY's flow control, and opens no stream of its own.
"""

import asyncio
from collections.abc import Iterator, Sequence
from urllib.parse import urlsplit

from windlass import RuntimeDriverError
from windlass.serving.spdy import frames
from windlass.serving.spdy.frames import Frame, FrameError, FrameReader, FrameType
from windlass.serving.spdy.headers import HeaderWriter
from windlass_runtime.http_upgrade import upgrade
from windlass_runtime.lossless_socket import READ_BYTES

PROTOCOL = "v4.channel.k8s.io"
CONNECT_SECONDS = 30.0
CHUNK_BYTES = 32 * 1024
DATA_FRAME = 0


class SpdyConnection:
    """A connection with named streams. Writes raise OSError once it is closed."""

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter, names: Sequence[str]) -> None:
        self._reader = reader
        self._writer = writer
        self._frame_reader = FrameReader()
        self._unread: Iterator[Frame] = iter(())
        self._ids = {name: 2 * number + 1 for number, name in enumerate(names)}  # a client's streams have odd ids
        self._names = {stream_id: name for name, stream_id in self._ids.items()}

    @classmethod
    async def open(cls, url: str, names: Sequence[str]) -> SpdyConnection:
        """Connect to the URL of an exec or attach, and open the streams. Raises RuntimeDriverError."""
        parts = urlsplit(url)
        if parts.scheme != "http":
            raise RuntimeDriverError(f"the runtime streams over {parts.scheme}; turn off TLS for its streaming server")
        address = (parts.hostname or "127.0.0.1", parts.port or 80)
        headers = {"Host": parts.netloc, "Upgrade": "SPDY/3.1", "X-Stream-Protocol-Version": PROTOCOL}
        try:
            async with asyncio.timeout(CONNECT_SECONDS):
                connection = cls(*await upgrade(address, parts.path, headers), names)
                try:
                    await connection._open_streams()
                except BaseException:
                    connection.close()
                    raise
        except (OSError, EOFError, FrameError) as error:
            problem = str(error) or type(error).__name__
            raise RuntimeDriverError(f"cannot connect to the runtime's streams at {parts.netloc}: {problem}") from error
        return connection

    async def _open_streams(self) -> None:
        headers = HeaderWriter()
        for name, stream_id in self._ids.items():
            self._send(frames.syn_stream(stream_id, headers.pack({"streamtype": name})))
        for name in self._ids:  # the server starts the command after its last reply
            frame = await self._receive_frame()
            if frame.type != FrameType.SYN_REPLY:
                raise ConnectionError(f"the stream {name} was rejected")

    def _send(self, frame: bytes) -> None:
        if self._writer.is_closing():
            raise ConnectionResetError("the connection is closed")
        self._writer.write(frame)

    async def _receive_frame(self) -> Frame:
        """Return the next frame, and respond to pings meanwhile. Raises OSError, EOFError or FrameError."""
        while True:
            for frame in self._unread:
                if frame.type != FrameType.PING:
                    return frame
                if not self._writer.is_closing():  # more output may follow in the buffer
                    self._send(frames.control(FrameType.PING, frame.payload))
            data = await self._reader.read(READ_BYTES)
            if not data:
                raise EOFError("the connection was closed")
            self._unread = self._frame_reader.feed(data)

    async def receive(self) -> tuple[str, bytes] | None:
        """Return the next data with its stream's name, or None once the connection has ended."""
        try:
            while True:
                frame = await self._receive_frame()
                if frame.type == DATA_FRAME and frame.payload and frame.stream_id in self._names:
                    return self._names[frame.stream_id], frame.payload
        except OSError, EOFError, FrameError:
            return None

    async def write(self, name: str, data: bytes) -> None:
        """Send data. Waits while the server is not reading."""
        for at in range(0, len(data), CHUNK_BYTES):
            self._send(frames.data(self._ids[name], data[at : at + CHUNK_BYTES]))
            await self._writer.drain()

    def end(self, name: str) -> None:
        """End the client's half of a stream."""
        self._send(frames.data(self._ids[name], b"", fin=True))

    def close(self) -> None:
        """Close the connection, and discard what the server has not read."""
        self._writer.transport.abort()
