"""Any number of simulated nodes in one event loop, with one watch and one heartbeat loop.

A pod that is bound to one of them is running and ready at once. With the annotation `hollow.windlass.dev/run-seconds`,
it exits after that time, with the code in `hollow.windlass.dev/exit-code`. The host agent is not simulated; use
`InProcessCluster` to run the real one.
"""

import asyncio
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass
from typing import Any

from windlass.apimachinery.meta import annotations_of, is_being_deleted, is_condition_true, key_of
from windlass.apimachinery.names import NODE_LEASE_NAMESPACE
from windlass.apimachinery.types import Obj
from windlass.apis.resources import LEASES, NODES, PODS
from windlass.client.client import STRATEGIC_MERGE_PATCH, Client
from windlass.client.informer import Informer
from windlass.client.reconcile import reconcile_loop
from windlass.client.workqueue import WorkQueue
from windlass.clock import Clock, parse_rfc3339, rfc3339, rfc3339_micro
from windlass.errors import AlreadyExistsError, ApiError, ConflictError, NotFoundError

HEARTBEAT_SECONDS = 10.0
# The exit code after SIGKILL: 128 + 9.
KILLED = 137
PREFIX = "hollow.windlass.dev/"


@dataclass(frozen=True, slots=True)
class NodeShape:
    """The capacity of each node."""

    cpu: str = "8"
    memory: str = "32Gi"
    pods: str = "110"


class SimulatedNodes:
    """A fleet of nodes. `run` keeps them alive and their pods running until cancelled."""

    def __init__(self, client: Client, clock: Clock, shape: NodeShape | None = None, *, workers: int = 16) -> None:
        self._client = client
        self._clock = clock
        self._workers = workers
        self._shape = shape or NodeShape()
        self._alive: dict[str, str] = {}
        self._queue = WorkQueue(clock)
        self._pods = Informer(client, PODS, clock=clock)

    async def join(self, names: Iterable[str]) -> None:
        """Add nodes, or bring them back without their pods. Raises ApiError."""
        for name in names:
            await self._renew_lease(name)  # first, because a node with an old heartbeat is marked as lost
            try:
                node = await self._client.create(NODES, self._node(name))
            except AlreadyExistsError:
                node = await self._client.get(NODES, name)
            self._alive[name] = node["metadata"]["uid"]
            for pod in self._pods.list():
                if pod["spec"].get("nodeName") == name:
                    self._queue.add(key_of(pod))

    async def vanish(self, name: str) -> None:
        """Remove a machine permanently with everything on it, as a cloud provider might. Raises ApiError."""
        self._alive.pop(name, None)
        try:
            await self._client.delete(NODES, name)
        except NotFoundError:
            return

    def names(self) -> list[str]:
        """Return the names of the live nodes."""
        return sorted(self._alive)

    async def run(self) -> None:
        """Send heartbeats and run pods until cancelled."""
        self._pods.on_event(lambda _type, _old, new: self._queue.add(key_of(new)) if new else None)
        async with asyncio.TaskGroup() as group:
            group.create_task(self._pods.run())
            group.create_task(self._heartbeats())
            group.create_task(
                reconcile_loop(self._queue, self._sync_pod, controller="simulated-nodes", workers=self._workers)
            )

    async def _heartbeats(self) -> None:
        while True:
            names = iter(list(self._alive))
            async with asyncio.TaskGroup() as group:
                for _ in range(self._workers):
                    group.create_task(self._send_heartbeats(names))
            with suppress(ApiError):
                await self._report_ready()
            await self._clock.sleep(HEARTBEAT_SECONDS)

    async def _send_heartbeats(self, names: Iterator[str]) -> None:
        """Send heartbeats in sequence.

        Several tasks share one iterator, so that a slow server does not cause lost nodes.
        """
        for name in names:
            with suppress(ApiError):  # the next heartbeat is early enough
                await self._renew_lease(name)

    async def _report_ready(self) -> None:
        """Report the nodes that were marked as lost as Ready again."""
        for node in (await self._client.list(NODES))["items"]:
            name = node["metadata"]["name"]
            conditions = (node.get("status") or {}).get("conditions")
            if name in self._alive and not is_condition_true(conditions, "Ready"):
                status = {"conditions": self._node(name)["status"]["conditions"]}
                await self._client.patch(
                    NODES, name, {"status": status}, patch_type=STRATEGIC_MERGE_PATCH, subresource="status"
                )

    async def _renew_lease(self, name: str) -> None:
        spec = {"holderIdentity": name, "leaseDurationSeconds": 40, "renewTime": rfc3339_micro(self._clock.now())}
        try:
            await self._client.patch(LEASES, name, {"spec": spec}, NODE_LEASE_NAMESPACE)
        except NotFoundError:
            lease = {"metadata": {"name": name, "namespace": NODE_LEASE_NAMESPACE}, "spec": spec}
            await self._client.create(LEASES, lease)

    def _node(self, name: str) -> Obj:
        capacity = {"cpu": self._shape.cpu, "memory": self._shape.memory, "pods": self._shape.pods}
        now = rfc3339(self._clock.now())
        ready = {
            "type": "Ready",
            "status": "True",
            "reason": "KubeletReady",
            "message": "simulated node",
            "lastHeartbeatTime": now,
            "lastTransitionTime": now,
        }
        return {
            "metadata": {"name": name, "labels": {"kubernetes.io/hostname": name}},
            "status": {"capacity": capacity, "allocatable": capacity, "conditions": [ready]},
        }

    async def _sync_pod(self, key: str) -> float | None:
        """Advance a pod on a simulated node by one step. Raises ApiError, and is then retried."""
        pod = self._pods.get(*key.split("/"))
        if pod is None or pod["spec"].get("nodeName") not in self._alive:
            return None
        metadata = pod["metadata"]
        phase = (pod.get("status") or {}).get("phase")
        try:
            if is_being_deleted(pod):
                if metadata.get("finalizers") and phase in (None, "Pending", "Running"):
                    # A Job waits for the pod's final status.
                    await self._report(pod, ended_status(pod, rfc3339(self._clock.now()), code=KILLED))
                    return None
                uid = metadata["uid"]
                namespace = metadata["namespace"]
                await self._client.delete(PODS, metadata["name"], namespace, grace_period_seconds=0, uid=uid)
            elif phase == "Running" and is_condition_true(pod["status"].get("conditions"), "Ready"):
                return await self._terminate_when_due(pod)
            elif phase in (None, "Pending", "Running"):  # running but not ready, because its node was marked as lost
                await self._report(pod, running_status(pod, rfc3339(self._clock.now())))
        except ConflictError, NotFoundError:
            return None  # the change arrives as a watch event
        return None

    async def _terminate_when_due(self, pod: Obj) -> float | None:
        """Terminate a pod whose run time has elapsed, or return the remaining time."""
        seconds = annotations_of(pod).get(f"{PREFIX}run-seconds")
        if seconds is None:
            return None
        started = parse_rfc3339(pod["status"]["startTime"])
        left = float(seconds) - (self._clock.now() - started).total_seconds()
        if left > 0:
            return left
        await self._report(pod, ended_status(pod, rfc3339(self._clock.now())))
        return None

    async def _report(self, pod: Obj, status: Obj) -> None:
        """Write the status if it has changed, as an agent does."""
        metadata = pod["metadata"]
        before = pod.get("status") or {}
        changed = {name: value for name, value in status.items() if before.get(name) != value}
        known = {"uid": metadata["uid"], "resourceVersion": metadata["resourceVersion"]}
        patch = {"metadata": known, "status": changed}
        await self._client.patch(PODS, metadata["name"], patch, metadata["namespace"], subresource="status")


def running_status(pod: Mapping[str, Any], now: str) -> Obj:
    """Return the status of a pod whose containers all run. The start time defaults to now."""
    started = (pod.get("status") or {}).get("startTime") or now
    state = {"running": {"startedAt": started}}
    statuses = [_container(container, is_ready=True, state=state) for container in pod["spec"]["containers"]]
    return _status(pod, "Running", statuses, now, is_ready=True) | {"startTime": started}


def ended_status(pod: Mapping[str, Any], now: str, code: int | None = None) -> Obj:
    """Return the status of a pod whose containers have exited. The exit code defaults to the pod's annotation."""
    if code is None:
        code = int(annotations_of(pod).get(f"{PREFIX}exit-code", "0"))
    started = (pod.get("status") or {}).get("startTime") or now
    ended = {"exitCode": code, "reason": "Error" if code else "Completed", "startedAt": started, "finishedAt": now}
    statuses = [
        _container(container, is_ready=False, state={"terminated": ended}) for container in pod["spec"]["containers"]
    ]
    return _status(pod, "Failed" if code else "Succeeded", statuses, now, is_ready=False)


def _container(container: Mapping[str, Any], *, is_ready: bool, state: Obj) -> Obj:
    image = {"image": container.get("image", ""), "imageID": ""}
    return {
        "name": container["name"],
        **image,
        "ready": is_ready,
        "started": is_ready,
        "restartCount": 0,
        "state": state,
    }


def _status(pod: Mapping[str, Any], phase: str, containers: list[Obj], now: str, *, is_ready: bool) -> Obj:
    before = pod.get("status") or {}
    ours = ("Initialized", "ContainersReady", "Ready")
    others = [condition for condition in before.get("conditions") or () if condition["type"] not in ours]
    values = dict.fromkeys(ours, str(is_ready)) | {"Initialized": "True"}
    conditions = [{"type": kind, "status": status, "lastTransitionTime": now} for kind, status in values.items()]
    return {**before, "phase": phase, "conditions": [*others, *conditions], "containerStatuses": containers}
