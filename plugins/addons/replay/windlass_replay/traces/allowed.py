"""The fields that a recording may contain. Whatever is not listed here never reaches the file."""

from collections.abc import Mapping
from typing import Any

from windlass import Obj, ObjView
from windlass_kinds.objects.devices import NUMBER_ANNOTATION, SHARE_ANNOTATION
from windlass_kinds.objects.volumes import BIND_COMPLETED, claims_of


def _unpruned(*names: str) -> dict[str, Any]:
    return dict.fromkeys(names)


_IDENTITY = _unpruned("name", "namespace", "uid")
_CONTAINER = {
    **_unpruned("name", "restartPolicy"),
    "resources": _unpruned("requests", "limits"),
    "ports": _unpruned("containerPort", "hostPort", "hostIP", "protocol"),
}
_POD = {
    "metadata": {
        **_IDENTITY,
        **_unpruned("labels", "creationTimestamp"),
        "annotations": _unpruned(SHARE_ANNOTATION, NUMBER_ANNOTATION),
        "ownerReferences": _unpruned("apiVersion", "kind", "name", "uid", "controller"),
    },
    "spec": {
        **_unpruned("nodeName", "nodeSelector", "affinity", "tolerations", "topologySpreadConstraints", "hostNetwork"),
        **_unpruned("priority", "preemptionPolicy", "activeDeadlineSeconds", "overhead", "resources"),
        "containers": _CONTAINER,
        "initContainers": _CONTAINER,
        "resourceClaims": _unpruned("name"),
    },
}
FIELDS: Mapping[str, Mapping[str, Any]] = {
    "Pod": _POD,
    "Namespace": {"metadata": {**_IDENTITY, **_unpruned("labels")}},
    "Node": {
        "metadata": {**_IDENTITY, **_unpruned("labels")},
        "spec": {**_unpruned("unschedulable"), "taints": _unpruned("key", "value", "effect")},
        "status": {**_unpruned("capacity", "allocatable"), "conditions": _unpruned("type", "status")},
    },
    "PersistentVolumeClaim": {
        "metadata": {**_IDENTITY, "annotations": _unpruned(BIND_COMPLETED)},
        "spec": _unpruned("accessModes", "resources", "storageClassName", "volumeName"),
        "status": _unpruned("phase"),
    },
    "PersistentVolume": {
        "metadata": {**_IDENTITY, **_unpruned("labels")},
        "spec": {
            **_unpruned("accessModes", "capacity", "nodeAffinity", "storageClassName"),
            "claimRef": _IDENTITY,
            "csi": _unpruned("driver"),
        },
        "status": _unpruned("phase"),
    },
    "CSINode": {"metadata": _IDENTITY, "spec": {"drivers": _unpruned("name", "allocatable")}},
}
"""By kind, a tree of field names. None keeps a field's whole value, and a list's tree applies to each item."""


def allowed_part(obj: ObjView) -> Obj:
    """Return what may be recorded of an object."""
    part: Obj = {"apiVersion": obj["apiVersion"], "kind": obj["kind"], **_pruned(obj, FIELDS[obj["kind"]])}
    claims = claims_of(obj) if obj["kind"] == "Pod" else ()
    if claims:
        # An ephemeral volume's claim is named after its pod, which has another name in a replay.
        part["spec"]["volumes"] = [{"name": name, "persistentVolumeClaim": {"claimName": name}} for name, _ in claims]
    return part


def _pruned(value: Any, fields: Mapping[str, Any] | None) -> Any:
    if fields is None:
        return value
    if isinstance(value, list):
        return [_pruned(item, fields) for item in value]
    return {name: _pruned(value[name], inner) for name, inner in fields.items() if value.get(name) is not None}
