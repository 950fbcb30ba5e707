"""A node's access to the kinds of dynamic resource allocation: it reads its pods' claims and manages its own slices."""

from collections.abc import Iterator, Mapping
from typing import Any

from windlass.plugin.interfaces.authn import Attributes, Decision, ObjectReader
from windlass_auth.authorizers.node_storage import pods_of, selected


def authorize_devices(attributes: Attributes, node: str, reader: ObjectReader) -> Decision:
    """Authorize a node's request for ResourceClaims or ResourceSlices."""
    if attributes.resource == "resourceclaims":
        is_allowed = _may_read_claim(attributes, node, reader)
        what = "get the ResourceClaims of its pods"
    else:
        is_allowed = _may_use_slice(attributes, node, reader)
        what = f"use ResourceSlices with spec.nodeName={node}"
    return Decision(True) if is_allowed else Decision(False, f"node {node} may only {what}")


def _may_read_claim(attributes: Attributes, node: str, reader: ObjectReader) -> bool:
    if attributes.verb != "get" or not attributes.namespace:
        return False
    return any(attributes.name in _claim_names(pod) for pod in pods_of(node, attributes.namespace, reader))


def _claim_names(pod: Mapping[str, Any]) -> Iterator[str]:
    """Yield the claims that a pod names, and those that were created for it."""
    status = pod.get("status", {})
    created = (*status.get("resourceClaimStatuses", ()), status.get("extendedResourceClaimStatus", {}))
    for entry in (*pod["spec"].get("resourceClaims", ()), *created):
        if name := entry.get("resourceClaimName"):
            yield name


def _may_use_slice(attributes: Attributes, node: str, reader: ObjectReader) -> bool:
    if attributes.verb == "create":
        return True  # NodeRestriction checks the slice's node
    if attributes.verb in ("list", "watch", "deletecollection"):
        return selected(attributes, "spec.nodeName") == node
    found = reader.get("resourceslices.resource.k8s.io", "", attributes.name) or {}
    return bool(found.get("spec", {}).get("nodeName") == node)
