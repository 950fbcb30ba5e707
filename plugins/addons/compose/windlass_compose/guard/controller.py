"""Requests of each node the holds that its services need."""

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
from windlass_kinds.objects.volumes import claim_ref


class DockerHoldController:
    """A key is a namespace."""

    def __init__(self, context: ControllerContext) -> None:
        self._client = context.client
        self._workloads = [context.informers.informer(resource) for resource in (DEPLOYMENTS, JOBS, DAEMONSETS)]
        self._pods = context.informers.informer(PODS)
        self._claims = context.informers.informer(PERSISTENTVOLUMECLAIMS)
        self._volumes = context.informers.informer(PERSISTENTVOLUMES)
        self._nodes = context.informers.informer(NODES)
        self._namespaces: set[str] = set()
        """Those with a project."""
        self._loop = KeyedLoop("windlass-compose-docker-holds", context.clock)
        for informer in (*self._workloads, self._pods):
            self._loop.feed(informer, _namespace_if_ours, optional=True)
        self._loop.feed(self._claims, self._namespace_if_known, optional=True)
        self._loop.feed(self._volumes, _namespace_of_volume, optional=True)
        self._loop.feed(self._nodes, namespaces_of, optional=True)

    async def run(self) -> None:
        """Reconcile until cancelled."""
        stop_following = self._nodes.on_event(self._on_node)
        try:
            await self._loop.run(self.reconcile)
        finally:
            stop_following()

    def _namespace_if_known(self, claim: Obj) -> set[str]:
        return self._namespaces & {claim["metadata"]["namespace"]}

    def _on_node(self, event_type: str, _old: Obj | None, _new: Obj | None) -> None:
        if event_type == "ADDED":  # one that registers again has lost its annotations
            for namespace in self._namespaces:
                self._loop.queue.add(namespace)

    async def reconcile(self, namespace: str) -> None:
        """Update a namespace's request on every node."""
        if any(informer.lacks_objects for informer in (*self._workloads, self._pods, self._claims, self._volumes)):
            return
        workloads = [workload for informer in self._workloads for workload in _ours(informer, namespace)]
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


def _ours(informer: Informer, namespace: str) -> list[Obj]:
    return [obj for obj in informer.list(namespace) if PROJECT_LABEL in labels_of(obj)]


def _namespace_if_ours(obj: Obj) -> list[str]:
    return [obj["metadata"]["namespace"]] if PROJECT_LABEL in labels_of(obj) else []


def _namespace_of_volume(volume: Obj) -> list[str]:
    namespace = claim_ref(volume).get("namespace")
    return [namespace] if namespace and docker_name(volume) else []
