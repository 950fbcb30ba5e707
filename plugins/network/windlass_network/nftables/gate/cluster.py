"""Which addresses and links the gate treats as the cluster's own. Pure."""

import ipaddress
from collections.abc import Iterable, Sequence

from windlass.objects import validate_cidr
from windlass.plugin.interfaces.network import NodePeer
from windlass.plugin.interfaces.proxy import NodeProxyConfig
from windlass_hostlib.hostnet.ipam import Network
from windlass_network.host_routes import HostRoutes, overlaps, subtract
from windlass_network.netlink import DOCKER_BRIDGE
from windlass_network.nftables.gate.ruleset import Cluster
from windlass_network.services.martians import is_address


def describe_cluster(
    node: NodeProxyConfig, host: HostRoutes, peers: Sequence[NodePeer], links: Iterable[str], uplinks: Iterable[str]
) -> Cluster:
    """Return the cluster without the host's own networks, whose machines are outside even if a range overlaps them."""
    networks = [ipaddress.ip_network(cidr) for cidr in node.pod_cidrs]
    own = [network for network in networks if _is_innermost(network, networks)]
    # A route to a single address is that of a pod or of a tunnel.
    attached = [route.network for route in host.specific if not route.gateway and route.network.num_addresses > 1]
    detached = [part for network in networks for part in subtract(network, attached)]
    remote = [cidr for peer in peers for cidr in peer.pod_cidrs if not validate_cidr(cidr)]
    return Cluster(
        pods=[str(network) for network in (*own, *detached)],
        cluster_ips=[str(part) for cidr in node.service_cidrs for part in host.free(cidr, on_link=True)],
        nodes=sorted({address for peer in peers for address in peer.addresses if is_address(address)}),
        links=sorted(filter(DOCKER_BRIDGE.fullmatch, links)),
        assigned_pods=[*map(str, own), *remote],
        uplinks=sorted(set(uplinks)),
    )


def _is_innermost(network: Network, networks: Iterable[Network]) -> bool:
    """Return whether a range is the node's own, and not the cluster's."""
    return not any(overlaps(other, network) and other.prefixlen > network.prefixlen for other in networks)
