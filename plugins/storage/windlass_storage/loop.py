"""`windlass.dev/loop`: each volume is an ext4 image on the node's disk, with an enforced size.

An image's blocks are allocated when it is created, so a full disk cannot affect it. It is mounted once per node,
through a loop device that the kernel frees after the last unmount. An image grows at once. Its file system is expanded
online or, without CAP_SYS_RESOURCE, the next time that it is staged. A block volume is the loop device itself.
"""

import asyncio
import subprocess
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager
from pathlib import Path
from weakref import WeakValueDictionary

from windlass import Obj, VolumeDriverError
from windlass.logs import get_logger
from windlass.plugin.hostfs import mounts
from windlass.plugin.hostfs.files import make_directories, sync_directory, sync_file
from windlass.plugin.hostfs.threads import in_own_thread
from windlass.plugin.interfaces.volume import (
    CreatedSnapshot,
    CreatedVolume,
    CreateVolumeRequest,
    Published,
    PublishRequest,
    VolumeAccess,
    VolumeUsage,
)
from windlass_storage import commands, durable, images
from windlass_storage.binding import (
    MODE,
    capacity_of,
    check_request,
    driver_errors,
    file_system_usage,
    publish,
    unpublish,
)

PROVISIONER = "windlass.dev/loop"
DRIVER = "loop.windlass.dev"
"""The driver's name in PersistentVolumes, where Kubernetes allows no slash."""
MIN_BYTES = 1 << 20
SNAPSHOTS = ".snapshots"
FROZEN_SECONDS = 30
"""How long a mounted volume may stay frozen for a copy."""
E2FSCK_SUCCESS = (0, 1)
"""e2fsck's exit codes for a clean and for a repaired file system."""
log = get_logger(__name__)


class LoopDriver:
    """Provisions and serves volumes on the node that has their image."""

    sources = (DRIVER,)
    stages = True
    provisioner = PROVISIONER

    def __init__(self, state_dir: str) -> None:
        self._root = Path(state_dir)
        self._locks: WeakValueDictionary[str, asyncio.Lock] = WeakValueDictionary()

    # -- node

    async def node_stage_volume(self, persistent_volume: Obj, staging: str) -> None:
        """Check the file system, resize it to the image, and mount it."""
        image = self._image(persistent_volume)
        async with self._lock(image):
            if await asyncio.to_thread(mounts.mounted_kind, staging):
                return
            if not await asyncio.to_thread(image.is_file):
                raise VolumeDriverError(f"volume {image.stem} is not on this node")
            if _is_block(persistent_volume):
                if not await asyncio.to_thread(images.device_of, image):
                    await commands.run("/usr/sbin/losetup", "--find", str(image))
                return
            if await asyncio.to_thread(images.device_of, image):
                # It may be mounted in another mount namespace, and e2fsck would corrupt a mounted file system.
                raise VolumeDriverError(f"volume {image.stem} is still in use on this node")
            await _check_and_resize(image)
            await asyncio.to_thread(lambda: Path(staging).mkdir(parents=True, exist_ok=True, mode=0o750))
            options = ",".join(["loop", "nodev", *((persistent_volume["spec"].get("mountOptions")) or ())])
            await commands.run("/usr/bin/mount", "-t", "ext4", "-o", options, "--", str(image), staging)

    async def node_unstage_volume(self, persistent_volume: Obj, staging: str) -> None:
        """Unmount the image, which frees its loop device. A block volume's device is detached explicitly."""
        if _is_block(persistent_volume):
            device = await asyncio.to_thread(images.device_of, self._image(persistent_volume))
            if device:
                await commands.run("/usr/sbin/losetup", "--detach", device)
            return
        await unpublish(staging)

    async def node_publish_volume(self, request: PublishRequest, access: VolumeAccess) -> Published:  # noqa: ARG002
        """Bind-mount the staged file system for the pod, or return a block volume's device."""
        if _is_block(request.persistent_volume):
            device = await asyncio.to_thread(images.device_of, self._image(request.persistent_volume or {}))
            if not device:
                raise VolumeDriverError("the volume is not staged")
            return Published(device, readonly=request.readonly, is_device=True)
        if not request.staging or not await asyncio.to_thread(mounts.mounted_kind, request.staging):
            raise VolumeDriverError("the volume is not staged")
        source = ((request.persistent_volume or {}).get("spec") or {}).get("csi") or {}
        return await publish(request, request.staging, readonly=bool(source.get("readOnly")))

    async def node_unpublish_volume(self, target: str) -> None:
        """Unmount it from the pod."""
        await unpublish(target)

    async def node_get_volume_stats(self, path: str) -> VolumeUsage:
        """Return the file system's usage."""
        if not await asyncio.to_thread(mounts.mounted_kind, path):
            return VolumeUsage()
        return await asyncio.to_thread(file_system_usage, path)

    async def node_expand_volume(self, persistent_volume: Obj, staging: str) -> None:  # noqa: ARG002
        """Resize the loop device and the file system to the image's size."""
        image = self._image(persistent_volume)
        async with self._lock(image):
            is_block = _is_block(persistent_volume)
            device = await asyncio.to_thread(images.device_of, image)
            if not device:
                raise VolumeDriverError("the volume is not staged")
            await commands.run("/usr/sbin/losetup", "-c", device)
            if not is_block:
                await commands.run("/usr/sbin/resize2fs", device)

    # -- provisioner

    async def create_volume(self, request: CreateVolumeRequest) -> CreatedVolume:
        """Allocate the image and create its file system, or copy the source's image."""
        check_request(request, PROVISIONER, supports_block=True)
        return await asyncio.shield(self._create(request))  # a copy may take hours; a retry waits for its lock

    async def _create(self, request: CreateVolumeRequest) -> CreatedVolume:
        image = self._image_path(request.name)
        source = {"csi": {"driver": DRIVER, "volumeHandle": request.name, "fsType": "ext4"}}
        async with self._lock(image):
            if not image.exists():
                await self._create_image(image, request)
            await asyncio.to_thread(sync_directory, image.parent)  # an earlier agent may have died after the rename
            return CreatedVolume((await asyncio.to_thread(image.stat)).st_size, source)

    async def _create_image(self, image: Path, request: CreateVolumeRequest) -> None:
        origin = self._origin(request)
        size = images.round_up_to_mebibytes(
            max(request.capacity_bytes, MIN_BYTES, origin.stat().st_size if origin else 0)
        )
        async with _creating(image) as unfinished:
            if origin is not None:
                await _copy(origin, unfinished)
            await asyncio.to_thread(images.allocate, unfinished, size)
            if origin is None and request.volume_mode != "Block":
                # Without nodiscard, the allocated blocks would be freed.
                await commands.run("/usr/sbin/mkfs.ext4", "-q", "-F", "-m", "0", "-E", "nodiscard", str(unfinished))
                # Inode 2 is the root directory. debugfs sets its mode without mounting the image.
                top = f"set_inode_field <2> mode 040{MODE:o}"
                await commands.run("/usr/sbin/debugfs", "-w", "-R", top, str(unfinished))

    # -- snapshots

    async def create_snapshot(self, name: str, persistent_volume: Obj) -> CreatedSnapshot:
        """Copy the image as a sparse file."""
        return await asyncio.shield(self._create_snapshot(name, persistent_volume))

    async def _create_snapshot(self, name: str, persistent_volume: Obj) -> CreatedSnapshot:
        image = self._image(persistent_volume)
        copy = self._snapshot_image(name)
        async with self._lock(image), self._lock(copy):
            if not copy.exists():
                if not image.exists():
                    raise VolumeDriverError(f"volume {image.stem} is not on this node", reason="NotFound")
                async with _creating(copy) as unfinished:
                    await asyncio.to_thread(make_directories, copy.parent)
                    await _copy(image, unfinished)
            await asyncio.to_thread(sync_directory, copy.parent)  # as for a volume
        return CreatedSnapshot(name, copy.stat().st_size)

    async def delete_snapshot(self, handle: str) -> None:
        """Remove the copy."""
        copy = self._snapshot_image(handle)
        async with self._lock(copy):
            await asyncio.to_thread(durable.remove, copy)

    async def delete_volume(self, persistent_volume: Obj) -> None:
        """Remove the image."""
        image = self._image(persistent_volume)
        async with self._lock(image):
            if await asyncio.to_thread(images.device_of, image):
                raise VolumeDriverError(f"volume {image.stem} is still in use", reason="FailedPrecondition")
            await asyncio.to_thread(durable.remove, image)

    async def get_capacity(self, parameters: Mapping[str, str]) -> int:  # noqa: ARG002 - one disk for all classes
        """Return the disk's free space. Images are fully allocated, so nothing else is reserved."""
        return await asyncio.to_thread(images.free_bytes, self._root)

    async def expand_volume(self, persistent_volume: Obj, capacity_bytes: int) -> int:
        """Grow the image and allocate its new blocks."""
        image = self._image(persistent_volume)
        async with self._lock(image):
            if not image.exists():
                raise VolumeDriverError(f"volume {image.stem} is not on this node", reason="NotFound")
            wanted = images.round_up_to_mebibytes(max(capacity_bytes, capacity_of(persistent_volume)))
            with driver_errors(reason="Internal"):
                size = await asyncio.to_thread(images.allocate, image, wanted)
                await in_own_thread(sync_file, image)
            return size

    # -- internals

    def _lock(self, image: Path) -> asyncio.Lock:
        return self._locks.setdefault(image.name, asyncio.Lock())

    def _image_path(self, handle: str) -> Path:
        if not handle or handle.startswith(".") or "/" in handle:
            raise VolumeDriverError(
                f"{handle!r} is not a valid volume handle for {PROVISIONER}", reason="InvalidArgument"
            )
        return self._root / f"{handle}.img"

    def _image(self, persistent_volume: Obj) -> Path:
        return self._image_path(str(persistent_volume["spec"]["csi"]["volumeHandle"]))

    def _snapshot_image(self, name: str) -> Path:
        return self._root / SNAPSHOTS / self._image_path(name).name

    def _origin(self, request: CreateVolumeRequest) -> Path | None:
        """Return the image to copy for a clone or a restore, or None for an empty volume."""
        if request.snapshot:
            origin = self._snapshot_image(request.snapshot)
        elif request.source is None:
            return None
        elif (request.source["spec"].get("csi") or {}).get("driver") != DRIVER:
            raise VolumeDriverError(f"a clone's source must be a volume of {PROVISIONER}", reason="InvalidArgument")
        else:
            origin = self._image(request.source)
        if not origin.exists():
            raise VolumeDriverError(f"source volume or snapshot {origin.stem} is not on this node", reason="NotFound")
        return origin


@asynccontextmanager
async def _creating(image: Path) -> AsyncIterator[Path]:
    """Provide a temporary path, which gets the image's name if the block succeeds. Raises VolumeDriverError."""
    unfinished = image.with_name(f".{image.name}")
    try:
        with driver_errors(reason="Internal"):
            yield unfinished
            await in_own_thread(durable.move_into_place, unfinished, image)
    finally:
        await asyncio.to_thread(unfinished.unlink, missing_ok=True)


async def _copy(image: Path, target: Path) -> None:
    """Make a consistent, sparse copy of an image. Raises VolumeDriverError and OSError."""
    mount_point = await asyncio.to_thread(images.mounted_at, image)
    device = await asyncio.to_thread(images.device_of, image)
    if device and not mount_point:
        raise VolumeDriverError(f"block volume {image.stem} cannot be copied while a pod uses it", reason="Aborted")
    await in_own_thread(_copy_frozen, str(image), str(target), mount_point)


def _copy_frozen(image: str, target: str, mount_point: str) -> None:
    command = ["/usr/bin/cp", "--reflink=auto", "--sparse=always", "--", image, target]
    with images.frozen(mount_point):
        try:
            commands.run_blocking(f"copy of {image}", *command, timeout_seconds=FROZEN_SECONDS if mount_point else None)
        except subprocess.TimeoutExpired as error:
            text = f"copying the mounted volume timed out after {FROZEN_SECONDS} s: stop the pods that use it"
            raise VolumeDriverError(text, reason="Aborted") from error


def build(state_dir: str) -> LoopDriver:
    """Build the driver, and thaw any volume that a crashed agent left frozen."""
    try:
        images.thaw_all(Path(state_dir))
    except OSError as error:
        log.warning("volumes_not_thawed", folder=state_dir, error=str(error))
    return LoopDriver(state_dir)


def _is_block(persistent_volume: Obj | None) -> bool:
    return ((persistent_volume or {}).get("spec") or {}).get("volumeMode") == "Block"


async def _check_and_resize(image: Path) -> None:
    """Repair the file system if it is dirty, and resize it if its image has grown."""
    await commands.run("/usr/sbin/e2fsck", "-p", str(image), accepts=E2FSCK_SUCCESS)
    size, filled = await asyncio.to_thread(lambda: (image.stat().st_size, images.file_system_bytes(image)))
    if size - filled >= images.MEBIBYTE:
        # resize2fs requires a forced check before an offline resize.
        await commands.run("/usr/sbin/e2fsck", "-f", "-p", str(image), accepts=E2FSCK_SUCCESS)
        await commands.run("/usr/sbin/resize2fs", str(image))
