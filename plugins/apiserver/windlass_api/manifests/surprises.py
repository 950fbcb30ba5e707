"""Warnings for an apply that succeeds, as in Kubernetes, but does not do what the manifest suggests. Pure."""

from windlass.apimachinery.types import Obj
from windlass.objects import annotations_of
from windlass_api.manifests.conflicts import MAX_LISTED

HELM_HOOK = "helm.sh/hook"
CREATORS = ("windlass-create", "kubectl-create")
"""Field managers that write an object once, and so never remove their keys."""
SECTIONS = ("data", "binaryData", "stringData")


def hook_warnings(declared: Obj) -> list[str]:
    """Warn about a Helm hook, which may be meant only for a test or for the release's deletion."""
    annotations = annotations_of(declared)
    # A dry run cannot validate every object.
    events = annotations.get(HELM_HOOK) if isinstance(annotations, dict) else None
    if not events:
        return []
    advice = "use `helm install`, or `helm template --no-hooks`"
    return [f"this Helm hook ({events}) is applied at once, like any other object; {advice}"]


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
    listed = ", ".join(leftovers[:MAX_LISTED])
    if len(leftovers) > MAX_LISTED:
        listed += f" and {len(leftovers) - MAX_LISTED} more"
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
