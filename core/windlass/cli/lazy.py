"""Commands that are imported on first use, so that `windlass version` does not import the API server."""

from pkgutil import resolve_name

import click


class LazyCommand(click.Command):
    """A placeholder for the command at `target`, which is written as `module:name`."""

    def __init__(self, name: str, target: str) -> None:
        super().__init__(name)
        self.target = target


def resolve(command: click.Command) -> click.Command:
    """Import the command that a placeholder names. Any other command is returned as it is."""
    found: click.Command = resolve_name(command.target) if isinstance(command, LazyCommand) else command
    return found
