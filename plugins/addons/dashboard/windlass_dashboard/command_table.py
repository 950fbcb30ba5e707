"""The command as `windlass --help` lists it, without importing the plugin."""

from windlass import CommandRegistration

COMMANDS = [
    CommandRegistration("dashboard", "windlass_dashboard.command:dashboard", "Open the web dashboard.", "applications"),
]
