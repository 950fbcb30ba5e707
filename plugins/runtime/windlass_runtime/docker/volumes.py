"""What Docker does only for its own volumes.

It fills them from the image, and keeps them while a container has them.
"""

import asyncio
import os
import tempfile
from contextlib import suppress
from dataclasses import replace
from pathlib import Path, PurePath
from typing import Any

from windlass import RuntimeDriverError
from windlass.files import descriptor_of
from windlass.plugin.hostfs import trees
from windlass.plugin.hostfs.mounts import mount_points, mounted_kind
from windlass.plugin.hostfs.threads import in_own_thread
from windlass.plugin.interfaces.runtime import ContainerConfig, Mount
from windlass_runtime.docker.engine import NotFound
from windlass_runtime.docker.scratch import Scratch
from windlass_runtime.docker.sdk import SdkEngine
from windlass_runtime.linux.filling import UNFINISHED, fill, is_unfilled

COPY_PREFIX = "filling-"


async def fill_volumes(scratch: Scratch, config: ContainerConfig, state_dir: Path | None) -> None:
    """Create a scratch container that has the empty directories as volumes. Raises RuntimeDriverError."""
    wanted = [mount for mount in config.mounts if mount.fill_from_image]
    try:
        empty = [mount for mount in wanted if await asyncio.to_thread(is_unfilled, mount.host_path)]
        direct = []
        for mount in empty:
            needs_copy = await asyncio.to_thread(_needs_copy, mount.host_path)
            if needs_copy and state_dir is not None:
                await _fill_through_copy(scratch, config.image, mount, state_dir)
            else:
                direct.append(_as_volume(mount))
        if direct:
            async with scratch.container(config.image, direct):
                pass
    except (OSError, RuntimeDriverError) as error:
        message = f'cannot fill a volume from image "{config.image}": {error}'
        raise RuntimeDriverError(message, reason="CreateContainerError") from error


def _needs_copy(volume: str) -> bool:
    """Return whether a fill may fail halfway, or has. Docker would take the partial copy for the user's data."""
    return mounted_kind(volume) == "fuse.rclone" or os.path.lexists(f"{volume}/{UNFINISHED}")


async def _fill_through_copy(scratch: Scratch, image: str, mount: Mount, state_dir: Path) -> None:
    """Let Docker fill a local directory, and copy that into the volume."""
    copy = await asyncio.to_thread(_new_copy, state_dir)
    try:
        async with scratch.container(image, [_as_volume(replace(mount, host_path=f"{copy}/files"))]):
            pass
    except BaseException:
        await in_own_thread(trees.remove, copy)
        raise
    await in_own_thread(_move_in, copy, mount.host_path)


def _new_copy(state_dir: Path) -> str:
    """Create a private directory with the empty directory `files`, which gets the image's modes."""
    state_dir.mkdir(parents=True, exist_ok=True)
    copy = tempfile.mkdtemp(prefix=COPY_PREFIX, dir=state_dir)
    Path(copy, "files").mkdir()
    return copy


def _move_in(copy: str, volume: str) -> None:
    """Fill a volume and remove the copy. One thread does both, because a cancellation does not end it."""
    try:
        with descriptor_of(copy, os.O_PATH) as root, descriptor_of(volume, os.O_PATH) as target:
            fill(root, "/files", target)
    finally:
        trees.remove(copy)


def remove_copies(state_dir: Path) -> None:
    """Remove what an earlier agent was filling a volume from. Blocks. Raises OSError."""
    for copy in state_dir.glob(f"{COPY_PREFIX}*"):
        trees.remove(str(copy))


def _as_volume(mount: Mount) -> dict[str, Any]:
    """Return an anonymous volume that is a bind mount, so that its removal leaves the files."""
    driver = {"Name": "local", "Options": {"type": "none", "o": "bind", "device": mount.host_path}}
    return {"Type": "volume", "Target": mount.container_path, "VolumeOptions": {"DriverConfig": driver}}


async def mount_as_volumes(engine: SdkEngine, mounts: list[dict[str, Any]]) -> None:
    """Change, in place, each bind mount of a whole Docker volume into a mount of that volume.

    Raises RuntimeDriverError.

    Docker would otherwise count the volume as unused, and `docker volume prune` would delete its files.
    """
    roots = {point.path: point.root for point in await asyncio.to_thread(mount_points, containing="/_data ")}
    for mount in mounts if roots else ():
        root = roots.get(await asyncio.to_thread(os.path.realpath, mount["Source"]))
        name = PurePath(root).parent.name if root else ""
        # The agent's bind mount of a volume has no submounts, so their mode does not matter.
        if not name or mount["BindOptions"].keys() - {"ReadOnlyNonRecursive"}:
            continue
        with suppress(NotFound, OSError):
            volume = await engine.inspect_volume(name)
            if await asyncio.to_thread(Path(mount["Source"]).samefile, volume["Mountpoint"]):
                del mount["BindOptions"]
                mount.update(Type="volume", Source=name, VolumeOptions={"NoCopy": True})
