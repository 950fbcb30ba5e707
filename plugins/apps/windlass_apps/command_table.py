"""The commands for applications, in the order of `windlass --help`, which imports this module and no command."""

from windlass import CommandRegistration

COMMANDS: list[CommandRegistration] = []
