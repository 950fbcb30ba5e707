"""The command of this plugin. `windlass --help` imports this module and no command."""

from windlass import CommandRegistration

COMMANDS = [
    CommandRegistration(
        "volumes",
        "windlass_backups.commands.group:volumes",
        "Back up, restore and move volumes.",
        "applications",
        finishes=("backup", "restore", "restore-cluster", "move", "discard", "repository", "take-over"),
    )
]
