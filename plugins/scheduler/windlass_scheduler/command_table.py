"""The command as `windlass --help` lists it, without importing the plugin."""

from windlass import CommandRegistration

COMMANDS = [
    CommandRegistration(
        "explain",
        "windlass_scheduler.framework.explain.command:explain",
        "Explain scheduling decisions.",
        "applications",
    ),
]
