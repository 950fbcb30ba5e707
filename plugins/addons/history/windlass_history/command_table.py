"""The commands as `windlass --help` lists them, without importing the plugin."""

from windlass import CommandRegistration

COMMANDS = [
    CommandRegistration(
        "history",
        "windlass_history.commands:history",
        "List pods, also deleted ones, with their usage.",
        "applications",
    ),
    CommandRegistration(
        "usage", "windlass_history.commands:usage", "Sum usage by user, Queue or namespace.", "applications"
    ),
    CommandRegistration(
        "erase-history",
        "windlass_history.commands:erase_history",
        "Erase the records and logs of deleted pods.",
        "cluster",
        finishes=True,
    ),
]
