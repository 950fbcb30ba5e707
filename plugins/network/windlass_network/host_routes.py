"""The host's own addresses and routes, which the cluster must never take over, even where its ranges overlap them."""

import ipaddress
import socket
from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass
from typing import Any, NamedTuple

from windlass.plugin.interfaces.degradation import Degradation, DegradedCondition
from windlass_hostlib.hostnet.ipam import Network

# The protocol numbers that mark Windlass' own routes.
SERVICE_ROUTES = 87
PEER_ROUTES = 88

MAIN_TABLE = 254
UNICAST = 1
REJECTING = (6, 7, 8)
"""The route types blackhole, unreachable and prohibit."""
FAMILIES = {4: socket.AF_INET, 6: socket.AF_INET6}
NFT_FAMILIES = {4: "ip", 6: "ip6"}
VXLAN_MATCH = "udp dport 8472 @th,96,24 1"
"""The port and the network identifier of the bridge driver's tunnel. Another program's may share the port."""


class Route(NamedTuple):
    """A network that the host reaches through a link: directly, or through `gateway`."""

    network: Network
    link: int
    gateway: str = ""


@dataclass(frozen=True, slots=True)
class HostRoutes:
    """A snapshot of the main routing table. `specific` includes the networks of the host's addresses."""

    addresses: Sequence[str] = ()
    specific: Sequence[Route] = ()
    defaults: Sequence[Route] = ()
    rejected: Sequence[Network] = ()

    def overlapping(self, cidr: str, *, on_link: bool = False) -> list[Route]:
        """Return the specific routes that overlap a range; with `on_link`, only those without a gateway."""
        network = ipaddress.ip_network(cidr)
        return [
            route for route in self.specific if overlaps(route.network, network) and not (on_link and route.gateway)
        ]

    def free(self, cidr: str, *, on_link: bool = False) -> list[Network]:
        """Return the parts of a range that `overlapping` routes do not cover."""
        return subtract(
            ipaddress.ip_network(cidr), [route.network for route in self.overlapping(cidr, on_link=on_link)]
        )

    def vital_address_in(self, cidr: str) -> str:
        """Return an address of the host or of one of its gateways that is in a range, or ''."""
        network = ipaddress.ip_network(cidr, strict=False)
        gateways = [route.gateway for route in (*self.defaults, *self.specific) if route.gateway]
        return next((text for text in (*self.addresses, *gateways) if ipaddress.ip_address(text) in network), "")

    def default_route_matches(self, version: int) -> list[str]:
        """Return nft expressions that match a packet which is about to leave by a default route."""
        routes = [route for route in self.defaults if route.network.version == version]
        word = NFT_FAMILIES[version]
        return sorted(
            {f"rt {word} nexthop {route.gateway}" if route.gateway else f"oif {route.link}" for route in routes}
        )


def overlaps(first: Network, other: Network) -> bool:
    """Return whether two networks of any IP version share an address."""
    return first.version == other.version and first.overlaps(other)


def subtract(network: Network, holes: Iterable[Network]) -> list[Network]:
    """Return the parts of a network that are in none of the holes, in order."""
    parts: list[Any] = [network]
    for hole in holes:
        untouched = [part for part in parts if not overlaps(part, hole)]
        larger = [part for part in parts if overlaps(part, hole) and part.prefixlen < hole.prefixlen]
        parts = [*untouched, *(rest for part in larger for rest in part.address_exclude(hole))]
    return sorted(parts)


def nft_set(networks: Iterable[Any]) -> str:
    """Return an anonymous nft set of networks of one IP version. nft rejects elements that overlap."""
    return f"{{ {', '.join(map(str, ipaddress.collapse_addresses(networks)))} }}"


def nft_matches(field: str, networks: Iterable[Network]) -> Iterator[str]:
    """Yield a match of `saddr` or `daddr` for each IP version that some of the networks have."""
    listed = list(networks)
    for version, word in NFT_FAMILIES.items():
        if chosen := [network for network in listed if network.version == version]:
            yield f"{word} {field} {nft_set(chosen)}"


def read_host_routes(netlink: Any, versions: Iterable[int], own_links: Collection[int] = ()) -> HostRoutes:
    """Read addresses and routes, without those of Windlass and of its links. Blocks."""
    addresses: list[str] = []
    routes: list[Route] = []
    rejected: list[Network] = []
    for version in sorted(set(versions)):
        for found in netlink.get_addr(family=FAMILIES[version]):
            if found["index"] not in own_links:
                address = found.get_attr("IFA_LOCAL") or found.get_attr("IFA_ADDRESS")
                addresses.append(address)
                routes.append(Route(ipaddress.ip_network((address, found["prefixlen"]), strict=False), found["index"]))
        for found in netlink.get_routes(family=FAMILIES[version], table=MAIN_TABLE):
            target = found.get_attr("RTA_DST") or ("0.0.0.0" if version == 4 else "::")  # noqa: S104 - a route's target
            network = ipaddress.ip_network((target, found["dst_len"]))
            if found["type"] in REJECTING:
                rejected.append(network)
            elif found["type"] == UNICAST and found["proto"] not in {SERVICE_ROUTES, PEER_ROUTES}:
                routes += [route for route in _next_hops(network, found) if route.link not in own_links]
    unique = list(dict.fromkeys(routes))
    # VPN clients replace the default route with its two halves.
    specific = [route for route in unique if route.network.prefixlen > 1]
    return HostRoutes(addresses, specific, [route for route in unique if route.network.prefixlen <= 1], rejected)


def _next_hops(network: Network, route: Any) -> list[Route]:
    hops = [(hop["oif"], hop) for hop in route.get_attr("RTA_MULTIPATH") or ()] or [(route.get_attr("RTA_OIF"), route)]
    return [Route(network, link, hop.get_attr("RTA_GATEWAY") or "") for link, hop in hops if link]


def overlap_degradations(kind: str, cidr: str, routes: Iterable[Route]) -> list[Degradation]:
    """Report the host networks that overlap the `pod` or `Service` range."""
    networks = ", ".join(dict.fromkeys(str(route.network) for route in routes))
    if not networks:
        return []
    effect, option = {
        "pod": (
            "Machines with an address of a node's pod range cannot be reached",
            "`cluster_cidrs` in its configuration",
        ),
        "Service": ("The host keeps that network, so cluster IPs in it may not work", "--service-cidr"),
    }[kind]
    message = (
        f"The {kind} range {cidr} overlaps the host's network {networks}. {effect}. Leave that network, or create the "
        f"cluster again with another range ({option})."
    )
    return [Degradation(DegradedCondition.NETWORK, "RangeOverlap", message)]
