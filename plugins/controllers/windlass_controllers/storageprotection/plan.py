"""Decides whether a claim, a volume or a VolumeAttributesClass may be deleted. Pure.

Each has a finalizer from its creation, which is removed when the object is terminating and unused. A claim is
also in use while a snapshot or a clone copies it. A finalizer that is added only for the copy would come too late for a
claim that is deleted right after the snapshot is created.
"""

from collections.abc import Iterable

from windlass import Obj, ObjView
from windlass.objects import is_being_deleted
from windlass_controllers.pods import phase_of
from windlass_kinds.objects.volumes import claims_of, is_owned

CLAIM_FINALIZER = "kubernetes.io/pvc-protection"
SNAPSHOT_SOURCE_FINALIZER = "snapshot.storage.kubernetes.io/pvc-as-source-protection"
"""Only Kubernetes' snapshot-controller adds it, and it may have been uninstalled since."""
VOLUME_FINALIZER = "kubernetes.io/pv-protection"
ATTRIBUTES_FINALIZER = "kubernetes.io/vac-protection"


def is_used(claim: ObjView, pods: Iterable[ObjView]) -> bool:
    """Return whether a scheduled pod uses the claim. An unscheduled pod could no longer start."""
    return any(_uses(pod, claim) for pod in pods if (pod.get("spec") or {}).get("nodeName"))


def _uses(pod: ObjView, claim: ObjView) -> bool:
    for name, ephemeral in claims_of(pod):
        if name == claim["metadata"]["name"]:
            # An ephemeral claim is deleted with its pod, and need not wait for a terminated one.
            return not ephemeral or (is_owned(claim, pod) and phase_of(pod) not in ("Succeeded", "Failed"))
    return False


def is_being_taken(snapshot: ObjView, content: ObjView | None) -> bool:
    """Return whether a snapshot still needs its source claim. One that cannot get a content does not."""
    status = snapshot.get("status") or {}
    if status.get("readyToUse"):
        return False
    return content is not None or not (status.get("error") or is_being_deleted(snapshot))


def attributes_classes(obj: ObjView) -> list[str]:
    """Return the VolumeAttributesClasses that a claim or a volume requests, has, or is changing to."""
    status = obj.get("status") or {}
    names = (
        obj["spec"].get("volumeAttributesClassName"),
        status.get("currentVolumeAttributesClassName"),
        (status.get("modifyVolumeStatus") or {}).get("targetVolumeAttributesClassName"),
    )
    return sorted(set(filter(None, names)))


def wanted_finalizers(obj: Obj, finalizer: str, *, used: bool) -> list[str] | None:
    """Return the object's desired finalizers, or None if they are unchanged."""
    finalizers = list(obj["metadata"].get("finalizers") or ())
    if is_being_deleted(obj):
        return [name for name in finalizers if name != finalizer] if finalizer in finalizers and not used else None
    return None if finalizer in finalizers else [*finalizers, finalizer]
