"""Stores the cluster's backup and its images in each repository, from the manager."""

import asyncio
import os
import tempfile
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import replace
from datetime import datetime
from pathlib import Path

from windlass import ApiError, Obj, ObjView
from windlass.client import KeyedLoop, own_key
from windlass.objects import is_ready, remove_condition
from windlass.plugin.hostfs.files import staging_directory
from windlass_backups.cluster.images import IMAGES, Image, ImageError, Images, by_label, listing_tag
from windlass_backups.cluster.snapshots import (
    FILE_NAME,
    PASSPHRASE_VARIABLE,
    REPOSITORY,
    SEQUENCE,
    WINDLASS,
    as_scheduled_backup,
    cluster_backups,
)
from windlass_backups.cluster.timing import CONDITION, is_due
from windlass_backups.controllers.cluster import Cluster, status_of
from windlass_backups.controllers.conditions import report
from windlass_backups.controllers.credentials import open_repository
from windlass_backups.controllers.obstacles import FailedError
from windlass_backups.controllers.retention import kept_ids
from windlass_backups.controllers.writer import own_data_dir
from windlass_backups.names import REPOSITORIES
from windlass_backups.ordering import next_sequence
from windlass_backups.restic.errors import ResticError
from windlass_backups.restic.locations import PASSWORD
from windlass_backups.restic.process import LAUNCHER
from windlass_backups.restic.repository import LOCK_WAIT_SECONDS, Snapshot
from windlass_backups.tags import CLUSTER
from windlass_backups.writers.identity import CONDITION as WRITABLE
from windlass_backups.writers.line import line_of

IMAGES_CONDITION = "ImagesBackedUp"
COMPLETE_CONDITION = "ClusterBackupComplete"
RETRY_SECONDS = 60.0
WAIT_SECONDS = 1.0
SAVE_SECONDS = 1800.0


def expired_ids(own: Iterable[Snapshot], retention: ObjView, now: datetime) -> set[str]:
    """Return the backups of the cluster that are not kept. The rules are those of a claim's scheduled backups."""
    backups = cluster_backups(own)
    return {backup.id for backup in backups} - kept_ids(list(map(as_scheduled_backup, backups)), retention, now)


class ClusterBackups:
    """The loop that backs up the cluster when that is due. Its keys are names of BackupRepositories."""

    def __init__(self, cluster: Cluster, root_ca: str) -> None:
        self._cluster = cluster
        self._root_ca = root_ca
        self._retry_at: dict[str, float] = {}
        self._loop = KeyedLoop("cluster-backups", cluster.clock, workers=1)
        self._loop.feed(cluster.repositories, own_key)
        self._loop.feed(cluster.backups, _repository_of_started)

    async def run(self) -> None:
        """Reconcile until cancelled."""
        await self._loop.run(self._reconcile)

    async def _reconcile(self, name: str) -> float | None:
        cluster = self._cluster
        repository = cluster.repositories.get("", name)
        if repository is None or not is_ready(repository):
            return None
        if not repository["spec"].get("includeCluster", True):
            conditions = remove_condition(status_of(repository)["conditions"], CONDITION)
            conditions = remove_condition(conditions, IMAGES_CONDITION)
            conditions = remove_condition(conditions, COMPLETE_CONDITION)
            await cluster.write_status(REPOSITORIES, repository, {"conditions": conditions})
            return None
        remaining = self._retry_at.get(name, 0) - cluster.clock.monotonic()
        if remaining > 0:
            return remaining
        if cluster.write_ban(repository) or not is_due(repository, cluster.backups.list(), cluster.clock.now()):
            return None
        await cluster.clock.sleep(1)  # times are whole seconds, and this one must be after those that made it due
        if cluster.repositories.get("", name) is not repository:
            return 0  # the cache may not have shown the last backup
        if name in cluster.locks.closed or cluster.line_in(repository) is None:
            return WAIT_SECONDS
        return await self._attempt(repository)

    async def _attempt(self, repository: Obj) -> float | None:
        cluster = self._cluster
        name = repository["metadata"]["name"]
        began = cluster.now()
        try:
            with cluster.locks.starting(repository, name):
                failures = await self._back_up(repository)
        except FailedError as ban:
            await report(cluster, repository, WRITABLE, ban)
            return None
        except ResticError as error:
            self._retry_at[name] = cluster.clock.monotonic() + RETRY_SECONDS
            await report(cluster, repository, CONDITION, error)
            return RETRY_SECONDS
        cluster.locks.forget(repository)
        for condition, failure in failures.items():
            await report(cluster, repository, condition, failure)
        await cluster.patch(REPOSITORIES, repository, {"status": {"lastClusterBackupTime": began}}, "status")
        await report(cluster, repository, CONDITION, None)
        return None

    async def _back_up(self, repository: Obj) -> dict[str, ResticError | None]:
        """Store the objects, and then the images that are new. Return what is missing, by condition."""
        cluster = self._cluster
        data_dir = await asyncio.to_thread(own_data_dir, self._root_ca)
        if data_dir is None:
            advice = "Start the manager with the API server's WINDLASS_DATA_DIR, or set spec.includeCluster to false"
            raise ResticError("NoDataDirectory", f"the cluster's store and keys cannot be backed up. {advice}")
        restic = replace(await open_repository(cluster, repository), lock_wait_seconds=LOCK_WAIT_SECONDS)
        snapshots = await restic.snapshots()
        # A restored cluster may have taken over since the repository was last listed.
        line = line_of(cluster.writer(), snapshots)
        cluster.lines[repository["metadata"]["uid"]] = line
        ban = cluster.write_ban(repository)
        if ban:
            raise ban
        own = list(filter(line.has, snapshots))
        sequence = next_sequence(map(as_scheduled_backup, cluster_backups(own)), cluster.clock.now())
        tags = {CLUSTER: line.writer_id, REPOSITORY: repository["metadata"]["name"], SEQUENCE: str(sequence)}
        try:
            with tempfile.TemporaryDirectory(prefix="windlass-backup-", dir=staging_directory()) as directory:
                omission = await _save(data_dir, Path(directory, FILE_NAME), restic.secret[PASSWORD].strip())
                images = await Images.of(cluster.client, restic, data_dir)
                wanted = images.all if repository["spec"].get("includeImages", True) else []
                await restic.backup(Path(directory), series=line.writer_id, tags={**tags, IMAGES: listing_tag(wanted)})
        except (ApiError, OSError, ValueError) as error:
            raise ResticError("SaveFailed", f"cannot write the cluster's backup: {error!r}") from error
        stored = by_label(own)
        new = [image for image in wanted if image.label not in stored]
        return {COMPLETE_CONDITION: omission, IMAGES_CONDITION: await _back_up_images(images, new, line.writer_id)}


async def _back_up_images(images: Images, new: Iterable[Image], writer_id: str) -> ResticError | None:
    """Store images, and return the failure, if any.

    One tenant's damaged image must not keep the others from being stored. The next backup tries it again.
    """
    failures = []
    for image in new:
        try:
            await images.back_up(image, writer_id)
        except ImageError as error:
            failures.append(error)
        except ResticError as error:
            return error
    return ResticError("ImageFailed", f"{len(failures)} failed, such as {failures[0]}") if failures else None


def _repository_of_started(backup: Obj) -> list[str]:
    status = status_of(backup)
    return [status["repository"]] if "startTime" in status and "repository" in status else []


async def _save(data_dir: Path, path: Path, passphrase: str) -> ResticError | None:
    """Run `windlass backup`, and return its warnings, which name what the file lacks. Raises ResticError.

    The manager has no access to the store, and must not hold all of it in memory.
    """
    process = await asyncio.create_subprocess_exec(
        *LAUNCHER,
        *WINDLASS,
        *("backup", str(path), "--include-keys", "--data-dir", str(data_dir)),
        env={**os.environ, PASSPHRASE_VARIABLE: passphrase},
        stdin=asyncio.subprocess.DEVNULL,
        stdout=asyncio.subprocess.DEVNULL,
        stderr=asyncio.subprocess.PIPE,
    )
    try:
        _, printed = await asyncio.wait_for(process.communicate(), SAVE_SECONDS)
    finally:
        with suppress(ProcessLookupError):
            process.kill()
        await process.wait()
    if process.returncode:
        cause = printed.decode(errors="replace").strip().rpartition("\n")[2][:500]
        raise ResticError("SaveFailed", f"`windlass backup` failed: {cause or process.returncode}")
    lines = printed.decode(errors="replace").splitlines()
    warnings = [line.removeprefix("warning: ") for line in lines if line.startswith("warning: ")]
    return ResticError("Incomplete", "; ".join(warnings)[:500]) if warnings else None
