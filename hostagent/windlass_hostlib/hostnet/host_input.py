"""The table `windlass-host-BRIDGE`, which sorts what a cluster sends to the host itself.

It exists only beside a firewall that has no place for such rules:

- firewalld has to trust the cluster's links in order to forward their traffic. So the table lets through what the
  cluster needs, and passes the rest through a copy of firewalld's rules without that trust. The default zone then
  decides, as for any other link. The copy also outlasts a reload, after which firewalld still trusts the links.
- A hand-written ruleset accepts the mark that the table sets, so it need not change with the ports.
"""

import hashlib
import ipaddress
from collections.abc import Collection, Iterator, Sequence
from dataclasses import replace

from windlass.errors import NetworkDriverError
from windlass_hostlib.hostnet.inbound.model import Condition, Field, Filter, InSpans, OnLinks, Rule, network_span
from windlass_hostlib.hostnet.inbound.reading import read_filters
from windlass_hostlib.hostnet.inbound.rendering import REFUSE, copy_filter
from windlass_hostlib.hostnet.tools import run_tool
from windlass_hostlib.hostnet.traffic import HOST_PORT_MARK, ClusterTraffic

NEIGHBOUR_DISCOVERY = "icmpv6 type { nd-neighbor-solicit, nd-neighbor-advert }"
_PRIORITY = -190
"""Before the usual priorities of a hand-written chain."""
_FIREWALLD_TABLE = "inet firewalld"
_FIREWALLD_DISPATCH = ("INPUT_ZONES", "INPUT_POLICIES")
"""With its iptables backend, only such chains identify firewalld."""


def _table(bridge: str) -> str:
    return f"inet windlass-host-{bridge}"


def _removal(bridge: str) -> str:
    return f"table {_table(bridge)}\ndelete table {_table(bridge)}\n"


def _ip(address: str) -> str:
    return "ip6" if ":" in address else "ip"


def read_zones(traffic: ClusterTraffic) -> list[Filter]:
    """Return firewalld's input rules as if it did not trust the cluster. Blocks. Raises NetworkDriverError."""
    return [
        without_trust(found, traffic)
        for found in read_filters()
        if found.table == _FIREWALLD_TABLE or any(chain in _FIREWALLD_DISPATCH for chain in found.chains)
    ]


def without_trust(found: Filter, traffic: ClusterTraffic) -> Filter:
    """Remove the rules that send the cluster to the zone `trusted`. Another zone or source is the administrator's."""
    ours: set[Condition] = {OnLinks((link,)) for link in traffic.links}
    ours |= {InSpans(Field.SOURCE, (network_span(pods),)) for pods in (*traffic.remote_pods, *traffic.unbridged_pods)}
    return replace(found, chains={name: _untrusting(rules, ours) for name, rules in found.chains.items()})


def _untrusting(rules: Sequence[Rule], ours: Collection[Condition]) -> tuple[Rule, ...]:
    """Since firewalld 2.0, a member of a zone has several rules: for the policies, the zone and its target."""
    trusting = [rule for rule in rules if rule.target.endswith("IN_trusted")]
    trusted = {condition for rule in trusting for condition in rule.conditions if condition in ours}
    return tuple(rule for rule in rules if trusted.isdisjoint(rule.conditions))


def _needed(traffic: ClusterTraffic) -> Iterator[str]:
    yield "ct state established,related"
    for protocol, number, address in traffic.host_ports:
        target = f"{_ip(address)} daddr {address} " if address else ""
        yield f"{target}{protocol} dport {number}"
    for machine in traffic.tunnel_machines:
        yield f"{_ip(machine)} saddr {ipaddress.ip_network(machine)}"


def _chains(traffic: ClusterTraffic, zones: Sequence[Filter]) -> dict[str, list[str]]:
    sorting = [f"{match} ct mark set ct mark or {HOST_PORT_MARK:#x} accept" for match in _needed(traffic)]
    chains = {"from-cluster": sorting}
    if not zones:
        return chains
    # firewalld accepts these too, and the copy has only the rules for new connections to ports.
    sorting += ["ct status dnat accept", "meta l4proto { icmp, ipv6-icmp } accept"]
    chains[REFUSE] = ["reject with icmpx type admin-prohibited"]
    for number, found in enumerate(zones):
        chains |= copy_filter(found, f"zones{number}")
        sorting.append(f"meta nfproto ipv{found.version} goto zones{number}-check")
    return chains


def sync_table(traffic: ClusterTraffic, zones: Sequence[Filter]) -> None:
    """Write the table, unless it is up to date. `zones` are from `read_zones`. Blocks. Raises NetworkDriverError."""
    origins = [f'iifname "{link}"' for link in traffic.links]
    origins += [f"{_ip(pods)} saddr {pods}" for pods in (*traffic.remote_pods, *traffic.unbridged_pods)]
    chains = _chains(traffic, zones)
    # Writing the table starts a new generation, which would look like a change of the firewall.
    digest = hashlib.sha256(repr((origins, chains)).encode()).hexdigest()[:16]
    if digest in _input_chain(traffic.bridge):
        return
    chains["input"] = [
        f"type filter hook input priority {_PRIORITY};",
        f'iifname "lo" accept comment "{digest}"',
        *(f"{origin} goto from-cluster" for origin in origins),
    ]
    body = "".join(f"chain {name} {{\n" + "\n".join(lines) + "\n}\n" for name, lines in chains.items())
    run_tool("nft", "-f", "-", stdin=f"{_removal(traffic.bridge)}table {_table(traffic.bridge)} {{\n{body}}}\n")


def remove_table(bridge: str) -> None:
    """Remove the table if it exists. Blocks. Raises NetworkDriverError."""
    if _input_chain(bridge):
        run_tool("nft", "-f", "-", stdin=_removal(bridge))


def _input_chain(bridge: str) -> str:
    try:
        return run_tool("nft", "list", "chain", *_table(bridge).split(), "input")
    except NetworkDriverError:
        return ""
