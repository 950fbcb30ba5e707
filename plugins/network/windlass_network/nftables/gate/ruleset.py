"""Renders the host's input filters as a table that checks connections to published ports. Pure."""

import ipaddress
import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from itertools import product

from windlass_hostlib.hostnet.inbound.model import (
    PROTOCOL_NUMBERS,
    Action,
    Condition,
    Connection,
    Field,
    Filter,
    InSpans,
    OnLinks,
    Rule,
    address_text,
)
from windlass_hostlib.hostnet.traffic import SERVICE_CONNECTION_MARK
from windlass_network.host_routes import NFT_FAMILIES, nft_set

TABLE = "inet windlass-gate"
PRIORITY = -95
"""Directly after the translation, and before masquerading can hide a client."""
REMOVAL = (f"add table {TABLE}", f"delete table {TABLE}")
_ADDRESSES = {Field.SOURCE: "{ip} saddr", Field.DESTINATION: "ct original {ip} daddr"}
_PORTS = {Field.SOURCE_PORT: "ct original proto-src", Field.PORT: "ct original proto-dst"}
_LINK_NAME = re.compile(r'[^"\\*\s]{1,15}\*?')


@dataclass(frozen=True, slots=True)
class Cluster:
    """What belongs to the cluster, as addresses or ranges of both IP versions.

    Connections from `pods`, `nodes` and the machine's own `links` are not checked, nor are those to `cluster_ips`.
    `stray_pods` are local pods with host ports, to which a CNI plugin may have given an address outside `pods`.
    """

    pods: Sequence[str] = ()
    cluster_ips: Sequence[str] = ()
    nodes: Sequence[str] = ()
    links: Sequence[str] = ()
    stray_pods: Sequence[str] = ()


def ruleset(filters: Sequence[Filter], cluster: Cluster, *, can_reject: bool = True) -> list[str]:
    """Return the commands that replace the table. Each filter has a base chain, as a connection must pass them all."""
    if not filters:
        return list(REMOVAL)
    refusal = ["meta l4proto tcp reject with tcp reset", "reject"] if can_reject else ["drop"]
    chains = {"refuse": refusal}
    hooked = [f"filter{number}" for number in range(len(filters))]
    for name, found in zip(hooked, filters, strict=True):
        chains[name] = _selection(found.version, cluster, f"{name}-check")
        chains |= _copy(found, name)
    hook = f" {{ type filter hook prerouting priority {PRIORITY}; }}"
    return [
        *REMOVAL,
        f"add table {TABLE}",
        *(f"add chain {TABLE} {name}{hook if name in hooked else ''}" for name in chains),
        *(f"add rule {TABLE} {name} {rule}" for name, rules in chains.items() for rule in rules),
    ]


def _selection(version: int, cluster: Cluster, check: str) -> list[str]:
    """Return the rules that send new connections from other machines to published ports to the chain `check`."""
    ip = NFT_FAMILIES[version]
    links = ", ".join(f'"{name}"' for name in ("lo", *cluster.links))
    rules = [
        "ct state != new accept",
        f"meta nfproto != ipv{version} accept",
        f"iifname {{ {links} }} accept",
    ]
    if pods := _set_of(cluster.pods, version):
        # A neighbour can forge a pod's address, but not arrive on the link that leads to that pod.
        rules.append(f"{ip} saddr {pods} fib saddr . iif oif exists accept")
    if nodes := _set_of(cluster.nodes, version):
        rules.append(f"{ip} saddr {nodes} accept")
    if cluster_ips := _set_of(cluster.cluster_ips, version):
        rules.append(f"ct original {ip} daddr {cluster_ips} accept")
    rules.append(f"ct mark & {SERVICE_CONNECTION_MARK:#x} != 0 goto {check}")
    # The CNI plugin `portmap` sets no mark. Docker's and the administrator's translations do not lead to pods.
    if targets := _set_of([*cluster.pods, *cluster.stray_pods], version):
        rules.append(f"ct status dnat {ip} daddr {targets} goto {check}")
    return rules


def _set_of(texts: Sequence[str], version: int) -> str:
    networks = [network for network in map(ipaddress.ip_network, texts) if network.version == version]
    return nft_set(networks) if networks else ""


def _copy(found: Filter, prefix: str) -> dict[str, list[str]]:
    """Return a filter's chains, under names that are valid in nft and that still resemble the original ones."""
    names = {
        chain: f"{prefix}-{number}-{re.sub(r'[^A-Za-z0-9_-]', '_', chain)[:64]}"
        for number, chain in enumerate(found.chains)
    }
    chains = {f"{prefix}-check": [f"jump {names[found.entry]}", found.policy.value]}
    for chain, rules in found.chains.items():
        chains[names[chain]] = [line for rule in rules for line in _lines(rule, found.version, names)]
    return chains


def _lines(rule: Rule, version: int, names: Mapping[str, str]) -> Iterator[str]:
    """Yield a rule once for each of its protocols, ports and links.

    Sets would be shorter. But nft 1.0 lists a port of conntrack in a form that it cannot load, unless the rule has one
    protocol and one range, and administrators save their firewall with `nft list ruleset`.
    """
    verdict = "goto refuse" if rule.action is Action.REJECT else rule.action.value
    if rule.target:
        verdict += f" {names[rule.target]}"
    numeric = [condition for condition in rule.conditions if isinstance(condition, InSpans)]
    choices = [_protocol_matches(numeric), *(_matches(condition, version) for condition in rule.conditions)]
    for matches in product(*choices):
        yield " ".join([*filter(None, matches), verdict])


def _protocol_matches(conditions: Sequence[InSpans]) -> list[str]:
    if all(condition.field in _ADDRESSES for condition in conditions):
        return [""]
    on_protocol = [condition for condition in conditions if condition.field is Field.PROTOCOL]
    return [
        f"meta l4proto {name}"
        for name, number in PROTOCOL_NUMBERS.items()
        if all(condition.holds_for(Connection({Field.PROTOCOL: number}, "")) for condition in on_protocol)
    ]


def _matches(condition: Condition, version: int) -> list[str]:
    """Return the matches of which a connection has to meet one."""
    if isinstance(condition, OnLinks):
        expression = "iifname"
        values = [f'"{name}"' for name in condition.names if _LINK_NAME.fullmatch(name)]
    elif condition.field in _ADDRESSES:
        expression = _ADDRESSES[condition.field].format(ip=NFT_FAMILIES[version])
        ranges = _ranges(condition, partial(address_text, version=version))
        values = [f"{{ {', '.join(ranges)} }}"] if len(ranges) > 1 else ranges
    elif condition.field in _PORTS:
        expression = _PORTS[condition.field]
        values = _ranges(condition, str)
    else:
        return [""]
    if condition.is_negated:
        return [" ".join(f"{expression} != {value}" for value in values)]
    return [f"{expression} {value}" for value in values]


def _ranges(condition: InSpans, text: Callable[[int], str]) -> list[str]:
    return [text(first) if first == last else f"{text(first)}-{text(last)}" for first, last in condition.spans]
