"""What a write to the `status` subresource changes: the status, and some metadata that depends on the kind."""

from windlass.apimachinery.meta import deep_copy_json
from windlass.apimachinery.scheme import KindDefinition
from windlass.apimachinery.types import Obj

_ALL = ("labels", "annotations", "finalizers", "ownerReferences")
_BY_RESOURCE = {
    "pods": ("labels", "annotations", "finalizers"),
    "deployments.apps": ("annotations", "finalizers", "ownerReferences"),
    "servicecidrs.networking.k8s.io": (),
}
_BY_GROUP = {
    **dict.fromkeys(("", "apps", "autoscaling", "batch", "policy"), _ALL),
    **{f"{group}.k8s.io": _ALL for group in ("apiextensions", "certificates", "networking")},
    **{
        f"{group}.k8s.io": ()
        for group in ("admissionregistration", "apiregistration", "flowcontrol.apiserver", "resource", "storage")
    },
}


def status_metadata(kind: KindDefinition) -> tuple[str, ...]:
    """Return the metadata fields that `status` writes, as in Kubernetes. For a plugin's kind these are the annotations."""
    if kind.custom:
        return ()
    return _BY_RESOURCE.get(kind.resource.qualified, _BY_GROUP.get(kind.group, ("annotations",)))


def written_metadata(kind: KindDefinition, new: Obj, old: Obj) -> Obj:
    """Return the metadata `old` with the fields of `new` that `status` writes."""
    keys = status_metadata(kind)
    return {key: value for key, value in old.items() if key not in keys} | {key: new[key] for key in keys if key in new}


def status_only(kind: KindDefinition, new: Obj, old: Obj) -> Obj:
    """Return `old` with the status and the writable metadata of `new`."""
    metadata = written_metadata(kind, new["metadata"], old["metadata"])
    merged: Obj = {**deep_copy_json({**old, "metadata": None, "status": None}), "metadata": metadata}
    if "status" in new:
        merged["status"] = new["status"]
    else:
        merged.pop("status", None)
    return merged
