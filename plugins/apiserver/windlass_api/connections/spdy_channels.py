"""exec and attach for SPDY clients: translates their streams to and from the messages of `v5.channel.k8s.io`.

The client opens one stream for errors and one for each stream that it requested. `channel.k8s.io` and v2 report errors
as text, v3 adds the stream for terminal sizes, and v4 reports a Status, which carries the exit code.
"""

import asyncio
from collections import deque
from collections.abc import Collection
from contextlib import suppress

import orjson

from windlass.apimachinery.channels import CLOSE, ERROR, OLD, RESIZE, STDERR, STDIN, STDOUT, V4, failure_status
from windlass.logs import get_logger
from windlass.serving.spdy.frames import FrameError, ResetCode
from windlass.serving.spdy.headers import HeaderBlockError
from windlass.serving.spdy.session import DataReceived, GoAwayReceived, SpdySession, StreamOpened
from windlass.serving.spdy.upgrade import DRAIN
from windlass.serving.websocket import INTERNAL_ERROR, NORMAL, Message, PeerGoneError, WebSocketPeer

V3 = "v3.channel.k8s.io"
V2 = "v2.channel.k8s.io"
VERSIONS = (V4, V3, V2, OLD)
CHANNELS = {"stdin": STDIN, "stdout": STDOUT, "stderr": STDERR, "error": ERROR, "resize": RESIZE}
OPEN_SECONDS = 30.0
END_SECONDS = 30.0
MAX_EARLY_BYTES = 1 << 20
MAX_RESIZE_BYTES = 256
log = get_logger(__name__)


class SpdyChannels:
    """A SPDY client that behaves like a WebSocket peer.

    `flags` are the requested ones of stdin, stdout, stderr and tty.
    """

    def __init__(self, peer: WebSocketPeer, version: str, flags: Collection[str]) -> None:
        self._peer = peer
        self._version = version
        self._session = SpdySession()
        self._expected = {ERROR, *(CHANNELS[name] for name in flags if name in CHANNELS)}
        if "tty" in flags:
            self._expected.discard(STDERR)
            self._expected |= {RESIZE} if version in (V3, V4) else set()
        self._streams: dict[int, int] = {}
        """Stream ids by channel."""
        self._messages: deque[bytes] = deque()
        self._resize = b""
        self._reported = False
        self._closed = False

    async def open(self) -> bool:
        """Wait until the client has opened its streams, and return whether it did. Raises PeerGoneError."""
        try:
            async with asyncio.timeout(OPEN_SECONDS):
                while not self._expected <= self._streams.keys():
                    if not await self._read() or sum(map(len, self._messages)) > MAX_EARLY_BYTES:
                        return False
        except TimeoutError:
            await self.close(INTERNAL_ERROR, f"the client did not open its streams within {OPEN_SECONDS:g} s")
            return False
        return True

    async def receive(self) -> Message | None:
        """Return the next message, or None when the session has ended."""
        while not self._messages:
            if not await self._read():
                return None
        return self._messages.popleft()

    async def send(self, message: Message) -> None:
        """Send a message on its channel's stream. Raises PeerGoneError."""
        raw = message.encode() if isinstance(message, str) else message
        if len(raw) > 1:
            self._write(raw[0], raw[1:])
            await self._flush()

    async def close(self, code: int = NORMAL, reason: str = "") -> None:
        """End all streams. A session without a result gets an error, because clients take silence for success."""
        if self._closed:
            return
        self._closed = True
        if not self._reported:
            self._write(ERROR, orjson.dumps(failure_status(reason or f"the stream ended early (code {code})")))
        for stream_id in self._streams.values():
            self._session.send(stream_id, b"", fin=True)
        self._streams.clear()
        self._session.go_away()
        # After a normal end, the relay's idle timeout limits the wait for a slow reader.
        with suppress(PeerGoneError, TimeoutError):
            async with asyncio.timeout(None if code == NORMAL else END_SECONDS):
                await self._flush()
        await self._peer.close(DRAIN)

    async def lost(self) -> None:
        """Return when the connection is lost."""
        await self._peer.lost()

    def _write(self, channel: int, data: bytes) -> None:
        if channel == ERROR:
            self._reported = True
            if self._version != V4:
                data = orjson.loads(data).get("message", "").encode()
        if data and channel in self._streams:
            self._session.send(self._streams[channel], data)

    async def _read(self) -> bool:
        """Process the client's next bytes, and return whether the session continues."""
        data = await self._peer.receive()
        if not isinstance(data, bytes):
            return False
        try:
            events = self._session.receive(data)
        except (FrameError, HeaderBlockError) as error:
            log.info("spdy_frame_rejected", error=str(error))
            await self.close(INTERNAL_ERROR, str(error))
            return False
        for event in events:
            if isinstance(event, GoAwayReceived):
                return False
            if isinstance(event, StreamOpened):
                self._accept(event)
            elif isinstance(event, DataReceived):
                self._take(event.stream_id, event.data, fin=event.fin)
            else:
                self._take(event.stream_id, b"", fin=True)
        await self._flush()
        return True

    def _accept(self, opened: StreamOpened) -> None:
        channel = CHANNELS.get(opened.headers.get("streamtype", ""))
        if channel is None or channel in self._streams:
            self._session.reset(opened.stream_id, ResetCode.REFUSED_STREAM)
            return
        self._streams[channel] = opened.stream_id
        self._session.accept(opened.stream_id)
        self._take(opened.stream_id, b"", fin=opened.fin)

    def _take(self, stream_id: int, data: bytes, *, fin: bool) -> None:
        if stream_id == self._streams.get(STDIN):
            if data:
                self._messages.append(bytes((STDIN,)) + data)
            if fin:
                self._messages.append(bytes((CLOSE, STDIN)))
        elif stream_id == self._streams.get(RESIZE):
            *sizes, rest = (self._resize + data).split(b"}")  # flat JSON objects, split anywhere
            self._resize = rest[-MAX_RESIZE_BYTES:]
            self._messages.extend(bytes((RESIZE,)) + size + b"}" for size in sizes)

    async def _flush(self) -> None:
        if pending := self._session.to_send():
            await self._peer.send(pending)
