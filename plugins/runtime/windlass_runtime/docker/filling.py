"""Fills empty volumes from the image. Docker does that only for its own volumes, when it creates a container."""

import asyncio
from typing import Any

from windlass import RuntimeDriverError
from windlass.plugin.interfaces.runtime import ContainerConfig, Mount
from windlass_runtime.docker.scratch import Scratch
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
