"""The part of NodeRestriction that limits a node's writes to the volumes and claims that it provisions or uses."""

from typing import Any

from windlass import AdmissionRequest, ForbiddenError, Obj, ObjView
from windlass.objects import annotations_of
from windlass_admission.node_grants import changes_only_grant, grant_problem
from windlass_kinds.objects.volumes import (
    GRANTED_TO,
    MADE_BY_NODE,
    SELECTED_NODE,
    UNSENT_PREFIX,
    claims_of,
    needs_grant,
)

HOSTNAME = "kubernetes.io/hostname"
RESIZE_FIELDS = frozenset({"capacity", "conditions", "allocatedResources", "allocatedResourceStatuses"})
"""The fields of a claim's status that a node may write."""


def check_volume(request: AdmissionRequest, node: str) -> None:
    """Reject a PersistentVolume that belongs to another node or claim, or exposes another node's files."""
    volume = request.obj
    old = request.old
    reason = ""
    if volume is not None and annotations_of(volume).get(GRANTED_TO) != annotations_of(old or {}).get(GRANTED_TO):
        if old is not None and changes_only_grant(volume, old):
            reason = grant_problem(volume, old, node, request)
        else:
            reason = "a node may not write a volume's grant together with other fields"
    elif old is not None and annotations_of(old).get(MADE_BY_NODE) != node:
        reason = f"node {node} did not provision it"
    elif volume is not None and annotations_of(volume).get(MADE_BY_NODE) != node:
        reason = f"node {node} may only write volumes that it provisioned"
    elif volume is not None and old is not None:
        if volume["spec"].get("claimRef") != old["spec"].get("claimRef"):
            reason = "a node may not rebind a volume to another claim"
        elif needs_grant(old) and not needs_grant(volume):
            reason = "a node may not exempt a volume from its grant"
    elif volume is not None:
        reason = _new_volume_problem(volume, request, node)
    if reason:
        raise ForbiddenError(f'persistentvolumes "{request.name}" is forbidden: {reason}')


def _new_volume_problem(volume: ObjView, request: AdmissionRequest, node: str) -> str:
    spec = volume["spec"]
    reference = spec.get("claimRef") or {}
    claim = request.reader.get("persistentvolumeclaims", reference.get("namespace", ""), reference.get("name", ""))
    if not reference.get("uid"):
        return "a node may only provision volumes for claims"
    if (
        claim is not None
        and claim["metadata"]["uid"] == reference["uid"]
        and annotations_of(claim).get(SELECTED_NODE) != node
    ):
        return f"node {node} was not selected for the claim {reference['namespace']}/{reference['name']}"
    if spec.get("hostPath") or (spec.get("local") and not _is_only_for(spec, node)):
        return "a node may not create volumes that expose other nodes' files"
    return ""


def _is_only_for(spec: ObjView, node: str) -> bool:
    terms = ((spec.get("nodeAffinity") or {}).get("required") or {}).get("nodeSelectorTerms") or ()
    wanted = {"key": HOSTNAME, "operator": "In", "values": [node]}
    return bool(terms) and all(wanted in (term.get("matchExpressions") or ()) for term in terms)


def check_content(request: AdmissionRequest, node: str) -> None:
    """Reject a node's changes to a snapshot content, except to its status and finalizers."""
    new = request.obj
    old = request.old
    if new is None or old is None:
        return
    if new["spec"] != old["spec"] or annotations_of(new) != annotations_of(old):
        raise ForbiddenError(
            f'volumesnapshotcontents "{request.name}" is forbidden: '
            f"node {node} may only update the status and finalizers"
        )


def check_claim(request: AdmissionRequest, node: str) -> None:
    """Reject a node's changes to a claim, except for its node selection, an expansion and its own unsent writes."""
    claim = request.obj
    old = request.old
    if claim is None or old is None:
        return
    selected, was_selected = (annotations_of(obj).get(SELECTED_NODE) for obj in (claim, old))
    if request.subresource:
        is_own = was_selected == node or _is_used_on(node, old["metadata"]["name"], request)
        protected = _protected_in_own_claim if is_own else _protected_in_any_claim
        allowed = selected == was_selected and protected(claim, node) == protected(old, node)
        what = "update the resize status of its own claims, and report its own unsent writes"
    else:
        allowed = was_selected == node and selected in (None, node)
        what = "remove its own selected-node annotation"
    if not allowed or _without_selection(claim) != _without_selection(old):
        raise ForbiddenError(f'persistentvolumeclaims "{request.name}" is forbidden: node {node} may only {what}')


def _is_used_on(node: str, claim: str, request: AdmissionRequest) -> bool:
    pods = request.reader.list("pods", request.namespace, f"spec.nodeName={node}")
    return any(claim in dict(claims_of(pod)) for pod in pods if pod["spec"].get("nodeName") == node)


def _protected_in_any_claim(claim: ObjView, node: str) -> tuple[Obj, list[ObjView]]:
    """Return a status without the node's own unsent writes, which outlive its last pod."""
    status = claim.get("status") or {}
    fields = {key: value for key, value in status.items() if value and key != "conditions"}
    conditions = [entry for entry in status.get("conditions") or () if entry.get("type") != UNSENT_PREFIX + node]
    return fields, sorted(conditions, key=lambda entry: entry.get("type", ""))


def _protected_in_own_claim(claim: ObjView, node: str) -> tuple[Obj, list[ObjView]]:
    """Return the same, also without what an expansion writes. The unsent writes of other nodes remain."""
    fields, conditions = _protected_in_any_claim(claim, node)
    kept = {key: value for key, value in fields.items() if key not in RESIZE_FIELDS}
    return kept, [entry for entry in conditions if entry.get("type", "").startswith(UNSENT_PREFIX)]


def _without_selection(claim: ObjView) -> tuple[Any, ...]:
    metadata = claim["metadata"]
    kept = {key: value for key, value in annotations_of(claim).items() if key != SELECTED_NODE}
    return kept, claim["spec"], *(metadata.get(key) or None for key in ("labels", "finalizers", "ownerReferences"))
