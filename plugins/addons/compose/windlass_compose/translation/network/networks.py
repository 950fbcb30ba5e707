"""Networks, as labels of pods and one NetworkPolicy for each service."""

from windlass import Obj
from windlass_compose.markers import NETWORK_PREFIX
from windlass_compose.translation.drafts import Draft
from windlass_compose.translation.names import object_name
from windlass_compose.translation.network.ports import Port, add_ingress, publish

CLUSTER_DNS = {
    "to": [{"namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": "kube-system"}}}],
    "ports": [{"port": 53, "protocol": "UDP"}, {"port": 53, "protocol": "TCP"}],
}


def add_networks(draft: Draft) -> None:
    """Connect a service to its networks, and open its published ports."""
    mode = draft.source.get("network_mode") or ""
    if mode == "host":
        _use_host_network(draft)
        return
    if mode not in ("", "none", "bridge", "default"):
        draft.reject("network_mode", "services cannot share a network stack; remove it, and connect by service name")
    networks = list(draft.section("networks"))
    definitions = [draft.project.definition("networks", network) for network in networks]
    is_internal = mode == "none" or (bool(networks) and all(found.get("internal") for found in definitions))
    if is_internal and draft.source.get("ports"):
        draft.warn("ports", "as in Docker, they are not published, because the service has no network with a way out")
    public = [] if is_internal else publish(draft)
    public += add_ingress(draft)
    peers = [_join(draft, network) for network in networks]
    _add_policy(draft, peers, public, is_internal=is_internal)


def _use_host_network(draft: Draft) -> None:
    draft.pod.update(hostNetwork=True, dnsPolicy="ClusterFirstWithHostNet")
    draft.stops_first = True
    add_ingress(draft)
    if draft.source.get("ports"):
        draft.warn("ports", "as in Docker, they have no effect with `network_mode: host`")


def _join(draft: Draft, network: str) -> Obj:
    """Label the pod as a member of a network, and return the peer that selects all members."""
    definition = draft.project.definition("networks", network)
    if not definition.get("external"):
        label = {NETWORK_PREFIX + object_name(network): "true"}
        draft.labels.update(label)
        return {"podSelector": {"matchLabels": label}}
    label = {f"external.{NETWORK_PREFIX}{object_name(definition.get('name') or network)}": "true"}
    draft.labels.update(label)
    text = "it admits every project that declares it as external; their services are named SERVICE.NAMESPACE"
    draft.project.warn(f"networks.{network}.external", text)
    return {"namespaceSelector": {}, "podSelector": {"matchLabels": label}}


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
            spec["egress"] = [{"to": peers}, CLUSTER_DNS]
    draft.objects.append(draft.manifest("networking.k8s.io/v1", "NetworkPolicy", draft.object_name, spec=spec))
