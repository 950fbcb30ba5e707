"""The server side of a SPDY/3.1 session, without I/O: it tracks open streams and turns bytes into events.

Feed it the received bytes and handle the events. After each call, send what `to_send` returns.

Kubernetes' clients (moby/spdystream) ignore flow control: they send as fast as the connection allows, and never update
our window. This side therefore sends window updates for clients that need them, but enforces no window itself. The
caller must stop reading from the connection while a stream's data is not consumed.
"""

import struct
from collections.abc import Mapping
from dataclasses import dataclass, field

from windlass.serving.spdy import frames
from windlass.serving.spdy.frames import Frame, FrameError, FrameReader, FrameType, ResetCode
from windlass.serving.spdy.headers import HeaderReader, HeaderWriter

MAX_STREAMS = 2048
CHUNK_BYTES = 32 * 1024


@dataclass(frozen=True, slots=True)
class StreamOpened:
    """The peer opened a stream. Respond with `accept` or `reset`. With `fin`, the peer will send no data on it."""

    stream_id: int
    headers: Mapping[str, str]
    fin: bool = False


@dataclass(frozen=True, slots=True)
class DataReceived:
    """The peer sent data; with `fin` its last."""

    stream_id: int
    data: bytes
    fin: bool = False


@dataclass(frozen=True, slots=True)
class StreamReset:
    """The peer ended a stream at once."""

    stream_id: int


@dataclass(frozen=True, slots=True)
class GoAwayReceived:
    """The peer opens no more streams."""


Event = StreamOpened | DataReceived | StreamReset | GoAwayReceived


@dataclass(slots=True)
class _Stream:
    receives: bool = True
    sends: bool = True


@dataclass(slots=True)
class SpdySession:
    """One session. Streams are the peer's, with odd ids that grow."""

    max_streams: int = MAX_STREAMS
    _streams: dict[int, _Stream] = field(default_factory=dict)
    _out: bytearray = field(default_factory=bytearray)
    _last_id: int = 0
    _frames: FrameReader = field(default_factory=FrameReader)
    _reader: HeaderReader = field(default_factory=HeaderReader)
    _writer: HeaderWriter = field(default_factory=HeaderWriter)

    def receive(self, data: bytes) -> list[Event]:
        """Take the peer's bytes and return what happened.

        Raises FrameError or HeaderBlockError: end the session then.
        """
        events: list[Event] = []
        for frame in self._frames.feed(data):
            event = self._handle_frame(frame)
            if event is not None:
                events.append(event)
        return events

    def to_send(self) -> bytes:
        """Return what must be sent now, and forget it."""
        out = bytes(self._out)
        self._out.clear()
        return out

    def accept(self, stream_id: int) -> None:
        """Accept a stream that the peer opened."""
        self._out += frames.syn_reply(stream_id, self._writer.pack({}))

    def send(self, stream_id: int, data: bytes, *, fin: bool = False) -> None:
        """Send data; nothing on a stream that has ended."""
        stream = self._streams.get(stream_id)
        if stream is None or not stream.sends:
            return
        pieces = [data[at : at + CHUNK_BYTES] for at in range(0, len(data), CHUNK_BYTES)] or [b""]
        for piece in pieces[:-1]:
            self._out += frames.data(stream_id, piece)
        self._out += frames.data(stream_id, pieces[-1], fin=fin)
        if fin:
            stream.sends = False
            self._forget_if_done(stream_id, stream)

    def reset(self, stream_id: int, code: ResetCode) -> None:
        """End a stream at once."""
        if self._streams.pop(stream_id, None) is not None:
            self._out += frames.rst_stream(stream_id, code)

    def taken(self, stream_id: int, count: int) -> None:
        """Report that `count` bytes of a stream were consumed, so that the peer may send as many more."""
        if count:
            self._out += frames.window_update(0, count)
            if stream_id in self._streams:
                self._out += frames.window_update(stream_id, count)

    def go_away(self, status: int = 0) -> None:
        """Notify the peer that the session is ending."""
        self._out += frames.goaway(self._last_id, status)

    def _handle_frame(self, frame: Frame) -> Event | None:
        if frame.type == 0:
            return self._handle_data(frame)
        if frame.type == FrameType.SYN_STREAM:
            return self._handle_syn_stream(frame)
        if frame.type == FrameType.RST_STREAM:
            return StreamReset(frame.stream_id) if self._streams.pop(frame.stream_id, None) else None
        if frame.type == FrameType.PING:
            self._handle_ping(frame)
        elif frame.type == FrameType.HEADERS:
            self._reader.unpack(frame.payload)  # unused, but it keeps the decompressor's state in sync
        elif frame.type == FrameType.GOAWAY:
            return GoAwayReceived()
        # SETTINGS, WINDOW_UPDATE, SYN_REPLY (this side opens no streams), and unknown types: nothing to do
        return None

    def _handle_ping(self, frame: Frame) -> None:
        if len(frame.payload) != 4:
            raise FrameError("a PING frame has no valid ID")
        (number,) = struct.unpack(">I", frame.payload)
        if number % 2:  # the client's pings have odd IDs; an even one is the reply to ours
            self._out += frames.ping(number)

    def _handle_data(self, frame: Frame) -> Event | None:
        stream = self._streams.get(frame.stream_id)
        if stream is None or not stream.receives:
            if frame.stream_id > self._last_id or frame.stream_id % 2 == 0:
                raise FrameError(f"received data for stream {frame.stream_id}, which was never opened")
            return None  # a stream that this side has just ended
        if frame.fin:
            stream.receives = False
            self._forget_if_done(frame.stream_id, stream)
        return DataReceived(frame.stream_id, frame.payload, frame.fin)

    def _handle_syn_stream(self, frame: Frame) -> Event | None:
        headers = self._reader.unpack(frame.payload[6:])  # after the associated stream, priority and slot
        stream_id = frame.stream_id
        if stream_id % 2 == 0 or stream_id <= self._last_id:
            raise FrameError(f"stream {stream_id} was opened after stream {self._last_id}: stream IDs must increase")
        self._last_id = stream_id
        if len(self._streams) >= self.max_streams:
            self._out += frames.rst_stream(stream_id, ResetCode.REFUSED_STREAM)
            return None
        sends = not frame.flags & frames.FLAG_UNIDIRECTIONAL
        self._streams[stream_id] = _Stream(receives=not frame.fin, sends=sends)
        return StreamOpened(stream_id, headers, frame.fin)

    def _forget_if_done(self, stream_id: int, stream: _Stream) -> None:
        if not stream.receives and not stream.sends:
            del self._streams[stream_id]
