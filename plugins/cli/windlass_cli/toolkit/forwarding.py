"""Forwards local connections to a port of a pod.

A WebSocket carries one connection at a time, so a connection that is not read delays no other. Opening one costs
several times as much as a short connection, so it is used again if the pod's agent offers that.
"""

import asyncio
import socket
import struct
from contextlib import suppress

from windlass import ApiError, NotFoundError, Obj, WindlassError
from windlass.apimachinery.channels import CLOSE, NEXT, SERIAL_FORWARD, V4
from windlass.apis.resources import PODS, SERVICES
from windlass.cli.toolkit.command import report
from windlass.client import Client
from windlass.client.channels import Channels, open_channels
from windlass.client.messages import path_of
from windlass.commands import Scope, Target
from windlass_cli.toolkit.pods import running_pod

# The channels of a WebSocket. The first message of each is the port's number.
DATA = 0
ERRORS = 1

CHUNK_BYTES = 32 * 1024
REUSE_SECONDS = 1.0
"""How long a new WebSocket takes further connections. Only opening one is authorized and audited."""


class Destination:
    """The pod that connections go to. When it is deleted, another pod of the workload or Service takes its place."""

    def __init__(self, scope: Scope, target: Target) -> None:
        self._scope = scope
        self._target = target
        self._service = scope.get(SERVICES, target.name) if target.kind.resource == SERVICES else None
        self.pod = running_pod(scope, target)

    @property
    def path(self) -> str:
        """The URL path that forwards to the pod."""
        return path_of(PODS, self._scope.namespace, self.pod["metadata"]["name"], "portforward")

    def choose_again(self) -> None:
        """Choose the pod again. Raises NotFoundError if the target is deleted, WindlassError if no pod runs."""
        self.pod = running_pod(self._scope, self._target)

    def ports(self, remote: str) -> tuple[int, int]:
        """Return the number of a port of the target, and that of the pod's port behind it."""
        if self._service is None:
            number = _container_port(self.pod, remote)
            return number, number
        ports = [port for port in self._service["spec"].get("ports") or () if port.get("protocol", "TCP") == "TCP"]
        for port in ports:
            if remote in (str(port["port"]), port.get("name")):
                return port["port"], _container_port(self.pod, str(port.get("targetPort") or port["port"]))
        known = ", ".join(str(port["port"]) for port in ports) or "none"
        raise WindlassError(f"{self._target.label} has no TCP port {remote}; it has {known}")


def _container_port(pod: Obj, text: str) -> int:
    if text.isdecimal():
        return int(text)
    for container in (*pod["spec"]["containers"], *(pod["spec"].get("initContainers") or ())):
        for port in container.get("ports") or ():
            if port.get("name") == text:
                return int(port["containerPort"])
    raise WindlassError(f'pod/{pod["metadata"]["name"]} has no port named "{text}"')


class Forwarder:
    """Forwards connections to one port, in tasks of `group`. Only the deletion of the target raises an error."""

    def __init__(self, client: Client, destination: Destination, remote: str, group: asyncio.TaskGroup) -> None:
        self._client = client
        self._destination = destination
        self._remote = remote
        self._group = group
        self._idle: list[asyncio.Future[socket.socket]] = []
        """Each belongs to a WebSocket that waits for its next connection."""

    def add(self, connection: socket.socket) -> None:
        """Forward a connection, and close it at its end."""
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if self._idle:
            self._idle.pop().set_result(connection)
        else:
            self._group.create_task(self._start(connection))

    async def _start(self, connection: socket.socket) -> None:
        with connection:
            try:
                await self._open(connection)
            except ApiError:
                try:
                    self._destination.choose_again()
                    await self._open(connection)
                except WindlassError as error:
                    if isinstance(error, NotFoundError) and error.details.name:
                        raise
                    report(error)

    async def _open(self, connection: socket.socket) -> None:
        """Open a WebSocket for a connection and for later ones. Raises ApiError only before any data is copied."""
        params = [("ports", str(self._destination.ports(self._remote)[1]))]
        path = self._destination.path
        async with open_channels(self._client, path, params, protocols=(SERIAL_FORWARD, V4)) as channels:
            deadline = asyncio.get_running_loop().time() + REUSE_SECONDS
            tunnel = Tunnel(channels)
            while await tunnel.copy(connection):
                following = await self._next_connection(deadline)
                if following is None:
                    return
                if not await tunnel.request_next():
                    self._group.create_task(self._start(following))
                    return
                connection = following

    async def _next_connection(self, deadline: float) -> socket.socket | None:
        loop = asyncio.get_running_loop()
        if loop.time() >= deadline:  # even a wait of no length could receive a connection
            return None
        following: asyncio.Future[socket.socket] = loop.create_future()
        self._idle.append(following)
        await asyncio.wait([following], timeout=deadline - loop.time())
        if following.done():
            return following.result()
        self._idle.remove(following)
        return None


class Tunnel:
    """A WebSocket to one port."""

    def __init__(self, channels: Channels) -> None:
        self._channels = channels
        self._announced: set[int] = set()

    async def copy(self, connection: socket.socket) -> bool:
        """Copy in both directions until the pod closes its side, and close the connection.

        Return whether the WebSocket may take another one.
        """
        with connection:
            async with asyncio.TaskGroup() as group:
                upload = group.create_task(self._upload(connection))
                is_reusable = await self._download(connection)
                upload.cancel()
            if self._channels.was_cut:
                _fail(connection, "the connection to the pod was lost")
        return is_reusable

    async def request_next(self) -> bool:
        """Return whether the agent accepts another connection."""
        if await self._channels.send(NEXT, b""):
            async for channel, _ in self._channels:
                return channel == NEXT
        return False

    async def _upload(self, connection: socket.socket) -> None:
        try:
            while data := await asyncio.get_running_loop().sock_recv(connection, CHUNK_BYTES):
                await self._channels.send(DATA, data)
        except ConnectionError:  # the local client has gone
            await self._channels.close()
        else:
            await self._channels.end(DATA)  # the client may still be waiting for the response

    async def _download(self, connection: socket.socket) -> bool:
        with suppress(ConnectionError):  # the local client has gone
            async for channel, data in self._channels:
                if channel == CLOSE:
                    return True
                if channel not in self._announced:
                    self._announced.add(channel)
                elif channel == DATA:
                    await asyncio.get_running_loop().sock_sendall(connection, data)
                elif channel == ERRORS:
                    _fail(connection, data.decode(errors="replace"))
        return False


def _fail(connection: socket.socket, reason: str) -> None:
    """Report an error, and reset the connection. Its client would take a regular close for the end of the data."""
    report(reason)
    with suppress(OSError):
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
