"""Registration of the cluster manager's commands."""

from collections.abc import Sequence
from typing import TYPE_CHECKING

from windlass import hookimpl

if TYPE_CHECKING:
    import click

windlass_hookspec_versions = (1,)
COMMANDS = {
    "up": "up:up",
    "down": "down:down",
    "restart": "restart:restart",
    "service": "service:service",
    "config": "config:config",
    "host": "host:host",
    "token": "token:token",
    "join": "join:join",
    "status": "status:status",
    "doctor": "doctor:doctor",
    "hello": "hello:hello",
    "backup": "backup:backup",
    "restore": "backup:restore",
    "reset-identity": "backup:reset_identity",
    "images": "images:images",
}
"""Each command's module in `commands` and its function, in the order of `windlass --help`."""


@hookimpl
def register_commands() -> "Sequence[click.Command]":
    """Register the commands without importing them, because the host agent and the API server call this hook too."""
    from windlass.cli.lazy import LazyCommand  # noqa: PLC0415 - imports click

    return [LazyCommand(name, f"windlass_cluster.commands.{target}") for name, target in COMMANDS.items()]
