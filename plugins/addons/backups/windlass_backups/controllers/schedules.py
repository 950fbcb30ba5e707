"""Creates the scheduled VolumeBackups. However many times were missed, each claim gets one."""

import hashlib
from datetime import datetime

from windlass import AlreadyExistsError, Obj, ObjView
from windlass.client import KeyedLoop, own_key
from windlass.clock import is_future, parse_rfc3339, rfc3339
from windlass.errors import ForbiddenError, InvalidError, NotFoundError
from windlass.objects import annotations_of, is_being_deleted, labels_of
from windlass.objects.schedules import Schedule
from windlass_backups.controllers.cluster import BY_CLAIM, Cluster, status_of
from windlass_backups.names import BACKUPS, FINISHED, IMPORTED, REPOSITORIES, SCHEDULED, phase_of, schedule_of
from windlass_backups.state import is_scheduled

MAX_PREFIX_LENGTH = 200
MAX_SLEEP_SECONDS = 60.0
"""A timer does not notice that the clock was set."""


def due_time(repository: ObjView, schedule_field: str, last_field: str, now: datetime) -> datetime:
    """Return when one of a repository's schedules is due next. That may be in the past."""
    spec = repository["spec"]
    last = parse_rfc3339(status_of(repository).get(last_field) or repository["metadata"]["creationTimestamp"])
    if is_future(last, now):
        return now  # the time of the last run is unknown, and a new run replaces it
    return Schedule(schedule_of(repository, schedule_field), spec.get("timeZone", "")).next_after(last)


def backup_name(claim_name: str, repository_name: str, moment: datetime) -> str:
    """Return the name of a scheduled backup."""
    prefix = f"{claim_name}-{repository_name}"
    if len(prefix) > MAX_PREFIX_LENGTH:
        prefix = f"{prefix[:MAX_PREFIX_LENGTH].rstrip('.-')}-{hashlib.sha256(prefix.encode()).hexdigest()[:8]}"
    return f"{prefix}-{moment:%Y%m%d-%H%M%S}"


class Schedules:
    """The loop of schedules. Its keys are names of BackupRepositories."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._loop = KeyedLoop("backup-schedules", cluster.clock, workers=1)
        self._loop.feed(cluster.repositories, own_key)

    async def run(self) -> None:
        """Reconcile until cancelled."""
        await self._loop.run(self._reconcile)

    async def _reconcile(self, name: str) -> float | None:
        cluster = self._cluster
        repository = cluster.repositories.get("", name)
        if repository is None or not schedule_of(repository) or repository["spec"].get("suspend"):
            return None
        if cluster.write_ban(repository):
            return None  # a takeover changes the repository's status
        now = cluster.clock.now()
        due = due_time(repository, "schedule", "lastScheduleTime", now)
        if now < due:
            return min((due - now).total_seconds(), MAX_SLEEP_SECONDS)
        for claim in cluster.claims.list():
            if self._needs_backup(claim, repository, due, now):
                await self._create(claim, name, now)
        await cluster.patch(REPOSITORIES, repository, {"status": {"lastScheduleTime": rfc3339(now)}}, "status")
        return None

    def _needs_backup(self, claim: Obj, repository: Obj, due: datetime, now: datetime) -> bool:
        namespace = self._cluster.namespaces.get("", claim["metadata"]["namespace"])
        if namespace is None or is_being_deleted(namespace) or not is_scheduled(claim, namespace, repository):
            return False
        for backup in self._cluster.backups.by_index(BY_CLAIM, *own_key(claim)):
            # An interrupted round has served some of the claims already.
            created = parse_rfc3339(backup["metadata"]["creationTimestamp"])
            is_of_round = created >= due and not is_future(created, now)
            is_of_schedule = labels_of(backup).get(SCHEDULED) == repository["metadata"]["name"]
            is_ours = is_of_schedule and IMPORTED not in annotations_of(backup)
            if is_ours and (phase_of(backup) not in FINISHED or is_of_round):
                return False
        return True

    async def _create(self, claim: Obj, repository_name: str, now: datetime) -> None:
        metadata = claim["metadata"]
        name = backup_name(metadata["name"], repository_name, now)
        backup = {
            "metadata": {"name": name, "labels": {SCHEDULED: repository_name}},
            "spec": {"claimName": metadata["name"], "repository": repository_name},
        }
        try:
            await self._cluster.client.create(BACKUPS, backup, metadata["namespace"])
        except AlreadyExistsError:
            pass
        except (ForbiddenError, InvalidError, NotFoundError) as error:
            self._cluster.recorder.event(claim, "Warning", "BackupFailed", f"cannot create a VolumeBackup: {error}")
