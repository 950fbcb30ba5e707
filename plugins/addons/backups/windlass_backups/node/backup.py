"""Uploads a volume as it was at one point in time."""

import asyncio
import errno
import os
import secrets
from collections import defaultdict
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from functools import partial
from pathlib import Path

from windlass import Obj
from windlass.aio import first
from windlass.clock import rfc3339
from windlass.errors import BackupError
from windlass.logs import get_logger
from windlass.plugin.hostfs.threads import in_own_thread
from windlass_backups.names import MAX_PAUSE_SECONDS, Method
from windlass_backups.node import block_devices
from windlass_backups.node.baselines import Baselines
from windlass_backups.node.commands import Commands
from windlass_backups.node.disks import Disk
from windlass_backups.node.task import Task, TaskError
from windlass_backups.node.uploads import series_of, upload
from windlass_backups.restic.errors import ResticError
from windlass_backups.restic.repository import Repository
from windlass_hostlib.copying.mirror import consistent_mirror, remove_mirrors
from windlass_hostlib.copying.passes import OutdatedError
from windlass_hostlib.copying.rclone import is_rclone_mount
from windlass_kinds.objects.volumes import storage_class_of

PARENT_FAILURES = ("Failed", "Incomplete", "Damaged", "Unreadable")
"""The reasons with which restic may fail if the last backup was deleted or is damaged."""
log = get_logger(__name__)


class Backups:
    """The backups of one node. `mirrors` is the directory for the copies of volumes that are in use."""

    def __init__(self, commands: Commands, mirrors: Path, baselines: Path) -> None:
        self._baselines = baselines
        self._commands = commands
        self._mirrors = mirrors
        # One claim's `after` command must not run during the pause for another claim of the same pod.
        self._turns: defaultdict[str, asyncio.Lock] = defaultdict(asyncio.Lock)

    async def back_up(self, task: Task, repository: Repository) -> Obj:
        """Upload the volume, and return what is added to the status. Raises WindlassError."""
        await task.note_unsent_writes()  # a file that is sent during the copy may arrive too late for it
        if task.status["method"] == Method.SNAPSHOT:
            if task.is_of_device:
                return await self._upload_mirror(task, repository, is_live=True)
            return await upload(task, repository, task.directory(), {})
        if task.status["method"] == Method.COPY and not task.is_volume_used():
            # An idle volume needs no pause, unless a pod starts meanwhile.
            uploading = asyncio.ensure_future(self._upload_idle(task, repository))
            finished = await first(uploading, task.wait_until_used())
            if 0 in finished:  # the index of the upload
                return uploading.result()
        return await self._upload_mirror(task, repository, is_live=task.status["method"] == Method.LIVE)

    async def _upload_idle(self, task: Task, repository: Repository) -> Obj:
        if task.is_of_device or await in_own_thread(is_rclone_mount, task.directory()):
            # On rclone, restic would fail on the attributes, and skip a changed file that has kept its size and time.
            return await self._upload_mirror(task, repository, is_live=True)
        if await in_own_thread(self._baselines_of(task, repository).exists):
            # The last backup is of a mirror, so restic would take every file for a new one. A move waits for this.
            with suppress(BackupError, TaskError):  # as when a copy does not fit
                return await self._upload_mirror(task, repository, is_live=True)
        taken = {"pointInTime": rfc3339(task.node.clock.now())}
        return await upload(task, repository, task.directory(), taken)

    def _baselines_of(self, task: Task, repository: Repository) -> Baselines:
        return Baselines(self._baselines, repository.url, series_of(task.obj))

    async def _upload_mirror(self, task: Task, repository: Repository, *, is_live: bool) -> Obj:
        """Copy and upload what has changed since the last backup. If that fails, start again with all files."""
        self._mirrors.mkdir(mode=0o700, parents=True, exist_ok=True)
        baselines = self._baselines_of(task, repository)
        baseline = self._mirrors / f"{secrets.token_hex(8)}.baseline"  # a cancelled call's threads may still run
        attempt = partial(self._copy_and_upload, task, repository, baseline, is_live=is_live)
        try:
            parent_id = await in_own_thread(baselines.lend, baseline)
            try:
                result = await attempt(parent_id)
            except (OutdatedError, ResticError) as error:
                if not parent_id or (isinstance(error, ResticError) and error.reason not in PARENT_FAILURES):
                    raise
                log.info("last_backup_not_used", task=task.name, cause=str(error) or "files have just changed or moved")
                await remove_mirrors(baseline)
                result = await attempt("")
            with suppress(OSError):  # the backup is stored, and the next one only takes longer
                await in_own_thread(baselines.keep, baseline, result["snapshotID"])
        finally:
            await remove_mirrors(baseline)
        return result

    async def _copy_and_upload(
        self, task: Task, repository: Repository, baseline: Path, parent_id: str, *, is_live: bool
    ) -> Obj:
        taken: Obj = {}
        mirror = self._mirrors / task.uid
        disk = await Disk.of(task.node, self._mirrors)
        spare_bytes, _ = await disk.spare()
        pause = partial(self._between_commands if is_live else self._pause, task, taken)
        if task.is_of_device:
            mirroring = block_devices.mirror(task.directory(), mirror, pause, is_live=is_live)
        else:
            source = str(task.directory())
            mirroring = consistent_mirror(source, mirror, pause, spare_bytes, is_live=is_live, baseline=baseline)
        async with AsyncExitStack() as stack:
            try:
                copy = await disk.guard(stack.enter_async_context(mirroring), "NodeFull", "the copy of the volume")
            except BackupError as error:
                await _blame_server(task, error)
                raise
            await task.note_unsent_writes()
            if not is_live:
                taken["pauseMilliseconds"] = round(copy.pause_seconds * 1000)
            return await upload(task, repository, mirror, taken, copy.survey, parent_id)

    @asynccontextmanager
    async def _between_commands(self, task: Task, taken: Obj) -> AsyncIterator[None]:
        """Run the block between the pods' commands, and record its point in time in `taken`, a part of the status."""
        claim = task.claim()
        async with self._turns[task.namespace], self._commands.around(task.namespace, claim):
            # The clone of a snapshot has that snapshot's time.
            taken["pointInTime"] = task.status.get("pointInTime") or rfc3339(task.node.clock.now())
            yield

    @asynccontextmanager
    async def _pause(self, task: Task, taken: Obj) -> AsyncIterator[None]:
        async with (
            self._between_commands(task, taken),
            task.node.pause(task.namespace, task.claim(), max_seconds=MAX_PAUSE_SECONDS),
        ):
            yield


async def _blame_server(task: Task, error: BackupError) -> None:
    """Raise TaskError if a copy has failed for a remote volume's server. A mount can report only an error number."""
    if os.strerror(errno.EIO) not in str(error) or not await in_own_thread(is_rclone_mount, task.directory()):
        return
    class_name = storage_class_of(await task.read_claim())
    raise TaskError(
        "ServerUnavailable",
        f"the server of StorageClass {class_name} is down, unreachable or rejects the node ({error}). "
        "`windlass storage list` shows its address. Back up again once it works",
    ) from error
