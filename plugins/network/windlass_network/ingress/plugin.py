"""Registration of `windlass ingress`."""

import asyncio
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

import click

from windlass import CommandRegistration, DriverRegistration, hookimpl
from windlass.logs import configure_logging
from windlass.plugin.interfaces.prerequisites import Finding, Level, Prerequisites
from windlass_hostlib.hostnet.tools import find_tool
from windlass_network.command_table import COMMANDS
from windlass_network.ingress.packages import nginx_hint

windlass_hookspec_versions = (1,)
PORT = click.IntRange(1, 65535)
FILE = click.Path(path_type=Path, dir_okay=False)
DIRECTORY = click.Path(path_type=Path, file_okay=False)


@click.command("ingress")
@click.option("--kubeconfig", type=FILE, required=True, help="Kubeconfig for the API server.")
@click.option("--data-dir", type=DIRECTORY, required=True, help="Directory for nginx's files.")
@click.option("--address", default="", help="IP address to listen on. Defaults to all IPv4 addresses.")
@click.option("--ipv6", is_flag=True, help="Without --address, also listen on all IPv6 addresses.")
@click.option("--http-port", default=80, show_default=True, type=PORT, help="Port for HTTP.")
@click.option("--https-port", default=443, show_default=True, type=PORT, help="Port for HTTPS.")
@click.option("--publish-address", default="", help="Address to publish in Ingress status. Defaults to --address.")
@click.option("--ingress-class", default="nginx", show_default=True, help="IngressClass to create if it is missing.")
@click.option("--nginx", default="nginx", show_default=True, help="Name or path of the nginx executable.")
@click.option("--as", "as_user", default="", help="User to impersonate in requests to the API server.")
@click.option("--open-firewall", is_flag=True, help="Accept connections to both ports in iptables and firewalld.")
@click.option("--keep-proxy", is_flag=True, help="Leave nginx running at exit. The next controller adopts it.")
@click.option("--cleanup", is_flag=True, help="Stop the nginx that --keep-proxy has left running, and exit.")
@click.option(
    "--log-level", default="info", show_default=True, type=click.Choice(["debug", "info", "warning", "error"])
)
def ingress(log_level: str, *, cleanup: bool, **options: Any) -> None:
    """Run the ingress controller, which starts and configures nginx."""
    from windlass_network.ingress.main import IngressOptions, clean_up, serve  # noqa: PLC0415 - a slow import

    configure_logging(log_level)
    asyncio.run((clean_up if cleanup else serve)(IngressOptions(**options)))


def _check_nginx() -> Iterator[Finding]:
    if path := find_tool("nginx"):
        yield Finding(Level.OK, "nginx", path)
        return
    fix = f"{nginx_hint()}, and keep port 80 free with `systemctl disable --now nginx`. Or pass --no-ingress"
    yield Finding(Level.FAILED, "nginx", "--ingress needs nginx, which is not installed", fix)


@hookimpl
def register_prerequisites() -> Sequence[DriverRegistration]:
    """Register the check for `windlass up --ingress`."""
    return [DriverRegistration("commands/ingress", lambda _context: Prerequisites(_check_nginx))]


@hookimpl
def register_commands() -> Sequence[CommandRegistration]:
    """Register the command."""
    return COMMANDS
