"""Options and groups as kubectl's commands for workloads have them."""

import math
import shlex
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

    def __init__(
        self, *arguments: Any, aliases: Mapping[str, str] | None = None, usual: str = "", **options: Any
    ) -> None:
        super().__init__(*arguments, **options)
        self._aliases = aliases or {}
        self._usual = usual

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        """Move the leading options behind the subcommand."""
        leading, rest = split_leading_options(args)
        return super().parse_args(ctx, [rest[0], *leading, *rest[1:]] if rest else [])

    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:
        """Find a subcommand by any of its names."""
        return super().get_command(ctx, self._aliases.get(cmd_name, cmd_name))

    def resolve_command(
        self, ctx: click.Context, args: list[str]
    ) -> tuple[str | None, click.Command | None, list[str]]:
        """Find the subcommand.

        A word that is none is often a name, before which the user has left the subcommand out.
        """
        if ctx.resilient_parsing or args[0].startswith("-") or self.get_command(ctx, args[0]):
            return super().resolve_command(ctx, args)
        names = ", ".join(self.list_commands(ctx))
        from difflib import get_close_matches  # noqa: PLC0415 - only an error needs it

        if self._usual and not get_close_matches(args[0], self.list_commands(ctx), cutoff=0.8):
            ctx.fail(
                f"The type is missing. Run `windlass {self._usual} {shlex.quote(args[0])} ...`. The types are {names}."
            )
        raise click.UsageError(f"No such command {args[0]!r}. After `{self.name}` comes one of: {names}.", ctx)
