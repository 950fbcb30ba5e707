"""Protects storage objects that are in use from deletion.

It keeps claims while they are used or copied, volumes while they are bound, and attributes classes while either uses
them.
"""

from functools import partial

from windlass import NotFoundError, Obj, ObjView, Resource
from windlass.apis.resources import (
    PERSISTENTVOLUMECLAIMS,
    PERSISTENTVOLUMES,
    PODS,
    VOLUMEATTRIBUTESCLASSES,
    VOLUMESNAPSHOTCONTENTS,
    VOLUMESNAPSHOTS,
)
from windlass.client import Client, list_pages, own_key, split_key
from windlass.controllers.keyed import KeyedController, update_existing
from windlass.errors import HIDDEN_OBJECTS
from windlass.objects import annotations_of, is_being_deleted
from windlass.plugin.interfaces.controller import ControllerContext
from windlass_controllers.persistentvolume.placement import awaited_sources
from windlass_controllers.storageprotection.plan import (
    ATTRIBUTES_FINALIZER,
    CLAIM_FINALIZER,
    SNAPSHOT_SOURCE_FINALIZER,
    VOLUME_FINALIZER,
    attributes_classes,
    is_being_taken,
    is_used,
    wanted_finalizers,
)
from windlass_controllers.volumesnapshot.plan import content_name, source_claim_keys
from windlass_kinds.objects.volumes import MADE_BY_NODE, claims_of

USED_CLAIMS = "used-claims"
USED_CLASSES = "used-attributes-classes"
CLONED_CLAIMS = "cloned-claims"
COPY_CHECK_SECONDS = 60.0
"""How often a kept claim is checked and reported again. A content can be deleted without a change to its snapshot."""


def claim_keys(pod: ObjView) -> list[str]:
    """Index pods by the claims that they use."""
    return [f"{pod['metadata'].get('namespace', '')}/{name}" for name, _ in claims_of(pod)]


async def _write(client: Client, resource: Resource, obj: Obj, finalizers: list[str]) -> None:
    await update_existing(client, resource, {**obj, "metadata": {**obj["metadata"], "finalizers": finalizers}})


class ClaimProtection(KeyedController):
    """A key is one claim."""

    def __init__(self, context: ControllerContext) -> None:
        super().__init__("persistentvolumeclaim-protection", context)
        self._claims = context.informers.informer(PERSISTENTVOLUMECLAIMS)
        self._pods = context.informers.informer(PODS)
        self._pods.add_index(USED_CLAIMS, claim_keys)
        self.loop.feed(self._claims, own_key)
        self.loop.feed(self._pods, claim_keys, among=self._claims)
        self._volumes = context.informers.informer(PERSISTENTVOLUMES)
        self._lookups.append(self._volumes)
        cloned_claims = partial(awaited_sources, "PersistentVolumeClaim")
        self._claims.add_index(CLONED_CLAIMS, cloned_claims)
        self.loop.feed(self._claims, cloned_claims)
        self.loop.feed(
            context.informers.informer(VOLUMESNAPSHOTS), source_claim_keys, among=self._claims, optional=True
        )

    async def reconcile(self, key: str) -> float | None:
        """Add a claim's finalizer, or remove it when the claim may be deleted."""
        claim = self._claims.get(*split_key(key))
        if claim is None:
            return None
        used = is_used(claim, self._pods.by_index(USED_CLAIMS, key))
        if is_being_deleted(claim) and not used:
            return await self._release(claim, key)
        finalizers = wanted_finalizers(claim, CLAIM_FINALIZER, used=used)
        if finalizers is not None:
            await _write(self._client, PERSISTENTVOLUMECLAIMS, claim, finalizers)
        return None

    async def _release(self, claim: Obj, key: str) -> float | None:
        """Remove the finalizers of a terminating claim that no cached pod uses, unless it is still needed."""
        finalizers = claim["metadata"].get("finalizers") or []
        kept = [name for name in finalizers if name not in (CLAIM_FINALIZER, SNAPSHOT_SOURCE_FINALIZER)]
        if kept == finalizers:
            return None
        if await self._is_used_live(claim):
            return 1.0
        if copy := await self._unfinished_copy(claim, key):
            text = f"The claim is being copied, and is kept until {copy} or deleted"
            self._recorder.event(claim, "Warning", "ClaimDeletePending", text)
            return COPY_CHECK_SECONDS
        await _write(self._client, PERSISTENTVOLUMECLAIMS, claim, kept)
        return None

    async def _unfinished_copy(self, claim: Obj, key: str) -> str:
        """Describe a clone or a snapshot that needs a claim's data, or return ''."""
        volume = self._volumes.get("", claim["spec"].get("volumeName") or "")
        if volume is None:
            return ""
        clones = self._claims.by_index(CLONED_CLAIMS, key)
        # A CSI provisioner has a finalizer of its own for clones, and does not clone a terminating claim.
        if clones and MADE_BY_NODE in annotations_of(volume):
            return f"claim {clones[0]['metadata']['name']} is bound"
        try:
            return await self._unfinished_snapshot(claim, key)
        except NotFoundError as error:
            return "the VolumeSnapshots of its namespace are served again" if error.has_cause(HIDDEN_OBJECTS) else ""

    async def _unfinished_snapshot(self, claim: Obj, key: str) -> str:
        # Not from the cache, which may not show a snapshot that was created just before the deletion.
        async for page in list_pages(self._client, VOLUMESNAPSHOTS, claim["metadata"]["namespace"]):
            for snapshot in page["items"]:
                if key in source_claim_keys(snapshot) and await self._is_being_taken(snapshot):
                    return f"VolumeSnapshot {snapshot['metadata']['name']} is ready"
        return ""

    async def _is_being_taken(self, snapshot: Obj) -> bool:
        try:
            content = await self._client.get(VOLUMESNAPSHOTCONTENTS, content_name(snapshot))
        except NotFoundError as error:
            if error.has_cause(HIDDEN_OBJECTS):
                raise
            content = None
        return is_being_taken(snapshot, content)

    async def _is_used_live(self, claim: Obj) -> bool:
        """Query the API server, because the cache may not show a newly bound pod yet."""
        async for page in list_pages(self._client, PODS, claim["metadata"]["namespace"]):
            if is_used(claim, page["items"]):
                return True
        return False


class VolumeProtection(KeyedController):
    """A key is one volume."""

    def __init__(self, context: ControllerContext) -> None:
        super().__init__("persistentvolume-protection", context)
        self._volumes = context.informers.informer(PERSISTENTVOLUMES)
        self.loop.feed(self._volumes, own_key)

    async def reconcile(self, name: str) -> float | None:
        """Add a volume's finalizer, or remove it when the volume may be deleted."""
        volume = self._volumes.get("", name)
        if volume is None:
            return None
        bound = (volume.get("status") or {}).get("phase") == "Bound"
        finalizers = wanted_finalizers(volume, VOLUME_FINALIZER, used=bound)
        if finalizers is not None:
            await _write(self._client, PERSISTENTVOLUMES, volume, finalizers)
        return None


class AttributesClassProtection(KeyedController):
    """A key is one VolumeAttributesClass."""

    def __init__(self, context: ControllerContext) -> None:
        super().__init__("volumeattributesclass-protection", context)
        self._classes = context.informers.informer(VOLUMEATTRIBUTESCLASSES)
        self._users = [context.informers.informer(resource) for resource in (PERSISTENTVOLUMECLAIMS, PERSISTENTVOLUMES)]
        self.loop.feed(self._classes, own_key)
        for informer in self._users:
            informer.add_index(USED_CLASSES, attributes_classes)
            self.loop.feed(informer, attributes_classes, among=self._classes)

    async def reconcile(self, name: str) -> float | None:
        """Add a class's finalizer, or remove it when the class may be deleted."""
        found = self._classes.get("", name)
        if found is None:
            return None
        used = any(informer.by_index(USED_CLASSES, name) for informer in self._users)
        finalizers = wanted_finalizers(found, ATTRIBUTES_FINALIZER, used=used)
        if finalizers is not None:
            await _write(self._client, VOLUMEATTRIBUTESCLASSES, found, finalizers)
        return None
