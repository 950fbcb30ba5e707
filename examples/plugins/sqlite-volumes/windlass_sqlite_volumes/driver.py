"""The driver. A staged volume is a directory, and an unstaged one is rows in the database.

Staging writes the rows into a directory and bind-mounts it at the staging path. Unstaging does the opposite. The
directory is removed only after its content is committed, so that a crash at any moment loses nothing.
"""

import asyncio
import re
import shutil
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from windlass import Published, PublishRequest, VolumeAccess, VolumeDriverError, VolumeUsage
from windlass.plugin.hostfs import mounts, trees
from windlass.plugin.interfaces.volume import CreatedVolume, CreateVolumeRequest
from windlass_sqlite_volumes.database import VolumeDatabase

Obj = dict[str, Any]
DRIVER = "sqlite.example.com"
NAME = re.compile(r"[a-z0-9][-a-z0-9.]*")


class SqliteVolumes:
    """A volume driver and provisioner: see `windlass.plugin.interfaces.volume` for each method's contract."""

    sources = (DRIVER,)
    stages = True
    provisioner = DRIVER

    def __init__(self, database: Path, max_volumes_per_node: int = 256) -> None:
        self.max_volumes_per_node = max_volumes_per_node
        self._volumes = VolumeDatabase(database)
        self._work = database.parent / "work"

    # -- provisioning

    async def create_volume(self, request: CreateVolumeRequest) -> CreatedVolume:
        """Create the volume if it does not exist."""
        if NAME.fullmatch(request.name) is None:
            raise VolumeDriverError(f"{request.name!r} is not a valid volume name")
        if request.capacity_bytes > await self.get_capacity(request.parameters):
            raise VolumeDriverError(
                f"not enough free space for {request.capacity_bytes} bytes", reason="ResourceExhausted"
            )
        source = _handle(request.source) if request.source else ""
        capacity = await asyncio.to_thread(self._volumes.create, request.name, request.capacity_bytes, source)
        return CreatedVolume(capacity, {"csi": {"driver": DRIVER, "volumeHandle": request.name}})

    async def delete_volume(self, persistent_volume: Obj) -> None:
        """Delete the volume and its content."""
        name = _handle(persistent_volume)
        if (self._work / name).exists():
            raise VolumeDriverError(f"volume {name} is in use on this node")
        await asyncio.to_thread(self._volumes.delete, name)

    async def get_capacity(self, parameters: Mapping[str, str]) -> int:  # noqa: ARG002 - all classes share the disk
        """Return the disk's free space."""
        self._work.mkdir(parents=True, exist_ok=True, mode=0o700)
        return shutil.disk_usage(self._work).free

    # -- staging and publishing

    async def node_stage_volume(self, persistent_volume: Obj, staging: str) -> None:
        """Restore the content into a directory. An existing directory is newer than the rows, so it is kept."""
        await asyncio.to_thread(self._stage, _handle(persistent_volume), staging)

    def _stage(self, name: str, staging: str) -> None:
        if mounts.mounts_at_or_below(staging):
            return
        work = self._work / name
        new = self._work / f".{name}"
        if not work.exists():
            trees.remove(str(new))
            new.mkdir(parents=True, mode=0o755)
            self._volumes.restore(name, new)
            new.rename(work)
        Path(staging).mkdir(parents=True, exist_ok=True)
        mounts.bind(str(work), staging)

    async def node_unstage_volume(self, persistent_volume: Obj, staging: str) -> None:
        """Save the content in the database."""
        if persistent_volume:
            await asyncio.to_thread(self._unstage, _handle(persistent_volume), staging)

    def _unstage(self, name: str, staging: str) -> None:
        mounts.unmount_all(staging)
        trees.remove(staging)
        work = self._work / name
        if work.exists():
            self._volumes.save(name, work)
            work.rename(self._work / f".{name}")
            trees.remove(str(self._work / f".{name}"))

    async def node_publish_volume(self, request: PublishRequest, access: VolumeAccess) -> Published:  # noqa: ARG002
        """Publish the staged directory, which all pods of the node share."""
        if request.fs_group is not None:
            await asyncio.to_thread(trees.give_to_group, request.staging, request.fs_group, only_on_mismatch=True)
        return Published(request.staging, readonly=request.readonly)

    async def node_unpublish_volume(self, target: str) -> None:
        """Do nothing: nothing was mounted on the target."""

    async def node_get_volume_stats(self, path: str) -> VolumeUsage:
        """Return the volume's usage."""
        try:
            used = await asyncio.to_thread(trees.measure, path)
        except FileNotFoundError:
            return VolumeUsage()
        return VolumeUsage(used_bytes=used.bytes, used_inodes=used.inodes)


def _handle(persistent_volume: Mapping[str, Any]) -> str:
    handle = str(persistent_volume["spec"]["csi"]["volumeHandle"])
    if NAME.fullmatch(handle) is None:
        raise VolumeDriverError(f"volumeHandle: {handle!r} is not a valid volume name")
    return handle
