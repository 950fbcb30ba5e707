"""Shared parts of the volume drivers: validation, bind mounts and usage."""

import os
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path

from windlass import Obj, VolumeDriverError
from windlass.objects import int_value
from windlass.plugin.hostfs import mounts, trees
from windlass.plugin.hostfs.privileges import Ability, lacking, remedy
from windlass.plugin.hostfs.threads import in_own_thread
from windlass.plugin.interfaces.volume import CreateVolumeRequest, Published, PublishRequest, VolumeUsage

MODE = 0o777
"""The mode of a new volume's root. Any user may write, as in an emptyDir."""


ONE_NODE = ("ReadWriteOnce", "ReadWriteOncePod")


def check_request(request: CreateVolumeRequest, provisioner: str, *, supports_block: bool = False) -> None:
    """Reject access modes and volume modes that a node-local volume cannot provide. Raises VolumeDriverError. Pure."""
    many = [mode for mode in request.access_modes if mode not in ONE_NODE]
    if many:
        text = f"{provisioner} provisions single-node volumes and does not support access mode {', '.join(many)}"
        raise VolumeDriverError(text, reason="InvalidArgument")
    if request.volume_mode == "Block" and not supports_block:
        raise VolumeDriverError(f"{provisioner} does not support volumeMode Block", reason="InvalidArgument")


@contextmanager
def driver_errors(**options: str) -> Iterator[None]:
    """Turn an OSError into a VolumeDriverError with these options."""
    try:
        yield
    except OSError as error:
        raise VolumeDriverError(str(error), **options) from error


class UnstagedDriver:
    """The base of drivers whose volumes need no staging."""

    stages = False

    async def node_stage_volume(self, persistent_volume: Obj, staging: str) -> None:
        """Do nothing."""

    async def node_unstage_volume(self, persistent_volume: Obj, staging: str) -> None:
        """Do nothing."""


async def publish(request: PublishRequest, directory: str, *, readonly: bool = False) -> Published:
    """Bind-mount `directory` at the request's target, and apply the pod's fsGroup. Raises VolumeDriverError."""
    group = None if request.readonly else request.fs_group
    with driver_errors():
        await in_own_thread(_publish, directory, Path(request.target), group, only_on_mismatch(request.pod))
    return Published(request.target, readonly=readonly or request.readonly)


def _publish(directory: str, target: Path, group: int | None, on_mismatch: bool) -> None:  # noqa: FBT001 - see in_own_thread
    if not mounts.can_mount():
        raise VolumeDriverError(f"cannot mount persistent volumes without {lacking(Ability.MOUNT)}: {remedy()}")
    if mounts.mounted_kind(str(target)):
        return
    if group is not None:
        # Only once, before the mount: the walk can be slow, and a running pod may have changed the ownership on
        # purpose.
        trees.give_to_group(directory, group, only_on_mismatch=on_mismatch)
    target.mkdir(exist_ok=True, mode=0o750)
    mounts.bind(directory, str(target))


def only_on_mismatch(pod: Obj) -> bool:
    """Return whether the pod's `fsGroupChangePolicy` is OnRootMismatch. Pure."""
    context = (pod.get("spec") or {}).get("securityContext") or {}
    return bool(context.get("fsGroupChangePolicy") == "OnRootMismatch")


async def unpublish(target: str) -> None:
    """Remove the mount and keep the data. Raises VolumeDriverError while it is in use.

    An unreachable file server can block an unmount indefinitely. All retries then wait for the same thread.
    """
    with driver_errors(reason="FailedUnMount"):
        await in_own_thread(_unpublish, target)


def _unpublish(target: str) -> None:
    path = Path(target)
    try:
        path.readlink()  # `is_symlink` would wait for a file server that is down
    except OSError:
        mounts.unmount_all(target)
    else:
        path.unlink()
        return
    # Never remove recursively: if the mount were still there, that would delete the volume's data.
    if path.exists():
        path.rmdir()


def file_system_usage(path: str) -> VolumeUsage:
    """Return the usage of a volume that has its own file system."""
    try:
        found = os.statvfs(path)
    except OSError:
        return VolumeUsage()
    return VolumeUsage(
        used_bytes=(found.f_blocks - found.f_bfree) * found.f_frsize,
        capacity_bytes=found.f_blocks * found.f_frsize,
        used_inodes=found.f_files - found.f_ffree,
        capacity_inodes=found.f_files,
        available_bytes=found.f_bavail * found.f_frsize,
        available_inodes=found.f_ffree,
    )


async def directory_usage(path: str) -> VolumeUsage:
    """Return the usage of a directory on a shared file system.

    It may fill that, so the capacity is the file system's.
    """

    def measure() -> VolumeUsage:
        used = trees.measure(path)
        return replace(file_system_usage(path), used_bytes=used.bytes, used_inodes=used.inodes)

    try:
        return await in_own_thread(measure)
    except OSError:
        return VolumeUsage()


def capacity_of(persistent_volume: Obj) -> int:
    """Return a volume's size in bytes, 0 when it has none. Pure."""
    written = ((persistent_volume.get("spec") or {}).get("capacity") or {}).get("storage")
    return int_value(str(written)) if written else 0
