"""The nftables table that makes encryption fail closed.

It names the link, so it also holds while that is missing. Pure.
"""

import ipaddress
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from windlass_hostlib.encryption import Setting, Stage
from windlass_hostlib.hostnet.ipam import Network
from windlass_network.host_routes import NFT_FAMILIES, VXLAN_MATCH, HostRoutes, nft_matches, subtract
from windlass_network.wireguard.plan import INTERNAL, Member

TABLE = "windlass-wireguard"
REMOVAL = f"table inet {TABLE}\ndelete table inet {TABLE}\n"
DISCOVERY = "icmpv6 type { nd-neighbor-solicit, nd-neighbor-advert, packet-too-big } accept"


@dataclass(frozen=True, slots=True)
class TablePlan:
    """`api_addresses` are those of API servers without a node, which call webhooks in pods."""

    link: str
    bridge: str
    own: Member
    peers: Sequence[Member]
    setting: Setting
    cluster_cidrs: Sequence[str]
    service_cidrs: Sequence[str]
    api_addresses: Sequence[str]


def ruleset(plan: TablePlan, host: HostRoutes) -> str:
    """Return the commands that replace the table in one transaction."""
    link = f'"{plan.link}"'
    is_closed = plan.setting.stage is Stage.ON
    chains = {
        "prerouting": [
            "type filter hook prerouting priority -160;",
            f"iifname {link} ip saddr {INTERNAL} ip daddr != {INTERNAL} drop",  # a relay may use these addresses
            f'iifname {{ {link}, "lo" }} accept',
            f"ip daddr {{ {plan.own.relay_address}, {plan.own.probe_address} }} drop",
            *(_incoming(plan, host) if is_closed else ()),
        ],
        "forward": [
            "type filter hook forward priority -5;",
            f"oifname {link} tcp flags syn tcp option maxseg size set rt mtu",  # a relayed path has a smaller MTU
            f'iifname {link} oifname != {{ {link}, "{plan.bridge}" }} ct state new ct status & dnat == 0 drop',
        ],
        "postrouting": [
            "type filter hook postrouting priority 90;",
            f'oifname {{ {link}, "lo", "{plan.bridge}" }} accept',
            *(_outgoing(plan, host) if is_closed else ()),
        ],
        "machines": [
            *(f"udp {end} {plan.own.report.port} accept" for end in ("sport", "dport")),
            *(f"tcp {end} {port} accept" for port in plan.setting.plain_ports for end in ("sport", "dport")),
            DISCOVERY,
            "drop",
        ],
    }
    body = "".join(f"chain {name} {{\n" + "\n".join(lines) + "\n}\n" for name, lines in chains.items())
    return f"{REMOVAL}table inet {TABLE} {{\n{body}}}\n"


def _remote(plan: TablePlan, host: HostRoutes) -> list[Network]:
    """Return what is reached only through a tunnel. That includes the pods of nodes that have none."""
    free = [
        part
        for cidr in plan.cluster_cidrs
        for whole in host.free(cidr, on_link=True)
        for part in subtract(whole, plan.own.ranges)
    ]
    private = [ipaddress.ip_network(peer.address) for peer in plan.peers if peer.address and peer.report.is_private]
    return [*free, *private, *(network for peer in plan.peers for network in peer.ranges)]


def _machines(plan: TablePlan) -> list[Network]:
    addresses = (peer.address for peer in plan.peers if peer.address and not peer.report.is_private)
    return [ipaddress.ip_network(address) for address in addresses if (":" in address) == (":" in plan.own.address)]


def _incoming(plan: TablePlan, host: HostRoutes) -> Iterator[str]:
    word = "ip6" if ":" in plan.own.address else "ip"
    yield f"{VXLAN_MATCH} fib daddr type local drop"
    yield from (f"{match} drop" for match in nft_matches("saddr", _remote(plan, host)))
    yield f'iifname {{ "{plan.bridge}", "docker0" }} accept'
    if plan.own.address:
        yield from (
            f"{match} {word} daddr {plan.own.address} goto machines" for match in nft_matches("saddr", _machines(plan))
        )
    yield from (f"{match} accept" for match in nft_matches("saddr", [*map(ipaddress.ip_network, plan.api_addresses)]))
    yield from (f"{match} drop" for match in nft_matches("daddr", [*plan.own.ranges, *_remote(plan, host)]))
    services = [part for cidr in plan.service_cidrs for part in host.free(cidr)]
    yield from (f"{match} fib daddr type != local drop" for match in nft_matches("daddr", services))


def _outgoing(plan: TablePlan, host: HostRoutes) -> Iterator[str]:
    word = "ip6" if ":" in plan.own.address else "ip"
    yield from (f"{match} drop" for match in nft_matches("daddr", _remote(plan, host)))
    for match in nft_matches("daddr", _machines(plan)):
        pods = [network for network in plan.own.ranges if NFT_FAMILIES[network.version] == word]
        yield from (f"{match} {source} drop" for source in nft_matches("saddr", pods))
        if plan.own.address:
            yield f"{match} {word} saddr {plan.own.address} goto machines"
