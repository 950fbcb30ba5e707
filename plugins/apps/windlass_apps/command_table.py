"""The commands for applications, in the order of `windlass --help`, which imports this module and no command."""

from windlass import CommandRegistration

COMMANDS: list[CommandRegistration] = [
    CommandRegistration("why", "windlass_apps.commands.why:why", "Show why something does not work.", "applications"),
]
