"""One forwarded connection: a bounded queue for the client's data, and a socket to the pod."""

import asyncio
import errno
import os
from collections.abc import Awaitable, Callable

from windlass import RuntimeDriverError
from windlass_hostagent.server.dial import Connection

QUEUE_CHUNKS = 16
READ_BYTES = 32 * 1024
Connect = Callable[[int], Awaitable[Connection]]
SendData = Callable[[bytes, bool], Awaitable[None]]
"""Sends data to the client. The second argument is True for the last chunk."""
SendError = Callable[[str], Awaitable[None]]
Taken = Callable[[int], Awaitable[None]]


class ForwardedConnection:
    """One connection to a pod's port. `send_data` and `send_error` write to the client; `taken` acknowledges its data.

    With `supports_half_close`, the client may keep sending after the pod has closed its side.
    """

    def __init__(
        self,
        port: int,
        *,
        send_data: SendData,
        send_error: SendError,
        taken: Taken | None = None,
        supports_half_close: bool = False,
    ) -> None:
        self.port = port
        self._ends_halves = supports_half_close
        self._send_data = send_data
        self._send_error = send_error
        self._taken = taken
        self._incoming: asyncio.Queue[bytes | None] = asyncio.Queue(QUEUE_CHUNKS)
        self._ended = False

    async def put(self, data: bytes) -> None:
        """Queue the client's data, and wait while the queue is full. Data for a closed connection is dropped."""
        if data and not self._ended:
            await self._incoming.put(data)

    async def put_end(self) -> None:
        """Queue the end of the client's data."""
        if not self._ended:
            await self._incoming.put(None)

    async def run(self, connect: Connect) -> None:
        """Connect, and copy in both directions until both are closed. Failures are reported on the error stream."""
        try:
            reader, writer = await connect(self.port)
            try:
                await self._copy(reader, writer)
            finally:
                # After a clean close nothing is buffered, and after an error it cannot be sent.
                writer.transport.abort()
        except (OSError, RuntimeDriverError, TimeoutError) as error:
            await self._send_error(f"the connection to port {self.port} of the pod failed: {_describe(error)}")
            await self._send_data(b"", True)
        finally:
            self._ended = True
            while not self._incoming.empty():  # unblock a waiting `put`
                self._incoming.get_nowait()

    async def _copy(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        uploads = asyncio.ensure_future(self._upload(writer))
        try:
            while data := await reader.read(READ_BYTES):
                await self._send_data(data, False)
            await self._send_data(b"", True)
            await self._send_error("")
            if self._ends_halves:
                await asyncio.wait((uploads,))
        finally:
            uploads.cancel()
            await asyncio.gather(uploads, return_exceptions=True)

    async def _upload(self, writer: asyncio.StreamWriter) -> None:
        """Forward the client's data.

        Data that the pod no longer reads is dropped; the other direction reports the close.
        """
        broken = False
        while (data := await self._incoming.get()) is not None:
            if not broken:
                try:
                    writer.write(data)
                    await writer.drain()
                except OSError:
                    broken = True
            if self._taken is not None:
                await self._taken(len(data))
        if not broken and not writer.transport.is_closing():
            writer.transport.set_write_buffer_limits(0)  # otherwise `drain` returns with up to 64 KiB unsent
            writer.write_eof()
            await writer.drain()


def _describe(error: BaseException) -> str:
    if isinstance(error, OSError) and error.errno is not None and error.errno in errno.errorcode:
        return os.strerror(error.errno)
    return str(error) or type(error).__name__
