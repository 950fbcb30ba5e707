"""Port-forward over a WebSocket: kubectl's SPDY tunnel, and the channel pairs of other clients."""

import asyncio
import struct
from collections.abc import Callable, Sequence
from dataclasses import dataclass

from windlass.aio import first
from windlass.apimachinery.channels import CLOSE, NEXT, SERIAL_FORWARD, ChannelError, Codec
from windlass.errors import BadRequestError
from windlass.logs import get_logger
from windlass.serving.spdy.frames import FrameError, ResetCode
from windlass.serving.spdy.headers import HeaderBlockError
from windlass.serving.spdy.session import DataReceived, Event, GoAwayReceived, SpdySession, StreamOpened, StreamReset
from windlass.serving.websocket import INTERNAL_ERROR, PeerGoneError, WebSocketPeer
from windlass_hostagent.server.forwarding import Connect, ForwardedConnection

MAX_PORTS = 100
MAX_UNPAIRED = 1024
"""kubectl may open the error streams of all simultaneous connections before their data streams."""
log = get_logger(__name__)


def parse_ports(values: Sequence[str]) -> list[int]:
    """Read the `ports` parameters: numbers, also several with commas. Raises BadRequestError."""
    ports = [parse_port(text) for value in values for text in value.split(",")]
    if not ports:
        raise BadRequestError("query parameter 'ports' is required")
    if len(ports) > MAX_PORTS:
        raise BadRequestError(f"at most {MAX_PORTS} ports can be forwarded at once")
    return ports


def parse_port(text: str) -> int:
    """Read one port number. Raises BadRequestError."""
    if not (text.isascii() and text.isdecimal() and len(text) <= 5 and 1 <= int(text) <= 65535):
        raise BadRequestError(f"port {text[:20]!r} is not a number from 1 to 65535")
    return int(text)


class ChannelForward:
    """Channels 2i and 2i+1 are data and errors of the i-th port; both begin with the port's number.

    Version 4 cannot pass on a client's half-close, so the message with which version 5 closes a channel is accepted
    too.
    """

    def __init__(self, peer: WebSocketPeer, codec: Codec, ports: Sequence[int], connect: Connect) -> None:
        self._peer = peer
        self._codec = codec
        self._connect = connect
        self._connections = [self._connection(index, port) for index, port in enumerate(ports)]

    async def run(self) -> None:
        """Forward until the client disconnects. A connection's failure is sent on its error channel."""
        try:
            await self._announce()
            await first(self._run_connections(), self._receive_input(), self._peer.lost())
        except (PeerGoneError, ChannelError) as error:
            log.debug("port_forward_ended", reason=str(error))
        finally:
            await self._peer.close()

    async def _announce(self) -> None:
        for index, connection in enumerate(self._connections):
            number = struct.pack("<H", connection.port)
            for channel in (2 * index, 2 * index + 1):
                await self._peer.send(self._codec.encode(channel, number))

    async def _run_connections(self) -> None:
        async with asyncio.TaskGroup() as group:
            for connection in self._connections:
                group.create_task(self._run_one(connection))

    async def _run_one(self, connection: ForwardedConnection) -> None:
        try:
            await connection.run(self._connect)
        except PeerGoneError as error:
            log.debug("port_forward_ended", reason=str(error))

    async def _receive_input(self) -> None:
        while (message := await self._peer.receive()) is not None:
            await self._handle(*self._codec.decode(message))

    async def _handle(self, channel: int, data: bytes) -> None:
        is_end = channel == CLOSE and len(data) == 1
        index, errors = divmod(data[0] if is_end else channel, 2)
        if index >= len(self._connections):
            raise ChannelError(f"received a message on unknown channel {channel}")
        if not errors:
            connection = self._connections[index]
            await (connection.put_end() if is_end else connection.put(data))

    def _connection(self, index: int, port: int) -> ForwardedConnection:
        async def send_data(data: bytes, _last: bool) -> None:  # noqa: FBT001 - the shape of SendData
            if data:
                await self._peer.send(self._codec.encode(2 * index, data))

        async def send_error(message: str) -> None:
            if message:
                await self._peer.send(self._codec.encode(2 * index + 1, message.encode()))

        return ForwardedConnection(port, send_data=send_data, send_error=send_error)


class SerialForward(ChannelForward):
    """Forwards one connection after another, which saves each of them two TLS handshakes.

    It accepts no further one unless `is_staying`, so that the client chooses its pod again.
    """

    def __init__(
        self, peer: WebSocketPeer, ports: Sequence[int], connect: Connect, is_staying: Callable[[], bool]
    ) -> None:
        super().__init__(peer, Codec(SERIAL_FORWARD), ports, connect)
        self._is_staying = is_staying
        self._requested = asyncio.Event()

    async def _run_connections(self) -> None:
        while True:
            await super()._run_connections()
            self._requested.clear()
            await self._peer.send(self._codec.encode(CLOSE, b"\0"))
            # Until the request, the client's data belongs to the connections that have ended, which drop it.
            await self._requested.wait()
            if not self._is_staying():
                return
            self._connections = [self._connection(index, ended.port) for index, ended in enumerate(self._connections)]
            await self._peer.send(self._codec.encode(NEXT, b""))

    async def _handle(self, channel: int, data: bytes) -> None:
        if channel == NEXT:
            self._requested.set()
        else:
            await super()._handle(channel, data)


@dataclass(slots=True)
class _Pair:
    """The ids of a connection's data and error streams; 0 until the client has opened them."""

    port: int
    data: int = 0
    error: int = 0


class SpdyForward:
    """kubectl's protocol: SPDY frames in binary messages.

    A connection is a data and an error stream with one requestID.
    """

    def __init__(self, peer: WebSocketPeer, connect: Connect) -> None:
        self._peer = peer
        self._connect = connect
        self._session = SpdySession()
        self._pairs: dict[tuple[str, str], _Pair] = {}
        self._open: dict[int, ForwardedConnection] = {}
        self._running: dict[int, asyncio.Task[None]] = {}
        self._error_streams: dict[int, int] = {}
        self._sending = asyncio.Lock()

    async def run(self) -> None:
        """Forward until the client disconnects."""
        try:
            async with asyncio.TaskGroup() as group:
                await first(self._receive_frames(group), self._peer.lost())
                for task in self._running.values():
                    task.cancel()
        except* PeerGoneError:
            log.debug("port_forward_client_went_away")
        except* (FrameError, HeaderBlockError) as errors:
            log.info("port_forward_refused_frames", error=str(errors.exceptions[0]))
            self._session.go_away(1)
            await self._close_with_error(str(errors.exceptions[0]))
        finally:
            await self._peer.close()

    async def _close_with_error(self, reason: str) -> None:
        try:
            await self._flush()
            await self._peer.close(INTERNAL_ERROR, reason)
        except PeerGoneError:
            log.debug("port_forward_client_went_away")

    async def _receive_frames(self, group: asyncio.TaskGroup) -> None:
        while (message := await self._peer.receive()) is not None:
            raw = message.encode("latin-1") if isinstance(message, str) else message
            for event in self._session.receive(raw):
                await self._act(event, group)
            await self._flush()

    async def _act(self, event: Event, group: asyncio.TaskGroup) -> None:
        if isinstance(event, StreamOpened):
            self._open_stream(event, group)
        elif isinstance(event, DataReceived):
            connection = self._open.get(event.stream_id)
            if connection is not None:
                await connection.put(event.data)
                if event.fin:
                    await connection.put_end()
        elif isinstance(event, StreamReset):
            self._cancel(self._error_streams.get(event.stream_id, event.stream_id))
        elif isinstance(event, GoAwayReceived):
            log.debug("port_forward_client_leaves")

    def _open_stream(self, event: StreamOpened, group: asyncio.TaskGroup) -> None:
        kind = event.headers.get("streamtype", "")
        request = event.headers.get("requestid", "")
        try:
            port = parse_port(event.headers.get("port", ""))
        except BadRequestError:
            port = 0
        key = (request, event.headers.get("port", ""))
        pair = self._pairs.setdefault(key, _Pair(port))
        taken = pair.data if kind == "data" else pair.error
        if not port or kind not in ("data", "error") or taken or len(self._pairs) > MAX_UNPAIRED:
            self._session.reset(event.stream_id, ResetCode.PROTOCOL_ERROR)
            if not (pair.data or pair.error):
                del self._pairs[key]
            return
        self._session.accept(event.stream_id)
        if kind == "data":
            pair.data = event.stream_id
        else:
            pair.error = event.stream_id
        if pair.data and pair.error:
            del self._pairs[key]
            self._start(pair, group)

    def _start(self, pair: _Pair, group: asyncio.TaskGroup) -> None:
        connection = self._connection(pair)
        self._open[pair.data] = connection
        self._error_streams[pair.error] = pair.data
        self._running[pair.data] = group.create_task(self._run_one(connection, pair))

    async def _run_one(self, connection: ForwardedConnection, pair: _Pair) -> None:
        try:
            await connection.run(self._connect)
        finally:
            self._open.pop(pair.data, None)
            self._running.pop(pair.data, None)
            self._error_streams.pop(pair.error, None)
            # A client that reset its data stream still waits for the end of the error stream.
            self._session.send(pair.error, b"", fin=True)
            await self._flush()

    def _cancel(self, data_stream: int) -> None:
        task = self._running.get(data_stream)
        if task is not None:
            task.cancel()

    def _connection(self, pair: _Pair) -> ForwardedConnection:
        async def send_data(data: bytes, last: bool) -> None:  # noqa: FBT001 - the shape of SendData
            self._session.send(pair.data, data, fin=last)
            await self._flush()

        async def send_error(message: str) -> None:
            self._session.send(pair.error, message.encode(), fin=True)
            await self._flush()

        async def taken(count: int) -> None:
            self._session.taken(pair.data, count)
            await self._flush()

        return ForwardedConnection(
            pair.port, send_data=send_data, send_error=send_error, taken=taken, supports_half_close=True
        )

    async def _flush(self) -> None:
        """Send the session's pending frames in order. Waits while the client does not read."""
        async with self._sending:
            if out := self._session.to_send():
                await self._peer.send(out)
