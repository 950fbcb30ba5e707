"""Keeps claims while pods use them, volumes while claims are bound to them, and attributes classes while either uses them."""

from collections.abc import Mapping
from typing import Any

from windlass import Obj, Resource
from windlass.apis.resources import PERSISTENTVOLUMECLAIMS, PERSISTENTVOLUMES, PODS, VOLUMEATTRIBUTESCLASSES
from windlass.client import Client, list_pages, own_key, split_key
from windlass.objects.volumes import claims_of
from windlass.plugin.interfaces.controller import ControllerContext
from windlass_controllers.keyed import KeyedController, update_existing
from windlass_controllers.storageprotection.plan import (
    ATTRIBUTES_FINALIZER,
    CLAIM_FINALIZER,
    VOLUME_FINALIZER,
    attributes_classes,
    is_used,
    wanted_finalizers,
)

USED_CLAIMS, USED_CLASSES = "used-claims", "used-attributes-classes"


def claim_keys(pod: Mapping[str, Any]) -> list[str]:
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

    async def reconcile(self, key: str) -> float | None:
        """Add a claim's finalizer, or remove it when the claim may be deleted."""
        claim = self._claims.get(*split_key(key))
        if claim is None:
            return None
        used = is_used(claim, self._pods.by_index(USED_CLAIMS, key))
        finalizers = wanted_finalizers(claim, CLAIM_FINALIZER, used=used)
        if finalizers is None:
            return None
        if CLAIM_FINALIZER not in finalizers and await self._is_used_live(claim):
            return 1.0
        await _write(self._client, PERSISTENTVOLUMECLAIMS, claim, finalizers)
        return None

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
        self._users = [context.informers.informer(one) for one in (PERSISTENTVOLUMECLAIMS, PERSISTENTVOLUMES)]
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
