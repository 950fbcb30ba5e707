"""What the readers of iptables and nftables share. Pure."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass

from windlass_hostlib.hostnet.inbound.model import DENIALS, Action, InSpans, Rule


class InapplicableError(Exception):
    """A rule never matches a new connection, or has a condition that cannot be read."""


@dataclass(frozen=True, slots=True)
class ReadRule:
    """A rule as it was read. With `is_for_unlisted`, it spares the clients on a list that cannot be read."""

    rule: Rule
    is_for_unlisted: bool = False


def require(is_met: bool) -> None:  # noqa: FBT001 - like an assertion
    """Raise InapplicableError unless a condition is met."""
    if not is_met:
        raise InapplicableError


def collect_chains(entry: str, read_chain: Callable[[str], Iterable[ReadRule]]) -> dict[str, Sequence[Rule]]:
    """Return the entry and the chains that its rules lead to. The kernel permits no loops."""
    chains: dict[str, Sequence[Rule]] = {}

    def visit(name: str) -> None:
        rules = []
        for read in read_chain(name):
            rule = read.rule
            if any(isinstance(one, InSpans) and not (one.spans or one.is_negated) for one in rule.conditions):
                continue
            if rule.target and rule.target not in chains:
                visit(rule.target)
            if not read.is_for_unlisted or _only_denies(rule, chains):
                rules.append(rule)
        chains[name] = tuple(rules)

    visit(entry)
    return chains


def _only_denies(rule: Rule, chains: Mapping[str, Sequence[Rule]]) -> bool:
    if rule.action is Action.JUMP:
        return all(inner.action is Action.RETURN or _only_denies(inner, chains) for inner in chains[rule.target])
    return rule.action in DENIALS
