"""The built-in plugin `windlass-run`. Every process loads this module, so it imports the others when they are used."""

from collections.abc import Sequence

import windlass_kinds.objects  # noqa: F401 - on the core alone, fail now and not at the first use
from windlass import CommandRegistration, hookimpl
from windlass_run.command_table import COMMANDS

windlass_hookspec_versions = (1,)


@hookimpl
def register_commands() -> Sequence[CommandRegistration]:
    """Register the commands."""
    return COMMANDS
