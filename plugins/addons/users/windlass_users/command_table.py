"""The commands as `windlass --help` lists them, without importing the plugin."""

from windlass import CommandRegistration

COMMANDS = [
    CommandRegistration(
        "users", "windlass_users.commands:users", "Add, list and remove users.", "cluster", finishes=("add", "remove")
    )
]
