"""The commands as `windlass --help` lists them, without importing the plugin."""

from windlass import CommandRegistration

COMMANDS = [
    CommandRegistration(
        "machines",
        "windlass_machines.adding.command:machines",
        "Add machines to the cluster over SSH.",
        "cluster",
        needs_linux=True,
        finishes=True,
    ),
    CommandRegistration(
        "bundle",
        "windlass_machines.bundling.command:bundle",
        "Write one file that installs or upgrades a site without internet.",
        "cluster",
        finishes=True,
    ),
]
