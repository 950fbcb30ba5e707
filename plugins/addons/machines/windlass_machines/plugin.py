"""The built-in plugin `windlass-machines`. Every process loads this module, so it imports no command."""

from collections.abc import Sequence

import windlass_kinds.objects  # noqa: F401 - on the core alone, fail now and not at the first use
from windlass import CommandRegistration, hookimpl
from windlass_machines.command_table import COMMANDS

windlass_hookspec_versions = (1,)


@hookimpl
def register_commands() -> Sequence[CommandRegistration]:
    """Register `machines` and `bundle`."""
    return COMMANDS
