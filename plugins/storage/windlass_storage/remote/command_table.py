"""The commands as `windlass --help` lists them, without importing the plugin."""

from windlass import CommandRegistration

COMMANDS = [
    CommandRegistration(
        "storage",
        "windlass_storage.remote.cli:storage",
        "Keep volumes on NFS, a shared directory or S3.",
        "cluster",
        finishes=("add", "remove"),
    )
]
