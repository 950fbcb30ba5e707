"""Keeps this release from starting on a remote volume's cache that it cannot upload."""

from windlass.cli.local.datadir import DataDir
from windlass.errors import ConfigError
from windlass_storage.remote.rclone.mount_caches import describe_caches


def reject_mount_caches(data_dir: DataDir) -> None:
    """Raise ConfigError if a node of the data directory has such a cache."""
    for state_dir in sorted(data_dir.agent("").glob("*/volumes/windlass-remote")):
        problem = describe_caches(state_dir)
        if problem:
            raise ConfigError(f"nothing was changed: {problem}")
