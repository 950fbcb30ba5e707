"""exec and attach: copies between a container's streams and a WebSocket until one of them closes.

Nothing is buffered: a chunk is read from one side only after the other has accepted the previous one.
"""

import asyncio
from contextlib import suppress
from dataclasses import dataclass

from windlass import RuntimeDriverError
from windlass.aio import first
from windlass.apimachinery.channels import (
    CLOSE,
    ERROR,
    RESIZE,
    STDERR,
    STDIN,
    STDOUT,
    ChannelError,
    Codec,
    error_message,
    exit_status,
    failure_status,
    parse_resize,
)
from windlass.logs import get_logger
from windlass.plugin.interfaces.runtime import ContainerStream
from windlass.serving.websocket import INTERNAL_ERROR, PeerGoneError, WebSocketPeer

CHUNK_BYTES = 32 * 1024
CLOSE_SECONDS = 10.0
DETACH_SECONDS = 3.0
"""containerd detaches at once, which loses the response to the last input, as in `echo ls | kubectl debug -i`."""
CHANNELS = {"stdout": STDOUT, "stderr": STDERR}
log = get_logger(__name__)


@dataclass(frozen=True, slots=True)
class StreamOptions:
    """The streams that a client has requested."""

    stdin: bool = False
    stdout: bool = False
    stderr: bool = False
    tty: bool = False

    def wants(self, name: str) -> bool:
        """Whether the client wants an output stream; with a terminal there is only one."""
        return self.stdout if name == "stdout" else self.stderr and not self.tty


class RemoteCommand:
    """Connects one WebSocket to one stream. With `reports_exit_code` (exec, not attach), the status has the exit code.

    `detaches` is for a container that never sees the end of its input. The session ends with the client's input
    instead.
    """

    def __init__(
        self,
        peer: WebSocketPeer,
        codec: Codec,
        stream: ContainerStream,
        options: StreamOptions,
        *,
        reports_exit_code: bool,
        detaches: bool = False,
    ) -> None:
        self._peer = peer
        self._codec = codec
        self._stream = stream
        self._options = options
        self._reports_exit_code = reports_exit_code
        self._detaches = detaches
        self._input_ended = asyncio.Event()
        self._sending = asyncio.Lock()
        self._sending_seconds = 0.0

    async def run(self) -> None:
        """Copy until either side closes, and then close both."""
        try:
            await self._peer.send(self._codec.encode(STDOUT if self._options.stdout else STDERR, b""))
            await first(self._send_output(), self._receive_input(), self._detach(), self._peer.lost())
        except PeerGoneError:
            log.debug("streaming_client_went_away")
        except ChannelError as error:
            await self._send_failure(str(error))
        finally:
            # Closing an exec stream terminates its process, so it must happen even if this task is cancelled.
            await asyncio.shield(self._close())

    async def _detach(self) -> None:
        """End the session some time after the input. The time spent waiting for a slow client does not count."""
        await self._input_ended.wait()
        remaining = DETACH_SECONDS
        while remaining > DETACH_SECONDS / 10:
            before = self._sending_seconds
            await asyncio.sleep(remaining)
            async with self._sending:
                remaining = min(remaining, self._sending_seconds - before)
        await self._send_status(error_message(self._codec, exit_status(0)))

    async def _close(self) -> None:
        try:
            async with asyncio.timeout(CLOSE_SECONDS):
                await self._stream.close()
        except (RuntimeDriverError, TimeoutError, OSError) as error:
            log.warning("container_stream_not_closed", error=str(error))
        # It is closed already if a status was sent. kubectl takes a normal close without one for success.
        await self._peer.close(INTERNAL_ERROR, "the node ended the stream before the command had exited")

    async def _send_data(self, channel: int, data: bytes) -> None:
        async with self._sending:
            loop = asyncio.get_running_loop()
            started = loop.time()
            for at in range(0, len(data), CHUNK_BYTES):
                await self._peer.send(self._codec.encode(channel, data[at : at + CHUNK_BYTES]))
            self._sending_seconds += loop.time() - started

    async def _send_output(self) -> None:
        try:
            async for name, data in self._stream.output():
                if self._options.wants(name):
                    await self._send_data(CHANNELS[name], data)
            code = await self._stream.wait()
        except (RuntimeDriverError, OSError) as error:
            await self._send_failure(f"the stream from the container failed: {error}")
            return
        status = exit_status(code if self._reports_exit_code else 0)
        await self._send_status(error_message(self._codec, status))

    async def _send_failure(self, message: str) -> None:
        await self._send_status(error_message(self._codec, failure_status(message)))

    async def _send_status(self, message: bytes) -> None:
        try:
            if message:
                await self._peer.send(self._codec.encode(ERROR, message))
            await self._peer.close()
        except PeerGoneError:
            log.debug("streaming_client_went_away")

    async def _receive_input(self) -> None:
        """Forward the client's messages until it disconnects."""
        stdin = self._options.stdin
        while (message := await self._peer.receive()) is not None:
            channel, data = self._codec.decode(message)
            if channel == STDIN and stdin:
                stdin = await self._write(data)
            elif channel == RESIZE:
                size = parse_resize(data)
                if size is not None:
                    with suppress(RuntimeDriverError, OSError):
                        await self._stream.resize(*size)
            elif channel == CLOSE and self._codec.ends_streams:
                if data[:1] == bytes((STDIN,)) and stdin:
                    stdin = False
                    if self._detaches:
                        self._input_ended.set()
                    with suppress(RuntimeDriverError, OSError):  # the process has closed it
                        await self._stream.close_stdin()
            elif channel not in (STDIN, STDOUT, STDERR, ERROR):
                raise ChannelError(f"received a message on unknown channel {channel}")

    async def _write(self, data: bytes) -> bool:
        """Write to stdin, and return whether the process still reads it. The end of its output signals its exit."""
        try:
            if data:
                await self._stream.write(data)
        except (RuntimeDriverError, OSError) as error:
            log.debug("stdin_closed_by_process", error=str(error))
            return False
        return True
