"""Warnings for an apply that succeeds, as in Kubernetes, but does not do what the manifest suggests. Pure."""

from windlass.apimachinery.types import Obj
from windlass.wording import shortened
from windlass_api.manifests.conflicts import MAX_LISTED

CREATORS = ("windlass-create", "kubectl-create")
"""Field managers that write an object once, and so never remove their keys."""
SECTIONS = ("data", "binaryData", "stringData")


def leftover_key_warnings(declared: Obj, before: Obj, applied: Obj) -> list[str]:
    """Warn about keys of a ConfigMap or Secret that the manifest lacks, and that no other client maintains."""
    if declared["apiVersion"] != "v1" or declared["kind"] not in ("ConfigMap", "Secret"):
        return []
    declared_keys = _keys(declared)
    if not declared_keys:  # the manifest only adds metadata, or is a placeholder for a controller
        return []
    kept = _keys(before) & _keys(applied)
    leftovers = sorted(kept - declared_keys - _maintained_keys(applied))
    if not leftovers:
        return []
    listed = shortened(leftovers, MAX_LISTED)
    return [f"it keeps keys that the file does not have: {listed}; to remove them, delete it and apply the file again"]


def _keys(obj: Obj) -> set[str]:
    return {key for section in SECTIONS for key in obj.get(section) or ()}


def _maintained_keys(obj: Obj) -> set[str]:
    keys: set[str] = set()
    for entry in obj["metadata"].get("managedFields") or ():
        if entry.get("manager") in CREATORS:
            continue
        fields = entry.get("fieldsV1") or {}
        for section in SECTIONS:
            keys.update(name.removeprefix("f:") for name in fields.get(f"f:{section}") or ())
    return keys
