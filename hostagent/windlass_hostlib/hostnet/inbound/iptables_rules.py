"""Reads the INPUT chain from the output of `iptables -S`. Pure."""

import shlex
from collections.abc import Iterator, Sequence
from contextlib import suppress
from functools import partial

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
from windlass_hostlib.hostnet.iptables import PREFIX, FilterTable, parse_table

ENTRY = "INPUT"
_ACTIONS = {"ACCEPT": Action.ACCEPT, "DROP": Action.DROP, "REJECT": Action.REJECT, "RETURN": Action.RETURN}
_ADDRESSES = {
    **dict.fromkeys(("-s", "--src-range", "--ctorigsrc"), Field.SOURCE),
    **dict.fromkeys(("-d", "--dst-range", "--ctorigdst"), Field.DESTINATION),
}
_PORTS = {
    **dict.fromkeys(("--sport", "--sports", "--ctorigsrcport"), Field.SOURCE_PORT),
    **dict.fromkeys(("--dport", "--dports", "--ports", "--ctorigdstport"), Field.PORT),
}
_FIRST_PACKET = {
    "--ctstate": "NEW",
    "--state": "NEW",
    "--ctdir": "ORIGINAL",
    "--dst-type": "LOCAL",
    "--src-type": "UNICAST",
    "--pkt-type": "unicast",
    "--pol": "none",
}
"""Options that list values, and the value of a new connection."""
_TRUE = frozenset({"--syn", "--set", "--limit", "--hashlimit", "--hashlimit-upto", "--connlimit-upto"})
_FALSE = frozenset({"-f", "--update", "--rcheck", "--hashlimit-above", "--connlimit-above"})
_LISTS = frozenset({"--match-set", "--mac-source", "--source-country", "--src-cc"})
_SETTINGS = (
    *("-m", "--comment", "--dir", "--limit-", "--hashlimit-", "--connlimit-"),
    *("--name", "--mask", "--rsource", "--rdest", "--rttl", "--reap", "--seconds", "--hitcount"),
)
"""The beginnings of options that are no condition by themselves."""


def read_iptables(listing: str, tool: str, table: str, version: int) -> Filter:
    """Return the filter of a table. Windlass's own chains are left out: they open ports for other purposes."""
    parsed = parse_table(listing)
    policy = _ACTIONS[parsed.policies.get(ENTRY, "ACCEPT")]
    return Filter(version, tool, table, ENTRY, policy, collect_chains(ENTRY, partial(_read_chain, parsed)))


def _read_chain(table: FilterTable, name: str) -> Iterator[ReadRule]:
    for text in table.chains.get(name, ()):
        with suppress(InapplicableError, ValueError):
            yield _read_rule(table, text)


def _read_rule(table: FilterTable, text: str) -> ReadRule:
    conditions: list[Condition] = []
    is_for_unlisted = False
    for option, values, is_negated in _options(shlex.split(text)):
        if option in {"-j", "-g"}:
            return ReadRule(_with_target(table, tuple(conditions), option, values[0]), is_for_unlisted)
        if option in _LISTS:
            require(is_negated)
            is_for_unlisted = True
        elif (condition := _condition(option, values, is_negated=is_negated)) is not None:
            conditions.append(condition)
        else:
            require(_is_true_of_first_packet(option, values) != is_negated)
    raise InapplicableError


def _options(words: Sequence[str]) -> list[tuple[str, list[str], bool]]:
    """Return each option, its values, and whether it is negated."""
    options: list[tuple[str, list[str], bool]] = []
    is_negated = False
    for word in words:
        is_free_text = bool(options) and options[-1][0] in {"--comment", "-j", "-g", "-i"} and not options[-1][1]
        if word == "!" and not is_free_text:
            is_negated = True
        elif word.startswith("-") and not is_free_text:
            options.append((word, [], is_negated))
            is_negated = False
        else:
            require(bool(options))
            options[-1][1].append(word)
    return options


def _with_target(table: FilterTable, conditions: tuple[Condition, ...], option: str, target: str) -> Rule:
    if target in _ACTIONS:
        return Rule(conditions, _ACTIONS[target])
    if target == "TARPIT":
        return Rule(conditions, Action.DROP)
    require(target in table.chains and not target.startswith(PREFIX))
    return Rule(conditions, Action.JUMP if option == "-j" else Action.GOTO, target)


def _condition(option: str, values: Sequence[str], *, is_negated: bool) -> Condition | None:
    if option in _ADDRESSES:
        return InSpans(_ADDRESSES[option], (_address_span(values[0]),), is_negated)
    if option in _PORTS:
        return InSpans(_PORTS[option], merged(map(_port_span, values[0].split(","))), is_negated)
    if option in {"-p", "--ctproto"}:
        return InSpans(Field.PROTOCOL, protocol_spans(values), is_negated)
    if option == "-i":
        name = values[0]
        return OnLinks((f"{name[:-1]}*" if name.endswith("+") else name,), is_negated)
    return None


def _is_true_of_first_packet(option: str, values: Sequence[str]) -> bool:
    if option in _FIRST_PACKET:
        return _FIRST_PACKET[option] in values[0].split(",")
    if option == "--tcp-flags":
        examined, expected = values
        return expected == ("SYN" if {"SYN", "ALL"} & set(examined.split(",")) else "NONE")
    if option in _FALSE:
        return False
    require(option in _TRUE or option.startswith(_SETTINGS))
    return True


def _address_span(text: str) -> Span:
    first, _, last = text.partition("-")
    return network_span(first)[0], network_span(last or first)[1]


def _port_span(text: str) -> Span:
    first, _, last = text.partition(":")
    return int(first), int(last or first)
