"""Renders NetworkPolicies as an nftables table. Pure.

Two base chains see forwarded packets: one for egress and one for ingress. A packet must pass both. Each looks its pod
up in a map, which leads to a *gate*: one chain for all pods that the same policies select. A gate jumps to the chains
of those policies, and drops what none accepts. Peers are members of named sets. So pod changes only update elements,
and rules are written only when a policy changes. A packet costs two lookups and the rules of its own pods' policies.

Packets for the node itself are not forwarded, so a third base chain has the few cases in which they are denied.
"""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import product

from windlass.plugin.interfaces.policy import (
    LAST_PORT,
    Place,
    PolicyKey,
    PolicyRule,
    PolicyState,
    PortRange,
    confined_pods,
)
from windlass_network.host_routes import NFT_FAMILIES
from windlass_network.nftables.syntax import short_name
from windlass_network.services.frontends import family_of

FAMILIES = (4, 6)
ADDRESS = {4: "ipv4_addr", 6: "ipv6_addr"}
NODE_SETS = {
    "dns": "{address} . {address} . inet_proto . inet_service",
    "nodns": "{address} . inet_proto . inet_service",
    "confined": "{address}",
    "open": "{address} . {address} . inet_proto . inet_service",
}
"""The types of the input chain's sets: denied queries, their pods and ports, confined pods, and what those reach."""
DIRECTIONS = {"ingress": "daddr", "egress": "saddr"}
"""The address field of a packet that identifies the policy's pod."""
NEIGHBOURS = "icmpv6 type { nd-neighbor-solicit, nd-neighbor-advert, nd-router-solicit, nd-router-advert } accept"
"""IPv6 neighbour discovery between bridge ports passes these chains, and must not be dropped."""


@dataclass(slots=True)
class Content:
    """The table's content besides its base chains. A set is a type and its elements; a map has verdicts by key."""

    sets: dict[str, tuple[str, frozenset[str]]] = field(default_factory=dict)
    chains: dict[str, tuple[str, ...]] = field(default_factory=dict)
    maps: dict[str, dict[str, str]] = field(default_factory=dict)


def table_of(node_name: str) -> str:
    """Return a node's table name. Agents that share a network namespace have one table each."""
    return f"inet windlass-policy-{short_name(node_name)[:8]}"


def _policy_chain(direction: str, key: PolicyKey) -> str:
    return f"{direction}-{short_name('/'.join(key))}"


def render_policy(key: PolicyKey, state: PolicyState) -> Content:
    """Return a policy's own chains and sets."""
    content = Content()
    for direction in DIRECTIONS:
        rules = getattr(state, direction)
        if rules is None:
            continue
        chain = _policy_chain(direction, key)
        lines: list[str] = []
        for index, rule in enumerate(rules):
            lines += _render_rule(content, direction, f"{chain}-{index}", rule)
        content.chains[chain] = tuple(lines)
    return content


def _render_rule(content: Content, direction: str, name: str, rule: PolicyRule) -> list[str]:
    """Return the accept rules: every peer match combined with every port match."""
    peer_matches = _peer_matches(content, "saddr" if direction == "ingress" else "daddr", name, rule)
    port_matches = _port_matches(content, name, rule)
    return [
        " ".join(part for part in (peer, port, "accept") if part)
        for (family, peer), (port_family, port) in product(peer_matches, port_matches)
        if not family or not port_family or family == port_family
    ]


def _peer_matches(content: Content, side: str, name: str, rule: PolicyRule) -> list[tuple[int, str]]:
    """Return the matches for the peer, each with its address family, or 0 for either."""
    if rule.peers is None and rule.blocks is None:
        return [(0, "")]
    found = []
    for family in FAMILIES:
        keyword = NFT_FAMILIES[family]
        if rule.peers is not None:
            members = frozenset(peer for peer in rule.peers if family_of(peer) == family)
            content.sets[f"{name}-peers{family}"] = ADDRESS[family], members
            found.append((family, f"{keyword} {side} @{name}-peers{family}"))
        blocks = [block for block in rule.blocks or () if family_of(block) == family]
        if blocks:
            found.append((family, f"{keyword} {side} {{ {', '.join(blocks)} }}"))
    return found


def _port_matches(content: Content, name: str, rule: PolicyRule) -> list[tuple[int, str]]:
    """Return the matches for the port, each with its address family, or 0 for either."""
    if rule.ports is None and rule.places is None:
        return [(0, "")]
    found = [
        (0, _port_ranges(protocol.lower(), [ports for ports in rule.ports or () if ports.protocol == protocol]))
        for protocol in sorted({ports.protocol for ports in rule.ports or ()})
    ]
    if rule.places is not None:
        for family in FAMILIES:
            members = frozenset(
                f"{place.protocol.lower()} . {place.address} . {place.port}"
                for place in rule.places
                if family_of(place.address) == family
            )
            content.sets[f"{name}-at{family}"] = f"inet_proto . {ADDRESS[family]} . inet_service", members
            found.append((family, f"meta l4proto . {NFT_FAMILIES[family]} daddr . th dport @{name}-at{family}"))
    return found


def _port_ranges(protocol: str, ranges: Sequence[PortRange]) -> str:
    """Return a match for port ranges. Adjacent and overlapping ones are merged, because nft rejects overlaps."""
    merged: list[tuple[int, int]] = []
    for _, first, last in sorted(ranges):
        if merged and first <= merged[-1][1] + 1:
            merged[-1] = merged[-1][0], max(merged[-1][1], last)
        else:
            merged.append((first, last))
    if merged == [(0, LAST_PORT)]:
        return f"meta l4proto {protocol}"
    written = [str(first) if first == last else f"{first}-{last}" for first, last in merged]
    return f"{protocol} dport {{ {', '.join(written)} }}"


def render_gates(policies: Mapping[PolicyKey, PolicyState]) -> Content:
    """Return the maps and gate chains that dispatch from pods to their policies."""
    content = Content()
    for direction in DIRECTIONS:
        chains_by_pod: dict[str, list[str]] = {}
        for key in sorted(policies):
            if getattr(policies[key], direction) is not None:
                for pod in policies[key].pods:
                    chains_by_pod.setdefault(pod, []).append(_policy_chain(direction, key))
        for family in FAMILIES:
            content.maps[f"{direction}{family}"] = {}
        for pod, chains in chains_by_pod.items():
            gate = f"gate-{short_name(' '.join(chains))}"
            content.chains[gate] = (*(f"jump {chain}" for chain in chains), "drop")
            content.maps[f"{direction}{family_of(pod)}"][pod] = f"goto {gate}"
    for family in FAMILIES:
        pods = {pod for state in policies.values() for pod in state.pods if family_of(pod) == family}
        content.sets[f"self{family}"] = f"{ADDRESS[family]} . {ADDRESS[family]}", frozenset(f"{p} . {p}" for p in pods)
    content.sets |= _node_sets(list(policies.values()))
    return content


def _node_sets(states: Sequence[PolicyState]) -> dict[str, tuple[str, frozenset[str]]]:
    """Return the sets of the input chain."""
    denied = _denied_dns(states)
    confined = confined_pods(states)
    sets = {}
    for family in FAMILIES:
        queries = _pairs(denied, family)
        members = {
            "dns": [f"{pod} . {place.address} . {_port_key(place)}" for pod, place in queries],
            "nodns": [f"{pod} . {_port_key(place)}" for pod, place in queries],
            "confined": [pod for pod in confined if family_of(pod) == family],
            "open": [f"{pod} . {place.address} . {_port_key(place)}" for pod, place in _pairs(confined, family)],
        }
        for name, kind in NODE_SETS.items():
            sets[f"{name}{family}"] = kind.format(address=ADDRESS[family]), frozenset(members[name])
    return sets


def _pairs(places_by_pod: Mapping[str, Iterable[Place]], family: int) -> list[tuple[str, Place]]:
    return [
        (pod, place)
        for pod, places in places_by_pod.items()
        for place in places
        if family_of(pod) == family_of(place.address) == family
    ]


def _port_key(place: Place) -> str:
    return f"{place.protocol.lower()} . {place.port}"


def _denied_dns(states: Iterable[PolicyState]) -> dict[str, frozenset[Place]]:
    """Return for each pod what all its egress policies deny."""
    denied: dict[str, frozenset[Place]] = {}
    for state in states:
        if state.egress is not None:
            for pod in state.pods:
                denied[pod] = denied.get(pod, state.denied_dns) & state.denied_dns
    return denied


def _input_rules() -> list[str]:
    """Return the rules for the node's own ports. They reject, because a resolver would wait long after a drop."""
    rules = ["ct state established,related accept", NEIGHBOURS]
    for family in FAMILIES:
        pod = f"{NFT_FAMILIES[family]} saddr"
        port = "meta l4proto . th dport"
        connection = f"{pod} . {NFT_FAMILIES[family]} daddr . {port}"
        rules += [
            f"{connection} @dns{family} reject",
            f"{connection} @open{family} accept",
            f"{pod} @confined{family} reject",
            # The machine may have a resolver of its own, at another address. It needs an egress rule too.
            f"{pod} . {port} @nodns{family} {pod} vmap @egress{family}",
        ]
    return rules


def _input_chain(table: str) -> list[str]:
    lines = [f"add set {table} {name} {{ type {kind}; }}" for name, (kind, _) in _node_sets(()).items()]
    lines.append(f"add chain {table} input {{ type filter hook input priority -20; policy accept; }}")
    return lines + [f"add rule {table} input {rule}" for rule in _input_rules()]


def skeleton(table: str) -> list[str]:
    """Return the commands that replace the table with one that accepts everything."""
    lines = [f"add table {table}", f"delete table {table}", f"add table {table}"]
    for family in FAMILIES:
        lines.append(f"add set {table} self{family} {{ type {ADDRESS[family]} . {ADDRESS[family]}; }}")
        lines += [f"add map {table} {d}{family} {{ type {ADDRESS[family]} : verdict; }}" for d in DIRECTIONS]
    for position, (direction, side) in enumerate(reversed(DIRECTIONS.items())):
        rules = [
            "ct state established,related accept",
            NEIGHBOURS,
            *(f"{NFT_FAMILIES[f]} saddr . {NFT_FAMILIES[f]} daddr @self{f} accept" for f in FAMILIES),
            *(f"{NFT_FAMILIES[f]} {side} vmap @{direction}{f}" for f in FAMILIES),
        ]
        hook = f"type filter hook forward priority {position - 20}; policy accept;"
        lines.append(f"add chain {table} forward-{direction} {{ {hook} {'; '.join(rules)}; }}")
    return lines + _input_chain(table)


def rules_of_skeleton() -> dict[str, int]:
    """Return how many rules each base chain has."""
    forward = {f"forward-{direction}": 2 + 2 * len(FAMILIES) for direction in DIRECTIONS}
    return {**forward, "input": len(_input_rules())}


def union(contents: Iterable[Content]) -> Content:
    """Merge contents whose names are disjoint."""
    merged = Content()
    for content in contents:
        merged.sets |= content.sets
        merged.chains |= content.chains
        merged.maps |= content.maps
    return merged


EMPTY = Content(
    sets={f"self{f}": (f"{ADDRESS[f]} . {ADDRESS[f]}", frozenset()) for f in FAMILIES} | _node_sets(()),
    maps={f"{direction}{f}": {} for direction in DIRECTIONS for f in FAMILIES},
)
"""The content of a new skeleton."""
