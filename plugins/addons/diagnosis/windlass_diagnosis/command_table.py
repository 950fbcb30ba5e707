"""The command as `windlass --help` lists it, and the route that it calls, without importing the plugin."""

from windlass import CommandRegistration

PATH = "/windlass.dev/diagnosis"
COMMANDS = [
    CommandRegistration(
        "why", "windlass_diagnosis.command:why", "Show why something does not work.", "applications", priority=1
    ),
]
