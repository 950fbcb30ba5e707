"""Steers traffic into the WireGuard link, with two routing tables of its own. The main table stays as it is. Blocks.

The first has what exists only inside the cluster. The second has the peers' own addresses, which WireGuard's packets
and the API's connections need too, so rules skip it for their ports.
"""

import errno
import ipaddress
import socket
from collections.abc import Collection, Iterator, Sequence
from typing import Any, NamedTuple

from pyroute2.netlink.rtnl.fibmsg import FR_ACT_GOTO, FR_ACT_NOP, FR_ACT_TO_TBL

from windlass_network.host_routes import FAMILIES
from windlass_network.netlink import MISSING, ignoring
from windlass_network.wireguard.plan import Member

PROTOCOL = 89
"""It marks these routes as Windlass's."""
KERNEL_PROTOCOL = 2
"""The rules have it, because systemd-networkd deletes those of any other protocol whenever it configures a link.

The routes are safe, since networkd does not manage their link.
"""
CLUSTER_TABLE = 8473
MACHINES_TABLE = 8474
CLUSTER, PODS, BYPASS, MACHINES, END = range(8470, 8475)
"""The priorities of the rules."""
OWN_RULES = {
    (CLUSTER, FR_ACT_TO_TBL, CLUSTER_TABLE),
    (PODS, FR_ACT_TO_TBL, MACHINES_TABLE),
    (BYPASS, FR_ACT_GOTO, END),
    (MACHINES, FR_ACT_TO_TBL, MACHINES_TABLE),
    (END, FR_ACT_NOP, None),
}
"""The priority, action and target that identify a rule as Windlass's. Other programs use KERNEL_PROTOCOL too."""
RELAY_OVERHEAD = 64
"""A second IPv4, UDP and WireGuard header, and what padding may add."""


class Route(NamedTuple):
    """`mtu` is 0 for that of the link."""

    table: int
    target: str
    source: str
    mtu: int = 0


class Rule(NamedTuple):
    """The names after `priority` are pyroute2's. A value of None is left out."""

    family: int
    priority: int
    action: int
    table: int | None = None
    src: str | None = None
    src_len: int | None = None
    dst: str | None = None
    dst_len: int | None = None
    ip_proto: int | None = None
    sport_range: str | None = None
    dport_range: str | None = None
    goto: int | None = None

    def arguments(self) -> dict[str, Any]:
        """Return the arguments of a request."""
        given = {name: value for name, value in self._asdict().items() if value is not None}
        return given | {"protocol": KERNEL_PROTOCOL}


def plan_routes(
    own: Member, peers: Sequence[Member], relayed: Collection[str], mtu: int, *, is_used: bool
) -> Iterator[Route]:
    """Yield the routes to the peers' internal addresses, and if the tunnels are used, to their pods and machines.

    Pure.
    """
    sources = {network.version: str(network.network_address) for network in own.ranges}
    for peer in peers:
        yield Route(CLUSTER_TABLE, f"{peer.relay_address}/32", own.relay_address)
        yield Route(CLUSTER_TABLE, f"{peer.probe_address}/32", own.probe_address)
        if not is_used:
            continue
        limit = mtu - RELAY_OVERHEAD if peer.name in relayed else 0
        yield from (
            Route(CLUSTER_TABLE, str(network), sources[network.version], limit)
            for network in peer.ranges
            if network.version in sources
        )
        if peer.address and own.address and (":" in peer.address) == (":" in own.address):
            table = CLUSTER_TABLE if peer.report.is_private else MACHINES_TABLE
            target = ipaddress.ip_network(peer.address)
            source = own.address
            if peer.report.is_private and not own.report.is_private:  # its LAN may use this node's address too
                source = sources.get(target.version, source)
            yield Route(table, str(target), source, limit)


def plan_rules(
    own: Member, plain_ports: Sequence[int], host_addresses: Sequence[str], hidden: Sequence[str]
) -> Iterator[Rule]:
    """Yield the rules, each before those that need it. Only the tunnels lead to the `hidden` addresses. Pure."""
    for version in sorted({4, *(network.version for network in own.ranges), 6 if ":" in own.address else 4}):
        yield Rule(FAMILIES[version], CLUSTER, FR_ACT_TO_TBL, CLUSTER_TABLE)
    version, bits = (6, 128) if ":" in own.address else (4, 32)
    bypass = Rule(FAMILIES[version], BYPASS, FR_ACT_GOTO, goto=END)
    yield Rule(bypass.family, END, FR_ACT_NOP)
    for protocol, port in (
        (socket.IPPROTO_UDP, own.report.port),
        *((socket.IPPROTO_TCP, port) for port in plain_ports),
    ):
        yield bypass._replace(ip_proto=protocol, sport_range=f"{port}:{port}")
        yield bypass._replace(ip_proto=protocol, dport_range=f"{port}:{port}")
    # A peer accepts no other source than the Node address from the tunnel.
    for address in map(ipaddress.ip_address, host_addresses):
        if (
            address.version == version
            and str(address) != own.address
            and not (address.is_loopback or address.is_link_local)
        ):
            yield bypass._replace(src=str(address), src_len=bits)
    for network in (network for network in own.ranges if network.version == version):
        yield Rule(bypass.family, PODS, FR_ACT_TO_TBL, MACHINES_TABLE, str(network.network_address), network.prefixlen)
    for text in (address for address in hidden if ipaddress.ip_address(address).version == version):
        yield Rule(
            bypass.family, PODS, FR_ACT_TO_TBL, MACHINES_TABLE, dst=text, dst_len=bits, ip_proto=socket.IPPROTO_TCP
        )
    yield Rule(bypass.family, MACHINES, FR_ACT_TO_TBL, MACHINES_TABLE)


def sync_rules(netlink: Any, wanted: Sequence[Rule]) -> None:
    """Install exactly these rules."""
    messages = [message for family in FAMILIES.values() for message in netlink.get_rules(family)]
    rules = (_rule_of(message) for message in messages if message.get("protocol") == KERNEL_PROTOCOL)
    present = {rule for rule in rules if (rule.priority, rule.action, rule.table or rule.goto) in OWN_RULES}
    for rule in sorted(present - set(wanted), key=lambda rule: rule.priority != MACHINES):
        with ignoring(*MISSING):
            netlink.rule("del", **rule.arguments())
    for rule in wanted:
        if rule not in present:
            with ignoring(errno.EEXIST):
                netlink.rule("add", **rule.arguments())


def _rule_of(message: Any) -> Rule:
    values = {
        name: (message[name] if name.endswith("_len") else message.get_attr(f"FRA_{name.upper()}")) or None
        for name in Rule._fields[3:]
    }
    return Rule(message["family"], message.get("priority"), message["action"], **values)


def sync_routes(netlink: Any, index: int, wanted: Collection[Route]) -> None:
    """Install exactly these routes through a link."""
    present = {
        Route(
            route.get("table"),
            f"{route.get('dst')}/{route['dst_len']}",
            route.get("prefsrc"),
            route.get(("metrics", "mtu")) or 0,
        )
        for family in FAMILIES.values()
        for route in netlink.get_routes(family=family, proto=PROTOCOL, oif=index)
    }
    for route in set(wanted) - present:
        options = {"metrics": {"mtu": route.mtu}} if route.mtu else {}
        netlink.route(
            "replace", table=route.table, dst=route.target, prefsrc=route.source, oif=index, proto=PROTOCOL, **options
        )
    for table, target in {route[:2] for route in present} - {route[:2] for route in wanted}:
        with ignoring(*MISSING):
            netlink.route("del", table=table, dst=target, oif=index, proto=PROTOCOL)
