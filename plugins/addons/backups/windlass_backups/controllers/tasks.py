"""What the loops of backups and restores share.

A task is a VolumeBackup or VolumeRestore. The loop's keys are claims, so two tasks of one claim are never handled at
once.
"""

from abc import ABC, abstractmethod
from collections.abc import Awaitable, Callable
from typing import NamedTuple

from windlass import NotFoundError, Obj
from windlass.apis.resources import PERSISTENTVOLUMECLAIMS, PODS, VOLUMESNAPSHOTS
from windlass.client import Informer, KeyedLoop, own_key
from windlass.objects import is_being_deleted, is_terminal
from windlass_backups.builtin_objects import condition_of
from windlass_backups.controllers.cluster import (
    BY_CLAIM,
    Cluster,
    claim_key,
    served_claim_key,
    status_of,
    used_claim_keys,
)
from windlass_backups.controllers.locks import is_active
from windlass_backups.controllers.obstacles import FailedError, NotYetError, ObstacleError
from windlass_backups.controllers.placement import check_node, volume_entry
from windlass_backups.names import FINISHED, HEARTBEAT_SECONDS, MAX_MESSAGE_CHARACTERS, ON_NODE, TASK, Phase, phase_of
from windlass_kinds.objects.volumes import claim_ref

TEMPORARY_RESOURCES = (PODS, PERSISTENTVOLUMECLAIMS, VOLUMESNAPSHOTS)
SILENCE_SECONDS = 4 * HEARTBEAT_SECONDS
RECHECK_SECONDS = 2.0
"""Nodes, repositories and locks do not feed the loop, so a task that has not finished is looked at this often."""
WORKERS = 32
"""A worker waits for the commands in a pod, which may be slow."""


class _Heartbeat(NamedTuple):
    """A task's `heartbeatTime`, and the monotonic time when this manager saw it. The node's clock may be wrong."""

    reported: str
    seen_at: float


class TaskLoop(ABC):
    """Takes tasks from Pending to a node, and watches them there."""

    def __init__(self, name: str, cluster: Cluster, tasks: Informer) -> None:
        self.cluster = cluster
        self.tasks = tasks
        self.loop = KeyedLoop(name, cluster.clock, workers=WORKERS)
        self._heartbeats: dict[str, _Heartbeat] = {}
        """The last one of each task, by its UID."""
        self.loop.feed(tasks, claim_key)
        self.loop.feed(cluster.pods, lambda pod: served_claim_key(pod) or self._with_tasks(used_claim_keys(pod)))
        self.loop.feed(cluster.claims, lambda claim: served_claim_key(claim) or self._with_tasks(own_key(claim)))
        self.loop.feed(cluster.volumes, self._keys_of_volume)
        self.loop.feed(cluster.snapshots, served_claim_key, optional=True)

    def _with_tasks(self, keys: list[str]) -> list[str]:
        return [key for key in keys if self.tasks.count(BY_CLAIM, key)]

    def _keys_of_volume(self, volume: Obj) -> list[str]:
        reference = claim_ref(volume)
        claim = self.cluster.claims.get(reference.get("namespace", ""), reference.get("name", ""))
        return served_claim_key(claim) if claim else []

    async def run(self) -> None:
        """Reconcile until cancelled."""
        stop = self.tasks.on_event(self._forget)
        try:
            await self.loop.run(self._reconcile_existing)
        finally:
            stop()

    def _forget(self, _type: str, old: Obj | None, new: Obj | None) -> None:
        task = new or old or {}
        is_over = new is None or phase_of(task) in FINISHED
        if is_over or is_active(task):
            self.cluster.locks.forget(task)
        if is_over:
            self._heartbeats.pop(task["metadata"]["uid"], None)

    async def _reconcile_existing(self, key: str) -> float | None:
        try:
            return await self.reconcile(key)
        except NotFoundError:
            return RECHECK_SECONDS  # the cache is behind a deletion

    @abstractmethod
    async def reconcile(self, key: str) -> float | None:
        """Take the next step for the tasks of a claim. Return None, or the seconds after which to do so again."""

    async def attempt(self, task: Obj, step: Callable[[Obj], Awaitable[None]]) -> None:
        """Take a step, and write what stands in its way into the task's status."""
        if is_being_deleted(task):
            await self.fail(task, FailedError("Cancelled", "it is being deleted"))
            return
        try:
            await step(task)
        except NotYetError as obstacle:
            await self.write(task, _explained(obstacle, Phase.PENDING))
        except FailedError as obstacle:
            await self.fail(task, obstacle)

    async def write(self, task: Obj, fields: Obj) -> Obj:
        """Set fields of a task's status."""
        return await self.cluster.write_status(self.tasks.resource, task, fields)

    async def fail(self, task: Obj, obstacle: ObstacleError) -> None:
        """End a task. Its node notices at its next report."""
        await self.write(task, {**_explained(obstacle, Phase.FAILED), "completionTime": self.cluster.now()})

    async def assign(self, task: Obj, pod: Obj, claim: Obj, fields: Obj) -> None:
        """Give a task to the node of the pod that has its volume."""
        entry = volume_entry(pod, claim["metadata"]["name"])
        assignment = {
            "phase": Phase.ASSIGNED,
            "reason": None,
            "message": None,
            "node": pod["spec"]["nodeName"],
            "pod": {"name": pod["metadata"]["name"], "uid": pod["metadata"]["uid"], "volume": entry["name"]},
            "volumeName": claim["spec"]["volumeName"],
        }
        await self.write(task, {**assignment, **fields})

    async def supervise(self, task: Obj) -> None:
        """Wake the node of an assigned task. Raises FailedError if it is not going to finish."""
        assert phase_of(task) in ON_NODE
        status = task["status"]
        uid = task["metadata"]["uid"]
        check_node(status["node"], self.cluster.nodes.get("", status["node"]))
        pod = self.pod_of(task)
        if pod is None or is_being_deleted(pod) or is_terminal(pod):
            raise FailedError("PodDeleted", f"pod {status['pod']['name']}, which held the volume, has stopped")
        if uid not in self._heartbeats:
            # The node watches no tasks. It lists them when one of its pods gets this annotation.
            await self.cluster.annotate(PODS, pod, TASK, uid)
        heartbeat = status.get("heartbeatTime", "")
        now = self.cluster.clock.monotonic()
        if uid not in self._heartbeats or self._heartbeats[uid].reported != heartbeat:
            self._heartbeats[uid] = _Heartbeat(heartbeat, now)
        if now - self._heartbeats[uid].seen_at < SILENCE_SECONDS:
            return
        if heartbeat:
            raise FailedError("NodeSilent", f"node {status['node']} has not reported since {heartbeat}. See its log")
        advice = "Check that it runs this release, and that the plugin windlass-backups is not blocked there"
        raise FailedError("NodeUnsupported", f"node {status['node']} did not start the task. {advice}")

    def pod_of(self, task: Obj) -> Obj | None:
        """Return the pod through which a task's node reaches the volume, if it still exists."""
        reference = status_of(task).get("pod") or {}
        pod = self.cluster.pods.get(task["metadata"]["namespace"], reference.get("name", ""))
        return pod if pod is not None and pod["metadata"]["uid"] == reference["uid"] else None

    def warn(self, claim: Obj | None, reason: str, task: Obj) -> None:
        """Record a task's message as an event of its claim."""
        if claim is not None:
            text = f"{task['kind']} {task['metadata']['name']}: {status_of(task).get('message', '')}"
            self.cluster.recorder.event(claim, "Warning", reason, text)


def _explained(obstacle: ObstacleError, phase: Phase) -> Obj:
    return {"phase": phase, "reason": obstacle.reason, "message": str(obstacle)[:MAX_MESSAGE_CHARACTERS]}


def check_ready(repository: Obj, failure: type[ObstacleError]) -> None:
    """Raise NotYetError for a repository that has not been opened yet, and `failure` for one that cannot be."""
    name = repository["metadata"]["name"]
    ready = condition_of(repository, "Ready")
    if not ready:
        raise NotYetError("WaitingForRepository", f"BackupRepository {name} is being opened")
    if ready["status"] != "True":
        raise failure(ready["reason"], f"BackupRepository {name}: {ready.get('message', '')}")
