"""The fields that a recording may contain. Whatever is not listed here never reaches the file."""

from collections.abc import Mapping
from typing import Any

from windlass import Obj, ObjView
from windlass_kinds.objects.devices import NUMBER_ANNOTATION, SHARE_ANNOTATION
from windlass_kinds.objects.volumes import BIND_COMPLETED, claims_of


def _whole(*names: str) -> dict[str, Any]:
    return dict.fromkeys(names)


_IDENTITY = _whole("name", "namespace", "uid")
_CONTAINER = {
    **_whole("name", "restartPolicy"),
    "resources": _whole("requests", "limits"),
    "ports": _whole("containerPort", "hostPort", "hostIP", "protocol"),
}
_POD = {
    "metadata": {
        **_IDENTITY,
        **_whole("labels", "creationTimestamp"),
        "annotations": _whole(SHARE_ANNOTATION, NUMBER_ANNOTATION),
        "ownerReferences": _whole("apiVersion", "kind", "name", "uid", "controller"),
    },
    "spec": {
        **_whole("nodeName", "nodeSelector", "affinity", "tolerations", "topologySpreadConstraints", "hostNetwork"),
        **_whole("priority", "preemptionPolicy", "activeDeadlineSeconds", "overhead", "resources"),
        "containers": _CONTAINER,
        "initContainers": _CONTAINER,
        "resourceClaims": _whole("name"),
    },
}
FIELDS: Mapping[str, Mapping[str, Any]] = {
    "Pod": _POD,
    "Namespace": {"metadata": {**_IDENTITY, **_whole("labels")}},
    "Node": {
        "metadata": {**_IDENTITY, **_whole("labels")},
        "spec": {**_whole("unschedulable"), "taints": _whole("key", "value", "effect")},
        "status": {**_whole("capacity", "allocatable"), "conditions": _whole("type", "status")},
    },
    "PersistentVolumeClaim": {
        "metadata": {**_IDENTITY, "annotations": _whole(BIND_COMPLETED)},
        "spec": _whole("accessModes", "resources", "storageClassName", "volumeName"),
        "status": _whole("phase"),
    },
    "PersistentVolume": {
        "metadata": {**_IDENTITY, **_whole("labels")},
        "spec": {
            **_whole("accessModes", "capacity", "nodeAffinity", "storageClassName"),
            "claimRef": _IDENTITY,
            "csi": _whole("driver"),
        },
        "status": _whole("phase"),
    },
    "CSINode": {"metadata": _IDENTITY, "spec": {"drivers": _whole("name", "allocatable")}},
}
"""By kind, a tree of field names. None keeps a field's whole value, and a list's tree applies to each item."""


def allowed_part(obj: ObjView) -> Obj:
    """Return what may be recorded of an object."""
    part: Obj = {"apiVersion": obj["apiVersion"], "kind": obj["kind"], **_pruned(obj, FIELDS[obj["kind"]])}
    if obj["kind"] == "Pod" and (claims := claims_of(obj)):
        # An ephemeral volume's claim is named after its pod, which has another name in a replay.
        part["spec"]["volumes"] = [{"name": name, "persistentVolumeClaim": {"claimName": name}} for name, _ in claims]
    return part


def _pruned(value: Any, fields: Mapping[str, Any] | None) -> Any:
    if fields is None:
        return value
    if isinstance(value, list):
        return [_pruned(item, fields) for item in value]
    return {name: _pruned(value[name], inner) for name, inner in fields.items() if value.get(name) is not None}
