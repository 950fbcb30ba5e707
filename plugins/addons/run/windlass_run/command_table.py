"""The commands as `windlass --help` lists them, without importing the plugin."""

from windlass import CommandRegistration

COMMANDS: list[CommandRegistration] = []
