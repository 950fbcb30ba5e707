"""Derives a node's peers from the Nodes. What another node has published is checked here before it is used. Pure."""

import ipaddress
import re
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import Any, NamedTuple

from windlass import ObjView
from windlass.apimachinery.names import CONTROL_PLANE_LABEL
from windlass.objects import labels_of
from windlass_hostlib.encryption import Report, report_of
from windlass_hostlib.hostnet.ipam import Network
from windlass_hostlib.reachability.topology import host_addresses
from windlass_network.host_routes import HostRoutes, overlaps

INTERNAL = ipaddress.IPv4Network("240.0.0.0/4")
"""Reserved addresses, which no network of the host has. Each node has two of them, which follow from its pod range."""
RELAY_LABELS = (CONTROL_PLANE_LABEL, "node-role.kubernetes.io/relay")
"""A node cannot set these itself."""
KEY = re.compile(r"[A-Za-z0-9+/]{42}[AEIMQUYcgkosw048]=")
"""32 bytes, in the only spelling that admission would recognize as another node's key."""
MAX_ADDRESSES = 4


class Endpoint(NamedTuple):
    """Where a peer receives WireGuard's packets."""

    address: str
    port: int

    def __str__(self) -> str:
        return f"[{self.address}]:{self.port}" if ":" in self.address else f"{self.address}:{self.port}"

    @property
    def is_relayed(self) -> bool:
        """Whether packets to it pass through the tunnel to a relay."""
        return ":" not in self.address and ipaddress.IPv4Address(self.address) in INTERNAL


@dataclass(frozen=True, slots=True)
class Member:
    """A node. For a peer, `candidates` are its direct endpoints, and `relay` names a node that both reach."""

    name: str
    report: Report
    address: str
    ranges: Sequence[Network]
    is_relay: bool
    is_control_plane: bool
    candidates: Sequence[Endpoint] = ()
    relay: str = ""

    @property
    def relay_address(self) -> str:
        """The address at which it receives packets through a relay."""
        first = self.ranges[0]
        number = int(first.network_address) >> (0 if first.version == 4 else 126 - first.prefixlen)
        return str(INTERNAL[number % INTERNAL.num_addresses])

    @property
    def probe_address(self) -> str:
        """The address that only its own tunnel leads to, also while that carries nothing else."""
        return str(ipaddress.IPv4Address(self.relay_address) + 1)

    @property
    def relayed(self) -> Endpoint | None:
        """Its endpoint through the relay."""
        return Endpoint(self.relay_address, self.report.port) if self.relay else None


def member_of(node: ObjView) -> Member | None:
    """Return a Node as a member, or None if it has no pod range yet."""
    spec = node.get("spec") or {}
    cidrs = spec.get("podCIDRs") or filter(None, [spec.get("podCIDR")])
    ranges = sorted((ipaddress.ip_network(cidr, strict=False) for cidr in cidrs), key=lambda network: network.version)
    if not ranges or any(network.num_addresses < 4 for network in ranges):
        return None
    address = next(filter(_is_unicast, host_addresses(node)), "")
    is_relay = any(label in labels_of(node) for label in RELAY_LABELS)
    return Member(
        node["metadata"]["name"], report_of(node), address, ranges, is_relay, CONTROL_PLANE_LABEL in labels_of(node)
    )


def plan_peers(
    own: Member, nodes: Iterable[ObjView], host: HostRoutes, api_addresses: Sequence[str], cluster_cidrs: Sequence[str]
) -> list[Member]:
    """Return the peers. Of two Nodes with the same key, range or address, the older one has it."""
    ordered = sorted(nodes, key=lambda node: (node["metadata"].get("creationTimestamp", ""), node["metadata"]["name"]))
    members = [member for member in map(member_of, ordered) if member and member.name != own.name]
    members = [member for member in members if not _hides_a_node(member, members, cluster_cidrs)]
    peers = list(_without_conflicts(own, members, host))
    relays = [peer for peer in peers if peer.is_relay]
    public = [
        address
        for address in api_addresses
        if _is_unicast(address) and all(address != member.address for member in members)
    ]
    inside = [INTERNAL, *(network for member in (own, *peers) for network in member.ranges)]
    inside += [ipaddress.ip_network(peer.address) for peer in peers if peer.address and peer.report.is_private]

    def is_outside(endpoint: Endpoint) -> bool:
        address = ipaddress.ip_address(endpoint.address)
        return endpoint.address not in host.addresses and not any(address in network for network in inside)

    def completed(peer: Member) -> Member:
        common = (
            relay.name for relay in relays if relay.name in own.report.relays and relay.name in peer.report.relays
        )
        candidates = dict.fromkeys(_candidates(own, peer, relays, host, public))
        is_direct = peer.name in own.report.relays or (own.is_relay and own.name in peer.report.relays)
        relay = "" if is_direct else min(common, default="")
        return replace(peer, candidates=tuple(filter(is_outside, candidates)), relay=relay)

    return list(map(completed, peers))


def hidden_control_planes(own: Member, nodes: Iterable[ObjView], api_addresses: Sequence[str]) -> list[str]:
    """Return the private addresses of the control planes that a node behind a NAT reaches at a public one."""
    members = filter(None, map(member_of, nodes)) if own.report.is_private and api_addresses else ()
    addresses = {member.address for member in members if member.is_control_plane and member.address}
    return [] if addresses & {*api_addresses} else sorted(addresses)


def _hides_a_node(member: Member, members: Sequence[Member], cluster_cidrs: Sequence[str]) -> bool:
    """Return whether a node has chosen a range that contains a Node address outside the cluster's ranges."""
    cluster = [ipaddress.ip_network(cidr, strict=False) for cidr in cluster_cidrs]
    chosen = [own for own in member.ranges if not any(own[0] in whole and own[-1] in whole for whole in cluster)]
    return any(ipaddress.ip_address(other.address) in own for own in chosen for other in members if other.address)


def _without_conflicts(own: Member, members: Sequence[Member], host: HostRoutes) -> Iterator[Member]:
    taken = {own.report.key, own.address, own.relay_address}
    ranges = list(own.ranges)
    everywhere = [network for member in (own, *members) for network in member.ranges]
    for member in members:
        report = member.report
        if not (KEY.fullmatch(report.key) and 0 < report.port < 65536) or {report.key, member.relay_address} & taken:
            continue
        if any(host.vital_address_in(str(new)) or any(overlaps(new, old) for old in ranges) for new in member.ranges):
            continue
        # The host keeps its own gateway, although a machine in another LAN has the same address.
        is_routed = member.address and member.address not in taken and not host.vital_address_in(member.address)
        is_routed = is_routed and not any(
            ipaddress.ip_address(member.address) in network for network in (INTERNAL, *everywhere)
        )
        taken |= {report.key, member.address, member.relay_address}
        ranges += member.ranges
        yield member if is_routed else replace(member, address="")


def _candidates(
    own: Member, peer: Member, relays: Sequence[Member], host: HostRoutes, api_addresses: Sequence[str]
) -> Iterator[Endpoint]:
    """Yield where a peer may be reached, the most likely first."""
    published = [address for address in peer.report.addresses[:MAX_ADDRESSES] if _is_unicast(address)]
    if peer.report.is_private:  # its LAN's addresses mean something else in another LAN, and nothing on the internet
        networks = [route.network for route in host.specific]
        parsed = map(ipaddress.ip_address, published)
        published = [
            str(address) for address in parsed if address.is_global or any(address in network for network in networks)
        ]
    # The address at which the API is reached may be the public one of a cloud server, which no link of it has.
    public = api_addresses if peer.is_control_plane else []
    for address in [*public, *published] if own.report.is_private else [*published, *public]:
        yield Endpoint(address, peer.report.port)
    for relay in relays:
        match relay.report.seen.get(peer.name):
            case [address, int(port)] if _is_unicast(address) and 0 < port < 65536:
                yield Endpoint(address, int(port))
                yield Endpoint(address, peer.report.port)  # a router may forward it


def _is_unicast(text: Any) -> bool:
    with suppress(ValueError):
        address = ipaddress.ip_address(str(text))
        is_special = address.is_loopback or address.is_link_local or address.is_multicast or address.is_unspecified
        return str(address) == text and "%" not in text and not is_special  # a zone may be any text
    return False


def allowed_ranges(peers: Sequence[Member]) -> dict[str, list[str]]:
    """Return by name what each peer may send from. A relay gets only the relay addresses of the peers behind it."""
    allowed = {peer.name: [*map(str, peer.ranges), f"{peer.probe_address}/32"] for peer in peers}
    for peer in peers:
        allowed[peer.name] += [str(ipaddress.ip_network(peer.address))] if peer.address else []
        allowed[peer.relay or peer.name].append(f"{peer.relay_address}/32")
    return allowed
