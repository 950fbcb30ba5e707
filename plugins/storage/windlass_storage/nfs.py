"""nfs: an NFS export, as an inline volume or a persistent volume."""

import asyncio
from contextlib import suppress
from pathlib import Path

from windlass import Obj, VolumeDriverError
from windlass.plugin.hostfs import mounts
from windlass.plugin.hostfs.threads import in_own_thread
from windlass.plugin.interfaces.volume import Published, PublishRequest, VolumeAccess, VolumeUsage
from windlass_storage import commands
from windlass_storage.binding import UnstagedDriver, file_system_usage, unpublish

MOUNT = "/usr/bin/mount"


class NfsDriver(UnstagedDriver):
    """Mounts the export once per pod with the host's `mount -t nfs`, as the kubelet does."""

    sources = ("nfs",)

    def __init__(self, run: commands.Run = commands.run) -> None:
        self._run = run

    async def node_publish_volume(self, request: PublishRequest, access: VolumeAccess) -> Published:  # noqa: ARG002
        """Mount the export at the pod's directory, unless it is mounted there."""
        spec = (request.persistent_volume or {}).get("spec") or {}
        source = spec.get("nfs") or request.volume["nfs"]
        readonly = bool(source.get("readOnly")) or request.readonly
        if not await in_own_thread(mounts.mounted_kind, request.target):
            await asyncio.to_thread(lambda: Path(request.target).mkdir(exist_ok=True, mode=0o750))
            try:
                await self._run(
                    *mount_command(source, request.target, spec.get("mountOptions") or (), readonly=readonly)
                )
            except BaseException:
                with suppress(TimeoutError):  # the agent's deadline may have passed already
                    await asyncio.wait_for(unpublish(request.target), commands.KILLED_SECONDS)
                raise
        return Published(request.target, readonly=readonly)

    async def node_unpublish_volume(self, target: str) -> None:
        """Unmount it."""
        await unpublish(target)

    async def node_get_volume_stats(self, path: str) -> VolumeUsage:
        """Return the usage that the server reports for the export."""
        return await in_own_thread(file_system_usage, path)


def mount_command(source: Obj, target: str, options: list[str] | tuple[str, ...], *, readonly: bool) -> list[str]:
    """Return the command that mounts an export. Raises VolumeDriverError for an invalid server or path. Pure."""
    server = str(source.get("server") or "")
    path = str(source.get("path") or "")
    if not server or server.startswith("-") or "/" in server:
        raise VolumeDriverError(f"nfs: {server!r} is not a valid server name or address")
    if not path.startswith("/"):
        raise VolumeDriverError(f"nfs: path {path!r} must be absolute")
    host = f"[{server}]" if ":" in server and not server.startswith("[") else server
    wanted = ",".join([*options, *(["ro"] if readonly else [])])
    return [MOUNT, "-t", "nfs", *(["-o", wanted] if wanted else []), "--", f"{host}:{path}", target]
