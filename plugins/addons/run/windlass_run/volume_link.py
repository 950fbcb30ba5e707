"""The client's end of `volume serve`. Every response ends with a boundary, so a truncated one is always noticed."""

import asyncio
import os
import re
import secrets
from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import asynccontextmanager
from typing import NamedTuple

from windlass import Obj, WindlassError
from windlass.client import Client
from windlass_cli.public import Channels, open_channels
from windlass_run import names

STDIN, STDOUT = range(2)
BLOCK_BYTES = 4096
MAX_BLOCKS = 1024
MESSAGE_BYTES = 32 << 10
SILENCE_SECONDS = 600
STATUS = re.compile(rb"(running|exited|interrupted)\s(\d+)\s(\d+)\s(\d+)")


class LinkLostError(WindlassError):
    """The connection has ended, or the container has."""


class Status(NamedTuple):
    """The state of an attempt, the chunk of input that it waits for, and the sizes of its streams by name."""

    state: str
    taken: int
    sizes: dict[str, int]


def escaped(path: str) -> str:
    """Return a path as a word of a request."""
    return re.sub(rb"[^\w./-]", lambda found: b"\\%04o" % found[0][0], os.fsencode(path)).decode()


class VolumeLink:
    """Requests of one task. Every method raises LinkLostError."""

    def __init__(self, channels: Channels, boundary: str) -> None:
        self._channels = channels
        self._messages = aiter(channels)
        self._boundary = boundary.encode()
        self._buffer = b""

    async def send(self, request: str, payload: bytes = b"") -> None:
        """Send a request without waiting for its response."""
        data = f"{request}\n".encode() + payload
        for at in range(0, len(data), MESSAGE_BYTES):
            if not await self._channels.send(STDIN, data[at : at + MESSAGE_BYTES]):
                raise LinkLostError("the connection to its pod was lost")

    async def receive(self, write: Callable[[bytes], object]) -> bool:
        """Pass on the next response, and return whether its request has succeeded."""
        while True:
            body, _, rest = self._buffer.partition(self._boundary)
            if rest:
                self._buffer = rest[1:]
                write(body)
                return rest.startswith(b"0")
            # The end of the buffer is held back, because it may be the start of the boundary.
            write(self._buffer[: -len(self._boundary)])
            self._buffer = self._buffer[-len(self._boundary) :] + await self._next_output()

    async def _next_output(self) -> bytes:
        try:
            async with asyncio.timeout(SILENCE_SECONDS):
                async for channel, data in self._messages:
                    if channel == STDOUT:
                        return data
        except TimeoutError:
            raise LinkLostError("its pod does not respond") from None
        raise LinkLostError("the connection to its pod was lost")

    async def call(self, request: str, payload: bytes = b"") -> tuple[bytes, bool]:
        """Return a request's response, and whether it has succeeded."""
        await self.send(request, payload)
        parts: list[bytes] = []
        has_succeeded = await self.receive(parts.append)
        return b"".join(parts), has_succeeded

    async def status(self) -> Status:
        """Return the attempt's status. In a pod that only fetches, the state is `running`."""
        body, _ = await self.call("status")
        found = STATUS.match(body)
        if not found:
            raise LinkLostError("its volume cannot be read")
        return Status(found[1].decode(), int(found[2]), {"stdout": int(found[3]), "stderr": int(found[4])})

    async def read(self, stream: str, offset: int) -> bytes:
        """Return some bytes of a stream that is longer than `offset`."""
        skipped, surplus = divmod(offset, BLOCK_BYTES)
        body, _ = await self.call(f"read {stream} {skipped} {MAX_BLOCKS}")
        if len(body) <= surplus:
            raise LinkLostError(f"its {stream} cannot be read")
        return body[surplus:]


@asynccontextmanager
async def open_link(client: Client, pod: Obj, command: Sequence[str]) -> AsyncIterator[VolumeLink]:
    """Start a server in a pod. Raises ApiError."""
    boundary = secrets.token_hex(16)
    params = [("container", names.CONTAINER), ("stdin", "true"), ("stdout", "true")]
    params += [("command", word) for word in (*command, boundary)]
    path = f"/api/v1/namespaces/{pod['metadata']['namespace']}/pods/{pod['metadata']['name']}/exec"
    async with open_channels(client, path, params) as channels:
        yield VolumeLink(channels, boundary)
        await channels.end(STDIN)
