"""Computes which other machines the host's firewall lets reach a port. Pure."""

import enum
import ipaddress
from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from windlass_hostlib.hostnet.inbound.commands import opening_command
from windlass_hostlib.hostnet.inbound.model import (
    DENIALS,
    PROTOCOL_NUMBERS,
    Connection,
    Field,
    Filter,
    InSpans,
    Span,
    address_text,
    network_span,
)
from windlass_hostlib.hostnet.inbound.walk import Decision, decide

CLIENT_PORT = 50_000
MAX_SOURCES = 256
"""How many of the source ranges in the rules are tried."""
_STRANGERS = {4: "11.22.33.44", 6: "2fff:11:22::33"}
"""Stands for the public addresses that no rule names."""
_NO_CLIENTS = {4: ("127.0.0.0/8", "0.0.0.0/8", "224.0.0.0/3"), 6: ("::/127", "fe80::/10", "ff00::/8")}


class Reach(enum.StrEnum):
    """Who reaches a port. It counts as open although single clients are banned."""

    OPEN = "open"
    RESTRICTED = "restricted"
    CLOSED = "closed"


@dataclass(frozen=True, slots=True)
class PublishedPort:
    """A port for one IP version, with its protocol in lower case. `address` is '' if no rule for one should count."""

    version: int
    protocol: str
    port: int
    address: str = ""


@dataclass(frozen=True, slots=True)
class Access:
    """Who reaches a port.

    `allowed` describes the clients of a restricted port, such as `192.0.2.0/24` or `anywhere on eth1`. `commands` open
    the port for everybody; there is one for each firewall that denies it.
    """

    reach: Reach
    allowed: tuple[str, ...] = ()
    commands: tuple[str, ...] = ()


def denials(filters: Sequence[Filter], port: PublishedPort, source: str, link: str) -> list[Decision]:
    """Return the decisions of the filters that deny one client. Without any, it gets in."""
    numbers = {
        Field.PROTOCOL: PROTOCOL_NUMBERS[port.protocol],
        Field.SOURCE: network_span(source)[0],
        Field.DESTINATION: network_span(port.address or _STRANGERS[port.version])[0],
        Field.SOURCE_PORT: CLIENT_PORT,
        Field.PORT: port.port,
    }
    decisions = (decide(found, Connection(numbers, link)) for found in filters if found.version == port.version)
    return [decision for decision in decisions if not decision.is_accepted]


def access_to(
    filters: Sequence[Filter], port: PublishedPort, links: Sequence[str], cluster: Sequence[str] = ()
) -> Access:
    """Return who reaches a port from outside.

    `links` are the interfaces that lead to other machines. `cluster` has the addresses and ranges of nodes and pods,
    which always get in: a rule for them does not make a port restricted.
    """
    links = links or [""]
    denied = {link: denials(filters, port, _STRANGERS[port.version], link) for link in links}
    closed_links = [link for link in links if denied[link]]
    if not closed_links:
        return Access(Reach.OPEN)
    allowed = [f"anywhere on {link}" for link in links if not denied[link]]
    for span in _named_sources(filters, port.version, cluster):
        clients = [address_text(number, port.version) for number in span]
        if any(not denials(filters, port, client, link) for client in clients for link in closed_links):
            allowed.append(_describe(span, port.version))
    commands = [opening_command(denial, port.protocol, port.port) for link in closed_links for denial in denied[link]]
    return Access(Reach.RESTRICTED if allowed else Reach.CLOSED, tuple(allowed), tuple(dict.fromkeys(commands)))


def _named_sources(filters: Iterable[Filter], version: int, cluster: Iterable[str]) -> list[Span]:
    """Return the source ranges that the rules may treat better than a stranger."""
    own = [text for text in cluster if (":" in text) == (version == 6)]
    ignored = [network_span(text) for text in (*_NO_CLIENTS[version], *own)]
    spans = {
        span
        for found in filters
        if found.version == version
        for rule in found.rules()
        for condition in rule.conditions
        if isinstance(condition, InSpans) and condition.field is Field.SOURCE
        if condition.is_negated or rule.action not in DENIALS
        for span in condition.spans
    }
    outside = [span for span in spans if not any(first <= span[0] and span[1] <= last for first, last in ignored)]
    return sorted(outside)[:MAX_SOURCES]


def _describe(span: Span, version: int) -> str:
    first, last = (address_text(number, version) for number in span)
    if first == last:
        return first
    networks = list(ipaddress.summarize_address_range(ipaddress.ip_address(first), ipaddress.ip_address(last)))
    return str(networks[0]) if len(networks) == 1 else f"{first}-{last}"
