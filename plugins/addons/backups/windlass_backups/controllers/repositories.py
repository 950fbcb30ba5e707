"""Opens each repository, synchronizes its VolumeBackups with its snapshots, and checks and prunes it.

A cluster deletes only the snapshots of its line: those that it has written, or inherited through a restore. It changes
nothing while it has a write ban, because it is on standby or a restored cluster has replaced it.
"""

from collections.abc import Awaitable, Collection, Sequence
from contextlib import suppress
from datetime import timedelta

from windlass import AlreadyExistsError, NotFoundError, Obj
from windlass.aio import each, offload
from windlass.client import WorkQueue, reconcile_loop
from windlass.clock import gaps_of, parse_rfc3339
from windlass.errors import ForbiddenError, InvalidError
from windlass.logs import get_logger
from windlass_backups.builtin_objects import condition_of
from windlass_backups.cluster.images import unneeded_images
from windlass_backups.controllers.catalog import CatalogPlan, Observed, plan_catalog, represented_id
from windlass_backups.controllers.cluster import Cluster, status_of
from windlass_backups.controllers.cluster_backups import expired_ids
from windlass_backups.controllers.conditions import report
from windlass_backups.controllers.credentials import admit_nodes, open_repository
from windlass_backups.controllers.schedules import due_time
from windlass_backups.controllers.writer import enter
from windlass_backups.names import (
    BACKUPS,
    FINISHED,
    OTHER_WRITER,
    REPOSITORIES,
    awaits_backup,
    node_secret_name,
    phase_of,
)
from windlass_backups.restic.errors import ResticError
from windlass_backups.restic.repository import Listing, Repository, Snapshot
from windlass_backups.tags import backup_of
from windlass_backups.writers.identity import CONDITION, CONFIG_MAP
from windlass_backups.writers.line import Line, line_of

SYNC_SECONDS = 300.0
"""How long changes of backups are gathered, and how long maintenance is postponed if the repository is busy."""
IDLE_SYNC_SECONDS = 3600.0
REOPEN_SECONDS = 30.0
RECHECK_AFTER = timedelta(hours=1)
MAX_POSTPONED_SECONDS = 6 * 3600.0
DESCRIBE_COST = 400
log = get_logger(__name__)


class Repositories:
    """A key is a BackupRepository. Each reconciliation runs restic, so a change of a status causes none."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._queue = WorkQueue(cluster.clock, base_delay_seconds=1.0)
        self._postponed_since: dict[str, float] = {}

    async def run(self) -> None:
        """Reconcile until cancelled."""
        stops = [
            self._cluster.repositories.on_event(self._note_repository, replay=True),
            self._cluster.secrets.on_event(self._note_secret),
            self._cluster.backups.on_event(self._note_backup),
            self._cluster.config_maps.on_event(self._note_config_map),
        ]
        try:
            await reconcile_loop(self._queue, self._reconcile, controller="backup-repositories")
        finally:
            for stop in stops:
                stop()

    def _note_repository(self, _type: str, old: Obj | None, new: Obj | None) -> None:
        if old is None or new is None or old["spec"] != new["spec"]:
            self._queue.add((new or old or {})["metadata"]["name"])

    def _note_secret(self, event_type: str, old: Obj | None, new: Obj | None) -> None:
        secret_name = (new or old or {})["metadata"]["name"]
        for repository in self._cluster.repositories.list():
            name = repository["metadata"]["name"]
            is_lost = event_type == "DELETED" and secret_name == node_secret_name(name)
            if is_lost or secret_name == repository["spec"]["secretName"]:
                self._queue.add(name)

    def _note_config_map(self, _type: str, old: Obj | None, new: Obj | None) -> None:
        if (new or old or {})["metadata"]["name"] == CONFIG_MAP:
            for _, name in self._cluster.repositories.keys:
                self._queue.add(name)

    def _note_backup(self, _type: str, old: Obj | None, new: Obj | None) -> None:
        name = status_of(new or old or {}).get("repository")
        if name:
            self._queue.add_after(name, SYNC_SECONDS)

    async def _reconcile(self, name: str) -> float | None:
        cluster = self._cluster
        repository = cluster.repositories.get("", name)
        if repository is None:
            self._postponed_since.pop(name, None)
            return None
        # Read before the listing. A backup that finishes later is not in the listing, and must not be deleted for that.
        settled = {backup["metadata"]["uid"] for backup in cluster.backups.list() if represented_id(backup)}
        try:
            restic, listing, line = await self._open(repository)
        except ResticError as error:
            await report(cluster, repository, CONDITION, cluster.write_ban(repository))
            await report(cluster, repository, "Ready", error)
            return REOPEN_SECONDS
        plan = await self._plan(repository, listing.snapshots, line, settled)
        await self._apply(plan)
        # An unreadable snapshot would look like a deleted one.
        if not listing.failure:
            await self._delete_objects(plan)
        await report(cluster, repository, "Listed", listing.failure)
        await report(cluster, repository, CONDITION, cluster.write_ban(repository))
        repository = await report(cluster, repository, "Ready", None)
        if listing.failure:
            return SYNC_SECONDS
        if cluster.write_ban(repository):
            return IDLE_SYNC_SECONDS
        own = list(filter(line.has, listing.snapshots))
        expired = plan.forget | expired_ids(own, repository["spec"]["retention"], cluster.clock.now())
        try:
            repository = await self._maintain(repository, restic, line, expired)
        except ResticError as error:
            return await self._postpone(repository, error)
        self._postponed_since.pop(name, None)
        return min(IDLE_SYNC_SECONDS, self._seconds_until_check(repository))

    async def _open(self, repository: Obj) -> tuple[Repository, Listing, Line]:
        cluster = self._cluster
        restic = await open_repository(cluster, repository)
        # A repository is created only once. If it is missing later, a new one would hide the loss of the backups.
        if not status_of(repository).get("initialized") and not cluster.write_ban(repository):
            await restic.initialize()
            await cluster.patch(REPOSITORIES, repository, {"status": {"initialized": True}}, "status")
        listing = await restic.listing()
        line = await enter(cluster, repository, restic, listing.snapshots)
        await admit_nodes(cluster, repository, restic)
        return restic, listing, line

    # -- the VolumeBackups

    async def _plan(
        self, repository: Obj, snapshots: Sequence[Snapshot], line: Line, settled: Collection[str]
    ) -> CatalogPlan:
        cluster = self._cluster
        name = repository["metadata"]["name"]
        described = [_describe(found, name, line) async for found in each(snapshots, DESCRIBE_COST)]
        claims = set(cluster.claims.keys)
        observed = Observed(
            repository=repository,
            stored=[backup for backup in described if backup is not None],
            objects=cluster.backups.list(),
            settled=settled,
            namespaces={found["metadata"]["uid"]: found["metadata"]["name"] for found in cluster.namespaces.list()},
            repository_names={name for _, name in cluster.repositories.keys},
            pinned=self._pinned(),
            has_claim=lambda namespace, name: (namespace, name) in claims,
            now=cluster.clock.now(),
            steady_now=cluster.steady_now(),
            gaps=gaps_of(cluster.clock),
        )
        return await offload(plan_catalog, observed)

    def _pinned(self) -> set[str]:
        """Return the snapshots that a restore reads, or that a claim waits for."""
        cluster = self._cluster
        restores = [restore for restore in cluster.restores.list() if phase_of(restore) not in FINISHED]
        claims = [claim for claim in cluster.claims.list() if awaits_backup(claim)]
        names = [(restore["metadata"]["namespace"], restore["spec"]["backupName"]) for restore in restores]
        names += [(claim["metadata"]["namespace"], claim["spec"]["dataSourceRef"]["name"]) for claim in claims]
        backups = [cluster.backups.get(namespace, name) for namespace, name in names]
        named = {represented_id(backup) for backup in backups if backup}
        return named | {status_of(restore).get("snapshotID", "") for restore in restores}

    async def _apply(self, plan: CatalogPlan) -> None:
        cluster = self._cluster
        for backup in plan.create:
            try:
                created = await cluster.client.create(BACKUPS, backup)
                await cluster.patch(BACKUPS, created, {"status": backup["status"]}, "status")
            except (AlreadyExistsError, ForbiddenError, InvalidError, NotFoundError) as error:
                log.warning("backup_not_listed", snapshot=backup["status"]["snapshotID"], error=str(error))
        for backup, status in plan.complete:
            with suppress(NotFoundError, InvalidError):
                await cluster.patch(BACKUPS, backup, {"status": status}, "status")
        for backup, other_writer in plan.annotate:
            with suppress(NotFoundError, InvalidError):
                await cluster.annotate(BACKUPS, backup, OTHER_WRITER, other_writer)

    async def _delete_objects(self, plan: CatalogPlan) -> None:
        cluster = self._cluster
        # A restore may have been requested since the plan was made.
        newly_pinned = plan.forget & self._pinned()
        for backup in plan.delete:
            if represented_id(backup) not in newly_pinned:
                await cluster.delete(BACKUPS, backup)

    # -- maintenance

    async def _maintain(self, repository: Obj, restic: Repository, line: Line, expired: Collection[str]) -> Obj:
        """Forget, and check and prune if that is due. Raises ResticError only if the repository is busy."""
        locks = self._cluster.locks
        name = repository["metadata"]["name"]
        without_timeout = self._is_overdue(name)
        # In a damaged repository, an old backup may be the only one that can be restored.
        if expired and not _is_damaged(repository):
            async with locks.exclusive(name, without_timeout=without_timeout):
                failure = await _failure_of(self._forget(restic, expired))
            if failure is not None:
                repository = await report(self._cluster, repository, "Pruned", failure)
        if self._seconds_until_check(repository) > 0:
            return repository
        async with locks.exclusive(name, without_timeout=without_timeout):
            failure = await _failure_of(restic.check())
            repository = await report(self._cluster, repository, "Checked", failure)
        if not _is_damaged(repository):
            async with locks.exclusive(name, prunes=True, without_timeout=without_timeout):
                failure = await _failure_of(restic.prune(line.has))
            repository = await report(self._cluster, repository, "Pruned", failure)
        checked = {"status": {"lastCheckTime": self._cluster.now()}}
        return await self._cluster.patch(REPOSITORIES, repository, checked, "status")

    async def _forget(self, restic: Repository, expired: Collection[str]) -> None:
        """Delete backups, and the images that only they name. The wait for the lock can be long, so list again."""
        listing = await restic.listing()
        line = line_of(self._cluster.writer(), listing.snapshots)
        if listing.failure:
            raise listing.failure
        if line.is_replaced:
            return
        unwanted = set(expired) - self._pinned()
        remaining = [found for found in listing.snapshots if found.id not in unwanted]
        unwanted |= {image.id for image in unneeded_images(remaining)}
        await restic.forget([found for found in listing.snapshots if found.id in unwanted and line.has(found)])

    def _seconds_until_check(self, repository: Obj) -> float:
        status = status_of(repository)
        due = due_time(repository, "checkSchedule", "lastCheckTime", self._cluster.clock.now())
        if any(condition_of(repository, name).get("status") == "False" for name in ("Checked", "Pruned")):
            last = status.get("lastCheckTime") or repository["metadata"]["creationTimestamp"]
            due = min(due, parse_rfc3339(last) + RECHECK_AFTER)
        return (due - self._cluster.clock.now()).total_seconds()

    def _is_overdue(self, name: str) -> bool:
        now = self._cluster.clock.monotonic()
        return now - self._postponed_since.get(name, now) > MAX_POSTPONED_SECONDS

    async def _postpone(self, repository: Obj, error: ResticError) -> float:
        name = repository["metadata"]["name"]
        self._postponed_since.setdefault(name, self._cluster.clock.monotonic())
        if self._is_overdue(name):
            await report(self._cluster, repository, "Pruned", error)
        return SYNC_SECONDS


def _describe(snapshot: Snapshot, repository_name: str, line: Line) -> Obj | None:
    backup = backup_of(snapshot, repository_name)
    if backup is not None and not line.has(snapshot):
        backup["metadata"]["annotations"][OTHER_WRITER] = backup["status"]["clusterID"]
    return backup


async def _failure_of(operation: Awaitable[None]) -> ResticError | None:
    """Return why an operation has failed. A lock is no failure, so that error is raised."""
    try:
        await operation
    except ResticError as error:
        if error.reason == "Locked":
            raise
        return error
    return None


def _is_damaged(repository: Obj) -> bool:
    return condition_of(repository, "Checked").get("reason") == "Damaged"
