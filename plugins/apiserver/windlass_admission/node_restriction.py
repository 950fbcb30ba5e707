"""NodeRestriction: a node may only write its own objects, and not the fields that attract pods to it."""

import ipaddress
from contextlib import suppress
from typing import Any

from windlass import AdmissionRequest, AlreadyExistsError, ForbiddenError, ObjView
from windlass.apimachinery.names import MIRROR_ANNOTATION
from windlass.objects import annotations_of
from windlass.plugin.interfaces.authn import NODE_GROUP, NODE_PREFIX
from windlass_admission.node_audiences import check_audience
from windlass_admission.node_volumes import check_claim, check_content, check_volume

RESERVED_DOMAINS = (".kubernetes.io", ".k8s.io")
"""Labels in these domains and their subdomains are for administrators, except for the two sets below."""
NODE_DOMAINS = (".node.kubernetes.io", ".kubelet.kubernetes.io")
NODE_LABELS = frozenset(
    {
        "kubernetes.io/hostname",
        "kubernetes.io/os",
        "kubernetes.io/arch",
        "topology.kubernetes.io/zone",
        "topology.kubernetes.io/region",
        "beta.kubernetes.io/os",
        "beta.kubernetes.io/arch",
        "beta.kubernetes.io/instance-type",
        "failure-domain.beta.kubernetes.io/zone",
        "failure-domain.beta.kubernetes.io/region",
    }
)
MIRROR_VOLUMES = frozenset({"name", "emptyDir", "hostPath", "downwardAPI", "image"})
"""The volume types that a static pod may use. None of them lets its node read an API object."""
OF_ONE_NODE = {"csinodes": "CSINode", "leases": "Lease", "pluginreports": "PluginReport"}
NOT_IN_STATUS = (
    ("metadata", "labels"),
    ("metadata", "finalizers"),
    ("metadata", "ownerReferences"),
    ("status", "resourceClaimStatuses"),
    ("status", "extendedResourceClaimStatus"),
)
"""The fields that a node may not change through the subresource `status`."""
STORAGE_CHECKS = {
    "persistentvolumeclaims": check_claim,
    "persistentvolumes": check_volume,
    "volumesnapshotcontents": check_content,
}


class NodeRestriction:
    """Complements the node authorizer by checking the content of a node's writes."""

    name = "NodeRestriction"
    keeps_schema = True
    admits = ("serviceaccounts/token",)

    def admit(self, request: AdmissionRequest) -> None:
        """Check a token's audience, before the API server sets the default one. Nothing is changed."""
        if (request.resource, request.subresource) == ("serviceaccounts", "token"):
            node = _node_of(request)
            if node:
                check_audience(request, node)

    def validate(self, request: AdmissionRequest) -> None:
        """Reject writes to another node's objects, and changes that would attract pods or claims to this node."""
        node = _node_of(request)
        if node is None:
            return
        if request.resource == "nodes" and request.obj is not None:
            _check_node(request, node)
            _check_pod_cidrs(request, node)
        if request.resource in OF_ONE_NODE and request.name != node:
            # A create has no name in its path, so the authorizer cannot check it.
            what = OF_ONE_NODE[request.resource]
            raise ForbiddenError(
                f'{request.resource} "{request.name}" is forbidden: node {node} may only write its own {what}'
            )
        if request.resource == "pods" and request.old is not None and request.old["spec"].get("nodeName") != node:
            raise ForbiddenError(f'pods "{request.name}" is forbidden: it is not bound to node {node}')
        if request.resource == "pods" and request.operation == "CREATE" and not request.subresource:
            _check_mirror(request, node)
        if request.subresource == "status" and request.resource != "nodes":
            _check_status(request, node)
        if (request.group, request.resource) == ("resource.k8s.io", "resourceslices"):
            _check_slice(request, node)
        check = STORAGE_CHECKS.get(request.resource)
        if check is not None:
            check(request, node)


def _node_of(request: AdmissionRequest) -> str | None:
    """Return the name of the node that sent a request, or None for another user."""
    is_node = NODE_GROUP in request.user.groups and request.user.name.startswith(NODE_PREFIX)
    return request.user.name.removeprefix(NODE_PREFIX) if is_node else None


def _check_node(request: AdmissionRequest, node: str) -> None:
    """Reject another Node, and changes to the fields with which administrators place pods."""
    new = request.obj or {}
    old = request.old or {}
    labels, old_labels = (_field(obj, "metadata", "labels") or {} for obj in (new, old))
    reserved = sorted(
        key for key in {*labels, *old_labels} if labels.get(key) != old_labels.get(key) and _is_reserved(key)
    )
    reason = ""
    if _field(new, "metadata", "name") != node:
        reason = f"node {node} may only write its own Node"
    elif reserved and request.old is None and request.reader.get("nodes", "", node) is not None:
        # An agent tries to create its Node at each start. The existing one may already have these labels.
        raise AlreadyExistsError(f'nodes "{node}" already exists')
    elif reserved:
        reason = f"a node may not change the labels {' '.join(reserved)}"  # the agent reads the keys from this
    elif _is_changed(request, "metadata", "ownerReferences"):
        reason = "a node may not change its own ownerReferences"
    elif request.old is not None and _is_changed(request, "spec", "taints"):
        reason = "a node may not change its own taints"
    if reason:
        raise ForbiddenError(f'nodes "{request.name}" is forbidden: {reason}')


def _is_reserved(label: str) -> bool:
    domain = f".{label.rpartition('/')[0]}"
    return domain.endswith(RESERVED_DOMAINS) and not domain.endswith(NODE_DOMAINS) and label not in NODE_LABELS


def _field(obj: ObjView | None, part: str, key: str) -> Any:
    return ((obj or {}).get(part) or {}).get(key) or None


def _is_changed(request: AdmissionRequest, part: str, key: str) -> bool:
    return bool(_field(request.obj, part, key) != _field(request.old, part, key))


def _check_slice(request: AdmissionRequest, node: str) -> None:
    if _field(request.obj or request.old, "spec", "nodeName") != node:
        raise ForbiddenError(f'resourceslices "{request.name}" is forbidden: its nodeName is not {node}')


def _check_status(request: AdmissionRequest, node: str) -> None:
    """Reject the changes with which a node could attract a Service's traffic, or read another pod's claims."""
    for part, key in NOT_IN_STATUS:
        if _is_changed(request, part, key):
            raise ForbiddenError(
                f'{request.resource} "{request.name}" is forbidden: node {node} may not change its {key}'
            )


def _pod_networks(node: ObjView) -> list[ipaddress.IPv4Network | ipaddress.IPv6Network]:
    spec = node.get("spec") or {}
    found = []
    for cidr in spec.get("podCIDRs") or filter(None, [spec.get("podCIDR")]):
        with suppress(ValueError):  # validation reports it
            found.append(ipaddress.ip_network(cidr, strict=False))
    return found


def _check_pod_cidrs(request: AdmissionRequest, node: str) -> None:
    """Reject a pod CIDR that a node assigns to itself if it overlaps another Node's."""
    wanted = _pod_networks(request.obj or {})
    if not wanted or _pod_networks(request.old or {}):
        return
    for other in request.reader.list("nodes"):
        name = other["metadata"]["name"]
        if name != node and any(own.overlaps(taken) for taken in _pod_networks(other) for own in wanted):
            raise ForbiddenError(
                f'nodes "{node}" is forbidden: {", ".join(map(str, wanted))} overlaps the pod CIDR of node {name}'
            )


def _check_mirror(request: AdmissionRequest, node: str) -> None:
    """Reject a node's new pod unless it mirrors a static pod of that node and refers to no object of the API."""
    pod = request.obj or {}
    spec = pod.get("spec", {})
    metadata = pod.get("metadata", {})
    containers = [*(spec.get("initContainers") or ()), *(spec.get("containers") or ())]
    sources = [entry.get("valueFrom") or {} for c in containers for entry in c.get("env") or ()]
    reason = ""
    if not annotations_of(pod).get(MIRROR_ANNOTATION):
        reason = f"node {node} may only create mirrors of its static pods"
    elif spec.get("nodeName") != node:
        reason = f"node {node} may only create pods that are bound to it"
    elif spec.get("serviceAccountName") or spec.get("imagePullSecrets"):
        reason = "a mirror pod may not use a service account or pull secrets"
    elif any(set(volume) - MIRROR_VOLUMES for volume in spec.get("volumes") or ()):
        reason = "a mirror pod's volumes may only be emptyDir, hostPath or downwardAPI"
    elif any(c.get("envFrom") for c in containers) or any(
        {"configMapKeyRef", "secretKeyRef"} & set(s) for s in sources
    ):
        reason = "a mirror pod's environment may not refer to ConfigMaps or Secrets"
    elif not _is_owned_by(metadata, request.reader.get("nodes", "", node)):
        reason = f"a mirror pod must be owned by node {node} alone, as its controller and without blockOwnerDeletion"
    if reason:
        raise ForbiddenError(f'pods "{request.name}" is forbidden: {reason}')


def _is_owned_by(metadata: ObjView, node: ObjView | None) -> bool:
    """Return whether an existing Node is the only owner.

    No workload can then adopt the pod, and it is deleted with the Node.
    """
    if node is None:
        return False
    owner = {"apiVersion": "v1", "kind": "Node", "name": node["metadata"]["name"], "uid": node["metadata"]["uid"]}
    found = [{key: value for key, value in owner.items() if value} for owner in metadata.get("ownerReferences") or ()]
    return found == [{**owner, "controller": True}]
