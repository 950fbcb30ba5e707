"""How pods and ResourceClaims refer to each other. Pure."""

from collections.abc import Sequence

from windlass import Obj, ObjView
from windlass.objects import is_being_deleted, is_controlled_by, is_terminal
from windlass_kinds.objects.pods import extended_claim_name

FINALIZER = "resource.kubernetes.io/delete-protection"
"""Set before a claim is allocated, and removed after it is deallocated."""
MAX_CONSUMERS = 256
"""The API's limit for `status.reservedFor`."""
POD_INDEX = "resource claims"


def entries_of(pod: ObjView) -> Sequence[ObjView]:
    """Return a pod's `spec.resourceClaims`."""
    return (pod.get("spec") or {}).get("resourceClaims") or ()


def claim_name_of(pod: ObjView, entry: ObjView) -> str | None:
    """Return the name of an entry's claim: '' if it is not created yet, and None if the pod needs none."""
    if "resourceClaimName" in entry:
        return str(entry["resourceClaimName"])
    for status in (pod.get("status") or {}).get("resourceClaimStatuses") or ():
        if status["name"] == entry["name"]:
            return status.get("resourceClaimName") or None
    return ""


def claim_names_of(pod: ObjView) -> list[str]:
    """Return the known names of a pod's claims, including the one for its extended resources."""
    names = [claim_name_of(pod, entry) for entry in entries_of(pod)]
    return [name for name in (*names, extended_claim_name(pod)) if name]


def is_done(pod: ObjView) -> bool:
    """Return whether a pod will never use its devices again."""
    return is_terminal(pod) or (is_being_deleted(pod) and not pod["spec"].get("nodeName"))


def index_value(kind: str, namespace: str, name: str) -> str:
    """Return the value in POD_INDEX of the pods that use a ResourceClaim or a ResourceClaimTemplate."""
    return f"{kind}/{namespace}/{name}"


def index_pod(pod: ObjView) -> Sequence[str]:
    """Return a pod's values in POD_INDEX. A pod that is done has none."""
    entries = entries_of(pod)
    if not entries or is_done(pod):
        return ()
    namespace = pod["metadata"]["namespace"]
    values = []
    for entry in entries:
        name = claim_name_of(pod, entry)
        if name:
            values.append(index_value("ResourceClaim", namespace, name))
        template = entry.get("resourceClaimTemplateName")
        if template:
            values.append(index_value("ResourceClaimTemplate", namespace, template))
    return list(dict.fromkeys(values))


def is_owned_by(claim: ObjView, pod: ObjView) -> bool:
    """Return whether a claim was created for a pod."""
    return is_controlled_by(claim, pod["metadata"]["uid"])


def allocation_of(claim: ObjView) -> ObjView | None:
    """Return a claim's `status.allocation`, or None. That of a claim without requests is empty."""
    return (claim.get("status") or {}).get("allocation")


def results_of(allocation: ObjView | None) -> Sequence[ObjView]:
    """Return an allocation's devices."""
    return ((allocation or {}).get("devices") or {}).get("results") or ()


def device_key(result: ObjView) -> str:
    """Return `DRIVER/POOL/NAME` of an allocated device."""
    return f"{result['driver']}/{result['pool']}/{result['device']}"


def pool_key(resource_slice: ObjView) -> str:
    """Return `DRIVER/POOL`."""
    return f"{resource_slice['spec']['driver']}/{resource_slice['spec']['pool']['name']}"


def only_node(node_name: str) -> Obj:
    """Return the node selector term of an allocation for one node."""
    return {"matchFields": [{"key": "metadata.name", "operator": "In", "values": [node_name]}]}


def alternatives_of(request: ObjView) -> dict[str, ObjView]:
    """Return a request's `exactly` or its alternatives, by the names that results refer to."""
    alternatives = {f"{request['name']}/{item['name']}": item for item in request.get("firstAvailable") or ()}
    return alternatives or {request["name"]: request["exactly"]}


def request_of(claim: ObjView, name: str) -> ObjView:
    """Return the fields of a claim's `request` or `request/subrequest`. They are empty if there is none."""
    for request in claim["spec"]["devices"]["requests"]:
        alternatives = alternatives_of(request)
        if name in alternatives:
            return alternatives[name]
    return {}


def consumers_of(claim: ObjView) -> Sequence[ObjView]:
    """Return a claim's `status.reservedFor`."""
    return (claim.get("status") or {}).get("reservedFor") or ()


def is_reserved_for(claim: ObjView, pod_uid: str) -> bool:
    """Return whether a pod is among a claim's consumers."""
    return any(consumer["uid"] == pod_uid for consumer in consumers_of(claim))


def has_finalizer(claim: ObjView) -> bool:
    """Return whether a claim has FINALIZER."""
    return FINALIZER in (claim["metadata"].get("finalizers") or ())


def with_finalizer(claim: ObjView, *, is_present: bool) -> Obj:
    """Return a claim with or without FINALIZER."""
    finalizers = [name for name in claim["metadata"].get("finalizers") or () if name != FINALIZER]
    if is_present:
        finalizers.append(FINALIZER)
    return {**claim, "metadata": {**claim["metadata"], "finalizers": finalizers}}


def with_consumers(claim: ObjView, consumers: Sequence[ObjView]) -> Obj:
    """Return a claim with another `status.reservedFor`."""
    return {**claim, "status": {**(claim.get("status") or {}), "reservedFor": list(consumers)}}


def reserved_for(claim: ObjView, pod: ObjView) -> Obj:
    """Return a claim with a pod as one more consumer."""
    consumer = {"resource": "pods", "name": pod["metadata"]["name"], "uid": pod["metadata"]["uid"]}
    return with_consumers(claim, [*consumers_of(claim), consumer])


def deallocated(claim: ObjView) -> Obj:
    """Return a claim without its allocation, its consumers and its driver's reports."""
    return {**claim, "status": {}}
