"""Warnings for an apply that succeeds, but leaves something that the manifest does not have. Pure."""

from collections.abc import Callable

import orjson

from windlass.apimachinery.types import Obj
from windlass.wording import shortened
from windlass_api.manifests.conflicts import MAX_LISTED
from windlass_api.manifests.merging.handover import is_kubectl_apply, is_original

SECTIONS = ("data", "binaryData", "stringData")


def leftover_warnings(declared: Obj, before: Obj, response: bytes) -> list[str]:
    """Return the warnings for an object that existed before. `response` is the result of its apply."""
    if declared["apiVersion"] != "v1":
        return []
    if declared["kind"] in ("ConfigMap", "Secret"):
        return _key_warnings(declared, before, orjson.loads(response))
    if declared["kind"] == "Service" and before["spec"].get("clusterIP") == "None":
        return _headless_warnings(declared, orjson.loads(response))
    return []


def _headless_warnings(declared: Obj, applied: Obj) -> list[str]:
    """Warn that a Service keeps `clusterIP: None`, as it keeps any address that an update leaves out."""
    spec = declared.get("spec") or {}
    if not spec.get("ports") or spec.get("clusterIP") or spec.get("clusterIPs") or "clusterIP" not in applied["spec"]:
        return []
    command = "windlass delete service {name} -n {namespace}".format_map(applied["metadata"])
    return [f"it stays headless; to give it an address, run `{command}`, and repeat this command"]


def _key_warnings(declared: Obj, before: Obj, applied: Obj) -> list[str]:
    """Warn about keys of a ConfigMap or Secret that the manifest never had, and that no other client maintains."""
    declared_keys = keys_of(declared)
    if not declared_keys:  # the manifest only adds metadata, or is a placeholder for a controller
        return []
    is_patch = declared_keys.isdisjoint(_owned_keys(before, is_kubectl_apply))
    maintained = _owned_keys(applied, lambda entry: not is_original(entry) or (is_patch and is_kubectl_apply(entry)))
    leftovers = sorted((keys_of(before) & keys_of(applied)) - declared_keys - maintained)
    if not leftovers:
        return []
    listed = shortened(leftovers, MAX_LISTED)
    return [f"it keeps keys that the file does not have: {listed}; to remove them, delete it and apply the file again"]


def keys_of(obj: Obj) -> set[str]:
    """Return the keys of a ConfigMap or Secret."""
    return {key for section in SECTIONS for key in obj.get(section) or ()}


def _owned_keys(obj: Obj, is_owner: Callable[[Obj], bool]) -> set[str]:
    keys: set[str] = set()
    for entry in filter(is_owner, obj["metadata"].get("managedFields") or ()):
        fields = entry.get("fieldsV1") or {}
        for section in SECTIONS:
            keys.update(name.removeprefix("f:") for name in fields.get(f"f:{section}") or ())
    return keys
