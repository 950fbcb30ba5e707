"""Renders a cluster's egress limit as an nftables table. Pure.

The chains see a packet after a Service's address has been translated. So a Service that leads out of the cluster is
rejected like its endpoint. A rejection is final, whatever another table accepts.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from ipaddress import collapse_addresses, ip_network

from windlass.plugin.interfaces.policy import Place
from windlass_kinds.rules.policy_dns import PORT, PORT_NAMES

KEYWORDS = {4: "ip", 6: "ip6"}
ALWAYS = (
    "ct direction reply accept",
    "ct state related accept",
    "icmpv6 type { nd-neighbor-solicit, nd-neighbor-advert, nd-router-solicit } accept",
)


@dataclass(frozen=True, slots=True)
class LimitPlan:
    """The ranges of this node's pods, of all pods and of the Services on which a proxy listens, and what else is open.

    `places` are the API servers, cluster DNS and the agent.
    """

    own_pods: Sequence[str]
    all_pods: Sequence[str] = ()
    services: Sequence[str] = ()
    allowed: Sequence[str] = ()
    places: Sequence[Place] = ()


def node_places(dns_addresses: Sequence[str], host_ips: Sequence[str], agent_port: int) -> tuple[Place, ...]:
    """Return the ports of a node's DNS server and of its agent. Without a server, `agent_port` is 0."""
    places = [Place(address, protocol, PORT) for address in dns_addresses for protocol in PORT_NAMES]
    if agent_port:
        places += [Place(address, "TCP", agent_port) for address in host_ips]
    return tuple(places)


def removal(table: str) -> str:
    """Return the commands that remove the table if it exists."""
    return f"table inet {table}\ndelete table inet {table}\n"


def ruleset(table: str, plan: LimitPlan) -> str:
    """Return the commands that replace the table in one transaction."""
    from_pods = _matches("saddr", plan.own_pods)
    to_node = _matches("daddr", plan.services)
    to_pods = _matches("daddr", [*plan.own_pods, *plan.all_pods])
    chains = {
        "outside": [
            *ALWAYS,
            *(f"{match} accept" for match in _matches("daddr", plan.allowed)),
            *map(_place_rule, plan.places),
            "reject",
        ],
        "input": [
            "type filter hook input priority -30;",
            'iifname "lo" accept',
            *(f"{match} accept" for match in to_node),
            *(f"{match} goto outside" for match in from_pods),
        ],
        "forward": [
            "type filter hook forward priority -30;",
            *(f"{match} accept" for match in to_pods),
            *(f"{match} goto outside" for match in from_pods),
        ],
    }
    body = "".join(f"chain {name} {{\n" + "\n".join(rules) + "\n}\n" for name, rules in chains.items())
    return f"{removal(table)}table inet {table} {{\n{body}}}\n"


def _matches(side: str, cidrs: Iterable[str]) -> list[str]:
    """Return one match for each IP family that has a range."""
    networks = [ip_network(cidr, strict=False) for cidr in cidrs]
    matches = []
    for version, keyword in KEYWORDS.items():
        of_version = [network for network in networks if network.version == version]
        merged = ", ".join(map(str, collapse_addresses(of_version)))  # type: ignore[type-var]
        if merged:
            matches.append(f"{keyword} {side} {{ {merged} }}")
    return matches


def _place_rule(place: Place) -> str:
    (match,) = _matches("daddr", [place.address])
    return f"{match} {place.protocol.lower()} dport {place.port} accept"
