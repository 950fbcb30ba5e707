"""`windlass port-forward`."""

import asyncio
import os
import socket
from collections.abc import Sequence
from contextlib import ExitStack
from typing import NamedTuple

import click

from windlass import WindlassError
from windlass.cli.toolkit.targets import parse_target
from windlass.client import Client
from windlass.client.channels import check_channels
from windlass.commands import Scope, scoped_command
from windlass_cli.toolkit.completion import complete_pod_owners
from windlass_cli.toolkit.forwarding import Destination, Forwarder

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
    async def accept(listener: socket.socket, forwarder: Forwarder) -> None:
        while True:
            connection, _ = await asyncio.get_running_loop().sock_accept(listener)
            click.echo(f"Handling connection for {listener.getsockname()[1]}")
            forwarder.add(connection)

    async with asyncio.TaskGroup() as group:
        for listener, remote in listeners.items():
            group.create_task(accept(listener, Forwarder(client, destination, remote, group)))
