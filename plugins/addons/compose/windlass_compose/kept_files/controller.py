"""Carries out a `FilesPlan`. It stores nothing: the nodes report what they keep, and the workloads imply the rest."""

from contextlib import suppress

from windlass import ConflictError, NotFoundError, Obj
from windlass.apis.resources import DAEMONSETS, DEPLOYMENTS, JOBS, NODES, PODS, REPLICASETS
from windlass.client import KeyedLoop
from windlass.clock import Age, Ages
from windlass.objects import annotations_of
from windlass.plugin.interfaces.controller import ControllerContext
from windlass_compose.kept_files.plan import FilesPlan
from windlass_compose.markers import SPARED_FILES
from windlass_compose.rollouts.pods import project_namespace
from windlass_compose.rollouts.stopping import stop_pod
from windlass_kinds.objects.kept_files import DISCARDED_PREFIX, FILES_ID, discarded_on, layers_on

CONDITION_TAINTS = "node.kubernetes.io/"
DISCARD_SECONDS = 5.0
"""How long a layer must be unwanted. A task runs again by being deleted and created, and caches lag."""
SPARE_SECONDS = 7 * 24 * 3600.0
"""How long the layers that a restore has made unwanted stay for its undo."""


class KeptFilesController:
    """The keys of its queue are namespaces."""

    def __init__(self, context: ControllerContext) -> None:
        self._context = context
        self._owners = [context.informers.informer(kind) for kind in (DEPLOYMENTS, DAEMONSETS, JOBS, REPLICASETS)]
        self._pods = context.informers.informer(PODS)
        self._nodes = context.informers.informer(NODES)
        self._unwanted_since: dict[str, dict[str, float]] = {}
        """By namespace, and by the key of a layer."""
        self._ages = Ages(context.clock)
        self._warned: dict[str, set[str]] = {}
        """By namespace, the UIDs of the pods that have an Event about files on another node."""
        self._loop = KeyedLoop("windlass-compose-files", context.clock)
        for informer in (*self._owners, self._pods):
            self._loop.feed(informer, project_namespace, optional=True)
        self._loop.feed(self._nodes, _namespaces_on, optional=True)

    async def run(self) -> None:
        """Reconcile until cancelled."""
        await self._loop.run(self.reconcile)

    async def reconcile(self, namespace: str) -> float | None:
        """Take one step for a namespace's layers."""
        if any(informer.lacks_objects for informer in (*self._owners, self._pods)):
            return None  # an incomplete cache would discard layers that are still needed
        nodes = [node for node in self._nodes.list() if namespace in _namespaces_on(node)]
        if not nodes:
            self._unwanted_since.pop(namespace, None)
            self._warned.pop(namespace, None)
            self._ages.forget(namespace)
            return None
        plan = self._plan(namespace, nodes)
        for pod, files_id in list(plan.new_ids()):
            patch = {"metadata": {"uid": pod["metadata"]["uid"], "annotations": {FILES_ID: files_id}}}
            with suppress(NotFoundError, ConflictError):
                await self._context.client.patch(PODS, pod["metadata"]["name"], patch, namespace)
        closed = {node["metadata"]["name"] for node in nodes if _takes_no_new_pods(node)}
        for pod in plan.predecessors():
            if pod["spec"].get("nodeName") not in closed:  # its successor could not start there
                await stop_pod(self._context.client, pod)
        self._warn(namespace, plan)
        return await self._discard(namespace, nodes, plan)

    def _plan(self, namespace: str, nodes: list[Obj]) -> FilesPlan:
        owners = (owner for informer in self._owners for owner in informer.list(namespace))
        layers = {}
        for node in nodes:
            layers[node["metadata"]["name"]] = [layer for layer in layers_on(node) if layer.namespace == namespace]
        pods = list(filter(project_namespace, self._pods.list(namespace)))
        return FilesPlan({owner["metadata"]["uid"]: owner for owner in owners}, pods, layers)

    def _warn(self, namespace: str, plan: FilesPlan) -> None:
        moved = list(plan.left_behind())
        for pod, node in moved:
            if pod["metadata"]["uid"] not in self._warned.get(namespace, ()):
                message = f"The service's files outside volumes are on node {node}, so this pod has those of its image"
                self._context.recorder.event(pod, "Warning", "FilesOnOtherNode", message)
        self._warned[namespace] = {pod["metadata"]["uid"] for pod, _ in moved}

    async def _discard(self, namespace: str, nodes: list[Obj], plan: FilesPlan) -> float | None:
        """Tell each node what to delete. Return the seconds until the next layer is due."""
        now = self._context.clock.monotonic()
        age = self._ages.of(namespace)
        unwanted = {}
        waits = []
        for node in nodes:
            name = node["metadata"]["name"]
            spared, seconds = _spared_on(node, age)
            unwanted[name] = [layer.key for layer in plan.unwanted(name) if layer.files_id not in spared]
            waits.append(seconds)
        earlier = self._unwanted_since.get(namespace, {})
        since = {key: earlier.get(key, now) for keys in unwanted.values() for key in keys}
        self._unwanted_since[namespace] = since
        for node in nodes:
            name = node["metadata"]["name"]
            due = [key for key in unwanted[name] if now >= since[key] + DISCARD_SECONDS]
            if due != discarded_on(node, namespace):
                patch = {"metadata": {"annotations": {DISCARDED_PREFIX + namespace: " ".join(due) or None}}}
                with suppress(NotFoundError):
                    await self._context.client.patch(NODES, name, patch)
        waits += (began + DISCARD_SECONDS - now for began in since.values())
        return min((seconds for seconds in waits if seconds > 0), default=None)


def _spared_on(node: Obj, age: Age) -> tuple[list[str], float]:
    """Return the FILES_ID of each layer that stays for the undo of a restore, and the seconds that it still does."""
    try:
        restored_at, *spared = annotations_of(node).get(SPARED_FILES, "").split()
        seconds = SPARE_SECONDS - age(restored_at)
    except ValueError:  # no annotation, or a damaged one
        return [], 0.0
    return spared if seconds > 0 else [], seconds


def _takes_no_new_pods(node: Obj) -> bool:
    """Return whether a node is cordoned or short of something. A service was placed despite any other taint."""
    taints = node["spec"].get("taints") or ()
    return any(taint["key"].startswith(CONDITION_TAINTS) for taint in taints)


def _namespaces_on(node: Obj) -> set[str]:
    requested = (key for key in annotations_of(node) if key.startswith(DISCARDED_PREFIX))
    return {layer.namespace for layer in layers_on(node)} | {key.removeprefix(DISCARDED_PREFIX) for key in requested}
