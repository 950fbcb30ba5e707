"""What Docker does only for its own volumes.

It fills them from the image, and keeps them while a container has them.
"""

import asyncio
import os
from contextlib import suppress
from pathlib import Path, PurePath
from typing import Any

from windlass import RuntimeDriverError
from windlass.plugin.hostfs.mounts import mount_points
from windlass.plugin.interfaces.runtime import ContainerConfig, Mount
from windlass_runtime.docker.engine import NotFound
from windlass_runtime.docker.scratch import Scratch
from windlass_runtime.docker.sdk import SdkEngine
from windlass_runtime.linux.filling import is_unfilled


async def fill_volumes(scratch: Scratch, config: ContainerConfig) -> None:
    """Create a scratch container that has the empty directories as volumes. Raises RuntimeDriverError."""
    wanted = [mount for mount in config.mounts if mount.fill_from_image]
    try:
        if empty := [mount for mount in wanted if await asyncio.to_thread(is_unfilled, mount.host_path)]:
            async with scratch.container(config.image, [_as_volume(mount) for mount in empty]):
                pass
    except (OSError, RuntimeDriverError) as error:
        message = f'cannot fill a volume from image "{config.image}": {error}'
        raise RuntimeDriverError(message, reason="CreateContainerError") from error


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
