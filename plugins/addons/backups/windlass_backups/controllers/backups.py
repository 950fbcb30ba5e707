"""Assigns each VolumeBackup to a node: one per claim at a time, through a snapshot if the driver has them.

The node reaches the volume through a holder, a pod that mounts the claim and runs no process. A step raises NotYetError
to keep the backup Pending, or FailedError to fail it.
"""

from collections import defaultdict, deque
from datetime import timedelta

from windlass import Obj
from windlass.apis.resources import PODS
from windlass.client import split_key
from windlass.clock import gaps_of, parse_rfc3339
from windlass.objects import annotations_of, from_bytes, int_value, is_being_deleted, labels_of
from windlass_backups.builtin_objects import is_block
from windlass_backups.controllers import placement, snapshots, temporaries
from windlass_backups.controllers.catalog import had_concurrent_writer
from windlass_backups.controllers.cluster import BY_CLAIM, Cluster, claim_key, status_of
from windlass_backups.controllers.obstacles import FailedError, NotYetError, ObstacleError
from windlass_backups.controllers.tasks import RECHECK_SECONDS, TEMPORARY_RESOURCES, TaskLoop, check_ready
from windlass_backups.docker_volumes import request_of
from windlass_backups.names import (
    BACKUPS,
    FINISHED,
    IMPORTED,
    ON_NODE,
    SCHEDULED,
    TASK,
    UNSENT_WRITES,
    Method,
    Phase,
    is_incomplete,
    phase_of,
    temporary_name,
)
from windlass_backups.ordering import distance, next_sequence, order_of, time_of
from windlass_backups.state import choose_repository
from windlass_backups.wording import describe_unsent
from windlass_kinds.objects.volumes import (
    GRANTED_TO,
    READ_WRITE_ONCE_POD,
    is_bound,
    storage_class_of,
    storage_of,
    unsent_writes,
)

PREPARATION = {
    Method.COPY: timedelta(minutes=5),
    Method.LIVE: timedelta(minutes=5),
    Method.SNAPSHOT: timedelta(hours=1),
}
KEPT_FAILURES = 3
FAILURE_LIFETIME = timedelta(days=1)
"""How long the failures of a claim that does not exist are kept."""
INCONSISTENT_LIFETIME = timedelta(hours=1)
"""How long the catalog has to learn that a snapshot must be forgotten."""
TAKING_SNAPSHOT = "TakingSnapshot"
HOUR_SECONDS = 3600


class Backups(TaskLoop):
    """The loop of VolumeBackups."""

    def __init__(self, cluster: Cluster) -> None:
        super().__init__("volume-backups", cluster, cluster.backups)
        self._requests: defaultdict[tuple[str, str], deque[float]] = defaultdict(deque)
        """When the unscheduled backups of the last hour started, by repository and namespace."""

    async def run(self) -> None:
        """Reconcile until cancelled."""
        stop = self.tasks.on_event(self._report_failure)
        try:
            await super().run()
        finally:
            stop()

    def _report_failure(self, _type: str, old: Obj | None, new: Obj | None) -> None:
        if old and new and phase_of(old) != Phase.FAILED and phase_of(new) == Phase.FAILED:
            self.warn(self._claim_of(new), "BackupFailed", new)

    async def reconcile(self, key: str) -> float | None:
        """Advance the claim's first backup, and clean up after the others."""
        backups = self.tasks.by_index(BY_CLAIM, key)
        unfinished = [
            backup for backup in backups if phase_of(backup) not in FINISHED and IMPORTED not in annotations_of(backup)
        ]
        unfinished.sort(key=lambda backup: (not self.cluster.locks.has_started(backup), time_of(backup)))
        needed = {(resource, backup["metadata"]["uid"]) for backup in unfinished for resource in TEMPORARY_RESOURCES}
        await temporaries.remove(self.cluster, key, "VolumeBackup", needed)
        await self._release_pods(key, backups)
        expiry_seconds = await self._trim_failures(key, backups)
        if not unfinished:
            return expiry_seconds
        await self.attempt(unfinished[0], self._advance)
        for backup in unfinished[1:]:
            await self.attempt(backup, _wait_for_turn)
        return RECHECK_SECONDS

    async def _release_pods(self, key: str, backups: list[Obj]) -> None:
        """Remove the task's annotation from an application's pod that was used instead of a holder."""
        finished = {backup["metadata"]["uid"] for backup in backups if phase_of(backup) in FINISHED}
        for pod in self._users(key):
            if annotations_of(pod).get(TASK) in finished:
                await self.cluster.annotate(PODS, pod, TASK, None)

    async def _trim_failures(self, key: str, backups: list[Obj]) -> float | None:
        """Delete old failures. Return the seconds until the others expire, or None if they do not."""
        failures = sorted(filter(_has_failed_without_data, backups), key=order_of)
        now = self.cluster.clock.now()
        surplus = failures[:-KEPT_FAILURES]
        expired = [
            old
            for old in surplus
            if not had_concurrent_writer(old) or distance(time_of(old), now) > INCONSISTENT_LIFETIME
        ]
        lifetime_seconds = None
        if failures and self.cluster.claims.get(*split_key(key)) is None:
            lifetime_seconds = (FAILURE_LIFETIME - distance(time_of(failures[-1]), now)).total_seconds()
            if lifetime_seconds <= 0:
                expired = failures
                lifetime_seconds = None
        for backup in expired:
            await self.cluster.delete(BACKUPS, backup)
        return lifetime_seconds

    async def _advance(self, backup: Obj) -> None:
        status = status_of(backup)
        if "startTime" not in status:
            await self._start(backup)
        elif status["clusterID"] != self.cluster.id():
            raise FailedError("Interrupted", "the backup was started by the cluster from which this one was restored")
        elif phase_of(backup) in ON_NODE:
            await self.supervise(backup)
            if status["method"] == Method.COPY:
                placement.check_one_writing_node({status["node"], *self._writing_nodes(backup)})
        else:
            await self._prepare_in_time(backup)

    # -- starting

    async def _start(self, backup: Obj) -> None:
        cluster = self.cluster
        claim, volume = self._source(backup)
        namespace = cluster.namespaces.get("", backup["metadata"]["namespace"])
        if namespace is None:
            raise NotYetError("WaitingForNamespace", "the namespace is not known yet")
        repository = choose_repository(backup, namespace, cluster.repositories.list())
        if repository is None:
            raise FailedError("NoRepository", "there is no such BackupRepository that the namespace may use")
        check_ready(repository, FailedError)
        cluster.check_writable(repository)
        name = repository["metadata"]["name"]
        if name in cluster.locks.closed:
            raise NotYetError("RepositoryBusy", f"BackupRepository {name} is being checked or pruned")
        self._check_limits(backup, repository)
        started = {
            "phase": Phase.PENDING,
            "reason": None,
            "message": None,
            "startTime": cluster.now(),
            "sequence": self._next_sequence(backup),
            "repository": name,
            "clusterID": cluster.id(),
            "namespaceUID": namespace["metadata"]["uid"],
            "method": placement.method_for(claim, volume, cluster.snapshot_classes.list()),
            "claim": _describe(claim),
        }
        with cluster.locks.starting(backup, name):
            await self.write(backup, started)
        if SCHEDULED not in labels_of(backup):
            self._requests[name, namespace["metadata"]["name"]].append(cluster.clock.monotonic())

    async def fail(self, task: Obj, obstacle: ObstacleError) -> None:
        """End a backup. One that has not started gets a number too, so that no earlier success hides its failure."""
        numbered = {"sequence": self._next_sequence(task), **status_of(task)}
        await super().fail({**task, "status": numbered}, obstacle)

    def _next_sequence(self, backup: Obj) -> int:
        finished = (other for other in self.tasks.by_index(BY_CLAIM, *claim_key(backup)) if phase_of(other) in FINISHED)
        return next_sequence(finished, self.cluster.clock.now())

    def _check_limits(self, backup: Obj, repository: Obj) -> None:
        name = repository["metadata"]["name"]
        namespace = backup["metadata"]["namespace"]
        spec = repository["spec"]
        stored = {
            other["spec"]["claimName"]
            for other in self.tasks.list(namespace)
            if status_of(other).get("repository") == name and not _has_failed_without_data(other)
        }
        if backup["spec"]["claimName"] not in stored and len(stored) >= spec["maxClaimsPerNamespace"]:
            raise FailedError("LimitExceeded", f"the namespace has reached maxClaimsPerNamespace of {name}")
        if SCHEDULED in labels_of(backup):
            return
        requests = self._requests[name, namespace]
        while requests and requests[0] <= self.cluster.clock.monotonic() - HOUR_SECONDS:
            requests.popleft()
        if len(requests) >= spec["maxRequestsPerHour"]:
            raise FailedError("LimitExceeded", f"the namespace has reached maxRequestsPerHour of {name}. Try later")

    # -- reaching the volume

    async def _prepare_in_time(self, backup: Obj) -> None:
        status = backup["status"]
        prepare = self._prepare_clone if status["method"] == Method.SNAPSHOT else self._prepare_volume
        try:
            await prepare(backup, *self._source(backup))
        except NotYetError as obstacle:
            clock = self.cluster.clock
            waited = distance(parse_rfc3339(status["startTime"]), clock.now(), gaps_of(clock))
            if waited < PREPARATION[status["method"]]:
                raise
            raise FailedError("Timeout", f"gave up while {obstacle}") from obstacle

    async def _prepare_volume(self, backup: Obj, claim: Obj, _volume: Obj) -> None:
        users = self._users(*claim_key(backup))
        writing_nodes = self._writing_nodes(backup)
        if backup["status"]["method"] == Method.COPY:
            placement.check_one_writing_node(writing_nodes)
        has_holder = self.cluster.pods.get(claim["metadata"]["namespace"], temporary_name(backup))
        if users and not has_holder and READ_WRITE_ONCE_POD in claim["spec"]["accessModes"]:
            # Only one pod may mount the claim, so a holder could not.
            pod = self._mounted_user(users[0])
        else:
            nodes = [*writing_nodes, *(pod["spec"]["nodeName"] for pod in users)]
            pod = await temporaries.hold(self.cluster, backup, claim, nodes)
        await self.assign(backup, pod, claim, {})

    def _mounted_user(self, pod: Obj) -> Obj:
        """Return the only pod that may have a claim, once it does."""
        placement.check_node(pod["spec"]["nodeName"], self.cluster.nodes.get("", pod["spec"]["nodeName"]))
        if status_of(pod).get("phase") != "Running" or is_being_deleted(pod):
            raise NotYetError("WaitingForMount", f"waiting for pod {pod['metadata']['name']} to start or stop")
        return pod

    async def _prepare_clone(self, backup: Obj, claim: Obj, volume: Obj) -> None:
        cluster = self.cluster
        name = temporary_name(backup)
        users = self._users(*claim_key(backup))
        if "pointInTime" not in backup["status"]:
            await self._take_snapshot(backup, claim, volume, users)
            return
        node = placement.node_for(volume, (pod["spec"]["nodeName"] for pod in users), cluster.nodes.list())
        snapshot = status_of(cluster.snapshots.get(claim["metadata"]["namespace"], name) or {})
        if snapshot.get("error"):
            raise FailedError("SnapshotFailed", f"cannot take a snapshot: {snapshot['error'].get('message')}")
        if not snapshot.get("readyToUse"):
            raise NotYetError("WaitingForSnapshot", f"waiting for VolumeSnapshot {name}")
        size_bytes = max(storage_of(claim["status"].get("capacity")), int_value(snapshot.get("restoreSize", "0")))
        spec = {
            "dataSource": {"apiGroup": "snapshot.storage.k8s.io", "kind": "VolumeSnapshot", "name": name},
            "resources": {"requests": {"storage": from_bytes(size_bytes)}},
        }
        clone = await temporaries.temporary_claim(cluster, backup, claim, spec, node)
        holder = await temporaries.hold(cluster, backup, clone, [node])
        await self.assign(backup, holder, clone, {})

    async def _take_snapshot(self, backup: Obj, claim: Obj, volume: Obj, users: list[Obj]) -> None:
        cluster = self.cluster
        commands = snapshots.commands_among(users, claim["metadata"]["name"])
        if backup["status"].get("reason") == TAKING_SNAPSHOT:
            # A conflict here means that the cache is only behind the end of the attempt.
            await cluster.client.update(BACKUPS, backup, subresource="status")
            await snapshots.run_after(cluster, commands)
            raise FailedError("Interrupted", "the manager was interrupted while it took the snapshot")
        unsent = describe_unsent(claim["metadata"]["name"], unsent_writes(claim))
        if unsent:  # the node sees only the clone, which reports none
            raise FailedError(UNSENT_WRITES, unsent)
        placement.node_for(volume, (), cluster.nodes.list())  # raises if the volume's node is lost
        class_name = placement.snapshot_class_for(claim, volume, cluster.snapshot_classes.list())
        # Recorded first, so that the next manager runs the `after` commands if this one dies.
        backup = await self.write(backup, {"reason": TAKING_SNAPSHOT})
        try:
            result = {"reason": None, "pointInTime": await snapshots.take(cluster, backup, class_name, commands)}
        except FailedError as obstacle:
            await self.fail(backup, obstacle)
        else:
            await cluster.patch(BACKUPS, backup, {"status": result}, "status")

    # -- lookups

    def _claim_of(self, backup: Obj) -> Obj | None:
        return self.cluster.claims.get(backup["metadata"]["namespace"], backup["spec"]["claimName"])

    def _source(self, backup: Obj) -> tuple[Obj, Obj]:
        """Return the claim and its volume. Raises FailedError."""
        claim = self._claim_of(backup)
        name = backup["spec"]["claimName"]
        if claim is None or is_being_deleted(claim):
            raise FailedError("ClaimNotFound", f"claim {name} does not exist, or is being deleted")
        if status_of(backup).get("claim", {}).get("uid") not in (None, claim["metadata"]["uid"]):
            raise FailedError("ClaimNotFound", f"claim {name} was replaced during the backup")
        volume = self.cluster.volumes.get("", claim["spec"].get("volumeName", ""))
        if volume is None or not is_bound(claim):
            raise FailedError("ClaimNotBound", f"claim {name} has no volume")
        return claim, volume

    def _users(self, key: str) -> list[Obj]:
        """Return the pods that can use a claim. Those that wait for another node to release it cannot."""
        users = placement.users_among(self.cluster.pods.by_index(BY_CLAIM, key))
        claim = self.cluster.claims.get(*split_key(key))
        volume = self.cluster.volumes.get("", claim["spec"].get("volumeName", "")) if claim else None
        granted = annotations_of(volume or {}).get(GRANTED_TO)
        return [pod for pod in users if not granted or pod["spec"]["nodeName"] == granted]

    def _writing_nodes(self, backup: Obj) -> set[str]:
        return placement.writing_nodes(self._users(*claim_key(backup)), backup["spec"]["claimName"])


def _has_failed_without_data(backup: Obj) -> bool:
    """Return False for an incomplete backup, which takes space in the repository until retention deletes it."""
    return phase_of(backup) == Phase.FAILED and not is_incomplete(backup)


async def _wait_for_turn(_backup: Obj) -> None:
    raise NotYetError("WaitingForTurn", "another backup of the claim has to finish first")


def _describe(claim: Obj) -> Obj:
    described = {
        "uid": claim["metadata"]["uid"],
        "labels": dict(labels_of(claim)),
        "storageClassName": storage_class_of(claim),
        "accessModes": claim["spec"]["accessModes"],
        "storage": from_bytes(storage_of(claim["status"].get("capacity"))),
    }
    if is_block(claim["spec"]):
        described["volumeMode"] = "Block"
    if request_of(claim):
        described["dockerVolume"] = request_of(claim)
    return described
