"""Reads an input chain from the output of `nft --json`. Pure, except for the caller's lookup of sets."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import Any

from windlass_hostlib.hostnet.inbound.model import (
    Action,
    Condition,
    Field,
    Filter,
    InSpans,
    OnLinks,
    Rule,
    Span,
    merged,
    network_span,
    protocol_spans,
)
from windlass_hostlib.hostnet.inbound.translation import InapplicableError, ReadRule, collect_chains, require

Json = Any
Alternatives = list[tuple[Condition, ...]]
"""A statement matches a connection that meets all conditions of one of these."""

_FIELDS = {
    **dict.fromkeys(("meta l4proto", "ip protocol", "ip6 nexthdr", "ct protocol"), Field.PROTOCOL),
    **dict.fromkeys(("ip saddr", "ip6 saddr", "ct ip saddr", "ct ip6 saddr"), Field.SOURCE),
    **dict.fromkeys(("ip daddr", "ip6 daddr", "ct ip daddr", "ct ip6 daddr"), Field.DESTINATION),
    **dict.fromkeys(("tcp sport", "udp sport", "sctp sport", "th sport", "ct proto-src"), Field.SOURCE_PORT),
    **dict.fromkeys(("tcp dport", "udp dport", "sctp dport", "th dport", "ct proto-dst"), Field.PORT),
}
_LINKS = ("meta iif", "meta iifname")
_FIRST_PACKET = {
    "ct state": {"new"},
    "ct status": set(),
    "ct direction": {"original"},
    "meta pkttype": {"host", "unicast"},
    "fib daddr type": {"local"},
    "fib daddr iif type": {"local"},
    "fib saddr type": {"unicast"},
}
_LIMITS = ("limit", "ct count", "quota")
_WITHOUT_EFFECT = ("counter", "log", "mangle", "ct helper", "ct timeout", "continue")
_CHANGING_SETS = {"dynamic", "timeout"}
"""The flags of sets whose elements change without a transaction, so that a copy would be outdated."""
MAX_PORT = 65535
MAX_ALTERNATIVES = 256


class _UnreadableListError(InapplicableError):
    """A condition looks a client up in a list that cannot be read."""


def read_nftables(
    listing: Sequence[Json], entry: Json, version: int, elements_of: Callable[[str, str], Sequence[Json]]
) -> Filter:
    """Return the filter of the base chain `entry` in a table's listing.

    `elements_of` gets `set` or `map` and a name. It is called only for those that a rule needs, as others may be large.
    """
    reader = _Reader(listing, version, elements_of)
    table = f"{entry['family']} {entry['table']}"
    policy = Action(entry.get("policy", "accept"))
    return Filter(version, "nft", table, entry["name"], policy, collect_chains(entry["name"], reader.read_chain))


class _Reader:
    def __init__(
        self, listing: Sequence[Json], version: int, elements_of: Callable[[str, str], Sequence[Json]]
    ) -> None:
        self._version = version
        self._elements_of = elements_of
        self._rules: dict[str, list[Json]] = {}
        self._named: dict[tuple[str, str], Json] = {}
        for item in listing:
            for kind, body in item.items():
                if kind == "rule":
                    self._rules.setdefault(body["chain"], []).append(body["expr"])
                elif kind in {"set", "map", "limit"}:
                    self._named[kind, body["name"]] = body

    def read_chain(self, name: str) -> Iterator[ReadRule]:
        for statements in self._rules.get(name, ()):
            # nft has many more forms of expressions than those that are read here.
            with suppress(InapplicableError, ValueError, TypeError, LookupError, AttributeError):
                yield from list(self._read_rule(statements))

    def _read_rule(self, statements: Sequence[Json]) -> Iterator[ReadRule]:
        alternatives: Alternatives = [()]
        is_for_unlisted = False
        for statement in statements:
            [(kind, body)] = statement.items()
            if kind == "match":
                try:
                    alternatives = _both(alternatives, self._match(body["left"], body["op"], body["right"]))
                except _UnreadableListError:
                    require(body["op"] == "!=")
                    is_for_unlisted = True
            elif kind == "vmap":
                for key, verdict in self._members(body["data"], "map"):
                    with suppress(InapplicableError):
                        chosen = _both(alternatives, self._match(body["key"], "==", {"set": [key]}))
                        yield from _rules(chosen, verdict, is_for_unlisted=is_for_unlisted)
            elif kind in set(Action):
                yield from _rules(alternatives, statement, is_for_unlisted=is_for_unlisted)
            else:
                self._check_passes(statement)

    def _check_passes(self, statement: Json) -> None:
        """Raise InapplicableError unless a client within all limits gets past a statement."""
        [(kind, body)] = statement.items()
        if kind in _LIMITS:
            limit = self._named[kind, body] if isinstance(body, str) else body
            require(not limit.get("inv"))
        elif kind in {"set", "meter"}:
            inner = body.get("stmt", [])
            for each in inner if isinstance(inner, list) else [inner]:
                self._check_passes(each)
        else:
            require(kind in _WITHOUT_EFFECT)

    def _match(self, left: Json, operator: str, right: Json) -> Alternatives:
        if "concat" in left:
            return self._match_parts(left["concat"], operator, right)
        if "&" in left or _name_of(left) == "tcp flags":
            require(_is_true_of_syn(left, operator, right))
            return [(InSpans(Field.PROTOCOL, protocol_spans(["tcp"])),)]
        name = _name_of(left)
        implied = self._implied_by(name)
        if name == "ether saddr":
            raise _UnreadableListError
        members = self._members(right, "set")
        is_negated = operator in {"!=", "!"}
        if name in _FIELDS:
            return [(*implied, InSpans(_FIELDS[name], _spans(_FIELDS[name], operator, members), is_negated))]
        require(operator in {"==", "!=", "in", "!"})
        if name in _LINKS:
            return [(OnLinks(tuple(sorted(map(str, members))), is_negated),)]
        own = {f"ipv{self._version}", "ip" if self._version == 4 else "ip6"}
        values = own if name in {"meta nfproto", "meta protocol"} else _FIRST_PACKET[name]
        require(bool(values & {flag for member in members for flag in _flags(member)}) != is_negated)
        return [()]

    def _match_parts(self, parts: Sequence[Json], operator: str, right: Json) -> Alternatives:
        """Read a match of a concatenation, such as `ip saddr . tcp dport`."""
        for part in parts:
            self._implied_by(_name_of(part))
        members = self._members(right, "set")
        found: Alternatives = []
        for member in members:
            alternatives: Alternatives = [()]
            with suppress(InapplicableError):
                for part, value in zip(parts, member["concat"], strict=True):
                    alternatives = _both(alternatives, self._match(part, "==", value))
                found += alternatives
        return _negation(found) if operator == "!=" else found

    def _implied_by(self, name: str) -> tuple[Condition, ...]:
        """Return the condition that a header exists. Raises InapplicableError for the other IP version's header."""
        header = name.removeprefix("ct ").split()[0]
        require(header != ("ip6" if self._version == 4 else "ip"))
        spans = protocol_spans([header])
        return (InSpans(Field.PROTOCOL, spans),) if spans else ()

    def _members(self, value: Json, kind: str) -> list[Json]:
        """Return the values of a literal, or of an anonymous or named set or map."""
        if isinstance(value, str) and value.startswith("@"):
            if _CHANGING_SETS & _flags(self._named[kind, value[1:]].get("flags", [])):
                raise _UnreadableListError
            members = list(self._elements_of(kind, value[1:]))
        elif isinstance(value, Mapping) and "set" in value:
            members = value["set"] if isinstance(value["set"], list) else [value["set"]]
        else:
            members = [value]
        return [member["elem"]["val"] if _is_annotated(member) else member for member in members]


def _is_annotated(member: Json) -> bool:
    return isinstance(member, Mapping) and "elem" in member


def _both(earlier: Alternatives, later: Alternatives) -> Alternatives:
    return [tuple(dict.fromkeys((*first, *second))) for first in earlier for second in later]


def _negation(alternatives: Alternatives) -> Alternatives:
    """Return what matches where none of the alternatives does. That grows exponentially, so it has a limit."""
    found: Alternatives = [()]
    for conditions in alternatives:
        found = _both(found, [(replace(one, is_negated=not one.is_negated),) for one in conditions])
        if len(found) > MAX_ALTERNATIVES:
            raise _UnreadableListError
    return found


def _rules(alternatives: Alternatives, verdict: Json, *, is_for_unlisted: bool) -> list[ReadRule]:
    [(kind, body)] = verdict.items()
    require(kind in set(Action))
    target = body["target"] if kind in {Action.JUMP, Action.GOTO} else ""
    return [ReadRule(Rule(conditions, Action(kind), target), is_for_unlisted) for conditions in alternatives]


def _name_of(expression: Json) -> str:
    """Return an expression roughly as nft spells it."""
    [(kind, body)] = expression.items()
    if kind == "payload":
        return f"{body['protocol']} {body['field']}"
    if kind == "fib":
        return " ".join(["fib", *sorted(_flags(body["flags"])), body["result"]])
    require(body.get("dir") != "reply")
    return f"{kind} {body['key']}"


def _flags(value: Json) -> set[str]:
    """Return the names in a name, a list of them, or their bitwise or."""
    if isinstance(value, Mapping):
        return _flags(value["|"])
    if isinstance(value, list):
        return {flag for part in value for flag in _flags(part)}
    return {value} if value else set()


def _is_true_of_syn(left: Json, operator: str, right: Json) -> bool:
    expression, mask = left.get("&", (left, "syn"))
    require(_name_of(expression) == "tcp flags")
    flags = _flags(mask) & {"syn"}
    if operator in {"in", "!"}:
        return bool(flags & _flags(right)) == (operator == "in")
    require(operator in {"==", "!="})
    choices = right["set"] if isinstance(right, Mapping) and "set" in right else [right]
    return (flags in map(_flags, choices)) == (operator == "==")


def _spans(field: Field, operator: str, members: Sequence[Json]) -> tuple[Span, ...]:
    if operator in {"==", "!=", "in"}:
        return protocol_spans(members) if field is Field.PROTOCOL else merged(map(_span, members))
    require(field in {Field.PORT, Field.SOURCE_PORT})
    [port] = members
    first, last = {"<": (0, port - 1), "<=": (0, port), ">": (port + 1, MAX_PORT), ">=": (port, MAX_PORT)}[operator]
    return ((first, last),) if first <= last else ()


def _span(member: Json) -> Span:
    if isinstance(member, int):
        return member, member
    if isinstance(member, str):
        return network_span(member)
    if "prefix" in member:
        return network_span(f"{member['prefix']['addr']}/{member['prefix']['len']}")
    first, last = member["range"]
    return _span(first)[0], _span(last)[1]
