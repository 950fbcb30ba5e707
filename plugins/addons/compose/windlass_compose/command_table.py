"""The command that this plugin adds to `windlass`."""

from windlass import CommandRegistration

COMMANDS = [
    CommandRegistration(
        "compose",
        "windlass_compose.commands.group:compose",
        "Run Docker Compose projects with Compose's commands: up, down, ps, logs and more.",
        "applications",
    )
]
