"""Finds the claims that a pod will mount in a restored cluster. Pure.

Such a claim waits for its pod, which chooses the node. Any other claim must not wait, or it would never be filled.
"""

from windlass import ObjView
from windlass.apis.resources import PODS, STATEFULSETS
from windlass.objects import get_controller_of, is_being_deleted, is_terminal, labels_of
from windlass.plugin.interfaces.stored_objects import StoredObjects
from windlass_backups.names import TEMPORARY
from windlass_kinds.objects.volumes import claims_of


def used_claims(objects: StoredObjects) -> set[tuple[str, str]]:
    """Return the namespace and the name of each claim whose pod comes back."""
    pods = [pod for pod in objects.of(PODS) if _comes_back(objects, pod)]
    return {(pod["metadata"]["namespace"], name) for pod in pods for name, _ in claims_of(pod)}


def _comes_back(objects: StoredObjects, pod: ObjView) -> bool:
    if is_terminal(pod) or TEMPORARY in labels_of(pod):
        return False
    return not is_being_deleted(pod) or _is_wanted_by_stateful_set(objects, pod)


def _is_wanted_by_stateful_set(objects: StoredObjects, pod: ObjView) -> bool:
    """Unlike a ReplicaSet, a StatefulSet has no replacement for a pod until that is gone."""
    owner = get_controller_of(pod)
    if owner is None or owner["kind"] != "StatefulSet":
        return False
    stateful_set = objects.get(STATEFULSETS, owner["name"], pod["metadata"]["namespace"])
    if stateful_set is None or is_being_deleted(stateful_set):
        return False
    spec = stateful_set["spec"]
    start = spec.get("ordinals", {}).get("start", 0)
    ordinal = pod["metadata"]["name"].rpartition("-")[2]
    return ordinal.isdecimal() and int(ordinal) in range(start, start + spec["replicas"])
