"""Which addresses and links the gate treats as the cluster's own. Pure."""

import ipaddress
from collections.abc import Iterable, Sequence

from windlass.plugin.interfaces.network import NodePeer
from windlass.plugin.interfaces.proxy import NodeProxyConfig
from windlass_network.host_routes import HostRoutes, overlaps, subtract
from windlass_network.netlink import DOCKER_BRIDGE
from windlass_network.nftables.gate.ruleset import Cluster
from windlass_network.services.martians import is_address


def describe_cluster(
    node: NodeProxyConfig, host: HostRoutes, peers: Sequence[NodePeer], links: Iterable[str]
) -> Cluster:
    """Return the cluster without the host's own networks, whose machines are outside even if a range overlaps them."""
    return Cluster(
        pods=_pod_ranges(node.pod_cidrs, host),
        cluster_ips=[str(part) for cidr in node.service_cidrs for part in host.free(cidr, on_link=True)],
        nodes=sorted({address for peer in peers for address in peer.addresses if is_address(address)}),
        links=sorted(filter(DOCKER_BRIDGE.fullmatch, links)),
    )


def _pod_ranges(cidrs: Sequence[str], host: HostRoutes) -> list[str]:
    """Return the node's own ranges whole, and the cluster's without the networks that the host is attached to."""
    networks = [ipaddress.ip_network(cidr) for cidr in cidrs]
    # A route to a single address is that of a pod or of a tunnel.
    attached = [route.network for route in host.specific if not route.gateway and route.network.num_addresses > 1]
    found = []
    for network in networks:
        is_own = not any(overlaps(other, network) and other.prefixlen > network.prefixlen for other in networks)
        found += [network] if is_own else subtract(network, attached)
    return [str(network) for network in found]
