"""NodeRestriction: a node may only write its own objects, and not the fields that attract pods to it."""

import ipaddress
from contextlib import suppress

from windlass import AdmissionRequest, ForbiddenError, ObjView
from windlass_admission.node_volumes import check_claim, check_content, check_volume

NODE_GROUP = "system:nodes"
NODE_PREFIX = "system:node:"
RESTRICTED_LABELS = ".node-restriction.kubernetes.io/"
"""This domain and its subdomains."""
MIRROR = "kubernetes.io/config.mirror"
MIRROR_VOLUMES = frozenset({"name", "emptyDir", "hostPath", "downwardAPI"})
"""The volume types that a static pod may use. None of them lets its node read an API object."""
OF_ONE_NODE = {"csinodes": "CSINode", "leases": "Lease", "pluginreports": "PluginReport"}
STORAGE_CHECKS = {
    "persistentvolumeclaims": check_claim,
    "persistentvolumes": check_volume,
    "volumesnapshotcontents": check_content,
}


class NodeRestriction:
    """Complements the node authorizer by checking the content of a node's writes."""

    name = "NodeRestriction"
    keeps_schema = True
    admits = ()

    def admit(self, request: AdmissionRequest) -> None:
        """Do nothing: this plugin only validates."""

    def validate(self, request: AdmissionRequest) -> None:
        """Reject writes to another node's objects, and changes that would attract pods or claims to this node."""
        if NODE_GROUP not in request.user.groups:
            return
        node = request.user.name.removeprefix(NODE_PREFIX)
        if request.resource == "nodes" and request.obj is not None:
            self._check_node(request, node)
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
            _check_status_metadata(request, node)
        check = STORAGE_CHECKS.get(request.resource)
        if check is not None:
            check(request, node)

    def _check_node(self, request: AdmissionRequest, node: str) -> None:
        metadata = (request.obj or {}).get("metadata", {})
        if metadata.get("name") != node:
            raise ForbiddenError(
                f'nodes "{metadata.get("name")}" is forbidden: node {node} may only write its own Node'
            )
        if metadata.get("ownerReferences"):
            raise ForbiddenError(f'nodes "{node}" is forbidden: a node may not set ownerReferences on itself')
        old = request.old or {}
        restricted = {
            key
            for key in {*metadata.get("labels", {}), *old.get("metadata", {}).get("labels", {})}
            if RESTRICTED_LABELS in f".{key}"
            and metadata.get("labels", {}).get(key) != old.get("metadata", {}).get("labels", {}).get(key)
        }
        if restricted:
            raise ForbiddenError(f'nodes "{node}" is forbidden: a node may not change label {min(restricted)}')
        if request.old is not None and (request.obj or {}).get("spec", {}).get("taints") != old.get("spec", {}).get(
            "taints"
        ):
            raise ForbiddenError(f'nodes "{node}" is forbidden: a node may not change its own taints')


def _check_status_metadata(request: AdmissionRequest, node: str) -> None:
    """Reject metadata changes through `status`: with a pod's labels, a node could attract a Service's traffic."""
    new, old = (request.obj or {}).get("metadata", {}), (request.old or {}).get("metadata", {})
    for key in ("labels", "finalizers", "ownerReferences"):
        if (new.get(key) or None) != (old.get(key) or None):
            raise ForbiddenError(
                f'{request.resource} "{request.name}" is forbidden: node {node} may not change its {key}'
            )


def _pod_networks(node: ObjView) -> list[ipaddress.IPv4Network | ipaddress.IPv6Network]:
    spec, found = node.get("spec") or {}, []
    for cidr in spec.get("podCIDRs") or filter(None, [spec.get("podCIDR")]):
        with suppress(ValueError):  # validation reports it
            found.append(ipaddress.ip_network(cidr, strict=False))
    return found


def _check_pod_cidrs(request: AdmissionRequest, node: str) -> None:
    """Reject a pod range that a node gives itself if another Node has a part of it."""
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
    spec, metadata = pod.get("spec", {}), pod.get("metadata", {})
    containers = [*(spec.get("initContainers") or ()), *(spec.get("containers") or ())]
    sources = [entry.get("valueFrom") or {} for c in containers for entry in c.get("env") or ()]
    owners = metadata.get("ownerReferences") or ()
    reason = ""
    if not (metadata.get("annotations") or {}).get(MIRROR):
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
    elif any((o.get("kind"), o.get("name")) != ("Node", node) for o in owners):
        reason = f"a mirror pod may only be owned by node {node}"
    if reason:
        raise ForbiddenError(f'pods "{request.name}" is forbidden: {reason}')
