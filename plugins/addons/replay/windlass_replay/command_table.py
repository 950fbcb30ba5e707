"""The command as `windlass --help` lists it, without importing the plugin."""

from windlass import CommandRegistration

COMMANDS = [
    CommandRegistration(
        "replay", "windlass_replay.command:replay", "Compare scheduling policies on a trace.", "applications"
    ),
]
