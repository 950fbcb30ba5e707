"""Uploads a volume as it was at one point in time."""

import asyncio
import errno
import os
from collections import defaultdict
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager
from functools import partial
from pathlib import Path

from windlass import Obj
from windlass.aio import first
from windlass.clock import rfc3339
from windlass.errors import BackupError
from windlass.plugin.hostfs.threads import in_own_thread
from windlass_backups import tags
from windlass_backups.names import MAX_MESSAGE_CHARACTERS, MAX_PAUSE_SECONDS, Method
from windlass_backups.node import block_devices, footprint
from windlass_backups.node.commands import Commands
from windlass_backups.node.disks import Disk
from windlass_backups.node.task import Task, TaskError
from windlass_backups.restic.repository import Repository
from windlass_backups.wording import describe_unsent
from windlass_hostlib.copying.mirror import consistent_mirror
from windlass_hostlib.copying.rclone import is_rclone_mount
from windlass_kinds.objects.volumes import storage_class_of


class Backups:
    """The backups of one node. `mirrors` is the directory for the copies of volumes that are in use."""

    def __init__(self, commands: Commands, mirrors: Path) -> None:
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
            return await _upload(task, repository, task.directory(), {})
        if task.status["method"] == Method.COPY and not task.is_volume_used():
            # An idle volume needs no pause, unless a pod starts meanwhile.
            upload = asyncio.ensure_future(self._upload_idle(task, repository))
            finished = await first(upload, task.wait_until_used())
            if 0 in finished:  # the index of the upload
                return upload.result()
        return await self._upload_mirror(task, repository, is_live=task.status["method"] == Method.LIVE)

    async def _upload_idle(self, task: Task, repository: Repository) -> Obj:
        if task.is_of_device or await in_own_thread(is_rclone_mount, task.directory()):
            # On rclone, restic would fail on the attributes, and skip a changed file that has kept its size and time.
            return await self._upload_mirror(task, repository, is_live=True)
        taken = {"pointInTime": rfc3339(task.node.clock.now())}
        return await _upload(task, repository, task.directory(), taken)

    async def _upload_mirror(self, task: Task, repository: Repository, *, is_live: bool) -> Obj:
        taken: Obj = {}
        mirror = self._mirrors / task.uid
        self._mirrors.mkdir(mode=0o700, parents=True, exist_ok=True)
        disk = await Disk.of(task.node, self._mirrors)
        spare_bytes, _ = await disk.spare()
        pause = partial(self._between_commands if is_live else self._pause, task, taken)
        if task.is_of_device:
            mirroring = block_devices.mirror(task.directory(), mirror, pause, is_live=is_live)
        else:
            mirroring = consistent_mirror(str(task.directory()), mirror, pause, spare_bytes, is_live=is_live)
        async with AsyncExitStack() as stack:
            try:
                copy = await disk.guard(stack.enter_async_context(mirroring), "NodeFull", "the copy of the volume")
            except BackupError as error:
                await _blame_server(task, error)
                raise
            await task.note_unsent_writes()
            if not is_live:
                taken["pauseMilliseconds"] = round(copy.pause_seconds * 1000)
            return await _upload(task, repository, mirror, taken)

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


async def _upload(task: Task, repository: Repository, directory: Path, taken: Obj) -> Obj:
    described = tags.tags_of({**task.obj, "status": {**task.status, **taken}})
    series = "/".join(described[name] for name in (tags.CLUSTER, tags.NAMESPACE, tags.CLAIM))
    described[footprint.TAG] = (await in_own_thread(footprint.measure, directory)).to_tag()
    outcome: Obj = {}
    if task.unsent:
        message = f"it is stored, but incomplete: {describe_unsent(task.claim(), task.unsent)}"
        described[tags.INCOMPLETE] = message[:MAX_MESSAGE_CHARACTERS]
        outcome = tags.incomplete_status(described[tags.INCOMPLETE])
    upload = partial(repository.backup, directory, series=series, tags=described, progress=task.note_progress)
    if await in_own_thread(_is_directory, repository.url):
        disk = await Disk.of(task.node, Path(repository.url))
        snapshot = await disk.guard(upload(), "Full", f"the upload to {repository.url}")
    else:
        snapshot = await upload()
    task.note_progress(snapshot.size_bytes, snapshot.size_bytes)
    return {**taken, **outcome, "snapshotID": snapshot.id, "sizeBytes": snapshot.size_bytes}


def _is_directory(url: str) -> bool:
    """Return whether a repository is a directory of this machine, which may be on the node's own disk."""
    return url.startswith("/") and Path(url).is_dir()
