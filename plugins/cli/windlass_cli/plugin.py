"""Registers the application commands."""

from collections.abc import Sequence

from windlass import CommandRegistration, hookimpl
from windlass_cli.command_table import COMMANDS

windlass_hookspec_versions = (1,)


@hookimpl
def register_commands() -> Sequence[CommandRegistration]:
    """Register the commands without importing them, because the servers load this plugin too."""
    return COMMANDS
