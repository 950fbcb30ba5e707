"""The rules for applying the objects of manifest files.

The manifests endpoint and the `windlass` command share them.
"""

import re
from collections.abc import Collection, Iterable, Mapping

from windlass.apimachinery.parsing.manifests import Manifest
from windlass.apimachinery.resource import Resource
from windlass.apimachinery.types import Obj
from windlass.errors import ApiError

NAMESPACE = ("v1", "Namespace")
CRD = ("apiextensions.k8s.io/v1", "CustomResourceDefinition")
FIELD_MANAGER = "windlass-apply"
ESTABLISH_SECONDS = 20.0
POLL_SECONDS = 0.05
BEING_DELETED = "the object is being deleted; apply it again once the deletion has finished"
_WARNING = re.compile(r'299 - "((?:[^"\\]|\\.)*)"')
_MISSING = {
    "Namespace": 'namespaces "{}" not found',
    "ServiceAccount": 'serviceaccount "{}" not found',
    "PriorityClass": "no PriorityClass with name {} was found",
    "RuntimeClass": 'RuntimeClass "{}" not found',
    "Role": '.rbac.authorization.k8s.io "{}" not found',
    "ClusterRole": 'clusterroles.rbac.authorization.k8s.io "{}" not found',
}
"""How the server reports that an object of each kind is missing."""


def rank(manifest: Manifest) -> int:
    """Return the sort key that puts Namespaces first, then CRDs, then the objects that may need them."""
    return {NAMESPACE: 0, CRD: 1}.get((manifest.api_version, manifest.kind), 2)


def deletion_order(manifests: Iterable[Manifest]) -> list[Manifest]:
    """Return the objects in the reverse of the order in which they are applied."""
    return sorted(manifests, key=rank)[::-1]


def resources_by_kind(api_version: str, entries: Iterable[Obj]) -> dict[str, Resource]:
    """Return the resources among the discovery entries of an API version, without subresources."""
    group, _, version = api_version.rpartition("/")
    return {
        entry["kind"]: Resource(group, version, entry["name"], entry["namespaced"])
        for entry in entries
        if "/" not in entry["name"]
    }


def defined_types(obj: Obj) -> list[tuple[str, str]]:
    """Return each apiVersion and kind that an object defines, if it is a CRD."""
    if (obj.get("apiVersion"), obj.get("kind")) != CRD:
        return []
    try:
        spec = obj["spec"]
        return [
            (f"{spec['group']}/{version['name']}", spec["names"]["kind"])
            for version in spec["versions"]
            if version["served"]
        ]
    except KeyError, TypeError:
        return []  # a manifest that is only deleted needs no valid spec


def placed_object(manifest: Manifest, namespace: str, *, is_new: bool) -> Obj:
    """Return the object in its namespace, without what would keep an exported object from being applied.

    As in kubectl, a cluster-scoped object's namespace is ignored, and `uid` and `resourceVersion` guard only updates.
    """
    dropped = {"namespace", "managedFields", *(("uid", "resourceVersion") if is_new else ())}
    metadata = {key: value for key, value in manifest.obj["metadata"].items() if key not in dropped}
    return {**manifest.obj, "metadata": metadata | ({"namespace": namespace} if namespace else {})}


def desired_state(obj: Obj, ignored_labels: Collection[str] = ()) -> Obj:
    """Return an object without the parts that controllers and the server change on their own."""
    metadata = {key: value for key, value in obj["metadata"].items() if key not in ("resourceVersion", "managedFields")}
    labels = metadata.get("labels") or {}
    metadata["labels"] = {key: value for key, value in labels.items() if key not in ignored_labels}
    return {**obj, "metadata": metadata, "status": None}


def update_action(before: Obj | None, applied: Obj, ignored_labels: Collection[str] = ()) -> str:
    """Return `unchanged` or `configured` for an object that existed. One that was not read counts as changed."""
    if before and desired_state(before, ignored_labels) == desired_state(applied, ignored_labels):
        return "unchanged"
    return "configured"


def reports_absence(error: ApiError, manifest: Manifest) -> bool:
    """Return whether an error is about the absence of this object."""
    return manifest.kind in _MISSING and _MISSING[manifest.kind].format(manifest.name) in error.message


def partial_check_warning(dependency: Manifest) -> str:
    """Return the warning for an object whose dependency does not exist yet."""
    return f'admission was not fully checked: a dry run does not store {dependency.kind} "{dependency.name}"'


def warnings_in(headers: Mapping[str, str]) -> list[str]:
    """Return the warnings of a response."""
    return [re.sub(r"\\(.)", r"\1", text) for text in _WARNING.findall(headers.get("warning", ""))]


def deleted_uid(response: Obj) -> str:
    """Return the UID in the response to a deletion, which is the object or a Status."""
    return str((response.get("metadata") or {}).get("uid") or (response.get("details") or {}).get("uid", ""))
