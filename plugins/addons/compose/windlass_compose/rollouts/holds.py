"""Makes new connections wait while a service restarts, or stops first for an update.

Only the cluster's state shows whether a service without pods is about to return, so this controller labels its Services
for that time. A hold ends when the new pods listen, and not when they are ready: as in Compose, an unhealthy container
is reachable.

A hold begins before a gate opens, so that the nodes know of it before the old pod stops, however slow the cluster is.
For a pod that is restarted or deleted, it has the time of the pod's preStop hook.
"""

import asyncio
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass

from windlass import ApiError, NotFoundError, Obj
from windlass.apis.resources import DAEMONSETS, DEPLOYMENTS, PODS, SERVICES
from windlass.client import Informer, KeyedLoop
from windlass.objects import annotations_of, has_condition, is_being_deleted, labels_of
from windlass.plugin.interfaces.controller import ControllerContext
from windlass_compose.markers import (
    ALL_PORTS,
    HOLD_SECONDS,
    REVISION,
    SERVICE_LABEL,
    UNREADY_FALLBACK,
    WAIT_SECONDS,
    WAITING,
)
from windlass_compose.rollouts.pods import PULL_ERRORS, is_live, is_running, service_of, state_of, statuses_of
from windlass_compose.rollouts.readiness import FIRST_RANDOM_PORT, awaited_ports, open_ports
from windlass_kinds.objects.workloads import is_gated

POLL_SECONDS = 0.2
STALL_SECONDS = 15.0
"""If the old pods are not terminating by then, the rollout has not begun, and they must serve again."""
VERSION_ANNOTATIONS = (REVISION, "kubectl.kubernetes.io/restartedAt")
CANNOT_START = (*PULL_ERRORS, "CrashLoopBackOff", "CreateContainerError", "CreateContainerConfigError", "StartBlocked")


@dataclass(slots=True)
class Hold:
    """One replacement: when it began, the UIDs of the old pods, and their ports, or None if those are unknown."""

    began: float
    old_pods: set[str]
    ports: set[int] | None = None
    is_over: bool = False


def is_served(service: Obj, pod: Obj, own: set[int], previous: set[int] | None, seconds: float) -> bool:
    """Return whether a new pod that listens on `own` takes the connections of a Service. Pure."""
    if UNREADY_FALLBACK not in annotations_of(service) and not has_condition(pod, "Ready"):
        return False
    expected = previous or set()
    if any(port < FIRST_RANDOM_PORT for port in own - expected):  # the new version has other ports
        return True
    if ALL_PORTS not in annotations_of(service):
        targeted = expected & {port["targetPort"] for port in service["spec"]["ports"]}
        expected = targeted or expected
    return not awaited_ports(own, expected, seconds, must_listen=previous is None)


def _replaces(workload: Obj, pod: Obj) -> bool:
    """Return whether a workload is going to stop a pod before it starts another one."""
    spec = workload["spec"]
    is_outdated = any(
        annotations_of(spec["template"]).get(key) != annotations_of(pod).get(key) for key in VERSION_ANNOTATIONS
    )
    return is_outdated and (spec.get("strategy") or {}).get("type") == "Recreate" and not spec.get("paused")


def _has_stopped(pod: Obj) -> bool:
    """Return whether a pod has exited or cannot start, so that waiting would only delay the error."""
    statuses = statuses_of(pod)
    return bool(statuses) and all(
        state_of(status, "terminated") or state_of(status, "waiting").get("reason") in CANNOT_START
        for status in statuses
    )


def _key_if_ours(obj: Obj) -> list[str]:
    return ["/".join((obj["metadata"]["namespace"], *service_of(obj)))] if SERVICE_LABEL in labels_of(obj) else []


class HoldController:
    """Labels the Services whose connections must wait. The keys of its queue are `NAMESPACE/PROJECT/SERVICE`."""

    def __init__(self, context: ControllerContext) -> None:
        self._client = context.client
        self._clock = context.clock
        self._services = context.informers.informer(SERVICES)
        self._pods = context.informers.informer(PODS)
        self._workloads = [context.informers.informer(resource) for resource in (DEPLOYMENTS, DAEMONSETS)]
        self._holds: dict[str, Hold] = {}
        self._loop = KeyedLoop("windlass-compose-holds", context.clock)
        for informer in (self._services, self._pods, *self._workloads):
            self._loop.feed(informer, _key_if_ours, optional=True)

    async def run(self) -> None:
        """Reconcile until cancelled."""
        await self._loop.run(self.reconcile)

    async def prepare(self, workload: Obj) -> None:
        """Begin a hold if the gate that is about to open leads to a replacement."""
        for key in _key_if_ours(workload):
            services = [service for service in _members(self._services, key) if WAIT_SECONDS in annotations_of(service)]
            if services and self._should_run(key):
                await self._begin_if_due(key, services, [workload])

    async def reconcile(self, key: str) -> float | None:
        """Begin, continue or end a service's hold."""
        services = _members(self._services, key)
        held = [service for service in services if WAIT_SECONDS in annotations_of(service)]
        if held and self._should_run(key):
            rolling = [workload for workload in self._workloads_of(key) if not is_gated(workload)]
            await self._begin_if_due(key, held, rolling)
            held = await self._still_held(key, held)
        else:
            self._holds.pop(key, None)
            held = []
        await self._label(services, held)
        return POLL_SECONDS if held else None

    def _workloads_of(self, key: str) -> list[Obj]:
        return [workload for informer in self._workloads for workload in _members(informer, key)]

    def _should_run(self, key: str) -> bool:
        return any(
            workload["spec"].get("replicas", 1)
            and not (is_being_deleted(workload) or has_condition(workload, "Completed"))
            for workload in self._workloads_of(key)
        )

    async def _begin_if_due(self, key: str, services: Sequence[Obj], rolling: Sequence[Obj]) -> None:
        """Begin a hold when all running pods terminate or are about to, or continue that of a previous manager."""
        running = list(filter(is_running, _members(self._pods, key)))
        uids = {pod["metadata"]["uid"] for pod in running}
        last = self._holds.get(key)
        are_leaving = all(
            is_being_deleted(pod) or any(_replaces(workload, pod) for workload in rolling) for pod in running
        )
        if running and are_leaving and not (last and uids <= last.old_pods):
            hold = Hold(self._clock.monotonic(), uids)
            self._holds[key] = hold
            if last and not last.is_over:  # these pods may never have listened
                hold.ports = last.ports
                return
            with suppress(ApiError, TimeoutError):
                _, hold.ports = await asyncio.gather(
                    self._label(services, services), open_ports(self._client, running[0])
                )
        elif last is None and any(WAITING in labels_of(service) for service in services):
            self._holds[key] = Hold(self._clock.monotonic(), set())

    async def _still_held(self, key: str, services: Sequence[Obj]) -> list[Obj]:
        """Return the Services whose connections must still wait, and end the hold if there are none."""
        hold = self._holds.get(key)
        if hold is None or hold.is_over:
            return []
        seconds = self._clock.monotonic() - hold.began
        pods = _members(self._pods, key)
        old = [pod for pod in pods if pod["metadata"]["uid"] in hold.old_pods and is_running(pod)]
        new = [pod for pod in pods if pod["metadata"]["uid"] not in hold.old_pods and is_live(pod)]
        limit = STALL_SECONDS if any(map(is_live, old)) else HOLD_SECONDS
        if seconds >= limit or hold.ports == set() or (new and all(map(_has_stopped, new))):
            held = []  # the time is up, the old pods had no ports, or the new ones have failed
        elif old or not new or not all(map(is_running, new)):
            held = list(services)
        else:
            held = await self._unserved(services, new, hold.ports, seconds)
        hold.is_over = not held
        return held

    async def _unserved(
        self, services: Sequence[Obj], pods: Sequence[Obj], previous: set[int] | None, seconds: float
    ) -> list[Obj]:
        try:
            listening = [(pod, await open_ports(self._client, pod)) for pod in pods]
        except ApiError, TimeoutError:  # as with the host's network; fall back to readiness
            return [] if all(has_condition(pod, "Ready") for pod in pods) else list(services)
        return [
            service
            for service in services
            if not all(is_served(service, pod, own, previous, seconds) for pod, own in listening)
        ]

    async def _label(self, services: Sequence[Obj], held: Sequence[Obj]) -> None:
        changed = (service for service in services if (service in held) != (WAITING in labels_of(service)))
        await asyncio.gather(*(self._patch(service, "true" if service in held else None) for service in changed))

    async def _patch(self, service: Obj, value: str | None) -> None:
        metadata = service["metadata"]
        patch = {"metadata": {"labels": {WAITING: value}}}
        with suppress(NotFoundError):
            await self._client.patch(SERVICES, metadata["name"], patch, metadata["namespace"])


def _members(informer: Informer, key: str) -> list[Obj]:
    return [obj for obj in informer.list(key.partition("/")[0]) if key in _key_if_ours(obj)]
