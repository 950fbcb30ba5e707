"""Reduces the host's firewall to the ranges of ports that it closes to all other machines. Pure.

The rules' bounds divide the ports and the addresses into ranges that are treated alike, so one try decides for each.
"""

import ipaddress
import re
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from itertools import islice, pairwise, product

from windlass_hostlib.hostnet.inbound.access import PublishedPort, Reach, access_to
from windlass_hostlib.hostnet.inbound.model import (
    PROTOCOL_NUMBERS,
    Field,
    Filter,
    InSpans,
    Span,
    address_text,
    merged,
    network_span,
)
from windlass_hostlib.hostnet.inbound.outside import Outside
from windlass_kinds.rules.firewalls import PORT, ClosedRanges, Firewall

MAX_TRIES = 4000
"""For each IP version. It limits the time and the record's size. What has not been tried is not called closed."""
_PORTS = (1, 65535)
_UNICAST = {4: (0, network_span("224.0.0.0")[0] - 1), 6: (0, network_span("fe80::")[0] - 1)}
"""The addresses below those for multicast and for one link."""


def summarize(filters: Sequence[Filter], outside: Outside, cluster: Sequence[str]) -> Firewall:
    """Return the node's record. `cluster` has the addresses and ranges of nodes and pods."""
    closed: list[ClosedRanges] = []
    for version in (4, 6):
        own = [found for found in filters if found.version == version]
        if own and any(ipaddress.ip_address(address).version == version for address in outside.addresses):
            closed += _closed_ranges(own, outside, _named_in(own, cluster))
    return Firewall(outside.addresses, closed)


def _closed_ranges(filters: Sequence[Filter], outside: Outside, cluster: Sequence[str]) -> Iterator[ClosedRanges]:
    version = filters[0].version
    destinations = _divide(_UNICAST[version], _spans(filters, Field.DESTINATION))
    own = [network_span(address)[0] for address in outside.addresses]
    destinations.sort(key=lambda span: not any(span[0] <= number <= span[1] for number in own))
    tries = product(destinations, PROTOCOL_NUMBERS, _divide(_PORTS, _spans(filters, Field.PORT)))
    ports: dict[tuple[Span, str, tuple[str, ...]], list[Span]] = defaultdict(list)
    for destination, protocol, span in islice(tries, MAX_TRIES):
        port = PublishedPort(version, protocol, span[0], address_text(destination[0], version))
        access = access_to(filters, port, outside.links, cluster)
        if access.reach is Reach.CLOSED:
            commands = tuple(re.sub(rf"(?<=[ =]){port.port}(?=[ /])", PORT, command) for command in access.commands)
            ports[destination, protocol, commands].append(span)
    alike: dict[tuple[str, tuple[Span, ...], tuple[str, ...]], list[Span]] = defaultdict(list)
    for (destination, protocol, commands), spans in ports.items():
        alike[protocol, merged(spans), commands].append(destination)
    for (protocol, closed, commands), spans in alike.items():
        addresses = [(address_text(first, version), address_text(last, version)) for first, last in merged(spans)]
        yield ClosedRanges(addresses, protocol, closed, commands)


def _named_in(filters: Sequence[Filter], cluster: Sequence[str]) -> list[str]:
    """Leave out the nodes that no rule names. Each try would otherwise cost as much as the cluster is large."""
    sources = set(_spans(filters, Field.SOURCE))
    return [text for text in cluster if "/" in text or network_span(text) in sources]


def _spans(filters: Iterable[Filter], field: Field) -> Iterator[Span]:
    for found in filters:
        for rule in found.rules():
            for condition in rule.conditions:
                if isinstance(condition, InSpans) and condition.field is field:
                    yield from condition.spans


def _divide(whole: Span, spans: Iterable[Span]) -> list[Span]:
    """Return the parts of `whole` that no span starts or ends in."""
    start, end = whole
    bounds = {bound for first, last in spans for bound in (first, last + 1) if start < bound <= end}
    return [(first, following - 1) for first, following in pairwise(sorted({start, *bounds, end + 1}))]
