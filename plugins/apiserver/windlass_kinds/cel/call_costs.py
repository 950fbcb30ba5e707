"""What Kubernetes estimates a call to cost, and how large it expects the result to be."""

import math
from collections.abc import Callable, Sequence
from typing import Any, NamedTuple

from windlass_kinds.cel.library import Overload
from windlass_kinds.cel.types import Type

UNKNOWN = (1 << 64) - 1
"""The size of a value that has no known limit."""
_PER_CHARACTER = 0.1
_PER_PATTERN_CHARACTER = 0.25
_ADDRESS_BYTES = 16
_LONGEST_FORMAT_PATTERN = 128
_LONGEST_FORMAT_NAME = 64
_LIST_CALL = 11
_AUTHORIZATION_CHECK = 350_000


class Entries(NamedTuple):
    """The largest key and value of a list or map that an expression builds."""

    kind: str
    key_size: int
    value_size: int


class Estimate(NamedTuple):
    """The highest cost of an expression, and the largest size of its value. `place` is where the schema declares it."""

    cost: int
    size: int | None = None
    entries: Entries | None = None
    place: Type | None = None

    @property
    def max_size(self) -> int:
        """The size, or UNKNOWN."""
        return UNKNOWN if self.size is None else min(self.size, UNKNOWN)


class Operand(NamedTuple):
    """An argument, or the target of a method. `literal` is None unless it is one."""

    estimate: Estimate
    type: Type
    literal: Any
    item_size: int

    @property
    def size(self) -> int:
        """The largest size of the value."""
        return self.estimate.max_size


def estimate_call(overloads: Sequence[Overload], operands: Sequence[Operand]) -> Estimate:
    """Return the highest estimate of the overloads that a call can use, without the cost of its operands."""
    found = [rule(*operands) if rule else Estimate(1) for rule in map(_rule_for, overloads)]
    size = max((estimate.size for estimate in found if estimate.size is not None), default=None)
    return Estimate(
        max(estimate.cost for estimate in found),
        size,
        next((estimate.entries for estimate in found if estimate.entries), None),
    )


def _rule_for(overload: Overload) -> Callable[..., Estimate] | None:
    receiver = "." if overload.is_method else ""
    names = ", ".join(parameter.name for parameter in overload.parameters)
    return _RULES.get(f"{receiver}{overload.name}({names})") or _RULES.get(receiver + overload.name)


def merged_entries(first: Estimate, second: Estimate) -> Entries | None:
    """Return the largest entries of two collections."""
    if first.entries is None or second.entries is None:
        return None
    (kind, key, value) = first.entries
    (_, other_key, other_value) = second.entries
    return Entries(kind, max(key, other_key), max(value, other_value))


def _scan(size: int, times: int = 1) -> int:
    return math.ceil(size * (times * _PER_CHARACTER))


def _copy(text: Operand, *_others: Operand) -> Estimate:
    return Estimate(_scan(text.size), text.size)


def _parsing(text: Operand, *_others: Operand) -> Estimate:
    return Estimate(_scan(text.size))


def _concatenation(first: Operand, second: Operand) -> Estimate:
    return Estimate(_scan(first.size + second.size), first.size + second.size)


def _comparison(first: Operand, second: Operand) -> Estimate:
    return Estimate(_scan(min(first.size, second.size)))


def _equality(first: Operand, second: Operand) -> Estimate:
    match first.type.name if first.type == second.type else "":
        case "net.IP" | "net.CIDR" | "kubernetes.Quantity" | "kubernetes.Semver":
            return Estimate(1)
        case "kubernetes.NamedFormat":
            return Estimate(_scan(_LONGEST_FORMAT_NAME))
        case "kubernetes.URL":
            return Estimate(_scan(1 if second.estimate.size is None else second.size))
    return _comparison(first, second)


def _search(text: Operand, pattern: Operand, *_limit: Operand) -> Estimate:
    return Estimate(_scan(text.size + 1) * math.ceil(pattern.size * _PER_PATTERN_CHARACTER), text.size)


def _traversal(items: Operand, *_others: Operand) -> Estimate:
    if not items.type.parameters:
        return Estimate(_scan(items.size))
    has_text = items.type.parameters[0].name in ("string", "bytes")
    return Estimate(items.size * (1 + (_scan(items.item_size) if has_text else 0)))


def _replacement(text: Operand, old: Operand, new: Operand, *_limit: Operand) -> Estimate:
    shortest = len(old.literal or "")
    if shortest == 0:
        size = (text.size + 1) * new.size + text.size
    else:
        size = text.size if new.size <= shortest else math.ceil(text.size / shortest) * new.size
    return Estimate(_scan(text.size, 2), size)


def _split(text: Operand, _separator: Operand, limit: Operand | None = None) -> Estimate:
    size = text.size if limit is None or limit.literal is None else limit.literal % (UNKNOWN + 1)
    return Estimate(_scan(text.size, 2), size)


def _join(items: Operand, separator: Operand | None = None) -> Estimate:
    size = items.size * items.item_size if items.type.parameters else 0
    size += 0 if separator is None else separator.size * max(0, items.size - 1)
    return Estimate(_scan(size), size)


def _new_list(size: int, cost_per_item: float = 1) -> Estimate:
    return Estimate(math.ceil(size * cost_per_item) + _LIST_CALL, size)


def _count(operand: Operand, unknown: int) -> int:
    return max(0, operand.literal) if type(operand.literal) is int else unknown


def _slice(items: Operand, start: Operand, end: Operand) -> Estimate:
    return _new_list((_count(end, items.size) - _count(start, 0)) % (UNKNOWN + 1))


def _flatten(items: Operand, depth: Operand | None = None) -> Estimate:
    return _new_list(items.size, 1 if depth is None else _count(depth, UNKNOWN))


def estimate_sorting(size: int, key: Type) -> Estimate:
    """Return the estimate for comparing all pairs of keys. Kubernetes takes their number for the result's size."""
    may_be_text = key.is_dynamic or key.name in ("string", "bytes")
    return _new_list(size * size, 2 + _PER_CHARACTER if may_be_text else 2)


def _sort(items: Operand) -> Estimate:
    return estimate_sorting(items.size, items.type.parameters[0] if items.type.parameters else items.type)


_CONTAINS_IP = _scan(2 * _ADDRESS_BYTES)
_CONTAINS_CIDR = _CONTAINS_IP + _scan(_ADDRESS_BYTES) + 1
_RULES: dict[str, Callable[..., Estimate]] = {
    **{f"_{sign}_({kind}, {kind})": _comparison for sign in ("<", "<=", ">", ">=") for kind in ("string", "bytes")},
    **dict.fromkeys((".isSorted", ".sum", ".min", ".max", ".indexOf", ".lastIndexOf"), _traversal),
    **dict.fromkeys(("url", "string(bytes)", ".lowerAscii", ".upperAscii", ".substring", ".trim"), _copy),
    **dict.fromkeys(("ip", "cidr", "quantity", "semver", "isIP", "isCIDR", "isQuantity", "isSemver"), _parsing),
    **dict.fromkeys((".find", ".findAll"), _search),
    **dict.fromkeys((".startsWith", ".endsWith"), lambda _text, part: Estimate(_scan(part.size))),
    **dict.fromkeys(("sets.contains", "sets.intersects"), lambda first, second: Estimate(1 + first.size * second.size)),
    "sets.equivalent": lambda first, second: Estimate(1 + 2 * first.size * second.size),
    "ip.isCanonical": lambda text: Estimate(_scan(text.size, 2)),
    "_==_": _equality,
    "_!=_": _comparison,
    "_+_(string, string)": _concatenation,
    "_+_(bytes, bytes)": _concatenation,
    "_+_(list, list)": lambda first, second: Estimate(
        1, first.size + second.size, merged_entries(first.estimate, second.estimate)
    ),
    "@in(T, list)": lambda _item, items: Estimate(items.size),
    "bytes(string)": lambda text: Estimate(_scan(text.size), 4 * text.size),
    "strings.quote": lambda text: Estimate(_scan(text.size), 2 * text.size + 2),
    ".contains": lambda text, part: Estimate(_scan(text.size) * _scan(part.size)),
    ".matches": lambda text, pattern: Estimate(_search(text, pattern).cost),
    ".format": lambda text, _values: Estimate(_scan(text.size)),
    ".replace": _replacement,
    ".split": _split,
    ".join": _join,
    ".slice": _slice,
    ".flatten": _flatten,
    ".sort": _sort,
    ".distinct": lambda items: _new_list(items.size * items.size, 2),
    ".reverse": lambda items: _new_list(items.size),
    "lists.range": lambda count: _new_list(_count(count, UNKNOWN)),
    ".validate": lambda _format, text: Estimate(
        math.ceil(_scan(text.size) * _LONGEST_FORMAT_PATTERN * _PER_PATTERN_CHARACTER)
    ),
    ".containsIP": lambda *_operands: Estimate(_CONTAINS_IP),
    ".containsIP(net.CIDR, string)": lambda _cidr, text: Estimate(_CONTAINS_IP + _scan(text.size)),
    ".containsCIDR": lambda *_operands: Estimate(_CONTAINS_CIDR),
    ".containsCIDR(net.CIDR, string)": lambda _cidr, text: Estimate(_CONTAINS_CIDR + _scan(text.size)),
    ".check": lambda *_operands: Estimate(_AUTHORIZATION_CHECK),
}
"""By the name of a function, or by its name and parameters. Methods start with a dot. Any other call costs 1."""
