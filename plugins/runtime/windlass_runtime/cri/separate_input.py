"""An attached client's input, on a connection that carries no output.

Without `stdin_once`, containerd ends a connection's input as soon as stdout or stderr ends, and with the input, the
other output. On a shared connection, a container's last lines would be lost whenever its stderr closes first.
"""

import asyncio
from collections.abc import Awaitable, Callable

from windlass_runtime.cri.spdy import SpdyConnection


class SeparateInput:
    """`connect` attaches to stdin alone. The owner must call `close`."""

    def __init__(self, connect: Callable[[], Awaitable[SpdyConnection]]) -> None:
        self._connect = connect
        self._connection: SpdyConnection | None = None
        self._watching: asyncio.Task[None] | None = None

    async def write(self, data: bytes) -> None:
        """Send data, on a new connection if the runtime has ended an idle one. Raises OSError or RuntimeDriverError."""
        if self._connection is None:
            self._connection = await self._connect()
            self._watching = asyncio.create_task(self._forget_when_ended(self._connection))
        await self._connection.write("stdin", data)

    async def _forget_when_ended(self, connection: SpdyConnection) -> None:
        await connection.receive()  # the only message is the final status
        connection.close()
        self._connection = None

    def close(self) -> None:
        """Close the connection."""
        if self._watching is not None:
            self._watching.cancel()
        if self._connection is not None:
            self._connection.close()
