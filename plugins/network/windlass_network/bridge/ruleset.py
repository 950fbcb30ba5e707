"""The bridge driver's nftables table: it masquerades egress, and keeps the cluster from exposing the host. Pure."""

import ipaddress
import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field

from windlass_hostlib.hostnet.ipam import Network
from windlass_network.host_routes import NFT_FAMILIES, VXLAN_MATCH, HostRoutes, nft_set, subtract

_PLAIN_NAME = re.compile(r"[\w.@+-]+", re.ASCII)


@dataclass(frozen=True, slots=True)
class TablePlan:
    """What the table is built from.

    `routed` are pod ranges that a node serves. `private_address` is a Node address that only `trusted_links` may reach.
    `closed_links`, by IP version, did not forward before Windlass enabled forwarding, and must not route to each other.
    `is_unbridged` means that the pods' veth links are not ports of the bridge. Only `tunnel_peers` may send VXLAN
    packets, unless that is None.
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


def table_name(bridge: str) -> str:
    """Return the name of a bridge's table."""
    return f"windlass-bridge-{bridge}"


def removal(bridge: str) -> str:
    """Return the commands that remove the table if it exists, also under the name that it had in earlier releases."""
    names = table_name(bridge), f"windlass-masquerade-{bridge}"
    return "".join(f"table inet {name}\ndelete table inet {name}\n" for name in names)


def ruleset(plan: TablePlan, host: HostRoutes) -> str:
    """Return the commands that replace the table in one transaction."""
    versions = sorted({network.version for network in plan.own})
    unrouted = [rule for version in versions for rule in _unrouted_rules(plan, host, version)]
    masquerade = [_masquerade_rule(plan, host, version) for version in versions if plan.masquerade]
    chains = {
        # Conntrack treats a connection that predates it as new, so only SYN packets are rejected.
        "unrouted": ["tcp flags & (syn | ack) != syn accept", "reject with icmpx type host-unreachable"],
        "prerouting": [
            "type filter hook prerouting priority -150;",
            *_tunnel_rules(plan),
            *_private_address_rules(plan, host),
        ],
        "forward": ["type filter hook forward priority 10;", *unrouted, *_closed_link_rules(plan)],
        "output": ["type filter hook output priority 10;", *unrouted],
        "postrouting": ["type nat hook postrouting priority 101;", *masquerade],
    }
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


def _private_address_rules(plan: TablePlan, host: HostRoutes) -> list[str]:
    """Keep neighbours away from the Node address, and from the cluster IPs, one of which leads to the API server."""
    if not plan.private_address:
        return []
    address = ipaddress.ip_network(plan.private_address)
    outside = f"iifname != {_names(plan.trusted_links)}"
    rules = [f'iifname "veth*" {NFT_FAMILIES[own.version]} saddr {own} accept' for own in plan.own if plan.is_unbridged]
    rules.append(f"{NFT_FAMILIES[address.version]} daddr {plan.private_address} {outside} drop")
    for cidr in plan.service_cidrs:
        if parts := host.free(cidr):
            target = f"{NFT_FAMILIES[parts[0].version]} daddr {nft_set(parts)}"
            rules.append(f"{target} {outside} ct state new fib daddr type != local drop")
    return rules


def _tunnel_rules(plan: TablePlan) -> list[str]:
    """Accept VXLAN only from nodes. A pod's would be masqueraded, and then look like its node's."""
    if plan.tunnel_peers is None:
        return []
    peers = [ipaddress.ip_network(address) for address in plan.tunnel_peers]
    known = [f"{NFT_FAMILIES[peers[0].version]} saddr {nft_set(peers)}"] if peers else []
    from_pods = [f'{VXLAN_MATCH} iifname "{plan.bridge}" {match.replace("saddr", "daddr")} drop' for match in known]
    accepted = [f'{VXLAN_MATCH} iifname != "{plan.bridge}" {match} accept' for match in known]
    return [*from_pods, *accepted, f"{VXLAN_MATCH} fib daddr type local drop"]


def _closed_link_rules(plan: TablePlan) -> list[str]:
    """Keep the host from becoming a router, except for published ports."""
    rules = []
    for version, links in sorted(plan.closed_links.items()):
        if names := [name for name in links if _PLAIN_NAME.fullmatch(name)]:
            between = f"iifname {_names(names)} oifname {_names(names)}"
            rules.append(f"meta nfproto ipv{version} {between} ct status dnat accept")
            rules.append(f"meta nfproto ipv{version} {between} drop")
    return rules
