"""Networks, as labels of pods and one NetworkPolicy for each service.

As in Docker, any project can join a network by its name, such as `shop_default`. A tenant can put any label on a pod,
though, so a network admits the pods of another namespace only if that Namespace has the network's label too. An
external network has no owner that could decide this. It asks that only of the namespaces of users, but its names need
the Namespaces' labels.
"""

from typing import NamedTuple

from windlass import Obj
from windlass_compose.markers import ADDS_LABELS, LOOPBACK_ONLY, NETWORK_PREFIX
from windlass_compose.names import namespace_of, object_name
from windlass_compose.translation.drafts import Draft, Project
from windlass_compose.translation.inputs import Edition
from windlass_compose.translation.network.ports import Port, add_ingress, publish
from windlass_kinds.objects.access import HAS_USERS

CLUSTER_DNS = {
    "to": [{"namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": "kube-system"}}}],
    "ports": [{"port": 53, "protocol": "UDP"}, {"port": 53, "protocol": "TCP"}],
}
BRIDGE = "bridge"
"""Docker's default network, which all projects have in common."""


class Network(NamedTuple):
    """A network that a service joins.

    `label` is the label key of its members in all projects. With `is_named`, the file names it in order to share it.
    With `leaves_namespace`, pods of other namespaces can join it.
    """

    key: str
    name: str
    label: str
    is_external: bool
    is_internal: bool
    is_named: bool
    leaves_namespace: bool


def networks_of(draft: Draft) -> list[Network]:
    """Return the networks that a service joins."""
    project = draft.project
    if draft.source.get("network_mode") in (BRIDGE, "default"):
        return [_network(project, BRIDGE, {"name": BRIDGE})]
    return [_network(project, key, project.definition("networks", key)) for key in draft.section("networks")]


def _network(project: Project, key: str, definition: Obj) -> Network:
    name = definition.get("name") or key
    is_external = bool(definition.get("external"))
    is_named = is_external or name != f"{project.model['name']}_{key}"
    # A copy of a project in another namespace has the same implicit names, and must not meet the original.
    leaves_namespace = is_named or project.namespace == namespace_of(project.model)
    label = f"external.{NETWORK_PREFIX}{object_name(name)}"
    return Network(key, name, label, is_external, bool(definition.get("internal")), is_named, leaves_namespace)


def namespace_manifest(project: Project) -> Obj:
    """Return the Namespace, with the labels that join it to its networks. Deploying works without them."""
    networks = {found for draft in project.drafts.values() for found in networks_of(draft) if found.leaves_namespace}
    metadata = {
        "name": project.namespace,
        "labels": dict.fromkeys(sorted(network.label for network in networks), "true"),
        "annotations": {ADDS_LABELS: " ".join(sorted({network.label for network in networks if network.is_named}))},
    }
    return {"apiVersion": "v1", "kind": "Namespace", "metadata": metadata}


def add_networks(draft: Draft) -> None:
    """Connect a service to its networks, and open its published ports."""
    mode = draft.source.get("network_mode") or ""
    if mode == "host":
        _use_host_network(draft)
        return
    if draft.host and draft.borrows_network:
        public = add_ingress(draft)
        if public:
            _add_policy(draft, [], public, is_internal=False)
        return
    if mode not in ("", "none", BRIDGE, "default") and not draft.borrows_network:
        draft.reject("network_mode", f"to join the network {mode}, list it in `networks` and declare it `external`")
    if mode == "none" and draft.edition >= Edition.V0_7:
        draft.annotations[LOOPBACK_ONLY] = "true"  # the policy below stays, for nodes that do not know this
    elif mode == "none":
        remedy = f"windlass compose up -d --force-recreate {draft.name}"
        draft.warn("network_mode", f"the container keeps an `eth0` that reaches nothing, until you run `{remedy}`")
    networks = networks_of(draft)
    is_internal = bool(mode or networks) and all(network.is_internal for network in networks)
    if is_internal and draft.source.get("ports"):
        draft.warn("ports", "as in Docker, they are not published, because the service has no network with a way out")
    public = [] if is_internal else publish(draft)
    public += add_ingress(draft)
    peers = [peer for network in networks for peer in _join(draft, network)]
    _add_policy(draft, peers, public, is_internal=is_internal)


def _use_host_network(draft: Draft) -> None:
    draft.pod.update(hostNetwork=True, dnsPolicy="ClusterFirstWithHostNet")
    draft.stops_first = True
    add_ingress(draft)
    if draft.source.get("ports"):
        draft.warn("ports", "as in Docker, they have no effect with `network_mode: host`")


def _join(draft: Draft, network: Network) -> list[Obj]:
    """Label the pod as a member of a network, and return the peers that select all members."""
    label = {network.label: "true"}
    members = {"podSelector": {"matchLabels": label}}
    draft.labels.update(label)
    of_labelled = {"namespaceSelector": {"matchLabels": label}, **members}
    if network.is_external:
        without_users = {"matchExpressions": [{"key": HAS_USERS, "operator": "DoesNotExist"}]}
        return [members, of_labelled, {"namespaceSelector": without_users, **members}]
    by_key = {NETWORK_PREFIX + object_name(network.key): "true"}  # stored pods may have only this one
    draft.labels.update(by_key)
    elsewhere = [of_labelled] if network.leaves_namespace else []
    return [{"podSelector": {"matchLabels": by_key}}, members, *elsewhere]


def _add_policy(draft: Draft, peers: list[Obj], public: list[Port], *, is_internal: bool) -> None:
    # An empty list of peers or ports would admit everything.
    ingress: list[Obj] = [{"from": peers}] if peers else []
    if public:
        ingress.append(
            {"ports": [{"port": number, "protocol": protocol} for number, protocol in dict.fromkeys(public)]}
        )
    spec: Obj = {"podSelector": {"matchLabels": draft.selector}, "policyTypes": ["Ingress"]}
    if ingress:
        spec["ingress"] = ingress
    if is_internal:
        spec["policyTypes"].append("Egress")
        if peers:
            spec["egress"] = [{"to": [*peers, *draft.peers]}, CLUSTER_DNS]
    draft.objects.append(draft.manifest("networking.k8s.io/v1", "NetworkPolicy", draft.object_name, spec=spec))
