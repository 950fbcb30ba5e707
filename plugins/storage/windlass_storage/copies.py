"""Copies directories for snapshots and clones.

`cp` reads one file after another, so a database that runs meanwhile would get files of different moments. A volume that
is in use is therefore copied as for a backup, with a short pause of its writers at the end.
"""

import asyncio
import shutil
from functools import partial
from pathlib import Path

from windlass import Obj, VolumeDriverError, WindlassError
from windlass.plugin.hostfs import trees
from windlass.plugin.hostfs.threads import in_own_thread
from windlass_hostlib.copying.mirror import consistent_mirror
from windlass_hostlib.volume_users import VolumeUsers
from windlass_storage.commands import run_blocking


def copy_tree(source: str, target: str) -> None:
    """Copy a directory with owners, modes, links and holes, using reflinks if possible. Blocks. Raises OSError."""
    run_blocking(f"copy of {source}", "/usr/bin/cp", "-a", "--reflink=auto", "--sparse=always", "--", source, target)


async def copy_volume(users: VolumeUsers, persistent_volume: Obj, source: str, unfinished: Path) -> Path:
    """Copy `source` as it is at one moment, and return the copy, which is at or below the new directory `unfinished`.

    The caller removes `unfinished`, also after a failure. Raises VolumeDriverError and OSError.
    """
    try:
        if await _copy_if_idle(users, persistent_volume, source, unfinished):
            return unfinished
        await in_own_thread(trees.remove, str(unfinished))
        return await _copy_with_pause(users, persistent_volume, source, unfinished)
    except WindlassError as error:
        text = f"{error}. To copy it without a pause, stop the pods that use it"
        raise VolumeDriverError(text, reason="Aborted") from error


async def _copy_if_idle(users: VolumeUsers, persistent_volume: Obj, source: str, target: Path) -> bool:
    """Return whether the volume is copied, and no pod has used it meanwhile."""
    with users.watch_starts(persistent_volume) as started:
        if await users.needs_pause(persistent_volume):
            return False
        await in_own_thread(copy_tree, source, str(target))
        return not started.is_set()


async def _copy_with_pause(users: VolumeUsers, persistent_volume: Obj, source: str, directory: Path) -> Path:
    mirror = directory / "mirror"
    copy = directory / "copy"
    disk = await asyncio.to_thread(shutil.disk_usage, directory.parent)
    async with consistent_mirror(source, mirror, partial(users.pause, persistent_volume), disk.free):
        await asyncio.to_thread(mirror.rename, copy)  # the mirror is removed after the block
    return copy
