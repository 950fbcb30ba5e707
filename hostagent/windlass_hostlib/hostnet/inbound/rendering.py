"""Renders a filter as nft chains that compare the address and port which the client dialled. Pure."""

import re
from collections.abc import Callable, Iterator, Mapping, Sequence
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

REFUSE = "refuse"
_ADDRESSES = {Field.SOURCE: "{ip} saddr", Field.DESTINATION: "ct original {ip} daddr"}
_PORTS = {Field.SOURCE_PORT: "ct original proto-src", Field.PORT: "ct original proto-dst"}
_LINK_NAME = re.compile(r'[^"\\*\s]{1,15}\*?')


def copy_filter(found: Filter, prefix: str) -> dict[str, list[str]]:
    """Return a filter's chains, under names that are valid in nft and that still resemble the original ones.

    Their entry is `PREFIX-check`. The caller supplies the chain `REFUSE`.
    """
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
    verdict = f"goto {REFUSE}" if rule.action is Action.REJECT else rule.action.value
    if rule.target:
        verdict += f" {names[rule.target]}"
    numeric = [condition for condition in rule.conditions if isinstance(condition, InSpans)]
    choices = [_protocol_matches(numeric), *(render_condition(condition, version) for condition in rule.conditions)]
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


def render_condition(condition: Condition, version: int) -> list[str]:
    """Return the matches of which a connection has to meet one."""
    if isinstance(condition, OnLinks):
        expression = "iifname"
        values = [f'"{name}"' for name in condition.names if _LINK_NAME.fullmatch(name)]
    elif condition.field in _ADDRESSES:
        expression = _ADDRESSES[condition.field].format(ip="ip" if version == 4 else "ip6")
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
