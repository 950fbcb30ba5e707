"""Renders frontends as elements of nft maps, and the table that looks them up. Pure.

A packet costs the same with ten Services as with ten thousand. One lookup in a map keyed by address, protocol and port
selects the chain for the right *number* of endpoints (`pick4-3`), which looks up one of them by a random index. A
Service therefore consists only of elements, and an update adds and removes a few of them. Only frontends with session
affinity have their own chains. kube-proxy instead creates a chain per Service and per endpoint.

A transaction is atomic, but a packet's way through the table is not: a commit can come between two of its lookups. The
packet then stays untranslated although both the old and the new table serve it. So the translation runs a second time,
and the filter drops what still gets through, where it would reject an unused address. The client then retransmits.
"""

import ipaddress
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from windlass.plugin.interfaces.proxy import NodeProxyConfig
from windlass_hostlib.hostnet.traffic import SERVICE_CONNECTION_MARK
from windlass_network.host_routes import HostRoutes, nft_set
from windlass_network.nftables.syntax import short_name
from windlass_network.services.frontends import ANY_PROTOCOL, REFUSE, Endpoint, Frontend, family_of

TABLE = "inet windlass"
MARK = 0x4000
"""The bit of the packet mark that requests masquerading. Kubernetes uses the same one."""

MARK_CONNECTION = f"ct mark set ct mark or {SERVICE_CONNECTION_MARK:#x}"
"""Lets the host firewall recognise the connections that this table translates."""

PROTOCOLS = ("tcp", "udp", "sctp")
FIRST_PICKS = 16
"""Each number of endpoints up to this one has its own chain.

Larger numbers share the chain of the next power of two.
"""
DRAWS = 10
"""How often a shared chain draws an index.

More than half of the indexes exist, so under 0.1% of connections miss all.
"""
AFFINITY_CLIENTS = 1 << 18
"""The clients that a frontend remembers. The kernel preallocates by the low 16 bits of the size, so these are 0."""
Pick = tuple[str, int]
"""A chain that picks an endpoint, and among how many indexes."""

Element = tuple[str, str]
"""A map or set and a key in it."""


@dataclass(frozen=True, slots=True)
class AffinityChain:
    """A frontend with session affinity: its chain, a set of clients with the same name, and a chain per endpoint."""

    name: str
    family: int
    protocol: str
    seconds: int
    masquerade: bool
    endpoints: tuple[Endpoint, ...]

    def members(self) -> list[tuple[str, Endpoint]]:
        """Return a name per endpoint."""
        return [
            (f"{self.name}-{short_name(f'{endpoint.address} {endpoint.port}')}", endpoint)
            for endpoint in self.endpoints
        ]


@dataclass(slots=True)
class Rendered:
    """One Service's part of the table. `members` are set elements, which Services may share.

    `places` are the elements that only one Service may own, by their place (family, protocol, address and port).
    """

    places: dict[str, dict[Element, str]] = field(default_factory=dict)
    members: set[Element] = field(default_factory=set)
    affinity: dict[str, AffinityChain] = field(default_factory=dict)
    picks: set[Pick] = field(default_factory=set)


def render(frontends: Iterable[Frontend]) -> Rendered:
    """Return the elements of one Service."""
    rendered = Rendered()
    for frontend in frontends:
        if frontend.protocol == ANY_PROTOCOL:
            _render_all_ports(rendered, frontend)
        else:
            _render_frontend(rendered, frontend)
    return rendered


def place_of(frontend: Frontend) -> str:
    """Return a frontend's key in `Rendered.places`."""
    return f"{frontend.family} {_element_key(frontend)}"


def _element_key(front: Frontend) -> str:
    return f"{front.protocol} . {front.address} . {front.port}" if front.address else f"{front.protocol} . {front.port}"


def _render_frontend(rendered: Rendered, front: Frontend) -> None:
    anywhere = not front.address
    kind = "node" if anywhere else "pick"
    place = _element_key(front)
    values = rendered.places.setdefault(place_of(front), {})
    rendered.members |= {
        (f"spared{front.family}", f"{front.protocol} . {address} . {front.port}") for address in front.spared
    }
    if front.sources and not anywhere:
        values[f"restricted{front.family}", place] = ""
        for source in _disjoint(cidr for cidr in front.sources if family_of(cidr) == front.family):
            values[f"sources{front.family}{front.protocol}", f"{front.address} . {front.port} . {source}"] = ""
    if not front.endpoints:
        # A connection waits because its client repeats the dropped SYN.
        values[f"{'unservednode' if anywhere else 'unserved'}{front.family}", place] = (
            "goto refuse" if front.no_endpoints_action == REFUSE else "drop"
        )
        return
    if anywhere:
        table_map = "nodeports"
    elif front.on_node:
        table_map = "hostports"
    else:
        table_map = "services"
        values[f"served{front.family}", place] = ""
    entry = f"{table_map}{front.family}", place
    rendered.members |= {(f"hairpin{front.family}", f"{address} . {address}") for address in front.hairpin}
    if front.affinity_seconds:
        name = f"stay{front.family}-{short_name(place)}"
        rendered.affinity[name] = AffinityChain(
            name, front.family, front.protocol, front.affinity_seconds, front.masquerade, front.endpoints
        )
        values[entry] = f"goto {name}"
        return
    chain = f"{kind}{front.family}{'m' if front.masquerade else ''}"
    size = _pick_size(len(front.endpoints))
    rendered.picks.add((chain, size))
    values[entry] = f"goto {chain}-{size}"
    targets = f"{'nodeends' if anywhere else 'ends'}{front.family}"
    for index, end in enumerate(front.endpoints):
        values[targets, f"{place} . {index}"] = f"{end.address} . {end.port}"


def _render_all_ports(rendered: Rendered, front: Frontend) -> None:
    values = rendered.places.setdefault(place_of(front), {})
    if not front.endpoints:
        values[f"allports{front.family}", front.address] = "drop"
        return
    chain = f"each{front.family}"
    size = _pick_size(len(front.endpoints))
    rendered.picks.add((chain, size))
    values[f"allports{front.family}", front.address] = f"goto {chain}-{size}"
    for index, end in enumerate(front.endpoints):
        values[f"allends{front.family}", f"{front.address} . {index}"] = end.address


def _disjoint(cidrs: Iterable[str]) -> list[str]:
    """Merge overlapping ranges of one IP family. The kernel would reject the whole transaction."""
    networks: list[Any] = [ipaddress.ip_network(text, strict=False) for text in cidrs]
    return [str(network) for network in ipaddress.collapse_addresses(networks)]


def _pick_size(endpoints: int) -> int:
    return endpoints if endpoints <= FIRST_PICKS else 1 << (endpoints - 1).bit_length()


def pick_chain(chain: str, size: int) -> str:
    """Return the chain that picks an endpoint by a random index below `size`.

    If no endpoint has that index, the next rule draws again. The last one draws from the lower half, which always
    exists.
    """
    family = chain[4]
    moduli = [size] if size <= FIRST_PICKS else [*[size] * DRAWS, size // 2]
    if chain.startswith("each"):
        lookup = f"{MARK_CONNECTION} dnat {_ip(family)} to {_ip(family)} daddr . numgen random mod"
        rules = "".join(f"{lookup} {modulus} map @allends{family}; " for modulus in moduli)
        return f"add chain {TABLE} {chain}-{size} {{ {rules}}}"
    address = "" if chain.startswith("node") else f"{_ip(family)} daddr . "
    targets = "nodeends" if chain.startswith("node") else "ends"
    mark = f"meta mark set meta mark or {MARK:#x}; " if chain.endswith("m") else ""
    draws = "".join(
        f"meta l4proto {{ tcp, udp, sctp }} {MARK_CONNECTION} dnat {_ip(family)} to "
        f"meta l4proto . {address}th dport . numgen random mod {modulus} map @{targets}{family}; "
        for modulus in moduli
    )
    return f"add chain {TABLE} {chain}-{size} {{ {mark}{draws}}}"


def _ip(family: str | int) -> str:
    return "ip" if int(family) == 4 else "ip6"


def affinity_rules(chain: AffinityChain, serials: Mapping[str, int]) -> list[str]:
    """Return the commands that create or replace an affinity chain. Clients of the remaining endpoints are kept.

    One set holds each client with the serial number of its endpoint. A set per endpoint would cost quadratic time,
    because the kernel searches a list for each set that a rule names.
    """
    ip = _ip(chain.family)
    members = chain.members()
    # A concatenation cannot contain a constant, but a counter modulo 1 is one.
    keys = {name: f"{ip} saddr . numgen inc mod 1 offset {serials[name]}" for name, _ in members}
    key_type = f"typeof {ip} saddr . numgen inc mod 1"
    lines = [f"add set {TABLE} {chain.name} {{ {key_type}; size {AFFINITY_CLIENTS}; flags dynamic,timeout; }}"]
    for name, end in members:
        target = f"{end.address}:{end.port}" if chain.family == 4 else f"[{end.address}]:{end.port}"
        lines += [
            f"add chain {TABLE} {name}",
            f"flush chain {TABLE} {name}",
            f"add rule {TABLE} {name} update @{chain.name} {{ {keys[name]} timeout {chain.seconds}s }}",
            f"add rule {TABLE} {name} meta l4proto {chain.protocol} {MARK_CONNECTION} dnat {ip} to {target}",
        ]
    lines += [f"add chain {TABLE} {chain.name}", f"flush chain {TABLE} {chain.name}"]
    if chain.masquerade:
        lines.append(f"add rule {TABLE} {chain.name} meta mark set meta mark or {MARK:#x}")
    lines += [f"add rule {TABLE} {chain.name} {key} @{chain.name} goto {name}" for name, key in keys.items()]
    choices = ", ".join(f"{index} : goto {name}" for index, (name, _) in enumerate(members))
    lines.append(f"add rule {TABLE} {chain.name} numgen random mod {len(members)} vmap {{ {choices} }}")
    return lines


def skeleton(node: NodeProxyConfig, host: HostRoutes, *, sees_bridged: bool = True) -> list[str]:
    """Return the commands that replace the table with one that has no Service yet.

    Without `sees_bridged`, the pods of one bridge reply to each other without passing connection tracking.
    """
    lines = [f"add table {TABLE}", f"delete table {TABLE}", f"add table {TABLE}"]
    for family in (4, 6):
        lines += _maps(family)
    masquerade = [*_masquerade_rules(() if sees_bridged else node.pod_cidrs), *_host_source_rules(node)]
    shared = _host_network_matches(node, host)
    services = [f"meta l4proto . {_ip(family)} daddr . th dport vmap @services{family}" for family in (4, 6)]
    services += [f"{_ip(family)} daddr vmap @allports{family}" for family in (4, 6)]
    lookups = [*(f"{match} goto node-ports" for match in shared), *services, "goto node-ports"]
    ports = "".join(f"{rule}; " for family in (4, 6) for rule in _node_port_rules(family))
    unserved = [rule for family in (4, 6) for rule in _refusal_rules(family)]
    unclaimed = [rule for cidr in node.service_cidrs for rule in _unclaimed_rules(cidr, host)]
    missed = "".join(f"meta l4proto . {_ip(family)} daddr . th dport @served{family} drop; " for family in (4, 6))
    # Every packet passes the chains that reject, so those of open connections leave at the first rule.
    spared = ["ct state established accept", *(f"{match} accept" for match in shared)]
    lines += [
        f"add chain {TABLE} refuse {{ meta l4proto tcp reject with tcp reset; reject; }}",
        # Conntrack treats a connection that predates it as new, so only SYN packets are rejected.
        f"add chain {TABLE} unclaimed {{ tcp flags & (syn | ack) != syn accept; {missed}goto refuse; }}",
        f"add chain {TABLE} node-ports {{ {ports}}}",
        _base("allowed", "filter", "prerouting", -110, [r for f in (4, 6) for r in _source_rules(f)]),
        _base("postrouting", "nat", "postrouting", 100, masquerade),
    ]
    for hook in ("prerouting", "output"):
        lines.append(_base(hook, "nat", hook, -100, lookups))
        # The kernel skips this chain for a packet that is already translated.
        lines.append(_base(f"{hook}-again", "nat", hook, -99, lookups))
    lines.append(_base("refuse-input", "filter", "input", 0, [*spared, *unserved]))
    lines += [
        _base(f"refuse-{hook}", "filter", hook, 0, [*spared, *unserved, *unclaimed]) for hook in ("forward", "output")
    ]
    if six := [rule for rule in unclaimed if rule.startswith("ip6 ")]:
        # The kernel does not forward IPv6 to a route by loopback: it would report the network as unreachable.
        lines.append(_base("refuse-prerouting", "filter", "prerouting", -90, [*spared, _refusal_rules(6)[0], *six]))
    return lines


def _host_network_matches(node: NodeProxyConfig, host: HostRoutes) -> list[str]:
    """Return matches of packets that are for the host's network although they are in a Service range.

    Only pods reach a cluster IP that lies in an on-link network of the host, and nobody one that is the host's own
    address.
    """
    matches = []
    for cidr in node.service_cidrs:
        network = ipaddress.ip_network(cidr)
        routes = host.overlapping(cidr, on_link=True)
        if not routes:
            continue
        family = network.version
        ip = _ip(network.version)
        target = f"{ip} daddr {nft_set(max(route.network, network, key=lambda n: n.prefixlen) for route in routes)}"
        pods = [pod_range for pod_range in map(ipaddress.ip_network, node.pod_cidrs) if pod_range.version == family]
        matches += [f"{target} fib daddr type local", f"{target} fib saddr type local"]
        matches.append(f"{target} {ip} saddr != {nft_set(pods)}" if pods else target)
    return matches


def _unclaimed_rules(cidr: str, host: HostRoutes) -> list[str]:
    """Reject new connections to addresses of a Service range that neither a Service nor the host uses.

    The IPv4 rules match the route that a packet takes, so they spare a network from the moment that the host joins it.
    """
    parts = host.free(cidr)
    if not parts:
        return []
    new = f"{_ip(parts[0].version)} daddr {nft_set(parts)} ct state new fib daddr type != local"
    if parts[0].version == 6:
        return [f"{new} goto unclaimed"]
    return [f"{new} {route} goto unclaimed" for route in ('oif "lo"', *host.default_route_matches(4))]


def _host_source_rules(node: NodeProxyConfig) -> list[str]:
    """Give the node's own connections to cluster IPs a source address that the endpoint can reply to.

    The kernel chose the source before the translation, usually by the default route.
    """
    rules = []
    for cidr in (cidr for cidr in node.service_cidrs if ":" not in cidr):
        own = f"ct status dnat ct original ip daddr {cidr} fib saddr type local"
        pods = [ipaddress.ip_network(pod_cidr) for pod_cidr in node.pod_cidrs if ":" not in pod_cidr]
        source = next((address for address in node.source_addresses if ":" not in address), "")
        if pods and source:
            rules.append(f"{own} ip daddr {nft_set(pods)} snat ip to {source}")
        rules.append(f'{own} oif != "lo" masquerade fully-random')
    return rules


def rules_of(lines: Iterable[str]) -> dict[str, int]:
    """Return how many rules each chain of a skeleton has, by the chain's name."""
    found: dict[str, int] = {}
    for line in lines:
        if line.startswith(f"add chain {TABLE} "):
            found[line.split()[4]] = line.count(";") - (2 if "{ type " in line else 0)
    return found


def first_picks() -> set[Pick]:
    """Return the chains that every table has from the start, so that most changes are elements only."""
    kinds = [f"{kind}{family}{mark}" for kind in ("pick", "node") for family in (4, 6) for mark in ("", "m")]
    return {(kind, count) for kind in kinds for count in range(1, FIRST_PICKS + 1)}


def picks_for(rendered: Iterable[Rendered | None]) -> set[Pick]:
    """Return the chains of a new table, which suffice for twice the endpoints that any of these Services has."""
    needed = {pick for part in rendered if part for pick in part.picks}
    return first_picks() | {(kind, _pick_size(count)) for kind, size in needed for count in range(1, 2 * size + 1)}


def _base(name: str, kind: str, hook: str, priority: int, rules: Sequence[str]) -> str:
    text = "".join(f" {rule};" for rule in rules)
    return f"add chain {TABLE} {name} {{ type {kind} hook {hook} priority {priority}; policy accept;{text} }}"


def _maps(family: int) -> list[str]:
    place = f"meta l4proto . {_ip(family)} daddr . th dport"
    end = f"{_ip(family)} daddr . th dport"
    address = f"ipv{family}_addr"
    number = "numgen random mod 65536"
    return [
        f"add map {TABLE} services{family} {{ type inet_proto . {address} . inet_service : verdict; }}",
        f"add map {TABLE} hostports{family} {{ type inet_proto . {address} . inet_service : verdict; }}",
        f"add map {TABLE} unserved{family} {{ type inet_proto . {address} . inet_service : verdict; }}",
        f"add map {TABLE} nodeports{family} {{ type inet_proto . inet_service : verdict; }}",
        f"add map {TABLE} unservednode{family} {{ type inet_proto . inet_service : verdict; }}",
        f"add map {TABLE} ends{family} {{ typeof {place} . {number} : {end}; }}",
        f"add map {TABLE} nodeends{family} {{ typeof meta l4proto . th dport . {number} : {end}; }}",
        f"add map {TABLE} allports{family} {{ type {address} : verdict; }}",
        f"add map {TABLE} allends{family} {{ typeof {_ip(family)} daddr . {number} : {_ip(family)} daddr; }}",
        f"add set {TABLE} hairpin{family} {{ type {address} . {address}; }}",
        f"add set {TABLE} served{family} {{ type inet_proto . {address} . inet_service; }}",
        f"add set {TABLE} spared{family} {{ type inet_proto . {address} . inet_service; }}",
        f"add set {TABLE} restricted{family} {{ typeof {place}; }}",
        *(
            f"add set {TABLE} sources{family}{protocol} "
            f"{{ type {address} . inet_service . {address}; flags interval; }}"
            for protocol in PROTOCOLS
        ),
    ]


def _node_port_rules(family: int) -> list[str]:
    ip = _ip(family)
    loopback = "127.0.0.0/8" if family == 4 else "::1"
    here = f"fib daddr type local {ip} daddr != {loopback}"
    return [
        f"{here} meta l4proto . {ip} daddr . th dport vmap @hostports{family}",
        f"{here} {_not_spared(family)} meta l4proto . th dport vmap @nodeports{family}",
    ]


def _not_spared(family: int) -> str:
    return f"meta l4proto . {_ip(family)} daddr . th dport != @spared{family}"


def _source_rules(family: int) -> list[str]:
    """Drop packets from outside a frontend's source ranges.

    There is one set per protocol. With the protocol in an interval key, nft 1.0.6 byte-swaps its single byte as if it
    were two, which Linux 7.3 rejects.
    """
    ip = _ip(family)
    restricted = f"meta l4proto . {ip} daddr . th dport @restricted{family}"
    return [
        f"meta l4proto {protocol} {restricted} {ip} daddr . th dport . {ip} saddr != @sources{family}{protocol} drop"
        for protocol in PROTOCOLS
    ]


def _refusal_rules(family: int) -> list[str]:
    ip = _ip(family)
    return [
        f"ct state new meta l4proto . {ip} daddr . th dport vmap @unserved{family}",
        f"ct state new fib daddr type local {_not_spared(family)} meta l4proto . th dport vmap @unservednode{family}",
    ]


def _masquerade_rules(masqueraded: Sequence[str]) -> list[str]:
    """Masquerade marked packets and hairpin connections.

    Also masquerade the connections between pods whose replies bypass connection tracking.
    """
    rules = [
        f"meta mark & {MARK:#x} == {MARK:#x} meta mark set meta mark xor {MARK:#x} masquerade fully-random",
        "ct status dnat ip saddr . ip daddr @hairpin4 masquerade fully-random",
        "ct status dnat ip6 saddr . ip6 daddr @hairpin6 masquerade fully-random",
    ]
    for text in masqueraded:
        ip = _ip(6 if ":" in text else 4)
        rules.append(f"ct status dnat {ip} saddr {text} {ip} daddr {text} masquerade fully-random")
    return rules
