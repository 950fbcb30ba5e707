"""Assigns each remote volume and snapshot to one Ready node that has its driver.

That node expands, copies and deletes it. The assignment is the annotation that ties a local volume to its node, so
agents and the node authorizer treat both alike. It says nothing about where the volume is mounted.
"""

from collections.abc import Mapping
from functools import partial

from windlass import Obj, ObjView, Resource
from windlass.apimachinery.meta import is_ready
from windlass.apis.resources import (
    NODES,
    PERSISTENTVOLUMECLAIMS,
    PERSISTENTVOLUMES,
    STORAGECLASSES,
    VOLUMESNAPSHOTCONTENTS,
)
from windlass.controllers.keyed import KeyedController, update_existing
from windlass.objects import annotations_of, is_condition_true, labels_of
from windlass.plugin.interfaces.controller import ControllerContext
from windlass_controllers.persistentvolume.placement import choose_node
from windlass_controllers.persistentvolume.steps import with_annotations
from windlass_kinds.objects.volumes import (
    MADE_BY_NODE,
    PROVISIONED_BY,
    PROVISIONER_NODE,
    REMOTE_CLASS,
    SELECTED_NODE,
    claim_ref,
    fits_node,
    has_remote_data,
    holder_of,
    is_bound,
    is_claimed_by,
    remote_class_of,
)

NODE_INDEX = "remote-node"
HANDLE_INDEX = "remote-handle"
RESOURCES = {resource.plural: resource for resource in (PERSISTENTVOLUMES, VOLUMESNAPSHOTCONTENTS)}
REPORT_AGAIN_SECONDS = 900.0


def _assigned(obj: ObjView) -> list[str]:
    node = annotations_of(obj).get(MADE_BY_NODE)
    return [node] if node and has_remote_data(obj) else []


def _driver(obj: ObjView) -> str:
    return str(obj["spec"].get("driver") or annotations_of(obj).get(PROVISIONED_BY, ""))


def _volume_handle(volume: ObjView) -> list[str]:
    if not _assigned(volume):
        return []
    handle = (volume["spec"].get("csi") or {}).get("volumeHandle") or volume["metadata"]["name"]
    return [f"{_driver(volume)}^{handle}"]


def _source_handle(content: ObjView) -> list[str]:
    return [f"{_driver(content)}^{content['spec']['source'].get('volumeHandle')}"]


def _key(resource: Resource, obj: Obj) -> str:
    return f"{resource.plural}:{obj['metadata']['name']}"


def _can_serve(obj: Obj, node: Obj | None) -> bool:
    if node is None or not is_ready(node):
        return False
    return labels_of(node).get(_driver(obj)) == PROVISIONER_NODE and fits_node(obj, node)


class RemoteStorageController(KeyedController):
    """A key is the resource and name of a volume or a snapshot content."""

    def __init__(self, context: ControllerContext) -> None:
        super().__init__("windlass-volume-takeover", context)
        informer = context.informers.informer
        self._nodes = informer(NODES)
        self._claims = informer(PERSISTENTVOLUMECLAIMS)
        self._classes = informer(STORAGECLASSES)
        self._volumes = informer(PERSISTENTVOLUMES)
        self._contents = informer(VOLUMESNAPSHOTCONTENTS)
        self._informers = {PERSISTENTVOLUMES: self._volumes, VOLUMESNAPSHOTCONTENTS: self._contents}
        self._unassigned: dict[str, Obj] = {}
        self._volumes.add_index(NODE_INDEX, _assigned)
        self._volumes.add_index(HANDLE_INDEX, _volume_handle)
        self._contents.add_index(NODE_INDEX, _assigned)
        self._contents.add_index(HANDLE_INDEX, _source_handle)
        self.loop.feed(self._volumes, self._keys_of_volume)
        self.loop.feed(self._contents, lambda content: [_key(VOLUMESNAPSHOTCONTENTS, content)], optional=True)
        self.loop.feed(self._claims, self._keys_of_claim)
        self.loop.feed(self._classes, lambda _class: list(self._unassigned))
        self.loop.feed(self._nodes, self._keys_of_node)

    def _keys_of_volume(self, volume: Obj) -> list[str]:
        keys = []
        for handle in _volume_handle(volume):
            keys.append(_key(PERSISTENTVOLUMES, volume))
            keys += [_key(VOLUMESNAPSHOTCONTENTS, content) for content in self._contents.by_index(HANDLE_INDEX, handle)]
        return keys

    def _keys_of_claim(self, claim: Obj) -> list[str]:
        volume = self._volumes.get("", claim["spec"].get("volumeName") or "")
        return self._keys_of_volume(volume) if volume else []

    def _keys_of_node(self, node: Obj) -> list[str]:
        name = node["metadata"]["name"]
        current = self._nodes.get("", name)
        keys = [key for key, obj in self._unassigned.items() if _can_serve(obj, current)]
        for resource, informer in self._informers.items():
            keys += [_key(resource, obj) for obj in informer.by_index(NODE_INDEX, name) if not _can_serve(obj, current)]
        return keys

    async def reconcile(self, key: str) -> float | None:
        """Assign one object, or report that no node can serve it."""
        plural, _, name = key.partition(":")
        resource = RESOURCES[plural]
        obj = self._informers[resource].get("", name)
        self._unassigned.pop(key, None)
        if obj is None or not annotations_of(obj).get(MADE_BY_NODE):
            return None
        if resource == VOLUMESNAPSHOTCONTENTS and await self._follow_source(obj):
            return None
        if not has_remote_data(obj):
            return None
        claim = self._claim_of(obj)
        node = self._choose(obj, claim)
        if not node:
            self._unassigned[key] = obj
            text = f"No Ready node can use the driver {_driver(obj)} to expand, copy or delete the remote data"
            self._recorder.event(obj, "Warning", "NoNodeWithDriver", text)
            return REPORT_AGAIN_SECONDS
        # The claim follows in the next step. Its event makes the binder move its clones, from the cached volume.
        if not await self._annotate(resource, obj, {MADE_BY_NODE: node}) and claim is not None:
            await self._annotate(PERSISTENTVOLUMECLAIMS, claim, {SELECTED_NODE: node})
        return None

    async def _follow_source(self, content: Obj) -> bool:
        """Give a content its volume's node, and return True, if it is not taken yet or has local data."""
        sources = self._volumes.by_index(HANDLE_INDEX, _source_handle(content)[0])
        if not sources or (has_remote_data(content) and (content.get("status") or {}).get("snapshotHandle")):
            return False
        wanted = {REMOTE_CLASS: remote_class_of(sources[0]), MADE_BY_NODE: annotations_of(sources[0])[MADE_BY_NODE]}
        await self._annotate(VOLUMESNAPSHOTCONTENTS, content, wanted)
        return True

    def _claim_of(self, obj: Obj) -> Obj | None:
        reference = claim_ref(obj)
        claim = self._claims.get(reference.get("namespace", ""), reference.get("name", ""))
        return claim if claim is not None and is_bound(claim) and is_claimed_by(obj, claim) else None

    def _choose(self, obj: Obj, claim: Obj | None) -> str:
        preferred = [annotations_of(obj)[MADE_BY_NODE]]
        if claim is not None and is_condition_true(claim["status"].get("conditions"), "FileSystemResizePending"):
            preferred.insert(0, holder_of(obj))  # a file system is resized where it is mounted
        for name in preferred:
            if _can_serve(obj, self._nodes.get("", name)):
                return name
        storage_class = self._classes.get("", remote_class_of(obj)) or {}
        if storage_class and storage_class["provisioner"] != _driver(obj):
            return ""  # as in the drill of a restore, which must not touch the original's data
        return choose_node(obj, storage_class, filter(partial(_can_serve, obj), self._nodes.list()))

    async def _annotate(self, resource: Resource, obj: Obj, wanted: Mapping[str, str]) -> bool:
        """Set annotations, and return whether they differed."""
        if wanted.items() <= annotations_of(obj).items():
            return False
        await update_existing(self._client, resource, with_annotations(obj, dict(wanted)))
        return True
