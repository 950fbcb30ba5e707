"""The node authorizer.

An agent may access its own Node, Lease and pods and the objects they refer to, and read all Nodes.
"""

from windlass.apimachinery.names import NODE_LEASE_NAMESPACE
from windlass.plugin.interfaces.authn import (
    NODE_GROUP,
    NODE_PREFIX,
    Attributes,
    Decision,
    ObjectReader,
    Rules,
    UserInfo,
)
from windlass_auth.authorizers.node_devices import authorize_devices
from windlass_auth.authorizers.node_references import is_referenced
from windlass_auth.authorizers.node_storage import (
    STORAGE,
    authorize_storage,
    is_class_secret,
    is_volume_secret,
    requested_name,
    selected,
)

ALLOWED = Decision(True)
READ_VERBS = frozenset({"get", "list", "watch"})
UNRESTRICTED = {
    ("", "namespaces"): frozenset({"list", "watch"}),  # for the cluster DNS, as CoreDNS
    ("", "services"): READ_VERBS,
    ("discovery.k8s.io", "endpointslices"): READ_VERBS,
    ("networking.k8s.io", "networkpolicies"): READ_VERBS,
    ("node.k8s.io", "runtimeclasses"): READ_VERBS,
    ("storage.k8s.io", "csidrivers"): READ_VERBS,
    ("storage.k8s.io", "storageclasses"): READ_VERBS,
    ("windlass.dev", "certificaterenewals"): frozenset({"create"}),
    ("windlass.dev", "nodejoins"): frozenset({"create"}),  # to move; the handler accepts only the node's own name
    ("authentication.k8s.io", "tokenreviews"): frozenset({"create"}),
    ("authorization.k8s.io", "subjectaccessreviews"): frozenset({"create"}),
}
"""The verbs that every node may use on all objects of a resource. It needs the reviews to protect its metrics."""
SUBRESOURCES = {
    "nodes/status": ("update", "patch"),
    "pods/status": ("update", "patch"),
    "pods/eviction": ("create",),
    "persistentvolumeclaims/status": ("patch",),
    "serviceaccounts/token": ("create",),
    "volumesnapshotcontents/status": ("update", "patch"),
}
"""The only subresources that a node may use, on its own objects."""


def _denied(reason: str) -> Decision:
    return Decision(False, reason)


class NodeAuthorizer:
    """Restricts `system:node:NAME` in group `system:nodes` to the access that its host agent needs."""

    def authorize(self, attributes: Attributes, reader: ObjectReader) -> Decision:
        """Authorize a node's request. Has no opinion on other users' requests."""
        user = attributes.user
        if not is_node(user):
            return Decision(None)
        decision = self._authorize_node(attributes, user.name.removeprefix(NODE_PREFIX), reader)
        if decision.allowed and attributes.subresource:
            name = f"{attributes.resource}/{attributes.subresource}"
            if attributes.verb not in SUBRESOURCES.get(name, ()):
                return _denied(f"nodes may not {attributes.verb} {name}")
        return decision

    def _authorize_node(self, attributes: Attributes, node: str, reader: ObjectReader) -> Decision:
        match attributes.group, attributes.resource:
            case "", "nodes":
                return _own_node(attributes, node)
            case ("coordination.k8s.io", "leases") | ("storage.k8s.io", "csinodes") | ("windlass.dev", "pluginreports"):
                return _own_record(attributes, node)
            case "", "pods":
                return _own_pods(attributes, node, reader)
            case ("", "configmaps") | ("", "secrets"):
                return _referenced(attributes, node, reader)
            case group_resource if group_resource in STORAGE:
                return authorize_storage(attributes, node, reader)
            case "", "serviceaccounts":
                return _own_accounts(attributes, node, reader)
            case "resource.k8s.io", "resourceclaims" | "resourceslices":
                return authorize_devices(attributes, node, reader)
            case ("", "events") | ("events.k8s.io", "events"):
                return (
                    ALLOWED
                    if attributes.verb in ("create", "patch", "update")
                    else _denied("nodes may only create, update or patch events")
                )
        return (
            ALLOWED
            if attributes.verb in UNRESTRICTED.get((attributes.group, attributes.resource), ())
            else Decision(None)
        )

    def rules(self, user: UserInfo, namespace: str, reader: ObjectReader) -> Rules:  # noqa: ARG002 - Protocol
        """Report that the rules are incomplete, because a node's permissions depend on its pods."""
        return Rules(incomplete="node authorizer does not support user rule resolution" if is_node(user) else "")


def is_node(user: UserInfo) -> bool:
    """Return whether a user is a node."""
    return NODE_GROUP in user.groups and user.name.startswith(NODE_PREFIX) and user.name != NODE_PREFIX


def _own_node(attributes: Attributes, node: str) -> Decision:
    if attributes.verb == "create":
        # NodeRestriction checks a new Node's name against the user's.
        return ALLOWED
    if attributes.verb in ("update", "patch") and attributes.name == node:
        return ALLOWED
    if attributes.verb in READ_VERBS:
        # A node needs the other nodes' addresses and pod ranges to create routes to them.
        return ALLOWED
    return _denied(f"node {node} may only update its own Node")


def _own_record(attributes: Attributes, node: str) -> Decision:
    """Allow a node's own Lease, CSINode and PluginReport.

    A create has no name in its path, so NodeRestriction checks it.
    """
    namespace = NODE_LEASE_NAMESPACE if attributes.resource == "leases" else ""
    own = attributes.namespace == namespace and (attributes.name == node or attributes.verb == "create")
    if own and attributes.verb in ("get", "create", "update", "patch", "delete"):
        return ALLOWED
    return _denied(f"node {node} may only use {attributes.resource} {namespace}/{node}".replace(" /", " "))


def _own_pods(attributes: Attributes, node: str, reader: ObjectReader) -> Decision:
    verb = attributes.verb
    name = requested_name(attributes)
    if verb in ("list", "watch") and selected(attributes, "spec.nodeName") == node:
        return ALLOWED
    if verb == "create" and not attributes.subresource:
        # Mirror pods. NodeRestriction checks their content.
        return ALLOWED
    if name and (attributes.subresource or verb in READ_VERBS or verb == "delete"):
        pod = reader.get("pods", attributes.namespace, name)
        if pod is not None and pod["spec"].get("nodeName") == node:
            return ALLOWED
        if pod is None and verb in ("get", "update", "patch", "delete"):
            # The agent learns from the 404 that its pod is deleted.
            return ALLOWED
    if verb in ("list", "watch"):
        return _denied(f"node {node} may only list pods with fieldSelector spec.nodeName={node}")
    return _denied(
        f"pod {attributes.namespace}/{name} is not bound to node {node}, or the operation is not allowed for nodes"
    )


def _own_accounts(attributes: Attributes, node: str, reader: ObjectReader) -> Decision:
    """Allow the service accounts of the node's pods, and their tokens. A token's binding is checked with the body."""
    is_use = (attributes.verb, attributes.subresource) in (("create", "token"), ("get", ""))
    namespace = attributes.namespace
    if is_use and namespace and is_referenced("serviceaccounts", namespace, attributes.name, node, reader):
        return ALLOWED
    return _denied(f"no pod on node {node} runs as service account {attributes.namespace}/{attributes.name}")


def _referenced(attributes: Attributes, node: str, reader: ObjectReader) -> Decision:
    kind = attributes.resource
    name = requested_name(attributes)
    if attributes.verb in READ_VERBS and name and attributes.namespace:
        if is_referenced(kind, attributes.namespace, name, node, reader):
            return ALLOWED
        if kind == "secrets" and is_volume_secret(attributes.namespace, name, node, reader):
            return ALLOWED
        if kind == "secrets" and is_class_secret(attributes.namespace, name, node, reader):
            return ALLOWED
    return _denied(f"no pod on node {node} refers to {kind} {attributes.namespace}/{name}")
