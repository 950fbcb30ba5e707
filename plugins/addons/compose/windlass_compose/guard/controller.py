"""Requests of each node the holds that its services need: containers that keep Docker from pruning their data."""

from contextlib import suppress

from windlass import NotFoundError, Obj
from windlass.apis.resources import (
    DAEMONSETS,
    DEPLOYMENTS,
    JOBS,
    NODES,
    PERSISTENTVOLUMECLAIMS,
    PERSISTENTVOLUMES,
    PODS,
)
from windlass.client import Informer, KeyedLoop
from windlass.objects import annotations_of, labels_of
from windlass.plugin.interfaces.controller import ControllerContext
from windlass_compose.guard.plan import HoldPlan, docker_name
from windlass_compose.guard.requests import WANTED_PREFIX, encode, namespaces_of
from windlass_compose.markers import PROJECT_LABEL
from windlass_compose.rollouts.pods import project_namespace
from windlass_kinds.objects.volumes import claim_ref

RERUN_SECONDS = 2.0
"""How long a deleted Job keeps its holds. A task runs again by being deleted and created under the same name."""


class DockerHoldController:
    """Writes each namespace's wanted holds into an annotation of every Node. The keys of its queue are namespaces."""

    def __init__(self, context: ControllerContext) -> None:
        self._client = context.client
        self._clock = context.clock
        self._jobs = context.informers.informer(JOBS)
        self._deleted_jobs: dict[str, list[tuple[float, Obj]]] = {}
        self._workloads = [context.informers.informer(resource) for resource in (DEPLOYMENTS, JOBS, DAEMONSETS)]
        self._pods = context.informers.informer(PODS)
        self._claims = context.informers.informer(PERSISTENTVOLUMECLAIMS)
        self._volumes = context.informers.informer(PERSISTENTVOLUMES)
        self._nodes = context.informers.informer(NODES)
        self._namespaces: set[str] = set()
        """The namespaces that have a project."""
        self._loop = KeyedLoop("windlass-compose-docker-holds", context.clock)
        for informer in (*self._workloads, self._pods):
            self._loop.feed(informer, project_namespace, optional=True)
        self._loop.feed(self._claims, self._namespace_if_known, optional=True)
        self._loop.feed(self._volumes, _namespace_of_volume, optional=True)
        self._loop.feed(self._nodes, namespaces_of, optional=True)

    async def run(self) -> None:
        """Reconcile until cancelled."""
        stop_following_nodes = self._nodes.on_event(self._on_node)
        stop_following_jobs = self._jobs.on_event(self._on_job)
        try:
            await self._loop.run(self.reconcile)
        finally:
            stop_following_nodes()
            stop_following_jobs()

    def _namespace_if_known(self, claim: Obj) -> set[str]:
        return self._namespaces & {claim["metadata"]["namespace"]}

    def _on_node(self, event_type: str, _old: Obj | None, _new: Obj | None) -> None:
        if event_type == "ADDED":  # one that registers again has lost its annotations
            for namespace in self._namespaces:
                self._loop.queue.add(namespace)

    def _on_job(self, event_type: str, old: Obj | None, _new: Obj | None) -> None:
        if event_type == "DELETED" and old is not None:
            for namespace in project_namespace(old):
                self._deleted_jobs.setdefault(namespace, []).append((self._clock.monotonic() + RERUN_SECONDS, old))

    def _just_deleted(self, namespace: str) -> list[tuple[float, Obj]]:
        """Return the Jobs that may be about to return, each with the time until which it counts."""
        now = self._clock.monotonic()
        recent = [(until, job) for until, job in self._deleted_jobs.pop(namespace, ()) if until > now]
        if recent:
            self._deleted_jobs[namespace] = recent
        return recent

    async def reconcile(self, namespace: str) -> float | None:
        """Update a namespace's request on every node."""
        if any(informer.lacks_objects for informer in (*self._workloads, self._pods, self._claims, self._volumes)):
            return None  # an incomplete cache would release holds that are still needed
        workloads = [workload for informer in self._workloads for workload in _ours(informer, namespace)]
        deleted = self._just_deleted(namespace)
        workloads += [job for _, job in deleted]
        pods = _ours(self._pods, namespace)
        if workloads or pods:
            self._namespaces.add(namespace)
        else:
            self._namespaces.discard(namespace)
        claims = self._claims.list(namespace)
        bound = (self._volumes.get("", claim["spec"].get("volumeName", "")) for claim in claims)
        volumes = {volume["metadata"]["name"]: volume for volume in bound if volume}
        plan = HoldPlan(namespace, workloads, pods, claims, volumes)
        for node in list(self._nodes.list()):
            wanted = encode(plan.holds_on(node))
            if wanted != annotations_of(node).get(WANTED_PREFIX + namespace):
                patch = {"metadata": {"annotations": {WANTED_PREFIX + namespace: wanted}}}
                with suppress(NotFoundError):
                    await self._client.patch(NODES, node["metadata"]["name"], patch)
        return min((max(until - self._clock.monotonic(), 0.0) for until, _ in deleted), default=None)


def _ours(informer: Informer, namespace: str) -> list[Obj]:
    return [obj for obj in informer.list(namespace) if PROJECT_LABEL in labels_of(obj)]


def _namespace_of_volume(volume: Obj) -> list[str]:
    namespace = claim_ref(volume).get("namespace")
    return [namespace] if namespace and docker_name(volume) else []
