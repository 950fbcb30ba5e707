"""Fills an empty volume from a backup."""

import asyncio
import os
import subprocess
import tempfile
from collections.abc import Awaitable, Callable
from contextlib import suppress
from functools import partial
from pathlib import Path

from windlass import Obj
from windlass.aio import first
from windlass.plugin.hostfs import trees
from windlass.plugin.hostfs.threads import in_own_thread
from windlass_backups import tags
from windlass_backups.names import MAX_MESSAGE_CHARACTERS, METADATA_LOST
from windlass_backups.node import block_devices, plain_restore
from windlass_backups.node.disks import Disk
from windlass_backups.node.task import Task, TaskError
from windlass_backups.restic.errors import ResticError
from windlass_backups.restic.repository import Repository, Snapshot
from windlass_backups.wording import FREE_SPACE_ADVICE, mebibytes
from windlass_hostlib.copying import footprint

SYNC_SECONDS = 1800
LARGER_CLAIM = "Expand the claim, or restore to a new one with a larger --size"
CERTAIN_SHARE = 0.9
"""A footprint is an estimate. It must not reject the backup of a full volume where an attempt evicts no pod."""


async def restore(task: Task, repository: Repository, mirrors: Path) -> Obj:
    """Restore, verify and sync the files, or only check that they fit.

    `mirrors` is the directory for temporary copies. Return what is added to the status. Raises WindlassError.
    """
    snapshot = await _find_snapshot(task, repository)
    directory = task.directory()
    if await in_own_thread(directory.is_block_device):
        return await _restore_device(task, repository, snapshot)
    if not await in_own_thread(_is_empty, directory):
        raise TaskError(
            "NotEmpty", f"claim {task.claim()} has files, and nothing is overwritten. Restore to a new claim"
        )
    disk = await Disk.of(task.node, directory)
    needed_bytes, needed_inodes = await _needs(repository, snapshot)
    if disk.is_rclone:
        await plain_restore.check_file_types(task, repository, snapshot)
        await asyncio.to_thread(mirrors.mkdir, mode=0o700, parents=True, exist_ok=True)
        scratch = await Disk.of(task.node, mirrors)
        await _check_space(scratch, needed_bytes, needed_inodes)
        fill = partial(_fill_plain, task, repository, snapshot, scratch)
    else:
        await in_own_thread(_check_owners, directory)
        fill = partial(_fill, task, repository, snapshot, disk)
    if task.obj["spec"].get("checkOnly"):
        spare_bytes = await _check_space(disk, needed_bytes, needed_inodes)
        device = str((await in_own_thread(directory.stat)).st_dev)
        return {"space": {"device": device, "neededBytes": needed_bytes, "spareBytes": spare_bytes}}
    await _check_space(disk, needed_bytes if disk.is_shared else int(needed_bytes * CERTAIN_SHARE), needed_inodes)
    return await _fill_unused(task, snapshot, fill)


async def _restore_device(task: Task, repository: Repository, snapshot: Snapshot) -> Obj:
    device = task.directory()
    size_bytes = await in_own_thread(block_devices.size_of, device)
    if size_bytes < snapshot.size_bytes:
        raise TaskError("VolumeFull", f"the backup needs {mebibytes(snapshot.size_bytes)}. {LARGER_CLAIM}")
    if not await block_devices.is_blank(device):
        raise TaskError(
            "NotEmpty", f"claim {task.claim()} has data, and nothing is overwritten. Restore to a new claim"
        )
    if task.obj["spec"].get("checkOnly"):
        return {"space": {"device": str(device), "neededBytes": snapshot.size_bytes, "spareBytes": size_bytes}}
    return await _fill_unused(task, snapshot, partial(block_devices.fill, task, repository, snapshot))


async def _fill_unused(task: Task, snapshot: Snapshot, fill: Callable[[], Awaitable[Obj]]) -> Obj:
    # A container could redirect what restic writes as root, with a symbolic link.
    if not task.is_volume_used():
        filling = asyncio.ensure_future(fill())
        finished = await first(task.wait_until_used(), filling)
        if 0 not in finished:  # the index of the wait
            task.note_progress(snapshot.size_bytes, snapshot.size_bytes)
            return filling.result()
    raise TaskError("VolumeInUse", f"a pod uses claim {task.claim()}, which is not filled yet. Delete that pod")


async def _find_snapshot(task: Task, repository: Repository) -> Snapshot:
    """Return the snapshot if its own tag gives it to the namespace. The API's objects are not trusted with that."""
    wanted = task.status["snapshotID"]
    for snapshot in await repository.snapshots({tags.NAMESPACE_UID: task.status["namespaceUID"]}):
        if snapshot.id == wanted:
            return snapshot
    raise TaskError(
        "SnapshotNotFound",
        f"repository {task.status['repository']} has no complete snapshot {wanted[:8]} of namespace {task.namespace}. "
        "Restore another backup",
    )


async def _needs(repository: Repository, snapshot: Snapshot) -> tuple[int, int]:
    """Return the bytes and inodes that this node's restic will use."""
    recorded = footprint.Footprint.from_tag(snapshot.tags.get(footprint.TAG, ""))
    if recorded is None:
        return await repository.restored_size(snapshot)
    needed_bytes = recorded.sparse_bytes if await repository.keeps_holes() else recorded.full_bytes
    return needed_bytes, recorded.inodes


async def _check_space(disk: Disk, needed_bytes: int, needed_inodes: int) -> int:
    """Return the bytes that the disk can spare. Raises TaskError unless they suffice."""
    spare_bytes, spare_inodes = await disk.spare()
    if needed_bytes > spare_bytes:
        needed = mebibytes(needed_bytes)
        spare = f"{spare_bytes // 2**20} MiB"
    elif spare_inodes is not None and needed_inodes > spare_inodes:
        needed = f"{needed_inodes} inodes"
        spare = str(spare_inodes)
    else:
        return spare_bytes
    if disk.is_shared:
        problem = f"the backup needs {needed}, but the node's disk can spare only {spare} without evicting pods"
        raise TaskError("NodeFull", f"{problem}. {FREE_SPACE_ADVICE}")
    raise TaskError("VolumeFull", f"the backup needs {needed} or more, but the volume has {spare}. {LARGER_CLAIM}")


def _check_owners(directory: Path) -> None:
    """Raise TaskError if a file server would not let restic give the files their owners."""
    try:
        with tempfile.NamedTemporaryFile(dir=directory) as probe:
            os.fchown(probe.fileno(), os.geteuid(), os.getegid())
    except PermissionError as error:
        advice = "Export it with no_root_squash, or use another StorageClass"
        raise TaskError("RootSquashed", f"the volume's server does not let root set owners. {advice}") from error


def _is_empty(directory: Path) -> bool:
    """Return whether a directory has nothing but what a new ext4 file system has."""
    return all(map(_is_new_lost_and_found, directory.iterdir()))


def _is_new_lost_and_found(path: Path) -> bool:
    return path.name == "lost+found" and not path.is_symlink() and path.is_dir() and not any(path.iterdir())


async def _fill_plain(task: Task, repository: Repository, snapshot: Snapshot, scratch: Disk) -> Obj:
    try:
        losses = await plain_restore.fill(task, repository, snapshot, scratch)
    except TaskError, ResticError:
        # A file that the server has not taken would be retried forever, and keep the volume on this node.
        with suppress(OSError):  # the first error is the cause
            await in_own_thread(_empty, task.directory())
        raise
    return {"reason": METADATA_LOST, "message": losses[:MAX_MESSAGE_CHARACTERS]}


async def _fill(task: Task, repository: Repository, snapshot: Snapshot, disk: Disk) -> Obj:
    restoring = repository.restore(snapshot, disk.path, progress=task.note_progress)
    try:
        await disk.guard(restoring, "VolumeFull", "the restore")
    except (TaskError, ResticError) as error:
        # The volume was empty. Deleting it would free the space too, but only after the agent has evicted pods.
        await in_own_thread(_empty, disk.path)
        if error.reason != "Full":
            raise
        advice = FREE_SPACE_ADVICE if disk.is_shared else LARGER_CLAIM
        raise TaskError("VolumeFull", f"the volume has no space for the backup. {advice}") from error
    await in_own_thread(_sync_file_system, disk.path)
    return {}


def _empty(directory: Path) -> None:
    for entry in directory.iterdir():
        if not _is_new_lost_and_found(entry):
            trees.remove(str(entry))


def _sync_file_system(directory: Path) -> None:
    """Wait for the disk once, instead of for each file."""
    command = ["sync", "--file-system", "--", str(directory)]
    try:
        subprocess.run(command, check=True, capture_output=True, timeout=SYNC_SECONDS)  # noqa: S603 - no shell
    except subprocess.SubprocessError as error:
        raise TaskError("SyncFailed", f"the files did not reach the disk. Check it: {error}") from error
