"""Evaluates NetworkPolicies for one connection."""

from collections.abc import Sequence
from ipaddress import ip_address, ip_network

from windlass import Obj, ObjView
from windlass.apis.resources import NAMESPACES, NETWORKPOLICIES, SERVICES
from windlass.objects import from_label_selector, labels_of
from windlass_diagnosis.owners import pods_of
from windlass_diagnosis.ports import named_ports
from windlass_diagnosis.reader import ClusterReader
from windlass_kinds.objects.access import DnsPeer, is_default_policy
from windlass_kinds.objects.egress import EgressLimit, closes_node

PEERS = {"ingress": "from", "egress": "to"}
DNS_PORT = 53
DNS_RULE = "an `egress` rule for port 53, with both UDP and TCP, to the pods `k8s-app: kube-dns` of kube-system"
LIFT_LIMIT = "To allow it, repeat the drill's `windlass volumes restore-cluster` with `--allow-egress`."


async def egress_limit(cluster: ClusterReader) -> EgressLimit | None:
    """Return the cluster's limit, or None if it has none or the caller may not read it."""
    with cluster.optional():
        return EgressLimit.of(await cluster.get(NAMESPACES, EgressLimit.NAMESPACE))
    return None


async def isolating(direction: str, pod: ObjView, cluster: ClusterReader) -> list[Obj]:
    """Return the policies that restrict a pod's `ingress` or `egress`. Raises UnreadableError."""
    if pod["spec"].get("hostNetwork"):
        return []
    found = [
        policy
        for policy in await cluster.find(NETWORKPOLICIES, pod["metadata"]["namespace"])
        if direction.capitalize() in policy["spec"].get("policyTypes", ())
        and _selects(policy["spec"].get("podSelector"), pod)
    ]
    return [policy for policy in found if not is_default_policy(policy)] or found


async def is_confined(pod: ObjView, cluster: ClusterReader) -> bool:
    """Return whether a pod's egress policies also close its own node. Raises UnreadableError."""
    policies = await isolating("egress", pod, cluster)
    return bool(policies) and all(map(closes_node, policies))


async def blocking(
    direction: str, pod: ObjView, other: ObjView | str, port: int, cluster: ClusterReader, *, protocol: str = "TCP"
) -> list[str]:
    """Return the names of a pod's policies if none allows a connection with another pod or an IP address.

    The address '' and the port 0 are unknown, and match any. Raises UnreadableError.
    """
    policies = await isolating(direction, pod, cluster)
    server = pod if direction == "ingress" else other
    for rule in rules_of(policies, direction):
        if allows_port(rule, port, {} if isinstance(server, str) else named_ports(server), protocol):
            peers = rule.get(PEERS[direction]) or ()
            if not peers or any([await _is_peer(peer, pod, other, cluster) for peer in peers]):
                return []
    return [policy["metadata"]["name"] for policy in policies]


async def blocking_dns(pod: ObjView, cluster: ClusterReader) -> list[str]:
    """Return the names of a pod's policies if they are known to block its DNS queries."""
    spec = pod["spec"]
    servers = (spec.get("dnsConfig") or {}).get("nameservers") if spec.get("dnsPolicy") == "None" else None
    with cluster.optional():
        policies = await isolating("egress", pod, cluster)
        # This needs no access to kube-system, which a namespace's user lacks.
        if not any(_may_allow_dns(rule) for rule in rules_of(policies, "egress")):
            return [policy["metadata"]["name"] for policy in policies]
        service = None if servers else await cluster.get(SERVICES, "kube-dns", "kube-system")
        if service:
            servers = await pods_of(service, cluster)
        if servers:
            return await blocking("egress", pod, servers[0], DNS_PORT, cluster, protocol="UDP")
        if service and spec.get("dnsPolicy") != "Default":
            return await _blocking_node_dns(pod, service, cluster)
    return []


def _may_allow_dns(rule: ObjView) -> bool:
    return allows_port(rule, DNS_PORT, {"dns": DNS_PORT}, "UDP")


async def _blocking_node_dns(pod: ObjView, service: ObjView, cluster: ClusterReader) -> list[str]:
    """Return the names of a pod's policies if they block its node's DNS server. Raises UnreadableError."""
    policies = await isolating("egress", pod, cluster)
    namespace = await cluster.get(NAMESPACES, service["metadata"]["namespace"]) if policies else None
    if namespace is None:
        return []
    # The server's address is not in the API. It is in the node's pod range, so the pod's address represents it.
    dns = DnsPeer(service, namespace, [entry["ip"] for entry in pod["status"].get("podIPs") or ()])
    if any(map(dns.is_allowed_by, policies)):
        return []
    return [policy["metadata"]["name"] for policy in policies]


def rules_of(policies: Sequence[Obj], direction: str) -> list[Obj]:
    """Return all rules for one direction. Pure."""
    return [rule for policy in policies for rule in policy["spec"].get(direction) or ()]


def allows_port(rule: ObjView, number: int, names: dict[str, int], protocol: str = "TCP") -> bool:
    """Return whether a rule covers a port. `names` are the server's named ports. Pure."""
    for entry in rule.get("ports") or ():
        first = names.get(entry["port"], -1) if isinstance(entry.get("port"), str) else entry.get("port")
        is_covered = not number or first is None or first <= number <= entry.get("endPort", first)
        if is_covered and entry.get("protocol", "TCP") == protocol:
            return True
    return not rule.get("ports")


async def _is_peer(peer: ObjView, pod: ObjView, other: ObjView | str, cluster: ClusterReader) -> bool:
    block = peer.get("ipBlock")
    if block:
        address = other if isinstance(other, str) else other["status"].get("podIP", "")
        return not address or (_is_in(address, [block["cidr"]]) and not _is_in(address, block.get("except") or ()))
    if isinstance(other, str) or not _selects(peer.get("podSelector"), other):
        return False
    if peer.get("namespaceSelector") is None:
        return bool(other["metadata"]["namespace"] == pod["metadata"]["namespace"])
    namespace = await cluster.get(NAMESPACES, other["metadata"]["namespace"])
    return namespace is not None and _selects(peer["namespaceSelector"], namespace)


def _selects(selector: ObjView | None, obj: ObjView) -> bool:
    return not selector or from_label_selector(selector).matches(labels_of(obj))


def _is_in(address: str, ranges: Sequence[str]) -> bool:
    return any(ip_address(address) in ip_network(cidr, strict=False) for cidr in ranges)
