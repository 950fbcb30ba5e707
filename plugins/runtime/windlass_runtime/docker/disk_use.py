"""Measures what a container takes of the disk now, also after its exit."""

import asyncio
import os
from collections.abc import Mapping
from typing import Any

from windlass.plugin.hostfs.threads import in_own_thread
from windlass_hostlib.disk_use import DiskUse
from windlass_runtime.docker.engine import DockerEngine
from windlass_runtime.docker.upper_directories import declared_volumes_of, reported_upper
from windlass_runtime.usage import log_bytes, tree_use


async def disk_use(engine: DockerEngine, attrs: Mapping[str, Any], image_directory: str) -> list[DiskUse]:
    """Return the use of a container's layer and log. Raises RuntimeDriverError."""
    log_path = str(attrs.get("LogPath") or "")
    logs = DiskUse(log_path, max(0, await asyncio.to_thread(log_bytes, log_path)))
    upper = reported_upper(attrs)
    if upper and os.access(upper, os.R_OK):
        return [await in_own_thread(tree_use, upper), logs]
    sized = await engine.request("GET", f"/containers/{attrs['Id']}/json", params={"size": "1"})
    return [DiskUse(image_directory, int(sized.get("SizeRw") or 0)), logs]


async def declared_volumes_use(attrs: Mapping[str, Any]) -> list[DiskUse]:
    """Return the use of the image's `VOLUME`s."""
    return [await in_own_thread(tree_use, str(directory)) for directory in declared_volumes_of(attrs).values()]
