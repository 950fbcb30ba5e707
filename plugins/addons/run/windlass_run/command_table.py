"""The commands as `windlass --help` lists them, without importing the plugin."""

from windlass import CommandRegistration

COMMANDS = [
    CommandRegistration("run", "windlass_run.run_command:run", "Run a Python script on the cluster.", "applications"),
    CommandRegistration(
        "runs",
        "windlass_run.runs_command:runs",
        "List, attach to and cancel runs.",
        "applications",
        finishes=("fetch", "cancel"),
    ),
]
