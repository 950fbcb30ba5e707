"""The parts that all controllers with one work queue share."""

from abc import ABC, abstractmethod
from collections.abc import Mapping
from typing import Any

from windlass.apimachinery.resource import Resource
from windlass.apimachinery.types import Obj
from windlass.client import Client, Informer, KeyedLoop
from windlass.clock import Ages
from windlass.errors import NotFoundError
from windlass.plugin.interfaces.controller import ControllerContext


class KeyedController(ABC):
    """A subclass feeds `loop` from its informers and implements `reconcile`. `options` are those of `KeyedLoop`."""

    def __init__(self, name: str, context: ControllerContext, **options: Any) -> None:
        self._client = context.client
        self._clock = context.clock
        self._recorder = context.recorder
        self.loop = KeyedLoop(name, context.clock, **options)
        self._ages = Ages(context.clock)
        """By key. A subclass that uses it calls `forget` for a deleted object."""
        self._lookups: list[Informer] = []
        """Informers that `reconcile` reads although they do not feed the loop."""
        self._optional_lookups: list[Informer] = []
        """Lookups that `reconcile` can do without if their resource is not served."""

    async def run(self) -> None:
        """Reconcile until cancelled."""
        for informer in self._lookups:
            await informer.wait_synced()
        for informer in self._optional_lookups:
            await informer.wait_settled()
        await self.loop.run(self.reconcile)

    @abstractmethod
    async def reconcile(self, key: str, /) -> float | None:
        """Reconcile one key. Return None, or the seconds after which to do so again."""

    async def _update_status(self, resource: Resource, obj: Obj, status: Obj) -> Obj | None:
        """Write an object's status. Return the stored object, or None if it was deleted meanwhile."""
        return await update_existing(self._client, resource, {**obj, "status": status}, subresource="status")


async def update_existing(client: Client, resource: Resource, obj: Obj, *, subresource: str = "") -> Obj | None:
    """Update an object and return the result, or None if it was deleted meanwhile."""
    try:
        return await client.update(resource, obj, subresource=subresource)
    except NotFoundError:
        return None


async def delete_existing(client: Client, resource: Resource, obj: Obj, **options: Any) -> bool:
    """Delete an object, and never a newer one of the same name. Return False if it was deleted already."""
    metadata = obj["metadata"]
    try:
        await client.delete(resource, metadata["name"], metadata.get("namespace", ""), uid=metadata["uid"], **options)
    except NotFoundError:
        return False
    return True


def is_same_status(before: Mapping[str, Any] | None, after: Mapping[str, Any]) -> bool:
    """Compare two statuses; a zero and an absent count are the same."""
    before = before or {}
    return {k: v for k, v in before.items() if v} == {k: v for k, v in after.items() if v}
