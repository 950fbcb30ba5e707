"""CEL's values. JSON values and `bytes` stand for themselves. Any other class names its CEL type in `cel_type`."""

from collections.abc import Hashable, Iterable
from dataclasses import dataclass, field
from typing import Any, ClassVar, cast

from windlass_kinds.cel.errors import EvaluationError, no_overload

MIN_INT = -(1 << 63)
MAX_INT = (1 << 63) - 1
MAX_UINT = (1 << 64) - 1
SECOND = 10**9
# the years 1 to 9999
_FIRST_SECOND = -62135596800
_LAST_SECOND = 253402300799


class Uint(int):
    """An unsigned integer."""

    __slots__ = ()
    cel_type = "uint"


def to_int(value: int) -> int:
    """Return the value if it fits in 64 bits. Raises EvaluationError otherwise."""
    if MIN_INT <= value <= MAX_INT:
        return value
    raise EvaluationError("integer overflow")


def to_uint(value: int) -> Uint:
    """Return the value as an unsigned integer of 64 bits. Raises EvaluationError if it does not fit."""
    if 0 <= value <= MAX_UINT:
        return Uint(value)
    raise EvaluationError("unsigned integer overflow")


@dataclass(frozen=True, slots=True, order=True)
class Duration:
    """A length of time. Python's `timedelta` has no nanoseconds."""

    cel_type: ClassVar[str] = "duration"
    nanoseconds: int

    def __post_init__(self) -> None:
        to_int(self.nanoseconds)


@dataclass(frozen=True, slots=True, order=True)
class Timestamp:
    """A point in time since 1970. The offset from UTC only affects how it is printed."""

    cel_type: ClassVar[str] = "timestamp"
    nanoseconds: int
    offset_seconds: int = field(default=0, compare=False)

    def __post_init__(self) -> None:
        if not _FIRST_SECOND <= self.nanoseconds // SECOND <= _LAST_SECOND:
            raise EvaluationError("timestamp overflow")


@dataclass(frozen=True, slots=True)
class TypeName:
    """The result of `type(x)`."""

    cel_type: ClassVar[str] = "type"
    name: str


@dataclass(frozen=True, slots=True)
class Optional:
    """An optional value."""

    cel_type: ClassVar[str] = "optional_type"
    value: Any
    is_present: bool = True


NONE = Optional(None, is_present=False)


class KeyedList(list[Any]):
    """A list of type `map` with these keys, or of type `set` if it has none.

    The order of its items is insignificant.
    """

    def __init__(self, items: Iterable[Any], keys: tuple[str, ...]) -> None:
        super().__init__(items)
        self.keys = keys

    def by_key(self, items: Iterable[Any]) -> dict[Hashable, Any]:
        """Index items by what identifies them in this list."""
        if self.keys:
            return {_frozen([item.get(key) for key in self.keys]): item for item in items}
        return {_frozen(item): item for item in items}


class MapOfMaps(dict[str, Any]):
    """A map in which any other key has an empty map as its value."""

    cel_type = "map"


def _frozen(value: Any) -> Hashable:
    if isinstance(value, dict):
        return frozenset((key, _frozen(item)) for key, item in value.items())
    if isinstance(value, list):
        return tuple(map(_frozen, value))
    if type(value) in NUMBERS:
        # The hashes of numbers are predictable: all lists of -1 and -2 that have the same length would collide.
        return (float, str(value if value % 1 else int(value)))
    return cast("Hashable", value)


_BUILT_IN = {
    bool: "bool",
    int: "int",
    float: "double",
    str: "string",
    bytes: "bytes",
    list: "list",
    dict: "map",
    KeyedList: "list",
    type(None): "null",
}
_FULL_NAMES = {"null": "null_type", "duration": "google.protobuf.Duration", "timestamp": "google.protobuf.Timestamp"}
TYPE_NAMES = {
    _FULL_NAMES.get(name, name): name
    for name in (*_BUILT_IN.values(), *_FULL_NAMES, "uint", "type", "optional_type", "net.IP", "net.CIDR")
}
"""The static type for each identifier that denotes a type."""


def static_name(kind: type) -> str:
    """Return the name of the static type of a class's values."""
    return _BUILT_IN.get(kind) or getattr(kind, "cel_type", "dyn")


def type_name(value: Any) -> str:
    """Return the name that `type` gives the type of a value."""
    name = static_name(type(value))
    return _FULL_NAMES.get(name, name)


NUMBERS = frozenset({int, Uint, float})


def equal(first: Any, second: Any) -> bool:
    """Compare any two values. Values of different types are unequal, except for numbers."""
    kind = type(first)
    other_kind = type(second)
    if kind is str:
        return bool(first == second)
    if isinstance(first, list | dict):
        return _equal_collections(first, second)
    if kind is not other_kind:
        if kind not in NUMBERS or other_kind not in NUMBERS:
            return False
        return float(first) == float(second) if float in (kind, other_kind) else bool(first == second)
    if kind is Optional:
        return first.is_present is second.is_present and equal(first.value, second.value)
    return bool(first == second)


def _equal_collections(first: Any, second: Any) -> bool:
    kind: Any = list if isinstance(first, list) else dict
    if not isinstance(second, kind) or len(first) != len(second):
        return False
    if type(first) is KeyedList:
        second = first.by_key(second)
        first = first.by_key(first)
        return len(first) == len(second) and all(
            key in second and equal(item, second[key]) for key, item in first.items()
        )
    if isinstance(first, list):
        return all(map(equal, first, second, strict=False))
    return all(has_key(second, key) and equal(item, second[key]) for key, item in first.items())


def has_key(entries: dict[Any, Any], key: Any) -> bool:
    """Return whether a map has a key."""
    if type(key) is str:
        return key in entries
    if isinstance(key, list | dict) or key not in entries:
        return False
    # Python takes True for 1. The keys of a map have one type, so any of them shows which of the two was found.
    return (type(key) is bool) is (type(next(iter(entries))) is bool)


def lookup(container: Any, key: Any) -> Optional:
    """Return an item of a list, a value of a map, or that of an optional list or map."""
    if isinstance(container, dict):
        if has_key(container, key):
            return Optional(container[key])
        return Optional({}) if type(container) is MapOfMaps else NONE
    if isinstance(container, list):
        if type(key) not in NUMBERS or key % 1:
            raise EvaluationError(f"unsupported index value in list: {type_name(key)}")
        return Optional(container[int(key)]) if 0 <= key < len(container) else NONE
    if type(container) is Optional:
        return lookup(container.value, key) if container.is_present else NONE
    return NONE


def truth(value: Any) -> bool:
    """Return a bool. Raises EvaluationError for any other value."""
    if value is True or value is False:
        return value
    raise no_overload()
