"""`windlass port-forward`."""

import asyncio
import os
import socket
import struct
from collections.abc import Sequence
from contextlib import ExitStack, suppress
from typing import NamedTuple

import click

from windlass import ApiError, NotFoundError, Obj, WindlassError
from windlass.apis.resources import PODS, SERVICES
from windlass.cli.toolkit.command import report
from windlass.cli.toolkit.targets import parse_target
from windlass.client import Client
from windlass.client.channels import Channels, check_channels, open_channels
from windlass.client.messages import path_of
from windlass.commands import Scope, Target, scoped_command
from windlass_cli.toolkit.completion import complete_pod_owners
from windlass_cli.toolkit.pods import running_pod

# The channels of a connection. The first message of each is the port's number.
DATA = 0
ERRORS = 1

CHUNK_BYTES = 32 * 1024
LOOPBACK = ("127.0.0.1", "::1")


class Port(NamedTuple):
    """A `[LOCAL:]REMOTE` argument. `local` is None if it equals the remote port, and 0 for any free port."""

    local: int | None
    remote: str


def _parse_ports(_ctx: click.Context, _param: click.Parameter, arguments: Sequence[str]) -> list[Port]:
    ports = []
    for argument in arguments:
        local, colon, remote = argument.rpartition(":")
        is_name = remote[:1].isalpha()
        if not _is_port(local or "0", least=0) or not (is_name or _is_port(remote, least=1)):
            raise click.BadParameter(f'"{argument}" is not [LOCAL:]REMOTE with ports from 1 to 65535')
        ports.append(Port(int(local or 0) if colon else None, remote))
    return ports


def _is_port(text: str, least: int) -> bool:
    return text.isdecimal() and least <= int(text) <= 65535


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


@scoped_command("port-forward")
@click.argument("name", metavar="POD | KIND/NAME", shell_complete=complete_pod_owners)
@click.argument("ports", nargs=-1, required=True, metavar="[LOCAL:]REMOTE...", callback=_parse_ports)
@click.option("--address", default="localhost", show_default=True, help="Comma-separated IP addresses to listen on.")
def port_forward(scope: Scope, name: str, ports: Sequence[Port], address: str) -> None:
    """Forward local TCP ports to a pod, or to one pod of a Service or workload.

    `8080:80` forwards local port 8080 to port 80, and `:80` chooses a free local port. REMOTE may be a port's name.
    """
    destination = Destination(scope, parse_target(scope.kinds, name))
    pod_ports = ",".join(str(destination.ports(remote)[1]) for _, remote in ports)
    scope.connection.run_without_loop(lambda client: check_channels(client, destination.path, {"ports": pod_ports}))
    with ExitStack() as stack:
        listeners: dict[socket.socket, str] = {}
        for local, remote in ports:
            own, of_pod = destination.ports(remote)
            for listener in _listen(address, own if local is None else local):
                listeners[stack.enter_context(listener)] = remote
                click.echo(f"Forwarding from {_endpoint(*listener.getsockname()[:2])} -> {of_pod}")
        scope.run_light(lambda client: _serve(client, listeners, destination))


def _listen(addresses: str, port: int) -> list[socket.socket]:
    listeners = []
    for address in addresses.split(","):
        for host in LOOPBACK if address == "localhost" else (address,):
            try:
                listener = socket.create_server((host, port), family=socket.AF_INET6 if ":" in host else socket.AF_INET)
            except OSError as error:
                if (address, host) == ("localhost", "::1"):  # the machine may have no IPv6
                    continue
                reason = os.strerror(error.errno) if error.errno and error.errno > 0 else "not an IP address"
                raise WindlassError(
                    f"cannot listen on {_endpoint(host, port)}: {reason}; LOCAL:REMOTE chooses another local port"
                ) from error
            listener.setblocking(False)
            listeners.append(listener)
            port = listener.getsockname()[1]
    return listeners


def _endpoint(host: str, port: int) -> str:
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"


async def _serve(client: Client, listeners: dict[socket.socket, str], destination: Destination) -> None:
    async def accept(listener: socket.socket, remote: str) -> None:
        while True:
            connection, _ = await asyncio.get_running_loop().sock_accept(listener)
            click.echo(f"Handling connection for {listener.getsockname()[1]}")
            group.create_task(_handle(client, connection, destination, remote))

    async with asyncio.TaskGroup() as group:
        for listener, remote in listeners.items():
            group.create_task(accept(listener, remote))


async def _handle(client: Client, connection: socket.socket, destination: Destination, remote: str) -> None:
    """Forward one connection. Only the deletion of the target ends the command."""
    with connection:
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        try:
            await _forward(client, connection, destination, remote)
        except ApiError:
            try:
                destination.choose_again()
                await _forward(client, connection, destination, remote)
            except WindlassError as error:
                if isinstance(error, NotFoundError) and error.details.name:
                    raise
                report(error)


async def _forward(client: Client, connection: socket.socket, destination: Destination, remote: str) -> None:
    """Copy in both directions until the pod closes its side. Raises ApiError only before any data is copied."""
    params = [("ports", str(destination.ports(remote)[1]))]
    async with open_channels(client, destination.path, params) as channels, asyncio.TaskGroup() as group:
        upload = group.create_task(_upload(connection, channels))
        await _download(channels, connection)
        upload.cancel()
    if channels.was_cut:
        report("the connection to the pod was lost")
        with suppress(OSError):  # reset it, because the local client would take a regular close for the end of the data
            connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))


async def _upload(connection: socket.socket, channels: Channels) -> None:
    try:
        while data := await asyncio.get_running_loop().sock_recv(connection, CHUNK_BYTES):
            await channels.send(DATA, data)
    except ConnectionError:  # the local client has gone
        await channels.close()
    else:
        await channels.end(DATA)  # the client may still be waiting for the response


async def _download(channels: Channels, connection: socket.socket) -> None:
    announced = set()
    with suppress(ConnectionError):  # the local client has gone
        async for channel, data in channels:
            if channel not in announced:
                announced.add(channel)
            elif channel == DATA:
                await asyncio.get_running_loop().sock_sendall(connection, data)
            elif channel == ERRORS:
                report(data.decode(errors="replace"))
