"""A firewall's input rules, reduced to what decides about a new connection. Pure."""

import enum
import ipaddress
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass

PROTOCOL_NUMBERS = {"tcp": 6, "udp": 17, "sctp": 132}
"""The protocols that can be published."""

Span = tuple[int, int]
"""The first and the last number of a range of protocols, ports or addresses."""


class Field(enum.Enum):
    """A number that describes a connection."""

    PROTOCOL = enum.auto()
    SOURCE = enum.auto()
    DESTINATION = enum.auto()
    SOURCE_PORT = enum.auto()
    PORT = enum.auto()


class Action(enum.StrEnum):
    """What a rule does, in the words of nft."""

    ACCEPT = "accept"
    DROP = "drop"
    REJECT = "reject"
    RETURN = "return"
    JUMP = "jump"
    GOTO = "goto"


DENIALS = (Action.DROP, Action.REJECT)


@dataclass(frozen=True, slots=True)
class Connection:
    """A new connection. `link` is the interface on which it arrives."""

    numbers: Mapping[Field, int]
    link: str


@dataclass(frozen=True, slots=True)
class InSpans:
    """The condition that a field is in one of some ranges."""

    field: Field
    spans: tuple[Span, ...]
    is_negated: bool = False

    def holds_for(self, connection: Connection) -> bool:
        """Return whether a connection meets the condition."""
        number = connection.numbers[self.field]
        return any(first <= number <= last for first, last in self.spans) != self.is_negated


@dataclass(frozen=True, slots=True)
class OnLinks:
    """The condition that a connection arrives on one of some interfaces. A name that ends in `*` is a prefix."""

    names: tuple[str, ...]
    is_negated: bool = False

    def holds_for(self, connection: Connection) -> bool:
        """Return whether a connection meets the condition."""
        link = connection.link
        is_named = any(link.startswith(name[:-1]) if name.endswith("*") else link == name for name in self.names)
        return is_named != self.is_negated


Condition = InSpans | OnLinks


@dataclass(frozen=True, slots=True)
class Rule:
    """An action for the connections that meet all conditions. `target` is the chain of a jump or goto."""

    conditions: tuple[Condition, ...]
    action: Action
    target: str = ""


@dataclass(frozen=True, slots=True)
class Filter:
    """One input chain for one IP version, with the chains that it uses. A connection must pass every filter.

    `tool` is `nft`, or the iptables command that lists the rules. `table` is that tool's name of the table. `policy`
    applies if no rule decides.
    """

    version: int
    tool: str
    table: str
    entry: str
    policy: Action
    chains: Mapping[str, Sequence[Rule]]

    def rules(self) -> Iterator[Rule]:
        """Yield the rules of all chains."""
        for rules in self.chains.values():
            yield from rules

    @property
    def can_deny(self) -> bool:
        """Whether the policy or any rule denies."""
        return self.policy in DENIALS or any(rule.action in DENIALS for rule in self.rules())


def merged(spans: Iterable[Span]) -> tuple[Span, ...]:
    """Return the same numbers as sorted ranges that do not touch."""
    found: list[Span] = []
    for first, last in sorted(spans):
        if found and first <= found[-1][1] + 1:
            found[-1] = found[-1][0], max(found[-1][1], last)
        else:
            found.append((first, last))
    return tuple(found)


def network_span(text: str) -> Span:
    """Return the range of an address or a network. Raises ValueError."""
    network = ipaddress.ip_network(text, strict=False)
    return int(network.network_address), int(network.broadcast_address)


def address_text(number: int, version: int) -> str:
    """Return the address with that number."""
    return str(ipaddress.IPv4Address(number) if version == 4 else ipaddress.IPv6Address(number))


def protocol_spans(names: Iterable[str | int]) -> tuple[Span, ...]:
    """Return the ranges of some protocols, given by name or number. Those that cannot be published are left out."""
    texts = set(map(str, names))
    return tuple((number, number) for name, number in PROTOCOL_NUMBERS.items() if texts & {name, str(number)})
