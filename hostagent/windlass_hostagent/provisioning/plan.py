"""Decides which claims a node provisions, builds their PersistentVolumes, and decides when those are deleted. Pure."""

from collections.abc import Iterable
from dataclasses import dataclass, field
from enum import Enum

from windlass import Obj, ObjView, VolumeDriverError
from windlass.apimachinery.meta import annotations_of, is_being_deleted
from windlass.apimachinery.quantity import from_bytes
from windlass.plugin.interfaces.volume import CreatedVolume, CreateVolumeRequest
from windlass_kinds.core.v1.volumes.access_modes import storage_class_of
from windlass_kinds.core.v1.volumes.annotations import MADE_BY_NODE, PROVISIONED_BY, SELECTED_NODE, STORAGE_PROVISIONER
from windlass_kinds.rules.claimed_volumes import PROVISIONER_FINALIZER, WAIT_FOR_FIRST_CONSUMER
from windlass_kinds.rules.remote_volumes import SECRET_CLASS, secret_of_class
from windlass_kinds.rules.snapshots import RESTORED_CONTENT
from windlass_kinds.rules.volume_matching import capacity, claim_ref, content_to_restore, requested

OWN_SOURCES = (("", "PersistentVolumeClaim"), ("snapshot.storage.k8s.io", "VolumeSnapshot"))


class Reclaim(Enum):
    """The next step for a volume that this node provisioned."""

    KEEP = "keep"
    DELETE = "delete"
    RELEASE = "let go"
    """Remove the finalizer, so that the object is deleted. The data is kept."""


def requested_provisioner(claim: ObjView, node_name: str) -> str:
    """Return the provisioner that a claim waits for on this node, or '' if it waits for none."""
    annotated = annotations_of(claim)
    if claim["spec"].get("volumeName") or is_being_deleted(claim) or annotated.get(SELECTED_NODE) != node_name:
        return ""
    return "" if _has_populator(claim) else annotated.get(STORAGE_PROVISIONER, "")


def _has_populator(claim: ObjView) -> bool:
    """Return whether another controller provides the claim's volume. An empty one would hide that it has not."""
    source = claim["spec"].get("dataSourceRef") or claim["spec"].get("dataSource")
    return bool(source) and (source.get("apiGroup") or "", source["kind"]) not in OWN_SOURCES


def volume_name(claim: ObjView) -> str:
    """Return the name of a claim's volume, which is the same at every attempt."""
    return f"pvc-{claim['metadata']['uid']}"


@dataclass(frozen=True, slots=True)
class Content:
    """The data source of a new volume: a volume of this node, a snapshot's handle, or neither. `size` is in bytes."""

    volume: Obj | None = None
    snapshot: str = ""
    size: int = 0
    origin: Obj | None = field(default=None, compare=False)
    """The PersistentVolume or the VolumeSnapshotContent."""


def find_content(claim: ObjView, volumes: Iterable[Obj], snapshots: Iterable[Obj]) -> Content:
    """Return the data source of a claim's volume. `snapshots` are VolumeSnapshotContents.

    Raises VolumeDriverError if the source is not on this node, or is larger than the claim's request.
    """
    wanted = claim["spec"].get("dataSourceRef") or claim["spec"].get("dataSource")
    if not wanted:
        return Content()
    key = (claim["metadata"]["namespace"], wanted["name"])
    match wanted["kind"]:
        case "PersistentVolumeClaim":
            found = [
                Content(v, size=capacity(v), origin=v)
                for v in volumes
                if _is_of(claim_ref(v), key) and _phase(v) == "Bound"
            ]
        case "VolumeSnapshot":
            candidates = (snapshot for snapshot in snapshots if _is_of(snapshot["spec"]["volumeSnapshotRef"], key))
            ready = content_to_restore(candidates, annotations_of(claim).get(RESTORED_CONTENT, ""))
            status = ready["status"] if ready else {}
            found = (
                [Content(snapshot=status["snapshotHandle"], size=status.get("restoreSize") or 0, origin=ready)]
                if status
                else []
            )
        case kind:
            raise VolumeDriverError(f"dataSource kind {kind} is not supported", reason="InvalidArgument")
    if not found:
        raise VolumeDriverError(
            f"{wanted['kind']} {wanted['name']} in dataSource is not on this node", reason="NotFound"
        )
    if found[0].size > requested(claim):
        text = (
            f"requested volume size {requested(claim)} is less than the size {found[0].size} for the source "
            f"{wanted['name']}"
        )
        raise VolumeDriverError(text, reason="InvalidArgument")
    return found[0]


def _is_of(reference: ObjView, key: tuple[str, str]) -> bool:
    return (reference.get("namespace"), reference.get("name")) == key


def _phase(volume: Obj) -> str:
    return str((volume.get("status") or {}).get("phase") or "")


def volume_request(claim: ObjView, storage_class: ObjView, content: Content | None = None) -> CreateVolumeRequest:
    """Return the request for the driver."""
    spec = claim["spec"]
    return CreateVolumeRequest(
        name=volume_name(claim),
        capacity_bytes=requested(claim),
        access_modes=tuple(spec.get("accessModes") or ()),
        volume_mode=spec.get("volumeMode") or "Filesystem",
        parameters=storage_class.get("parameters") or {},
        source=content.volume if content else None,
        snapshot=content.snapshot if content else "",
    )


def can_reschedule(claim: ObjView, storage_class: ObjView) -> bool:
    """Return whether the scheduler would select another node. The binder would select this one again."""
    has_content = claim["spec"].get("dataSourceRef") or claim["spec"].get("dataSource")
    return storage_class.get("volumeBindingMode") == WAIT_FOR_FIRST_CONSUMER and not has_content


def persistent_volume(claim: Obj, storage_class: Obj, created: CreatedVolume, node_name: str) -> Obj:
    """Build the PersistentVolume for a provisioned volume, pre-bound to its claim."""
    metadata = claim["metadata"]
    policy = storage_class.get("reclaimPolicy") or "Delete"
    spec: Obj = {
        **created.source,
        "accessModes": list(claim["spec"].get("accessModes") or ()),
        "capacity": {"storage": from_bytes(created.capacity_bytes)},
        "claimRef": {
            "apiVersion": "v1",
            "kind": "PersistentVolumeClaim",
            **{key: metadata[key] for key in ("namespace", "name", "uid", "resourceVersion")},
        },
        "persistentVolumeReclaimPolicy": policy,
        "storageClassName": storage_class_of(claim),
        "volumeMode": claim["spec"].get("volumeMode") or "Filesystem",
    }
    if storage_class.get("mountOptions"):
        spec["mountOptions"] = storage_class["mountOptions"]
    if created.node_local:
        term = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": [node_name]}]}
        spec["nodeAffinity"] = {"required": {"nodeSelectorTerms": [term]}}
    annotations = {PROVISIONED_BY: storage_class["provisioner"], MADE_BY_NODE: node_name}
    if any(secret_of_class(storage_class)):
        annotations[SECRET_CLASS] = storage_class_of(claim)
    return {
        "apiVersion": "v1",
        "kind": "PersistentVolume",
        "metadata": {
            "name": volume_name(claim),
            "annotations": annotations,
            "finalizers": [PROVISIONER_FINALIZER],
        },
        "spec": spec,
    }


def plan_reclaim(volume: Obj) -> Reclaim:
    """Return the next step for a volume of this node. A bound volume is always kept."""
    phase = _phase(volume)
    deletes = volume["spec"].get("persistentVolumeReclaimPolicy") == "Delete"
    if phase == "Bound":
        return Reclaim.KEEP
    if deletes and (phase in ("Released", "Failed") or is_being_deleted(volume)):
        return Reclaim.DELETE
    return Reclaim.RELEASE if is_being_deleted(volume) and PROVISIONER_FINALIZER in finalizers(volume) else Reclaim.KEEP


def is_shared(volume: Obj, volumes: Iterable[Obj]) -> bool:
    """Return whether another claim has a PersistentVolume for the same directory, as Compose projects can."""
    directory = volume["spec"].get("local")
    return bool(directory) and any(
        other["spec"].get("local") == directory and _phase(other) == "Bound" for other in volumes
    )


def finalizers(volume: Obj) -> list[str]:
    """Return a volume's finalizers."""
    return list(volume["metadata"].get("finalizers") or ())
