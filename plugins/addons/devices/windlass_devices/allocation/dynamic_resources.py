"""The scheduler plugin. It skips pods that need no claims, and leaves the others to the `Allocator`."""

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
from windlass_devices.claims.references import allocation_of, claim_name_of, claim_names_of, entries_of
from windlass_kinds.objects.pods import classes_by_resource, extended_claim_name, pod_requests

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
        self._class_by_resource: dict[str, str] = {}

    async def start(self, handle: SchedulerHandle) -> None:
        """See `StartPlugin`."""
        self._handle = handle
        self._loop = asyncio.get_running_loop()
        self._informers = [handle.informers.informer(resource) for resource in RESOURCES]
        for informer in self._informers:
            await informer.wait_settled()
        self._classes = handle.informers.informer(DEVICECLASSES)
        self._stop_following = self._classes.on_event(lambda *_: self._read_classes())
        self._read_classes()

    def _read_classes(self) -> None:
        self._class_by_resource.clear()
        self._class_by_resource.update(classes_by_resource(self._classes.list()))

    def stop(self) -> None:
        """See `StopPlugin`."""
        self._stop_following()
        if self._allocator is not None:
            self._allocator.close()

    def _active(self) -> Allocator:
        if self._allocator is None:
            from windlass_devices.allocation.allocator import Allocator  # noqa: PLC0415 - free while it is unused

            self._allocator = Allocator(self._handle, self._loop, self._class_by_resource)
        return self._allocator

    def supplies(self, resource: str) -> bool:
        """See `SupplyPlugin`."""
        return resource in self._class_by_resource

    def supply_events(self) -> Sequence[ClusterEvent]:
        """See `SupplyPlugin`."""
        return [ClusterEvent(DEVICECLASSES, self._is_concerned_by_devices)]

    def _needs_claims(self, pod: ObjView) -> bool:
        if entries_of(pod) or extended_claim_name(pod):
            return True
        return bool(self._class_by_resource) and any(map(self.supplies, pod_requests(pod["spec"])))

    def equivalence_key(self, pod: ObjView) -> str:
        """See `EquivalencePlugin`.

        A waiting pod with claims equals no other, because it may be one of their consumers.
        """
        if not self._needs_claims(pod):
            return ""
        if pod["spec"].get("nodeName"):
            return "claims"
        names = [claim_name_of(pod, entry) for entry in entries_of(pod)]
        return repr([pod["metadata"].get("uid"), extended_claim_name(pod), *names])

    def pre_filter(self, pod: PodInfo, nodes: NodeColumns) -> PluginStatus:
        """See `PreFilterPlugin`."""
        if not self._needs_claims(pod.obj):
            return SKIP
        if not self._has_synced():
            return PluginStatus(Code.UNSCHEDULABLE_AND_UNRESOLVABLE, NOT_SERVED)
        return self._active().pre_filter(pod, nodes)

    def _has_synced(self) -> bool:
        return all(informer.has_synced for informer in self._informers)

    def filter(self, pod: PodInfo, nodes: NodeColumns) -> Sequence[Rejection]:
        """See `FilterPlugin`."""
        return self._active().filter(pod, nodes)

    def post_filter(self, pod: PodInfo, _cluster: Preview) -> PostFilterResult | None:
        """See `PostFilterPlugin`."""
        if not self._needs_claims(pod.obj) or not self._has_synced():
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

    def waits_for(self, pod: PodInfo) -> str:
        """See `WaitingPlugin`."""
        return self._allocator.binding_waits.get(pod.uid, "") if self._allocator else ""

    def events_to_register(self) -> Sequence[ClusterEvent]:
        """See `EventsPlugin`."""
        return (
            ClusterEvent(RESOURCECLAIMS, self._is_concerned_by_claim),
            ClusterEvent(RESOURCESLICES, self._is_concerned_by_devices),
            ClusterEvent(DEVICECLASSES, self._is_concerned_by_devices),
        )

    def _is_concerned_by_devices(self, pod: PodInfo, _old: ObjView | None, _new: ObjView | None) -> bool:
        return self._needs_claims(pod.obj)

    def _is_concerned_by_claim(self, pod: PodInfo, old: ObjView | None, new: ObjView | None) -> bool:
        """Return whether one of a pod's claims has changed, or another claim has freed its devices."""
        if not self._needs_claims(pod.obj):
            return False
        old_allocation = allocation_of(old or {})
        if old_allocation is not None and old_allocation != allocation_of(new or {}):
            return True
        metadata = (new or old or {})["metadata"]
        return metadata["namespace"] == pod.namespace and metadata["name"] in claim_names_of(pod.obj)
