"""The part of NodeRestriction that lets a node take a free ReadWriteOnce volume for its pods, and release its own."""

from typing import Any

from windlass import AdmissionRequest, ObjView
from windlass.objects import annotations_of
from windlass_kinds.objects.volumes import GRANTED_TO, claim_ref, claims_of, holder_of, is_fenced, may_write


def changes_only_grant(volume: ObjView, old: ObjView) -> bool:
    """Return whether an update of a PersistentVolume leaves everything else as it is."""
    return _without_grant(volume) == _without_grant(old)


def _without_grant(volume: ObjView) -> tuple[Any, ...]:
    annotations = {key: value for key, value in annotations_of(volume).items() if key != GRANTED_TO}
    metadata = [volume["metadata"].get(key) or None for key in ("labels", "finalizers", "ownerReferences")]
    return annotations, metadata, volume["spec"]


def grant_problem(volume: ObjView, old: ObjView, node: str, request: AdmissionRequest) -> str:
    """Return why a node may not change a volume's grant in this way, or ''."""
    holder = holder_of(old)
    if holder == node and not holder_of(volume):
        return ""
    if holder_of(volume) != node:
        return f"node {node} may only take a volume for itself, or release its own"
    own_node = request.reader.get("nodes", "", node)
    if own_node is None or is_fenced(own_node):
        return f"node {node} is out of service; see `windlass unfence`"
    if holder and may_write(request.reader.get("nodes", "", holder)):
        return f"node {holder} has not released it"
    return _users_problem(claim_ref(old), node, request)


def _users_problem(claim: ObjView, node: str, request: AdmissionRequest) -> str:
    pods = request.reader.list("pods", claim["namespace"]) if claim.get("namespace") else ()
    users = [pod for pod in pods if claim.get("name") in dict(claims_of(pod))]
    if not any(pod["spec"].get("nodeName") == node for pod in users):
        return f"no pod on node {node} uses it"
    # A pod runs without a grant if it has run since before there were grants, or if the annotation was removed.
    running = {pod["spec"].get("nodeName", "") for pod in users if pod.get("status", {}).get("phase") == "Running"}
    if node in running:
        return ""
    writers = sorted(name for name in running if may_write(request.reader.get("nodes", "", name)))
    return f"a pod on node {writers[0]} still uses it" if writers else ""
