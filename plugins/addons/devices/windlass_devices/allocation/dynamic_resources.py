"""The scheduler plugin. It skips pods without claims, and leaves the others to the `Allocator`."""

import asyncio
from collections.abc import Sequence
from typing import TYPE_CHECKING

from windlass import ObjView
from windlass.apis.resources import DEVICECLASSES, RESOURCECLAIMS, RESOURCESLICES
from windlass.plugin.interfaces.cluster_view import NodeColumns, PodInfo
from windlass.plugin.interfaces.scheduler import (
    SKIP,
    ClusterEvent,
    Code,
    PluginStatus,
    PostFilterResult,
    Preview,
    Rejection,
    SchedulerHandle,
)
from windlass_devices.claims.references import allocation_of, claim_name_of, entries_of

if TYPE_CHECKING:
    from windlass_devices.allocation.allocator import Allocator

RESOURCES = (RESOURCECLAIMS, RESOURCESLICES, DEVICECLASSES)
NOT_SERVED = "the pod has resourceclaims, but the API server does not serve resource.k8s.io/v1 yet"


class DynamicResources:
    """Filter: where a pod's claims are or can be allocated. Reserve and pre-bind: allocate and reserve them."""

    row_local = False
    stable_skip = True

    def __init__(self) -> None:
        self._allocator: Allocator | None = None

    async def start(self, handle: SchedulerHandle) -> None:
        """See `StartPlugin`."""
        self._handle = handle
        self._loop = asyncio.get_running_loop()
        self._informers = [handle.informers.informer(resource) for resource in RESOURCES]
        for informer in self._informers:
            await informer.wait_settled()

    def stop(self) -> None:
        """See `StopPlugin`."""
        if self._allocator is not None:
            self._allocator.close()

    def _active(self) -> "Allocator":
        if self._allocator is None:
            from windlass_devices.allocation.allocator import Allocator  # noqa: PLC0415 - free while it is unused

            self._allocator = Allocator(self._handle, self._loop)
        return self._allocator

    def equivalence_key(self, pod: ObjView) -> str:
        """See `EquivalencePlugin`. A waiting pod with claims equals no other, because it may be one of their consumers."""
        entries = entries_of(pod)
        if not entries:
            return ""
        if pod["spec"].get("nodeName"):
            return "claims"
        return repr([pod["metadata"].get("uid"), *(claim_name_of(pod, entry) for entry in entries)])

    def pre_filter(self, pod: PodInfo, _nodes: NodeColumns) -> PluginStatus:
        """See `PreFilterPlugin`."""
        if not entries_of(pod.obj):
            return SKIP
        if not self._has_synced():
            return PluginStatus(Code.UNSCHEDULABLE_AND_UNRESOLVABLE, NOT_SERVED)
        return self._active().pre_filter(pod)

    def _has_synced(self) -> bool:
        return all(informer.has_synced for informer in self._informers)

    def filter(self, pod: PodInfo, nodes: NodeColumns) -> Sequence[Rejection]:
        """See `FilterPlugin`."""
        return self._active().filter(pod, nodes)

    def post_filter(self, pod: PodInfo, _cluster: Preview) -> PostFilterResult | None:
        """See `PostFilterPlugin`."""
        if not entries_of(pod.obj) or not self._has_synced():
            return None
        return PostFilterResult(message=self._active().post_filter(pod))

    def reserve(self, pod: PodInfo, node_name: str) -> PluginStatus:
        """See `ReservePlugin`."""
        return self._active().reserve(pod, node_name)

    def unreserve(self, pod: PodInfo, _node_name: str) -> None:
        """See `ReservePlugin`."""
        self._active().release(pod.uid)

    async def pre_bind(self, pod: PodInfo, node_name: str) -> PluginStatus:
        """See `PreBindPlugin`."""
        return await self._active().pre_bind(pod, node_name)

    def events_to_register(self) -> Sequence[ClusterEvent]:
        """See `EventsPlugin`."""
        return (
            ClusterEvent(RESOURCECLAIMS, _is_concerned_by_claim),
            ClusterEvent(RESOURCESLICES, _has_claims),
            ClusterEvent(DEVICECLASSES, _has_claims),
        )


def _has_claims(pod: PodInfo, _old: ObjView | None, _new: ObjView | None) -> bool:
    return bool(entries_of(pod.obj))


def _is_concerned_by_claim(pod: PodInfo, old: ObjView | None, new: ObjView | None) -> bool:
    """Return whether one of a pod's claims has changed, or another claim has freed its devices."""
    entries = entries_of(pod.obj)
    if not entries:
        return False
    old_allocation = allocation_of(old or {})
    if old_allocation is not None and old_allocation != allocation_of(new or {}):
        return True
    metadata = (new or old or {})["metadata"]
    names = (claim_name_of(pod.obj, entry) for entry in entries)
    return metadata["namespace"] == pod.namespace and metadata["name"] in names
