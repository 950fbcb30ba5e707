"""The WebSockets of `exec` and `port-forward`."""

from collections.abc import AsyncIterator, Callable, Mapping, Sequence
from contextlib import AbstractAsyncContextManager, asynccontextmanager
from typing import TYPE_CHECKING, Protocol, runtime_checkable

import orjson

from windlass.apimachinery.channels import CLOSE, ERROR, STDERR, STDOUT, V4, V5
from windlass.apimachinery.types import Obj
from windlass.client.client import Client
from windlass.client.messages import HttpRequest
from windlass.errors import ApiError

if TYPE_CHECKING:
    from aiohttp import ClientWebSocketResponse

    from windlass.client.access.websocket import WebSocket

    Socket = ClientWebSocketResponse | WebSocket

# The numbers of RFC 6455. Each kind of socket has them from its own library, which is slow to import.
TEXT_MESSAGE, BINARY_MESSAGE, CLOSE_MESSAGE = 1, 2, 8
NORMAL_CLOSURE = 1000
NO_UPGRADE = "Upgrade request required"
"""How the API server rejects a plain request for a stream, after authorization and admission have allowed it."""


@runtime_checkable
class _OpensWebSockets(Protocol):
    def websocket(self, request: HttpRequest, protocols: Sequence[str]) -> AbstractAsyncContextManager[Socket]: ...


def can_open_channels(client: Client) -> bool:
    """Return whether `open_channels` works with a client. It does not with one that calls a server in its process."""
    return isinstance(client.transport, _OpensWebSockets)


class Channels:
    """The numbered byte streams of an exec or port-forward session."""

    def __init__(self, socket: Socket) -> None:
        self._socket = socket
        self._is_closed = False
        self.was_cut = False
        """Whether the messages ended because of a failure, so that some may be missing."""

    async def __aiter__(self) -> AsyncIterator[tuple[int, bytes]]:
        """Yield each message's channel and data, until the connection closes."""
        while True:
            try:
                message = await self._socket.receive()
            except ConnectionError:  # aiohttp could not reply to a ping, but has the messages that followed it
                continue
            if message.type == BINARY_MESSAGE and message.data:
                yield message.data[0], message.data[1:]
            elif message.type not in (BINARY_MESSAGE, TEXT_MESSAGE):
                is_normal = message.type == CLOSE_MESSAGE and message.data == NORMAL_CLOSURE
                self.was_cut = not is_normal and not self._is_closed
                return

    async def send(self, channel: int, data: bytes) -> bool:
        """Send data, and return whether the connection is still open."""
        try:
            await self._socket.send_bytes(bytes([channel]) + data)
        except ConnectionError:
            return False
        return True

    async def end(self, channel: int) -> None:
        """Signal the end of a channel's data."""
        await self.send(CLOSE, bytes([channel]))

    async def close(self) -> None:
        """Close the connection."""
        self._is_closed = True
        await self._socket.close()


@asynccontextmanager
async def open_channels(
    client: Client, path: str, params: Sequence[tuple[str, str]], *, protocols: Sequence[str] = (V5, V4)
) -> AsyncIterator[Channels]:
    """Open a WebSocket to a subresource of a pod, with the first of `protocols` that it knows. Raises ApiError."""
    assert isinstance(client.transport, _OpensWebSockets)
    request = HttpRequest("GET", path, params, {"User-Agent": client.user_agent})
    async with client.transport.websocket(request, protocols) as socket:
        yield Channels(socket)


async def receive_output(
    channels: Channels,
    stdout: Callable[[bytes], object],
    stderr: Callable[[bytes], object],
    *,
    until_accepted: bool = False,
) -> Obj:
    """Pass a command's output to two functions, and return its Status, or {} if the connection closes first.

    With `until_accepted`, return after the node's first message, which is a Status only if it rejects the command.
    """
    async for channel, data in channels:
        if channel == ERROR and data:
            return dict(orjson.loads(data))
        if channel == STDOUT:
            stdout(data)
        elif channel == STDERR:
            stderr(data)
        if until_accepted:
            break
    return {}


async def exec_in_pod(client: Client, pod: Obj, container: str, command: Sequence[str]) -> tuple[Obj, str]:
    """Run a command, and return its Status and the last 1,000 bytes of its standard error.

    The Status is {} if the connection closes first. Raises ApiError if the command cannot be started.
    """
    path = f"/api/v1/namespaces/{pod['metadata']['namespace']}/pods/{pod['metadata']['name']}/exec"
    params = [("container", container), ("stderr", "true"), *(("command", word) for word in command)]
    errors = bytearray()

    def keep_last(data: bytes) -> None:
        errors.extend(data)
        del errors[:-1000]

    async with open_channels(client, path, params) as channels:
        status = await receive_output(channels, stdout=lambda _data: None, stderr=keep_last)
    return status, errors.decode(errors="replace").strip()


async def check_channels(client: Client, path: str, params: Mapping[str, str]) -> None:
    """Raise the ApiError with which the API server would reject `open_channels`, without connecting to the pod."""
    try:
        await client.raw("GET", path, params=params)
    except ApiError as error:
        if not error.message.startswith(NO_UPGRADE):
            raise
