"""Handles the storage of a deleted Node, which no agent will provision or delete any more.

Its volumes and snapshot contents are kept, because the machine may join again with their data. They get an Event, and
lose the agent's finalizer once they are deleted. A claim that waits for the node goes to another one, also if the
node is out of service. Remote data is left to `remotestorage`.
"""

from functools import partial

from windlass import NotFoundError, Obj, ObjView, Resource
from windlass.apis.resources import NODES, PERSISTENTVOLUMECLAIMS, PERSISTENTVOLUMES, VOLUMESNAPSHOTCONTENTS
from windlass.client import own_key, split_key
from windlass.controllers.keyed import KeyedController, update_existing
from windlass.objects import annotations_of, is_being_deleted, is_condition_true
from windlass.plugin.interfaces.controller import ControllerContext
from windlass_controllers.persistentvolume.placement import source_of_content
from windlass_controllers.persistentvolume.steps import phase_of, with_annotations
from windlass_kinds.objects.volumes import (
    CONTENT_FINALIZER,
    MADE_BY_NODE,
    PROVISIONER_FINALIZER,
    SELECTED_NODE,
    has_remote_data,
    is_fenced,
)

NODE_INDEX = "storage-node"
FINALIZERS = {PERSISTENTVOLUMES: PROVISIONER_FINALIZER, VOLUMESNAPSHOTCONTENTS: CONTENT_FINALIZER}
RESOURCES = {resource.plural: resource for resource in (*FINALIZERS, PERSISTENTVOLUMECLAIMS)}
REPORT_AGAIN_SECONDS = 900.0
"""Events expire, so they are recorded again."""


def node_of(resource: Resource, obj: ObjView) -> list[str]:
    """Return the node that has an object's data, or that was selected for a pending claim and can be replaced."""
    if resource in FINALIZERS:
        name = None if has_remote_data(obj) else annotations_of(obj).get(MADE_BY_NODE)
    else:
        can_move = not obj["spec"].get("volumeName") and not source_of_content(obj)[0]
        name = annotations_of(obj).get(SELECTED_NODE) if can_move else None
    return [name] if name else []


def _keys(resource: Resource, obj: Obj) -> list[str]:
    return [f"{resource.plural}:{own_key(obj)[0]}"] if node_of(resource, obj) else []


class OrphanedStorageController(KeyedController):
    """A key is the resource and name of a volume, a snapshot content or a claim."""

    def __init__(self, context: ControllerContext) -> None:
        super().__init__("orphaned-storage", context)
        self._nodes = context.informers.informer(NODES)
        self._informers = {resource: context.informers.informer(resource) for resource in RESOURCES.values()}
        for resource, informer in self._informers.items():
            informer.add_index(NODE_INDEX, partial(node_of, resource))
            self.loop.feed(informer, partial(_keys, resource), optional=True)
        self.loop.feed(self._nodes, self._keys_of_node)

    def _is_ready(self, name: str) -> bool:
        node = self._nodes.get("", name) or {}
        return is_condition_true(node.get("status", {}).get("conditions"), "Ready")

    def _keys_of_node(self, node: Obj) -> list[str]:
        name = node["metadata"]["name"]
        if self._is_ready(name):
            return []
        return [
            key
            for resource, informer in self._informers.items()
            for obj in informer.by_index(NODE_INDEX, name)
            for key in _keys(resource, obj)
        ]

    async def reconcile(self, key: str) -> float | None:
        """Release or report one object whose node is deleted or not Ready."""
        plural, _, name = key.partition(":")
        resource = RESOURCES[plural]
        obj = self._informers[resource].get(*split_key(name))
        node = next(iter(node_of(resource, obj)), "") if obj else ""
        if obj is None or not node or self._is_ready(node):
            return None
        is_deleted = await self._is_deleted(node)
        if resource in FINALIZERS:
            return await self._reconcile_data(resource, obj, node, is_deleted=is_deleted)
        if is_deleted or is_fenced(self._nodes.get("", node) or {}):
            await update_existing(self._client, resource, with_annotations(obj, {SELECTED_NODE: None}))
        return None

    async def _reconcile_data(self, resource: Resource, obj: Obj, node: str, *, is_deleted: bool) -> float | None:
        finalizers = obj["metadata"].get("finalizers") or []
        is_held = is_being_deleted(obj) and phase_of(obj) != "Bound" and FINALIZERS[resource] in finalizers
        if is_deleted and is_held:
            kept = [finalizer for finalizer in finalizers if finalizer != FINALIZERS[resource]]
            await update_existing(self._client, resource, {**obj, "metadata": {**obj["metadata"], "finalizers": kept}})
            self._recorder.event(obj, "Warning", "DataNotDeleted", f"Node {node} was deleted, so the data stays there")
            return None
        if is_deleted:
            text = (
                f"Node {node} has the data and was deleted. "
                "Join the machine again under that name, or delete this object"
            )
            self._recorder.event(obj, "Warning", "NodeDeleted", text)
        elif is_held:
            text = f"Node {node} must delete the data, and is not Ready. If it will not return, delete the Node"
            self._recorder.event(obj, "Warning", "NodeNotReady", text)
        return REPORT_AGAIN_SECONDS if is_deleted or is_held else None

    async def _is_deleted(self, name: str) -> bool:
        """Confirm with the API server, because the cache may not show a new Node yet."""
        try:
            if self._nodes.get("", name) is None:
                await self._client.get(NODES, name)
        except NotFoundError:
            return True
        return False
