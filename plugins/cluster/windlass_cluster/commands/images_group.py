"""The group `windlass images`. A plugin's subcommand does not import the group's own."""

from pkgutil import resolve_name

import click

from windlass.cli.main import COMMANDS
from windlass.cli.own_commands import resolve

OWN_COMMANDS = {"import": "import_archive", "list": "list_images"}


class ExtensibleGroup(click.Group):
    """A group that also has the commands that plugins register as `GROUP NAME`."""

    def list_commands(self, ctx: click.Context) -> list[str]:
        """Return the names of all subcommands."""
        prefix = f"{self.name} "
        registered = ctx.meta[COMMANDS].enabled() if COMMANDS in ctx.meta else ()
        return sorted({*OWN_COMMANDS, *(name.removeprefix(prefix) for name in registered if name.startswith(prefix))})

    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:
        """Find a subcommand. The group's own come first."""
        if cmd_name not in OWN_COMMANDS and COMMANDS in ctx.meta:
            found = ctx.meta[COMMANDS].get(f"{self.name} {cmd_name}")
            if found:
                return resolve(found)
        for function in OWN_COMMANDS.values():
            self.add_command(resolve_name(f"{__package__}.images:{function}"))
        return self.commands.get(cmd_name)


@click.group(cls=ExtensibleGroup)
def images() -> None:
    """Build, push, import and list images."""
