"""Cached storage objects, and the binding state of a pod's claims."""

from collections.abc import Sequence
from dataclasses import dataclass

from windlass import ObjView
from windlass.apimachinery.meta import key_of
from windlass.apis.resources import (
    CSIDRIVERS,
    CSISTORAGECAPACITIES,
    NODES,
    PERSISTENTVOLUMECLAIMS,
    PERSISTENTVOLUMES,
    STORAGECLASSES,
)
from windlass.objects import annotations_of, is_being_deleted
from windlass.plugin.interfaces.cluster_view import PodInfo
from windlass.plugin.interfaces.scheduler import SchedulerHandle
from windlass_kinds.objects.volumes import (
    BIND_COMPLETED,
    WAIT_FOR_FIRST_CONSUMER,
    claims_of,
    is_owned,
    storage_class_of,
)

CLASS_INDEX = "storage class"
CAPACITY_INDEX = "capacity class"
UNBOUND_IMMEDIATE = "pod has unbound immediate PersistentVolumeClaims"


class UnusableClaimError(Exception):
    """The state of its claims makes the pod unschedulable. The message is worded as in Kubernetes."""


@dataclass(frozen=True, slots=True)
class PodClaims:
    """A pod's claims: those that are bound, and those that wait for its node."""

    bound: Sequence[ObjView]
    delayed: Sequence[ObjView]


def is_fully_bound(claim: ObjView) -> bool:
    """Return whether the claim has the binder's completion annotation, which is written before the phase."""
    return bool(claim["spec"].get("volumeName")) and BIND_COMPLETED in annotations_of(claim)


class VolumeCache:
    """The informer caches that the volume plugins read."""

    def __init__(self, handle: SchedulerHandle) -> None:
        informer = handle.informers.informer
        self.claims = informer(PERSISTENTVOLUMECLAIMS)
        self.volumes = informer(PERSISTENTVOLUMES)
        self.classes = informer(STORAGECLASSES)
        self.drivers = informer(CSIDRIVERS)
        self.capacities = informer(CSISTORAGECAPACITIES)
        self.nodes = informer(NODES)
        self.volumes.add_index(CLASS_INDEX, lambda volume: [storage_class_of(volume)])
        self.capacities.add_index(CAPACITY_INDEX, lambda capacity: [capacity.get("storageClassName") or ""])

    async def wait_synced(self) -> None:
        """Wait for the caches. Without claims, volumes or classes, only the pods that need them stay pending."""
        await self.nodes.wait_synced()
        for informer in (self.claims, self.volumes, self.classes, self.drivers, self.capacities):
            await informer.wait_settled()

    def claims_of(self, pod: PodInfo) -> PodClaims:
        """Split a pod's claims into bound and delayed ones. Raises UnusableClaimError."""
        bound = []
        delayed = []
        for name, ephemeral in claims_of(pod.obj):
            claim = self._claim(pod, name, ephemeral=ephemeral)
            if is_fully_bound(claim):
                bound.append(claim)
            elif claim["spec"].get("volumeName") or not self._waits_for_pod(claim):
                raise UnusableClaimError(UNBOUND_IMMEDIATE)
            else:
                delayed.append(claim)
        return PodClaims(bound, delayed)

    def _claim(self, pod: PodInfo, name: str, *, ephemeral: bool) -> ObjView:
        claim = self.claims.get(pod.namespace, name)
        if claim is None:
            not_created_yet = f'waiting for ephemeral volume controller to create the persistentvolumeclaim "{name}"'
            raise UnusableClaimError(not_created_yet if ephemeral else f'persistentvolumeclaim "{name}" not found')
        if (claim.get("status") or {}).get("phase") == "Lost":
            volume = claim["spec"].get("volumeName", "")
            raise UnusableClaimError(
                f'persistentvolumeclaim "{name}" bound to non-existent persistentvolume "{volume}"'
            )
        if is_being_deleted(claim):
            raise UnusableClaimError(f'persistentvolumeclaim "{name}" is being deleted')
        if ephemeral and not is_owned(claim, pod.obj):
            raise UnusableClaimError(f"PVC {key_of(claim)} was not created for pod {pod.key} (pod is not owner)")
        return claim

    def storage_class(self, claim: ObjView) -> ObjView:
        """Return a claim's class, {} when there is none."""
        return self.classes.get("", storage_class_of(claim)) or {}

    def _waits_for_pod(self, claim: ObjView) -> bool:
        return bool(self.storage_class(claim).get("volumeBindingMode") == WAIT_FOR_FIRST_CONSUMER)
