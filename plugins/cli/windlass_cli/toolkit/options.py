"""Options and groups as kubectl's commands for workloads have them."""

import math
from collections.abc import Mapping
from typing import Any

import click

from windlass.cli.kubectl.spelling import split_leading_options
from windlass.commands import Seconds
from windlass_cli.toolkit.completion import complete_containers

container_option = click.option(
    "-c", "--container", default="", shell_complete=complete_containers, help="Container.  [default: the first]"
)


class Timeout(Seconds):
    """A duration. As in kubectl, 0 means no limit."""

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> float:
        """Return the number of seconds."""
        return math.inf if value in ("0", "0s") else super().convert(value, param, ctx)


class AppGroup(click.Group):
    """A group that accepts `-n` and the like before its subcommand, and other names for its subcommands."""

    def __init__(self, *arguments: Any, aliases: Mapping[str, str] | None = None, **options: Any) -> None:
        super().__init__(*arguments, **options)
        self._aliases = aliases or {}

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        """Move the leading options behind the subcommand."""
        leading, rest = split_leading_options(args)
        return super().parse_args(ctx, [rest[0], *leading, *rest[1:]] if rest else [])

    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:
        """Find a subcommand by any of its names."""
        return super().get_command(ctx, self._aliases.get(cmd_name, cmd_name))
