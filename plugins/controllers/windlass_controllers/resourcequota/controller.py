"""Keeps the usage of every ResourceQuota accurate.

Admission charges new objects. This controller accounts for deleted objects, objects older than the quota, and failed
writes. A charge whose object is not in the cache yet also counts (see `quota_charges`), so usage is never too low.
"""

from collections.abc import Mapping

from windlass import Obj
from windlass.aio import offload
from windlass.apis.resources import RESOURCEQUOTAS
from windlass.client import Informer, own_key, split_key
from windlass.controllers.batches import MANY_OBJECTS
from windlass.controllers.keyed import KeyedController, update_existing
from windlass.objects import normal_status
from windlass.plugin.interfaces.controller import ControllerContext
from windlass_controllers.ownership import gather_seconds
from windlass_controllers.resourcequota.monitors import DECREASED, Monitors
from windlass_kinds.objects.quota import Sort, pending_charges, recount

SOON_SECONDS = 1.0
"""How long charges are batched before they are checked. Each one updates the quota."""
NOT_SYNCED_SECONDS = 0.1
RESYNC_SECONDS = 300.0


class ResourceQuotaController(KeyedController):
    """A key is one quota."""

    def __init__(self, context: ControllerContext) -> None:
        super().__init__("resourcequota", context)
        self._quotas = context.informers.informer(RESOURCEQUOTAS)
        self._monitors = Monitors(context.client, context.informers, context.clock, self._use_changed)
        self._sizes: dict[str, int] = {}
        """How many objects each quota's last count read."""
        self.loop.feed(self._quotas, self._keys)

    def _keys(self, quota: Obj) -> list[str]:
        """Enqueue a quota at once if its limits are not enforced yet. Batch changes that are only charges."""
        bounds = (quota.get("spec") or {}).get("hard") or {}
        enforced = (quota.get("status") or {}).get("hard")
        if bounds != enforced:
            return own_key(quota)
        for key in own_key(quota):
            self.loop.queue.add_after(key, SOON_SECONDS)
        return []

    def _use_changed(self, namespace: str, change: str) -> None:
        for quota in self._quotas.list(namespace):
            for key in own_key(quota):
                self.loop.queue.add_after(
                    key, gather_seconds(self._sizes.get(key, 0)) if change == DECREASED else SOON_SECONDS
                )

    async def reconcile(self, key: str) -> float | None:
        """Recompute a quota's usage and write any change.

        Requeue it soon while charges are pending, else periodically.
        """
        quota = self._quotas.get(*split_key(key))
        if quota is None:
            self._sizes.pop(key, None)
            return None
        informers = await self._monitors.follow((quota.get("spec") or {}).get("hard") or {})
        if not all(informer.has_synced for informer in informers.values()):
            return NOT_SYNCED_SECONDS
        quota = self._quotas.get(*split_key(key))
        if quota is None:
            return None
        new = await self._recount(key, quota, informers)
        is_recounted = normal_status(quota, new.get("status") or {}) != quota.get("status")
        if is_recounted or pending_charges(new) != pending_charges(quota):
            await update_existing(self._client, RESOURCEQUOTAS, new, subresource="status")
        return SOON_SECONDS if pending_charges(new) else RESYNC_SECONDS

    async def _recount(self, key: str, quota: Obj, informers: Mapping[Sort, Informer]) -> Obj:
        # Charges and usage are checked against one snapshot: a charge may be dropped only if its object is counted.
        listed = {
            resource_key: informer.list(quota["metadata"]["namespace"]) for resource_key, informer in informers.items()
        }
        settled = await self._monitors.settled(pending_charges(quota), listed)
        size = self._sizes[key] = sum(map(len, listed.values()))
        usages = {
            resource_key: await self._monitors.usages(quota, resource_key, objects)
            for resource_key, objects in listed.items()
        }
        return await offload(recount, quota, usages, lambda charge: charge.key in settled, when=size > MANY_OBJECTS)
