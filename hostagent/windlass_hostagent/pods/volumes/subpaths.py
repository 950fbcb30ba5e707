"""Mounts each `subPath` separately, safely against any process that can write to the volume.

The kernel resolves the subPath beneath the volume. The resulting descriptor is bind-mounted to a mount point that only
the agent writes to, and the runtime mounts that. A container that swaps directories and symlinks meanwhile can change
which part of its own volume is mounted, but cannot reach outside of it.
"""

import os
import stat
from pathlib import Path

from windlass import VolumeDriverError
from windlass.plugin.hostfs import beneath, mounts


def bind_subpath(volume: str, subpath: str, target: Path) -> None:
    """Mount a subPath at `target`. A missing one is created as a directory. Blocks; safe to repeat.

    Raises VolumeDriverError if the subPath leads out of the volume, and OSError.
    """
    try:
        try:
            _bind(volume, subpath, target)
        except FileNotFoundError:
            beneath.make_directories(volume, subpath)
            _bind(volume, subpath, target)
    except beneath.OutsideError as error:
        raise VolumeDriverError(f"subPath {subpath!r} is outside of its volume") from error


def _bind(volume: str, subpath: str, target: Path) -> None:
    with beneath.opened(volume, subpath) as descriptor:
        found = os.fstat(descriptor)
        if _is_mounted(found, target):
            return
        mounts.unmount_all(str(target))
        target.parent.mkdir(parents=True, exist_ok=True, mode=0o750)
        _create_mount_point(target, directory=stat.S_ISDIR(found.st_mode))
        mounts.bind(f"/proc/self/fd/{descriptor}", str(target))


def _is_mounted(wanted: os.stat_result, target: Path) -> bool:
    """Return whether the same file or directory is already mounted at the target."""
    try:
        mounted = target.stat(follow_symlinks=False)
    except FileNotFoundError:
        return False
    return (mounted.st_dev, mounted.st_ino) == (wanted.st_dev, wanted.st_ino) and bool(mounts.mounted_kind(str(target)))


def _create_mount_point(target: Path, *, directory: bool) -> None:
    if target.exists() and target.is_dir() != directory:
        if target.is_dir():
            target.rmdir()
        else:
            target.unlink()
    if directory:
        target.mkdir(exist_ok=True, mode=0o750)
    else:
        target.touch(mode=0o640)
