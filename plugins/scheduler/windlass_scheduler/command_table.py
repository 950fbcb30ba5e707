"""The commands as `windlass --help` lists them, without importing the plugin."""

from windlass import CommandRegistration

COMMANDS = [
    CommandRegistration(
        "explain",
        "windlass_scheduler.framework.explain.command:explain",
        "Explain scheduling decisions.",
        "applications",
    ),
    CommandRegistration(
        "replay",
        "windlass_replay.command:replay",
        "Compare scheduling policies on a trace.",
        "applications",
    ),
]
