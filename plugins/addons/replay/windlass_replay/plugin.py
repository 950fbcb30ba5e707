"""Registers the command `replay`."""

from collections.abc import Sequence

from windlass import CommandRegistration, hookimpl
from windlass_replay.command_table import COMMANDS

SCHEDULER = "windlass-scheduler-framework"

windlass_hookspec_versions = (1,)
windlass_requires = (SCHEDULER,)


@hookimpl
def register_commands() -> Sequence[CommandRegistration]:
    """Register the command."""
    return COMMANDS
