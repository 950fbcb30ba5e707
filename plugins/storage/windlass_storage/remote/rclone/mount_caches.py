"""Finds the caches of `rclone mount` in a data directory. They can hold unsent files, which no spool can read."""

from pathlib import Path


def describe_caches(state_dir: Path, volume: str = "*") -> str:
    """Return an error that names the caches in the driver's directory, or ''. `volume` is a mount's directory name."""
    caches = ", ".join(map(str, sorted(state_dir.glob(f"rclone/{volume}/cache"))))
    if not caches:
        return ""
    return (
        f"files that were not uploaded may be in {caches}, from a mount of Windlass 0.5.0. With 0.6.0 running, stop "
        "all pods of each such volume on this machine, as `windlass drain` does, which uploads the files. If the "
        "volume no longer exists, move that directory elsewhere"
    )
