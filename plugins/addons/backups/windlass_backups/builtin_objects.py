"""What several parts of the plugin read from pods, nodes, claims and Secrets. Pure."""

import base64

from windlass import Obj, ObjView
from windlass.objects import get_condition, get_controller_of, labels_of
from windlass_backups.names import TEMPORARY


def condition_of(obj: ObjView, condition_type: str) -> ObjView:
    """Return one of an object's conditions, or {} if it lacks that."""
    return get_condition(obj, condition_type) or {}


def lacks_storage(pod: ObjView) -> bool:
    """Return whether the scheduler has reported a node that has no space for a pod's volume."""
    return "did not have enough free storage" in condition_of(pod, "PodScheduled").get("message", "")


def is_short_lived(claim: ObjView) -> bool:
    """Return whether a claim ends with its pod or its task."""
    return (get_controller_of(claim) or {}).get("kind") == "Pod" or TEMPORARY in labels_of(claim)


def is_block(spec: ObjView) -> bool:
    """Return whether the spec of a claim, or a backup's description of one, is that of a block device."""
    return spec.get("volumeMode") == "Block"


def volume_uses(container: ObjView) -> list[Obj]:
    """Return a container's mounts and devices."""
    return [*(container.get("volumeMounts") or ()), *(container.get("volumeDevices") or ())]


def secret_data(secret: ObjView | None) -> dict[str, str]:
    """Return the decoded data of a Secret, if it exists."""
    data = (secret or {}).get("data") or {}
    return {key: base64.b64decode(text).decode(errors="replace") for key, text in data.items()}
