"""Plans the routes to the pods of other nodes. Pure.

`vxlan`: each node's tunnel interface has the first address of its pod range and a MAC derived from the node's name, so
the Node object has everything that its peers need. `host-gw`: the peer itself is the gateway, which requires a shared
link.
"""

import hashlib
import ipaddress
from collections.abc import Sequence
from dataclasses import dataclass

from windlass.plugin.interfaces.network import NodePeer
from windlass_hostlib.hostnet.ipam import Network
from windlass_network.bridge.modes import NO_OVERLAY, VXLAN
from windlass_network.bridge.plan import MAX_INTERFACE_NAME, mac_address
from windlass_network.host_routes import HostRoutes

OVERHEAD = {4: 50, 6: 70}
"""The size of the VXLAN encapsulation headers, by IP version."""
VXLAN_ID = 1
VXLAN_PORT = 8472
_SUFFIX = "-vx"
Address = ipaddress.IPv4Address | ipaddress.IPv6Address


@dataclass(frozen=True, slots=True)
class OverlayPlan:
    """The tunnel interface of this node. `addresses` carry their prefix length."""

    interface: str
    mac: str
    local: str
    addresses: Sequence[str]
    mtu: int
    vxlan_id: int = VXLAN_ID
    port: int = VXLAN_PORT


@dataclass(frozen=True, slots=True)
class PeerRoute:
    """The route to one range: directly to `gateway` if `mac` is '', or else through the tunnel to `remote`."""

    target: str
    gateway: str
    mac: str = ""
    remote: str = ""


@dataclass(frozen=True, slots=True)
class PeersPlan:
    """All routes, why some ranges have none, and the peers with the address and the ranges that are routed."""

    routes: Sequence[PeerRoute]
    skipped: Sequence[str]
    peers: Sequence[NodePeer] = ()


def overlay_interface(bridge: str) -> str:
    """Return the name of a bridge's tunnel interface.

    Long names are hashed, so that a common prefix does not collide.
    """
    longest = MAX_INTERFACE_NAME - len(_SUFFIX)
    short = (
        bridge if len(bridge) <= longest else bridge[: longest - 4] + hashlib.sha256(bridge.encode()).hexdigest()[:4]
    )
    return short + _SUFFIX


def choose_mtu(configured: int, link_mtu: int, *, overlay: OverlayPlan | None) -> int:
    """Return the pods' MTU: the configured one, or for 0 the largest that fits.

    Raises ValueError if it does not fit.
    """
    max_mtu = overlay.mtu if overlay else link_mtu
    if configured > max_mtu:
        taken = f", of which the tunnel uses {link_mtu - max_mtu}" if overlay else ""
        raise ValueError(
            f"mtu {configured} is too large: the host interface has MTU {link_mtu}{taken}; the maximum is {max_mtu}"
        )
    return configured or max_mtu


def tunnel_mac(node_name: str) -> str:
    """Return the MAC of a node's tunnel interface."""
    return mac_address(f"vxlan:{node_name}")


def plan_overlay(bridge: str, node_name: str, node_ip: str, ranges: Sequence[Network], mtu: int) -> OverlayPlan:
    """Plan the tunnel interface over a link with that MTU."""
    return OverlayPlan(
        interface=overlay_interface(bridge),
        mac=tunnel_mac(node_name),
        local=node_ip,
        addresses=[f"{network.network_address}/{network.max_prefixlen}" for network in ranges],
        mtu=mtu - OVERHEAD[ipaddress.ip_address(node_ip).version],
    )


def spans_hosts(node_ip: str) -> bool:
    """Return whether other nodes could reach this address."""
    try:
        address = ipaddress.ip_address(node_ip)
    except ValueError:
        return False
    return _reachable(address)


def _reachable(address: Address) -> bool:
    return not (address.is_loopback or address.is_link_local or address.is_multicast or address.is_unspecified)


def plan_peers(
    mode: str, node_ip: str, own: Sequence[Network], peers: Sequence[NodePeer], host: HostRoutes | None = None
) -> PeersPlan:
    """Plan the routes to all reachable peers. If two claim the same range, the first one gets it."""
    routes: list[PeerRoute] = []
    skipped: list[str] = []
    routed: list[NodePeer] = []
    taken = list(own)
    for peer in peers:
        try:
            networks = [ipaddress.ip_network(cidr) for cidr in peer.pod_cidrs]
            remote = _remote(peer, node_ip)
        except ValueError as error:
            skipped.append(f"{peer.name}: {error}")
            continue
        if remote is None:
            skipped.append(f"{peer.name}: no address is reachable from {node_ip}")
            continue
        first = len(routes)
        for network in networks:
            if any(network.version == known.version and network.overlaps(known) for known in taken):
                skipped.append(f"{peer.name}: {network} belongs to another node")
                continue
            address = host.vital_address_in(str(network)) if host is not None else None
            if address:
                skipped.append(f"{peer.name}: {network} contains {address}, an address of the host or of its gateway")
            elif mode == VXLAN:
                routes.append(PeerRoute(str(network), str(network.network_address), tunnel_mac(peer.name), str(remote)))
                taken.append(network)
            elif network.version == remote.version or mode == NO_OVERLAY:
                routes.append(PeerRoute(str(network), str(remote)))
                taken.append(network)
            else:
                skipped.append(f"{peer.name}: {network} and {remote} are in different IP families")
        routed.append(NodePeer(peer.name, (str(remote),), [route.target for route in routes[first:]]))
    return PeersPlan(routes, skipped, routed)


def _remote(peer: NodePeer, node_ip: str) -> Address | None:
    version = ipaddress.ip_address(node_ip).version
    found = [ipaddress.ip_address(text) for text in peer.addresses]
    return next((a for a in found if a.version == version and _reachable(a) and str(a) != node_ip), None)
