"""Select the volume for a claim: one that is reserved for it, or else the smallest that fits. Pure."""

from collections.abc import Iterable, Mapping
from typing import Any

from windlass.apimachinery.meta import annotations_of, is_being_deleted, labels_of
from windlass.apimachinery.selectors import from_label_selector
from windlass.apimachinery.types import Obj, ObjectT
from windlass_kinds.core.v1.volumes.access_modes import BETA_CLASS, storage_class_of
from windlass_kinds.core.v1.volumes.annotations import BOUND_BY_CONTROLLER
from windlass_kinds.rules.claimed_volumes import fits_node, is_claimed_by, storage_of

FILE_SYSTEM = "Filesystem"


def claim_ref(volume: Mapping[str, Any]) -> Mapping[str, Any]:
    """Return a volume's claimRef, or {} if it has none."""
    return (volume.get("spec") or {}).get("claimRef") or {}


def keep_for(volume: Mapping[str, Any], claim: Mapping[str, Any]) -> Obj:
    """Return a copy of a volume whose claimRef names the claim.

    If it named none before, mark it as bound by the controller.
    """
    metadata = claim["metadata"]
    reference = {
        "apiVersion": "v1",
        "kind": "PersistentVolumeClaim",
        "namespace": metadata["namespace"],
        "name": metadata["name"],
        "uid": metadata["uid"],
        "resourceVersion": metadata.get("resourceVersion", ""),
    }
    kept = {**volume, "spec": {**volume["spec"], "claimRef": reference}}
    if not claim_ref(volume):
        marked = {**annotations_of(volume), BOUND_BY_CONTROLLER: "yes"}
        kept["metadata"] = {**volume["metadata"], "annotations": marked}
    return kept


def requested(claim: Mapping[str, Any]) -> int:
    """Return the number of bytes that a claim requests."""
    return storage_of(((claim.get("spec") or {}).get("resources") or {}).get("requests"))


def capacity(volume: Mapping[str, Any]) -> int:
    """Return a volume's capacity in bytes."""
    return storage_of((volume.get("spec") or {}).get("capacity"))


def has_class(claim: Mapping[str, Any]) -> bool:
    """Return whether a claim specifies its class. An empty name, which means no class, counts."""
    return claim["spec"].get("storageClassName") is not None or BETA_CLASS in annotations_of(claim)


def _has_same_attributes(claim: Mapping[str, Any], volume: Mapping[str, Any]) -> bool:
    wanted, present = (obj["spec"].get("volumeAttributesClassName") or "" for obj in (claim, volume))
    return wanted == present


def mismatch(claim: Mapping[str, Any], volume: Mapping[str, Any]) -> str:
    """Return why a volume does not match a claim, in Kubernetes' wording, or '' if it matches."""
    wants = claim["spec"]
    has = volume["spec"]
    if capacity(volume) < requested(claim):
        return "requested PV is too small"
    if storage_class_of(volume) != storage_class_of(claim):
        return "storageClassName does not match"
    if not _has_same_attributes(claim, volume):
        return "volumeAttributesClassName does not match"
    if (wants.get("volumeMode") or FILE_SYSTEM) != (has.get("volumeMode") or FILE_SYSTEM):
        return "incompatible volumeMode"
    if not set(wants.get("accessModes") or ()) <= set(has.get("accessModes") or ()):
        return "incompatible accessMode"
    return ""


def find_volume(
    claim: Mapping[str, Any],
    volumes: Iterable[ObjectT],
    *,
    delayed: bool = False,
    node: Mapping[str, Any] | None = None,
) -> ObjectT | None:
    """Return the best volume for a claim.

    A volume whose claimRef names the claim is preferred. A `delayed` claim (WaitForFirstConsumer) takes no other volume
    until its pod's node is known, and then only one that the node can access. Matching volumes are ordered by the
    fewest extra access modes, then by size, then by name.
    """
    live = [volume for volume in volumes if not is_being_deleted(volume)]
    kept = sorted((v for v in live if claim_ref(v) and is_claimed_by(v, claim)), key=_name)
    for volume in kept:
        if _meets_basic_needs(claim, volume):
            return volume
    if delayed and node is None:
        return None
    return next((volume for volume in free_volumes(claim, live) if node is None or fits_node(volume, node)), None)


def free_volumes(claim: Mapping[str, Any], volumes: Iterable[ObjectT]) -> list[ObjectT]:
    """Return the unbound volumes that match a claim, best first."""
    selector = from_label_selector(claim["spec"]["selector"]) if claim["spec"].get("selector") else None
    matching = [
        volume
        for volume in volumes
        if is_free(volume)
        and not is_being_deleted(volume)
        and not mismatch(claim, volume)
        and (selector is None or selector.matches(labels_of(volume)))
    ]
    return sorted(matching, key=lambda v: (len(set(v["spec"]["accessModes"])), capacity(v), _name(v)))


def is_free(volume: Mapping[str, Any]) -> bool:
    """Return whether a volume is available to any claim."""
    return not claim_ref(volume) and (volume.get("status") or {}).get("phase") == "Available"


def _meets_basic_needs(claim: Mapping[str, Any], volume: Mapping[str, Any]) -> bool:
    """Check the requirements that even a volume reserved for the claim must meet."""
    modes = [(obj["spec"].get("volumeMode") or FILE_SYSTEM) for obj in (claim, volume)]
    return capacity(volume) >= requested(claim) and modes[0] == modes[1] and _has_same_attributes(claim, volume)


def _name(volume: Mapping[str, Any]) -> str:
    return str(volume["metadata"]["name"])


def default_class(classes: Iterable[ObjectT], is_default: Any) -> ObjectT | None:
    """Return the default StorageClass. If several are marked, the newest wins, then the first by name."""
    marked = sorted((storage_class for storage_class in classes if is_default(storage_class)), key=_name)
    return max(marked, key=lambda candidate: str(candidate["metadata"].get("creationTimestamp") or ""), default=None)


def content_to_restore(contents: Iterable[ObjectT], name: str) -> ObjectT | None:
    """Return the content that the annotation names, once it is ready.

    Other contents belong to earlier snapshots of that name.
    """
    found = next((content for content in contents if content["metadata"]["name"] == name), None)
    return found if found and (found.get("status") or {}).get("readyToUse") else None
