"""What the loops share: the caches, the API and the repositories' locks.

A task is a VolumeBackup or VolumeRestore. A writer is one copy of a cluster, the original or a restored one. Its line
in a repository is the snapshots that it has written or inherited; see `writers`.
"""

from contextlib import suppress
from datetime import datetime, timedelta
from typing import Any

from windlass import ConflictError, NotFoundError, Obj, ObjView, Resource
from windlass.apis import resources
from windlass.client import Informer
from windlass.clock import rfc3339
from windlass.objects import annotations_of, labels_of
from windlass.plugin.interfaces.controller import ControllerContext
from windlass_backups.controllers.locks import Locks
from windlass_backups.controllers.obstacles import FailedError, NotYetError
from windlass_backups.names import BACKUPS, FOR_CLAIM, REPOSITORIES, RESTORES, SECRET_NAMESPACE, TEMPORARY
from windlass_backups.writers.identity import CONFIG_MAP, EXPLANATIONS, REPLACED, Writer
from windlass_backups.writers.line import Line
from windlass_kinds.objects.volumes import claims_of

BY_CLAIM = "backups-claim"
"""Index of tasks and pods, by `namespace/name` of their claims."""
BY_SERVED_CLAIM = "backups-served-claim"
"""Index of temporary objects, by `namespace/name` of their task's claim."""
CLOCK_SETTLES_SECONDS = 3600
"""A machine can boot with a wrong clock, which is corrected within this time."""


def claim_key(task: ObjView) -> list[str]:
    """Return the key of a task's claim."""
    return [f"{task['metadata']['namespace']}/{task['spec']['claimName']}"]


def used_claim_keys(pod: ObjView) -> list[str]:
    """Return the keys of a pod's claims."""
    return [f"{pod['metadata']['namespace']}/{name}" for name, _ in claims_of(pod)]


def served_claim_key(obj: ObjView) -> list[str]:
    """Return the key of the claim for which a temporary object exists. Other objects have none."""
    name = annotations_of(obj).get(FOR_CLAIM)
    return [f"{obj['metadata']['namespace']}/{name}"] if name and TEMPORARY in labels_of(obj) else []


def status_of(obj: ObjView) -> Any:
    """Return an object's status, or {} if it has none."""
    return obj.get("status") or {}


class Cluster:
    """The caches are current enough to plan from. Every write that depends on one has a precondition."""

    def __init__(self, context: ControllerContext) -> None:
        self.client = context.client
        self.clock = context.clock
        self.recorder = context.recorder
        self.informers = context.informers
        self._required: list[Informer] = []
        self.repositories = self._require(REPOSITORIES)
        self.backups = self._require(BACKUPS)
        self.restores = self._require(RESTORES)
        self.claims = self._require(resources.PERSISTENTVOLUMECLAIMS)
        self.volumes = self._require(resources.PERSISTENTVOLUMES)
        self.classes = self._require(resources.STORAGECLASSES)
        self.pods = self._require(resources.PODS)
        self.nodes = self._require(resources.NODES)
        self.namespaces = self._require(resources.NAMESPACES)
        self.secrets = self._require(resources.SECRETS, SECRET_NAMESPACE)
        self.config_maps = self._require(resources.CONFIGMAPS, SECRET_NAMESPACE)
        self.snapshots = self.informers.informer(resources.VOLUMESNAPSHOTS)
        self.snapshot_classes = self.informers.informer(resources.VOLUMESNAPSHOTCLASSES)
        self.locks = Locks(self.clock, (self.backups, self.restores))
        self.lines: dict[str, Line] = {}
        """By the UID of a repository, what this manager found there. A restored status describes another cluster."""
        self._started = (self.clock.now(), self.clock.monotonic())
        self.backups.add_index(BY_CLAIM, claim_key)
        self.restores.add_index(BY_CLAIM, claim_key)
        self.pods.add_index(BY_CLAIM, used_claim_keys)
        for informer in (self.pods, self.claims, self.snapshots):
            informer.add_index(BY_SERVED_CLAIM, served_claim_key)

    def _require(self, resource: Resource, namespace: str = "") -> Informer:
        informer = self.informers.informer(resource, namespace=namespace)
        self._required.append(informer)
        return informer

    async def wait_synced(self) -> None:
        """Wait until the caches are filled. The snapshot kinds may be blocked."""
        for informer in self._required:
            await informer.wait_synced()
        await self.snapshots.wait_settled()
        await self.snapshot_classes.wait_settled()

    def writer(self) -> Writer:
        """Return the cluster's identity in its repositories."""
        namespace = self.namespaces.get("", SECRET_NAMESPACE)
        assert namespace is not None, "kube-system cannot be deleted"
        return Writer.of(self.config_maps.get(SECRET_NAMESPACE, CONFIG_MAP), namespace)

    def id(self) -> str:
        """Return the ID with which the cluster tags its snapshots."""
        return self.writer().id

    def line_in(self, repository: ObjView) -> Line | None:
        """Return the cluster's line in a repository, or None until this manager has listed it as the present writer."""
        line = self.lines.get(repository["metadata"]["uid"])
        return line if line and line.writer_id == self.id() else None

    def write_ban(self, repository: ObjView) -> FailedError | None:
        """Return why the cluster must not change a repository, as far as that is known."""
        line = self.line_in(repository)
        reason = self.writer().standby
        if not reason and line and line.is_replaced:
            reason = REPLACED
        return FailedError(reason, EXPLANATIONS[reason]) if reason else None

    def check_writable(self, repository: ObjView) -> Line:
        """Return the cluster's line in a repository that it may change. Raises ObstacleError."""
        ban = self.write_ban(repository)
        if ban:
            raise ban
        line = self.line_in(repository)
        if line is None:
            name = repository["metadata"]["name"]
            raise NotYetError("WaitingForRepository", f"BackupRepository {name} is being opened")
        return line

    def steady_now(self) -> datetime | None:
        """Return a time that no jump of the clock has advanced, or None if the manager has just started."""
        started_at, started_seconds = self._started
        uptime_seconds = self.clock.monotonic() - started_seconds
        if uptime_seconds < CLOCK_SETTLES_SECONDS:
            return None
        return min(self.clock.now(), started_at + timedelta(seconds=uptime_seconds))

    def now(self) -> str:
        """Return the time as the API writes it."""
        return rfc3339(self.clock.now())

    async def write_status(self, resource: Resource, obj: Obj, fields: Obj) -> Obj:
        """Set fields of a status, and remove those that are None. Raises ConflictError if `obj` is out of date."""
        status = {key: value for key, value in {**status_of(obj), **fields}.items() if value is not None}
        if status == status_of(obj):
            return obj
        return await self.client.update(resource, {**obj, "status": status}, subresource="status")

    async def patch(self, resource: Resource, obj: ObjView, changes: Obj, subresource: str = "") -> Obj:
        """Change an object, and never a newer one of the same name."""
        metadata = obj["metadata"]
        patch = {**changes, "metadata": {**changes.get("metadata", {}), "uid": metadata["uid"]}}
        namespace = metadata.get("namespace", "")
        return await self.client.patch(resource, metadata["name"], patch, namespace, subresource=subresource)

    async def annotate(self, resource: Resource, obj: ObjView, key: str, value: str | None) -> None:
        """Set an annotation, or remove it if `value` is None."""
        if annotations_of(obj).get(key) != value:
            await self.patch(resource, obj, {"metadata": {"annotations": {key: value}}})

    async def delete(self, resource: Resource, obj: ObjView, **options: Any) -> None:
        """Delete an object if it still exists, and never a newer one of the same name."""
        metadata = obj["metadata"]
        with suppress(NotFoundError, ConflictError):
            await self.client.delete(resource, metadata["name"], metadata["namespace"], uid=metadata["uid"], **options)
