"""Decides whether a NetworkPolicy allows queries to cluster DNS. Pure.

Policies that were written for Kubernetes allow DNS by selecting CoreDNS's pods. Here the server is part of each node,
so it counts as such a pod.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from ipaddress import ip_address, ip_network

from windlass.apimachinery.meta import labels_of
from windlass.apimachinery.selectors import from_label_selector
from windlass.apimachinery.types import ObjView

PORT = 53
PORT_NAMES = {"UDP": "dns", "TCP": "dns-tcp"}
POD_LABELS = {"k8s-app": "kube-dns"}


@dataclass(frozen=True)
class DnsPeer:
    """Cluster DNS as the peer of egress rules, from the Service `kube-dns`, its Namespace and the node's addresses."""

    service: ObjView
    namespace: ObjView
    addresses: Sequence[str] = ()

    def is_allowed_by(self, policy: ObjView, protocol: str = "UDP") -> bool:
        """Return whether one of a policy's egress rules allows queries."""
        if "Egress" not in policy["spec"].get("policyTypes", ()):
            return False
        for rule in policy["spec"].get("egress") or ():
            if rule.get("ports") and not any(_is_dns_port(port, protocol) for port in rule["ports"]):
                continue
            if not rule.get("to") or any(self._matches(peer, policy) for peer in rule["to"]):
                return True
        return False

    def _matches(self, peer: ObjView, policy: ObjView) -> bool:
        if peer.get("ipBlock"):
            addresses = (*self.addresses, *self.service["spec"].get("clusterIPs", ()))
            return any(_is_in_block(address, peer["ipBlock"]) for address in addresses if address != "None")
        if not from_label_selector(peer.get("podSelector") or {}).matches(POD_LABELS):
            return False
        if peer.get("namespaceSelector") is None:
            return bool(policy["metadata"]["namespace"] == self.namespace["metadata"]["name"])
        return from_label_selector(peer["namespaceSelector"]).matches(labels_of(self.namespace))


def _is_dns_port(port: ObjView, protocol: str) -> bool:
    if port.get("protocol", "TCP") != protocol:
        return False
    first = port.get("port")
    if isinstance(first, int):
        return bool(first <= PORT <= port.get("endPort", first))
    return first in (None, PORT_NAMES[protocol])


def _is_in_block(address: str, block: ObjView) -> bool:
    def contains(cidr: str) -> bool:
        return ip_address(address) in ip_network(cidr, strict=False)

    return contains(block["cidr"]) and not any(map(contains, block.get("except") or ()))
