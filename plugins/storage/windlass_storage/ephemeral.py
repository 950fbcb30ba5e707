"""Shared parts of the drivers of ephemeral volumes, which are created and deleted with their pod."""

import stat
from collections.abc import Sequence
from pathlib import Path

from windlass.plugin.hostfs import mounts, trees
from windlass.plugin.hostfs.threads import in_own_thread
from windlass.plugin.interfaces.volume import VolumeUsage
from windlass_storage.binding import MODE, UnstagedDriver, directory_usage, driver_errors


class EphemeralDriver(UnstagedDriver):
    """The base of drivers whose volumes have the lifetime of their pod."""

    sources: Sequence[str] = ()

    async def node_unpublish_volume(self, target: str) -> None:
        """Unmount and remove the directory."""
        with driver_errors(reason="FailedUnMount"):
            await in_own_thread(trees.remove, target)

    async def node_get_volume_stats(self, path: str) -> VolumeUsage:
        """Measure the directory's files."""
        return await directory_usage(path)


def make_directory(target: str, *, in_memory: bool = False, size_bytes: int = 0) -> bool:
    """Create a volume's directory, as a tmpfs if requested and possible. Return whether it is new. Raises OSError."""
    path = Path(target)
    new = not path.exists()
    path.mkdir(exist_ok=True, mode=0o700)
    if in_memory and mounts.can_mount() and not path.is_mount():
        mounts.mount_tmpfs(target, size_bytes=size_bytes)
        new = True
    if new:
        path.chmod(MODE | stat.S_ISVTX if in_memory else MODE)
    return new
