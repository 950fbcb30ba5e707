"""Finishes the expansion of a claim on the node, after the driver's resizer has expanded the volume.

The resizer updates the PersistentVolume, and then marks the claim as pending. That change makes the agent publish the
volume again, which leads here. So does the start of a pod, for a volume that was expanded while it was not in use.
"""

from windlass import Obj, VolumeDriverError
from windlass.apis.resources import PERSISTENTVOLUMECLAIMS, PERSISTENTVOLUMES
from windlass.clock import rfc3339
from windlass.objects import annotations_of, find_condition, set_condition
from windlass.plugin.interfaces.volume import BrokerAccess, VolumeAccess
from windlass_kinds.objects.volumes import claim_of, storage_of
from windlass_storage.csi.arguments import read_secrets
from windlass_storage.csi.endpoint import CallError, Capability, Endpoint
from windlass_storage.csi.volume import CsiVolume

PENDING = "FileSystemResizePending"
ERROR = "NodeResizeError"
CONDITIONS = (PENDING, ERROR, "Resizing", "ControllerResizeError")
STATUSES = "allocatedResourceStatuses"
INFEASIBLE = ("InvalidArgument", "NotFound", "OutOfRange")
NOT_REQUIRED = "volume.kubernetes.io/node-expansion-not-required"


def is_pending(claim: Obj) -> bool:
    """Return whether a claim waits for a node to expand it. Older resizers set only the condition. Pure."""
    status = claim.get("status") or {}
    state = (status.get(STATUSES) or {}).get("storage")
    if state:
        return state in ("NodeResizePending", "NodeResizeInProgress")
    return find_condition(status.get("conditions"), PENDING) is not None


def has_grown_elsewhere(claim: Obj, known_bytes: int) -> bool:
    """Return whether another node has finished the expansion of a shared claim, which every node must repeat. Pure."""
    is_shared = "ReadWriteMany" in claim["spec"]["accessModes"]
    return is_shared and known_bytes < _size(claim) and NOT_REQUIRED not in annotations_of(claim)


def _size(claim: Obj) -> int:
    return storage_of((claim.get("status") or {}).get("capacity"))


class NodeExpansion:
    """Expands the published volumes of a node. The caller holds the volume's lock."""

    def __init__(self, node_name: str, node: BrokerAccess) -> None:
        self._node_name = node_name
        self._node = node
        self._sizes: dict[tuple[str, str], int] = {}
        """The size of each volume as this node last saw it, by driver and handle."""
        self._postponed: set[tuple[str, str]] = set()
        """The volumes that their driver cannot expand while they are in use."""

    def forget(self, driver: str, handle: str) -> None:
        """Note that no pod on this node uses a volume any more."""
        self._sizes.pop((driver, handle), None)
        self._postponed.discard((driver, handle))

    async def finish(self, volume: CsiVolume, endpoint: Endpoint, access: VolumeAccess) -> None:
        """Expand a volume if its claim requires that. Raises VolumeDriverError and ApiError."""
        pod = volume.request.pod
        key = (volume.driver, volume.handle)
        name = claim_of(pod, volume.request.volume)
        namespace = pod["metadata"]["namespace"]
        claim = await access.fetch("PersistentVolumeClaim", namespace, name)
        if claim is None or volume.readonly or key in self._postponed:
            return
        known_bytes = self._sizes.setdefault(key, _size(claim))
        if not (is_pending(claim) or has_grown_elsewhere(claim, known_bytes)):
            return
        # The watched claim may not show yet that the volume was expanded for another pod.
        claim = await self._node.client.get(PERSISTENTVOLUMECLAIMS, name, namespace)
        current = await self._node.client.get(PERSISTENTVOLUMES, volume.name)
        if is_pending(claim):
            await self._finish_claim(claim, volume, current, endpoint, access)
        elif has_grown_elsewhere(claim, known_bytes):
            await self._expand(volume, current, endpoint, access)

    async def _finish_claim(
        self, claim: Obj, volume: CsiVolume, current: Obj, endpoint: Endpoint, access: VolumeAccess
    ) -> None:
        if claim["status"].get(STATUSES):
            claim = await self._write(claim, {STATUSES: {"storage": "NodeResizeInProgress"}})
        try:
            is_supported = await self._expand(volume, current, endpoint, access)
        except CallError as error:
            await self._report_failure(claim, volume, error)
            return
        if not is_supported:
            self._postponed.add((volume.driver, volume.handle))
            self._report(claim, volume, "Warning", "VolumeResizeFailed", "failed: the driver lacks EXPAND_VOLUME")
            return
        conditions = [
            condition for condition in claim["status"].get("conditions") or () if condition["type"] not in CONDITIONS
        ]
        capacity = {"storage": current["spec"]["capacity"]["storage"]}
        await self._write(claim, {"capacity": capacity, "conditions": conditions, STATUSES: None})
        self._report(claim, volume, "Normal", "FileSystemResizeSuccessful", "succeeded")

    async def _expand(self, volume: CsiVolume, current: Obj, endpoint: Endpoint, access: VolumeAccess) -> bool:
        """Expand a volume to the size of its `current` PersistentVolume. Return whether the driver supports that."""
        size = storage_of(current["spec"]["capacity"])
        is_supported = await endpoint.supports(Capability.EXPAND_VOLUME)
        if is_supported:
            precise_modes = await endpoint.supports(Capability.SINGLE_NODE_MULTI_WRITER)
            await endpoint.call(
                "NodeExpandVolume",
                volume_id=volume.handle,
                volume_path=str(volume.target_path),
                staging_target_path=str(volume.staging_path),
                capacity_range={"required_bytes": size},
                volume_capability=volume.capability(precise_modes=precise_modes),
                secrets=await read_secrets(volume, "nodeExpandSecretRef", access),
            )
        self._sizes[volume.driver, volume.handle] = size
        return is_supported

    async def _report_failure(self, claim: Obj, volume: CsiVolume, error: CallError) -> None:
        """Show an error on the claim. Raise it if another attempt could succeed; otherwise the pod goes on without."""
        self._report(claim, volume, "Warning", "VolumeResizeFailed", f"failed: {error}")
        status: Obj = {}
        conditions = claim["status"].get("conditions")
        # Only once: every change of the claim causes another attempt, without a back-off.
        if error.is_final and find_condition(conditions, ERROR) is None:
            condition = {"type": ERROR, "status": "True", "message": f"failed to expand pvc with {error}"}
            status["conditions"] = set_condition(conditions, condition, rfc3339(self._node.clock.now()))
        if error.code in INFEASIBLE:
            status[STATUSES] = {"storage": "NodeResizeInfeasible"}
        if status:
            await self._write(claim, status)
        if error.code == "FailedPrecondition":
            self._postponed.add((volume.driver, volume.handle))
        elif error.code not in INFEASIBLE:
            raise VolumeDriverError(f"cannot expand the volume: {error}") from error

    async def _write(self, claim: Obj, status: Obj) -> Obj:
        """Patch a claim's status. Raises ConflictError if the resizer has changed the claim meanwhile."""
        metadata = claim["metadata"]
        patch = {"metadata": {"resourceVersion": metadata["resourceVersion"]}, "status": status}
        return await self._node.client.patch(
            PERSISTENTVOLUMECLAIMS, metadata["name"], patch, metadata["namespace"], subresource="status"
        )

    def _report(self, claim: Obj, volume: CsiVolume, kind: str, reason: str, result: str) -> None:
        text = f'MountVolume.NodeExpandVolume for volume "{volume.name}" on node {self._node_name} {result}'
        self._node.recorder.event({"apiVersion": "v1", "kind": "PersistentVolumeClaim", **claim}, kind, reason, text)
