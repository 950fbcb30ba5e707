"""The paths of a machine that store no data."""

from pathlib import PurePosixPath

SYSTEM_PATHS = ("/dev", "/proc", "/sys", "/run", "/var/run", "/lib/modules", "/etc/localtime", "/etc/timezone")


def is_system_path(path: str) -> bool:
    """Return whether a host path means the same on every node."""
    return any(map(PurePosixPath(path).is_relative_to, SYSTEM_PATHS))
