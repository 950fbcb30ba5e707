"""emptyDir: a folder on the node's disk, or in its memory."""

import asyncio
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from windlass import Obj, VolumeDriverError
from windlass.objects import int_value
from windlass.plugin.hostfs import mounts
from windlass.plugin.hostfs.privileges import Ability, lacking, remedy
from windlass.plugin.interfaces.volume import Published, PublishRequest, VolumeAccess, VolumeUsage
from windlass_storage.binding import driver_errors, file_system_usage
from windlass_storage.ephemeral import EphemeralDriver, make_directory


class EmptyDirDriver(EphemeralDriver):
    """Publishing again keeps the existing files and their modes, so they survive a container's restart."""

    sources = ("emptyDir",)

    async def node_publish_volume(self, request: PublishRequest, access: VolumeAccess) -> Published:
        """Create the directory. A tmpfs is limited by sizeLimit, the pod's memory limit and the node's memory."""
        source = request.volume.get("emptyDir") or {}
        medium = source.get("medium") or ""
        if medium not in ("", "Memory"):
            raise VolumeDriverError(f"emptyDir: medium {medium!r} is not supported on this node")
        limit = int_value(str(source["sizeLimit"])) if source.get("sizeLimit") else 0
        in_memory = medium == "Memory"
        if in_memory and not mounts.can_mount():
            raise VolumeDriverError(
                f"emptyDir: cannot mount medium Memory without {lacking(Ability.MOUNT)}: {remedy()}"
            )
        size = memory_size(request.pod, limit, access.memory_bytes) if in_memory else 0
        with driver_errors():
            await asyncio.to_thread(
                make_directory, request.target, in_memory=in_memory, size_bytes=size, group=request.fs_group
            )
        return Published(request.target, size_limit_bytes=limit)

    async def node_get_volume_stats(self, path: str) -> VolumeUsage:
        """Measure the directory's files, or query the file system if it is a tmpfs."""
        if not await asyncio.to_thread(Path(path).is_mount):
            return await super().node_get_volume_stats(path)
        return file_system_usage(path)


def memory_size(pod: Obj, limit: int, node_bytes: int) -> int:
    """Return a tmpfs volume's size limit in bytes, or 0 for the kernel's default. Pure."""
    bounds = [bound for bound in (limit, pod_memory_limit(pod), node_bytes) if bound]
    return min(bounds, default=0)


def pod_memory_limit(pod: Obj) -> int:
    """Return the pod's own memory limit, or else its containers' total, or 0 if any of them has none. Pure."""
    spec = pod["spec"]
    if shared := _memory_limit(spec):
        return shared
    limits = [_memory_limit(container) for container in spec.get("containers") or ()]
    init_limits = [_memory_limit(container) for container in spec.get("initContainers") or ()]
    if not all(limits) or not all(init_limits):
        return 0
    return max([sum(limits), *init_limits])


def _memory_limit(container: Mapping[str, Any]) -> int:
    limits = (container.get("resources") or {}).get("limits") or {}
    return int_value(str(limits["memory"])) if limits.get("memory") else 0
