"""The bridge driver's nftables table: it masquerades egress, and keeps the cluster and its surroundings apart. Pure."""

import ipaddress
import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field

from windlass_hostlib.hostnet.ipam import Network
from windlass_network.bridge import metadata
from windlass_network.host_routes import NFT_FAMILIES, VXLAN_MATCH, HostRoutes, nft_matches, nft_set, subtract

_PLAIN_NAME = re.compile(r"[\w.@+-]+", re.ASCII)


@dataclass(frozen=True, slots=True)
class TablePlan:
    """What the table is built from.

    `routed` are pod ranges that a node serves. `private_address` is a Node address that only `trusted_links` may reach.
    `closed_links`, by IP version, did not forward before Windlass enabled forwarding, and must not route to each other.
    `is_unbridged` means that the pods' veth links are not ports of the bridge. Only `tunnel_peers` may send VXLAN
    packets, unless that is None.

    `tunnels` are the links to other nodes. Only they, `trusted_links` and `trusted_sources` may connect to pods, to
    cluster IPs and to the bridge itself. Of the pods, only `metadata_clients` may reach the cloud's metadata.
    """

    bridge: str
    own: Sequence[Network]
    cluster_cidrs: Sequence[str] = ()
    service_cidrs: Sequence[str] = ()
    routed: Sequence[Network] = ()
    masquerade: bool = True
    private_address: str = ""
    trusted_links: Sequence[str] = ()
    closed_links: Mapping[int, Sequence[str]] = field(default_factory=dict)
    is_unbridged: bool = False
    tunnel_peers: Sequence[str] | None = None
    tunnels: Sequence[str] = ()
    trusted_sources: Sequence[str] = ()
    metadata_clients: Sequence[str] = ()


def table_name(bridge: str) -> str:
    """Return the name of a bridge's table."""
    return f"windlass-bridge-{bridge}"


def removal(bridge: str) -> str:
    """Return the commands that remove the table if it exists."""
    return f"table inet {table_name(bridge)}\ndelete table inet {table_name(bridge)}\n"


def ruleset(plan: TablePlan, host: HostRoutes, *, has_fib: bool = True) -> str:
    """Return the commands that replace the table in one transaction. Some kernels lack the expression `fib`."""
    versions = sorted({network.version for network in plan.own})
    unrouted = [rule for version in versions for rule in _unrouted_rules(plan, host, version)]
    masquerade = [_masquerade_rule(plan, host, version) for version in versions if plan.masquerade]
    from_pods = [f'iifname "{plan.bridge}"', *_unbridged_pods(plan, "iifname", "saddr")]
    to_metadata = list(metadata.metadata_jumps(from_pods, [*plan.cluster_cidrs, *map(str, plan.own)]))
    to_services = _cluster_ip_rules(plan, host)
    chains = {
        metadata.CHAIN: metadata.metadata_chain(plan.metadata_clients),
        "members-only": _members_only_rules(plan),
        # Conntrack treats a connection that predates it as new, so only SYN packets are rejected.
        "unrouted": ["tcp flags & (syn | ack) != syn accept", "reject with icmpx type host-unreachable"],
        "prerouting": [
            "type filter hook prerouting priority -150;",
            *_tunnel_rules(plan, has_fib=has_fib),
            *_private_address_rules(plan),
        ],
        "input": [
            "type filter hook input priority 10;",
            *to_metadata,
            *to_services,
            *_own_address_rules(plan, host, has_fib=has_fib),
        ],
        "forward": [
            "type filter hook forward priority 10;",
            *to_metadata,
            *to_services,
            *_pod_address_rules(plan),
            *unrouted,
            *_closed_link_rules(plan),
        ],
        "output": ["type filter hook output priority 10;", *unrouted],
        "postrouting": ["type nat hook postrouting priority 101;", *masquerade],
    }
    if not has_fib and plan.tunnel_peers is not None:
        # What reaches this hook is for a local address.
        chains["tunnel-input"] = ["type filter hook input priority -150;", *_from_peers(plan), f"{VXLAN_MATCH} drop"]
    body = "".join(f"chain {name} {{\n" + "\n".join(lines) + "\n}\n" for name, lines in chains.items())
    return f"{removal(plan.bridge)}table inet {table_name(plan.bridge)} {{\n{body}}}\n"


def _of_version(cidrs: Iterable[str], version: int) -> list[str]:
    return [cidr for cidr in cidrs if ipaddress.ip_network(cidr).version == version]


def _names(links: Iterable[str]) -> str:
    return "{ " + ", ".join(f'"{name}"' for name in links) + " }"


def _masquerade_rule(plan: TablePlan, host: HostRoutes, version: int) -> str:
    """Pods keep their address only towards other pods."""
    word = NFT_FAMILIES[version]
    own = [network for network in plan.own if network.version == version]
    pods = [part for cidr in _of_version(plan.cluster_cidrs, version) for part in host.free(cidr, on_link=True)]
    pods += [network for network in plan.routed if network.version == version]
    return f'{word} saddr {nft_set(own)} {word} daddr != {nft_set([*pods, *own])} oifname != "{plan.bridge}" masquerade'


def _unrouted_rules(plan: TablePlan, host: HostRoutes, version: int) -> list[str]:
    """Reject new connections to cluster addresses that would leak to the default gateway.

    An `unreachable` route would do that too, but it would also cut off a client that has such an address.
    """
    cidrs = _of_version([*plan.cluster_cidrs, *plan.service_cidrs], version)
    parts = [part for cidr in cidrs for free in host.free(cidr) for part in subtract(free, [*plan.own, *plan.routed])]
    if not parts:
        return []
    new = f"ct state new {NFT_FAMILIES[version]} daddr {nft_set(parts)}"
    return [f"{new} {match} goto unrouted" for match in host.default_route_matches(version)]


def _unbridged_pods(plan: TablePlan, link: str, address: str) -> list[str]:
    """Return matches for one end of a packet: a pod whose link is not a port of the bridge."""
    return [f'{link} "veth*" {match}' for match in nft_matches(address, plan.own) if plan.is_unbridged]


def _members_only_rules(plan: TablePlan) -> list[str]:
    """Drop what a machine outside the cluster begins."""
    links = _names(dict.fromkeys([plan.bridge, *plan.tunnels, *plan.trusted_links]))
    sources = [*plan.routed, *map(ipaddress.ip_network, plan.trusted_sources)]
    members = [f"iifname {links}", *_unbridged_pods(plan, "iifname", "saddr"), *nft_matches("saddr", sources)]
    return ["ct state established,related return", *(f"{match} return" for match in members), "drop"]


def _cluster_ip_rules(plan: TablePlan, host: HostRoutes) -> list[str]:
    """Guard the cluster IPs that the kernel has translated. The host's own networks may overlap their range."""
    parts = [part for cidr in plan.service_cidrs for part in host.free(cidr, on_link=True)]
    return [f"ct status dnat ct original {match} jump members-only" for match in nft_matches("daddr", parts)]


def _pod_address_rules(plan: TablePlan) -> list[str]:
    """Guard the pods, also those behind a tunnel. A connection to a published port has been translated."""
    to_pods = [f"oifname {_names([plan.bridge, *plan.tunnels])}", *_unbridged_pods(plan, "oifname", "daddr")]
    untranslated = ("ct state invalid,untracked", "ct status & dnat == 0")
    return [f"{match} {state} jump members-only" for match in to_pods for state in untranslated]


def _own_address_rules(plan: TablePlan, host: HostRoutes, *, has_fib: bool) -> list[str]:
    """Guard the addresses of the bridge and the tunnels, and the cluster IPs of the userspace proxy."""
    addresses = [ipaddress.ip_network(own.network_address + offset) for own in plan.own for offset in (0, 1)]
    addresses += [part for cidr in plan.service_cidrs for part in host.free(cidr)]
    untranslated = "ct status & dnat == 0"
    if has_fib:  # a network that the host has just joined keeps its addresses, even before the next sync
        untranslated += " fib daddr . iif type != local"
    return [f"{match} {untranslated} jump members-only" for match in nft_matches("daddr", addresses)]


def _private_address_rules(plan: TablePlan) -> list[str]:
    """Keep neighbours away from the Node address."""
    if not plan.private_address:
        return []
    address = ipaddress.ip_network(plan.private_address)
    outside = f"iifname != {_names(plan.trusted_links)}"
    rules = [f"{match} accept" for match in _unbridged_pods(plan, "iifname", "saddr")]
    rules.append(f"{NFT_FAMILIES[address.version]} daddr {plan.private_address} {outside} drop")
    return rules


def _tunnel_rules(plan: TablePlan, *, has_fib: bool) -> list[str]:
    """Accept VXLAN only from nodes. A pod's would be masqueraded, and then look like its node's."""
    if plan.tunnel_peers is None:
        return []
    from_pods = [f'{VXLAN_MATCH} iifname "{plan.bridge}" {match} drop' for match in _peer_matches(plan, "daddr")]
    from_others = [f"{VXLAN_MATCH} fib daddr type local drop"] if has_fib else []
    return [*from_pods, *_from_peers(plan), *from_others]


def _from_peers(plan: TablePlan) -> list[str]:
    return [f'{VXLAN_MATCH} iifname != "{plan.bridge}" {match} accept' for match in _peer_matches(plan, "saddr")]


def _peer_matches(plan: TablePlan, side: str) -> list[str]:
    peers = [ipaddress.ip_network(address) for address in plan.tunnel_peers or ()]
    return [f"{NFT_FAMILIES[peers[0].version]} {side} {nft_set(peers)}"] if peers else []


def _closed_link_rules(plan: TablePlan) -> list[str]:
    """Keep the host from becoming a router, except for published ports."""
    rules = []
    for version, links in sorted(plan.closed_links.items()):
        if names := [name for name in links if _PLAIN_NAME.fullmatch(name)]:
            between = f"iifname {_names(names)} oifname {_names(names)}"
            rules.append(f"meta nfproto ipv{version} {between} ct status dnat accept")
            rules.append(f"meta nfproto ipv{version} {between} drop")
    return rules
