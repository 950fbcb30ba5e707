"""The options that commands share, and the validation of their values."""

import functools
import ipaddress
import re
from collections.abc import Callable
from datetime import timedelta
from pathlib import Path
from typing import Any

import click

from windlass.apimachinery import durations
from windlass.apimachinery.names import validate_dns1123_subdomain, validate_ip_address
from windlass.cli.connection import connect, kubeconfig_options
from windlass.cli.local.datadir import DataDir
from windlass.cli.local.preflight import MAX_NODE_NAME, default_node_name
from windlass.cli.options import data_dir_option


class Duration(click.ParamType):  # type: ignore[type-arg]  # generic in newer versions only
    """A duration such as 24h or 1h30m. 0 means unlimited."""

    name = "duration"

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> timedelta:
        """Return the duration."""
        if isinstance(value, timedelta):
            return value
        try:
            duration = timedelta(seconds=durations.parse(value))
        except ValueError, OverflowError:
            duration = None
        if duration is None or duration < timedelta(0):
            self.fail(f"{value!r}: expected a duration such as 24h or 1h30m, or 0 for no expiry", param, ctx)
        return duration


def connection_options(command: Callable[..., None]) -> Callable[..., None]:
    """Add `--kubeconfig`, `--context` and `--data-dir`, and pass the result to the command as `connection`."""

    @kubeconfig_options
    @data_dir_option
    @functools.wraps(command)
    def connected(kubeconfig: Path | None, context: str, data_dir: DataDir, **arguments: Any) -> None:
        command(connection=connect(data_dir, kubeconfig, context), **arguments)

    return connected


def check_node_name(_ctx: click.Context, _param: click.Parameter, value: str) -> str:
    """Reject a value of --node-name that the API server would reject."""
    if len(value) > MAX_NODE_NAME or validate_dns1123_subdomain(value):
        raise click.BadParameter(
            f"{value!r} is not a valid Node name: use at most {MAX_NODE_NAME} lower-case letters, digits, '-' and '.'"
        )
    return value


def check_ipv4_address(_ctx: click.Context, _param: click.Parameter, value: str | None) -> str | None:
    """Reject a value of --api-address that is not an IPv4 address."""
    try:
        return None if value is None else str(ipaddress.IPv4Address(value))
    except ValueError:
        raise click.BadParameter(f"{value!r}: expected an IPv4 address, without a prefix length or a port") from None


def check_cidrs(_ctx: click.Context, _param: click.Parameter, values: tuple[str, ...]) -> tuple[str, ...]:
    """Reject values that are not address ranges. An empty one is ignored."""
    for value in filter(None, values):
        try:
            ipaddress.ip_network(value, strict=False)
        except ValueError:
            raise click.BadParameter(
                f"{value!r}: expected a range such as 10.96.0.0/12; repeat the option for a second one"
            ) from None
    return values


def check_ports(_ctx: click.Context, _param: click.Parameter, value: str) -> str:
    """Reject a value of --ingress that is not a pair of different ports."""
    found = re.fullmatch(r"(\d{1,5}):(\d{1,5})", value)
    ports = set(map(int, found.groups())) if found else set()
    if value and not (len(ports) == 2 and all(0 < port < 65536 for port in ports)):
        raise click.BadParameter("expected the HTTP and HTTPS ports, such as 80:443")
    return value


def check_names(_ctx: click.Context, _param: click.Parameter, values: tuple[str, ...]) -> tuple[str, ...]:
    """Accept DNS names, with or without a wildcard, and IP addresses."""
    for value in values:
        if validate_ip_address(value) and validate_dns1123_subdomain(value.lower().removeprefix("*.")):
            raise click.BadParameter(f"{value!r}: expected a DNS name or an IP address, without a scheme or a port")
    return tuple(value.lower() for value in values)


node_name_option = click.option(
    "--node-name", default=default_node_name, callback=check_node_name, help="Name of the Node.  [default: host name]"
)
runtime_option = click.option(
    "--runtime",
    default="auto",
    show_default=True,
    help="auto, or the name of an installed runtime. `windlass plugins list` shows them.",
)
