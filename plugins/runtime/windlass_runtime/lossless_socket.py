"""A connection to a runtime whose output stays readable after a write has failed.

A process may exit without reading all of its input. The next write then fails, and asyncio's streams would discard the
output that is still in their buffer and in the kernel's.
"""

import asyncio
import os
from contextlib import suppress

READ_BYTES = 1 << 16


class _Protocol(asyncio.StreamReaderProtocol):
    def __init__(self, reader: asyncio.StreamReader) -> None:
        super().__init__(reader)
        self._descriptor = -1

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        # A copy, because uvloop closes the transport's own before it reports an error.
        self._descriptor = os.dup(transport.get_extra_info("socket").fileno())
        super().connection_made(transport)

    def connection_lost(self, exc: Exception | None) -> None:
        if exc is not None:
            with suppress(OSError):  # the socket does not block
                for data in iter(lambda: os.read(self._descriptor, READ_BYTES), b""):
                    self.data_received(data)
        if self._descriptor >= 0:
            os.close(self._descriptor)
        super().connection_lost(None)


async def connect(address: str | tuple[str, int]) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
    """Connect to a UNIX socket's path, or to a host and port. The reader reports a reset as the end of the data.

    Raises OSError. The caller sets the timeout.
    """
    loop = asyncio.get_running_loop()
    reader = asyncio.StreamReader(READ_BYTES)
    protocol = _Protocol(reader)
    if isinstance(address, str):
        transport, _ = await loop.create_unix_connection(lambda: protocol, address)
    else:
        transport, _ = await loop.create_connection(lambda: protocol, *address)
    return reader, asyncio.StreamWriter(transport, protocol, reader, loop)
