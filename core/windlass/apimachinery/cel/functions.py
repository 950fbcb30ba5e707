"""CEL's standard functions, and the string, list and optional extensions that Kubernetes enables."""

import re
from collections.abc import Callable
from datetime import datetime, timedelta
from decimal import Decimal
from itertools import pairwise
from typing import Any, NamedTuple
from zoneinfo import ZoneInfo

from windlass.apimachinery.cel.budget import BudgetError
from windlass.apimachinery.cel.errors import EvaluationError, no_overload
from windlass.apimachinery.cel.operators import equal, in_range
from windlass.apimachinery.cel.types import (
    BOOL,
    DOUBLE,
    DURATION,
    DYN,
    INT,
    LIST,
    STRING,
    TIMESTAMP,
    Type,
    read_duration,
    read_time,
)
from windlass.apimachinery.cel.values import NONE, Optional, TypeName, type_name
from windlass.apimachinery.structural.patterns import is_match
from windlass.clock import rfc3339

MAX_TEXT = 4 << 20
"""The maximum length of a string that a function returns."""


class Function(NamedTuple):
    """A function's implementation, result type and number of arguments. A member function's target is the first."""

    run: Callable[..., Any]
    type: Type
    min_arguments: int
    max_arguments: int


FUNCTIONS: dict[tuple[str, bool], Function] = {}
"""By name, and whether it is called on a target."""


def function(name: str, result: Type, *, member: bool = False) -> Callable[[Callable[..., Any]], Callable[..., Any]]:
    """Register a function."""

    def register(run: Callable[..., Any]) -> Callable[..., Any]:
        max_arguments = run.__code__.co_argcount
        FUNCTIONS[name, member] = Function(
            run, result._replace(read=None), max_arguments - len(run.__defaults__ or ()), max_arguments
        )
        return run

    return register


def member(name: str, result: Type) -> Callable[[Callable[..., Any]], Callable[..., Any]]:
    """Register a function that is called on a target."""
    return function(name, result, member=True)


def _text(value: Any) -> str:
    if type(value) is not str:
        raise no_overload()
    return value


def _of_text(name: str, result: Type, run: Callable[..., Any]) -> None:
    """Register a member function whose arguments are all strings."""

    def checked(text: Any, *others: Any) -> Any:
        return run(_text(text), *[_text(other) for other in others])

    count = run.__code__.co_argcount
    FUNCTIONS[name, True] = Function(checked, result, count, count)


_of_text("contains", BOOL, lambda text, part: part in text)
_of_text("startsWith", BOOL, lambda text, part: text.startswith(part))
_of_text("endsWith", BOOL, lambda text, part: text.endswith(part))
_of_text("lowerAscii", STRING, lambda text: re.sub("[A-Z]+", lambda found: found[0].lower(), text))
_of_text("upperAscii", STRING, lambda text: re.sub("[a-z]+", lambda found: found[0].upper(), text))
_of_text("trim", STRING, lambda text: text.strip())
_of_text("reverse", STRING, lambda text: text[::-1])


@function("matches", BOOL)
@member("matches", BOOL)
def _matches(text: Any, pattern: Any) -> bool:
    try:
        return is_match(_text(pattern), _text(text))
    except ValueError as error:
        raise EvaluationError(f"error parsing regexp: {error}") from None


@function("size", INT)
@member("size", INT)
def _size(value: Any) -> int:
    if isinstance(value, str | bytes | list | dict):
        return len(value)
    raise no_overload()


@member("charAt", STRING)
def _char_at(text: str, index: int) -> str:
    if not 0 <= index <= len(_text(text)):
        raise EvaluationError(f"index out of range: {index}")
    return text[index : index + 1]


@member("indexOf", INT)
def _index_of(value: Any, part: Any, start: int = 0) -> int:
    if type(value) is str:
        return value.find(_text(part), start)
    return next((index for index, item in enumerate(value) if equal(item, part)), -1)


@member("lastIndexOf", INT)
def _last_index_of(value: Any, part: Any) -> int:
    if type(value) is str:
        return value.rfind(_text(part))
    return next((index for index in reversed(range(len(value))) if equal(value[index], part)), -1)


@member("substring", STRING)
def _substring(text: str, start: int, end: int | None = None) -> str:
    end = len(_text(text)) if end is None else end
    if not 0 <= start <= end <= len(text):
        raise EvaluationError(f"invalid substring range. start: {start}, end: {end}")
    return text[start:end]


@member("replace", STRING)
def _replace(text: str, old: str, new: str, count: int = -1) -> str:
    _check_length(_text(text).count(_text(old)) * len(_text(new)))
    return text.replace(old, new, count)


@member("split", LIST)
def _split(text: Any, separator: Any, count: int = -1) -> list[str]:
    if count == 0:
        return []
    if not _text(separator):
        return list(_text(text))
    return _text(text).split(separator, count - 1 if count > 0 else -1)


@member("join", STRING)
def _join(items: Any, separator: str = "") -> str:
    _check_length(len(items) * len(_text(separator)) + sum(len(_text(item)) for item in items))
    return separator.join(items)


@member("format", STRING)
def _format(text: Any, values: Any) -> str:
    parts, left = re.split(r"%(?:\.(\d+))?([sdfexXob%])", _text(text)), iter(list(values))
    pieces, length = [parts[0]], 0
    for places, verb, rest in zip(parts[1::3], parts[2::3], parts[3::3], strict=True):
        try:
            shown = "%" if verb == "%" else _formatted(next(left), verb, int(places or 6))
        except StopIteration:
            raise EvaluationError("index out of range: too few arguments for format") from None
        pieces += (shown, rest)
        length += len(shown)
        _check_length(length)
    return "".join(pieces)


def _formatted(value: Any, verb: str, places: int) -> str:
    if verb in "fe":
        _check_length(places)
        return f"{float(value):.{places}{verb}}"
    return f"{value:{verb}}" if verb in "xXob" else to_text(value)


def _check_length(length: int) -> None:
    if length > MAX_TEXT:
        raise BudgetError("operation cancelled: actual cost limit exceeded")


@function("string", STRING)
def to_text(value: Any) -> str:
    """Convert a value to a string."""
    if isinstance(value, bool):
        return "true" if value else "false"
    if isinstance(value, datetime):
        return rfc3339(value)
    if isinstance(value, timedelta):
        return f"{_digits(value.total_seconds()):f}s"
    if isinstance(value, bytes):
        return value.decode()
    if isinstance(value, list):
        return f"[{', '.join(to_text(item) for item in value)}]"
    return _double(value) if isinstance(value, float) else str(value)


def _digits(value: float) -> Decimal:
    """Return the shortest decimal that round-trips to the float."""
    return Decimal(repr(value)).normalize()


def _double(value: float) -> str:
    """Return a number as Go's %g writes it."""
    digits = _digits(value)
    if not digits.is_finite():
        return str(value)
    return f"{digits:f}" if -4 <= digits.adjusted() < 6 else f"{value:.{len(digits.as_tuple().digits) - 1}e}"


@function("int", INT)
def _int(value: Any) -> int:
    if isinstance(value, datetime):
        return int(value.timestamp())
    return in_range(int(value))


@function("uint", INT)
def _uint(value: Any) -> int:
    if int(value) < 0:
        raise EvaluationError("unsigned integer overflow")
    return int(value)


function("double", DOUBLE)(lambda value: float(value))  # noqa: PLW0108 - `float` has no `__code__` for the argument count
function("bytes", Type("bytes"))(lambda value: _text(value).encode())
function("dyn", DYN)(lambda value: value)
function("type", Type("type"))(lambda value: TypeName(type_name(value)))
function("bool", BOOL)(lambda value: value if isinstance(value, bool) else {"true": True, "false": False}[value])
function("timestamp", TIMESTAMP)(lambda value: read_time(_text(value)))
function("duration", DURATION)(lambda value: read_duration(_text(value)))

# CEL counts months, `getDayOfMonth` and days of the year from 0, and weekdays from Sunday.
_PARTS: dict[str, Callable[[datetime], int]] = {
    "getFullYear": lambda moment: moment.year,
    "getMonth": lambda moment: moment.month - 1,
    "getDate": lambda moment: moment.day,
    "getDayOfMonth": lambda moment: moment.day - 1,
    "getDayOfWeek": lambda moment: moment.isoweekday() % 7,
    "getDayOfYear": lambda moment: moment.timetuple().tm_yday - 1,
}
_UNITS = {"getHours": timedelta(hours=1), "getMinutes": timedelta(minutes=1), "getSeconds": timedelta(seconds=1),
          "getMilliseconds": timedelta(milliseconds=1)}  # fmt: skip


def _time_part(name: str) -> Callable[..., int]:
    def part(value: Any, zone: str = "UTC") -> int:
        if name in _PARTS:
            return _PARTS[name](value.astimezone(ZoneInfo(zone)))
        if isinstance(value, timedelta):
            whole = abs(value) // _UNITS[name]
            return whole if value > timedelta(0) else -whole
        local = value.astimezone(ZoneInfo(zone))
        return int({"getHours": local.hour, "getMinutes": local.minute, "getSeconds": local.second,
                    "getMilliseconds": local.microsecond // 1000}[name])  # fmt: skip

    return part


for _name in (*_PARTS, *_UNITS):
    member(_name, INT)(_time_part(_name))


@member("isSorted", BOOL)
def _is_sorted(items: Any) -> bool:
    return all(not after < before for before, after in pairwise(items))


@member("sum", DYN)
def _sum(items: Any) -> Any:
    return sum(items[1:], items[0]) if items else 0


def _extreme(name: str, choose: Callable[[Any], Any]) -> None:
    def run(items: Any) -> Any:
        if not items:
            raise EvaluationError(f"{name} called on empty list")
        return choose(items)

    member(name, DYN)(run)


_extreme("min", min)
_extreme("max", max)

function("optional.of", DYN)(lambda value: Optional(there=True, value=value))
function("optional.none", DYN)(lambda: NONE)
function("optional.ofNonZeroValue", DYN)(lambda value: Optional(there=True, value=value) if value else NONE)
member("hasValue", BOOL)(lambda value: value.there)
member("value", DYN)(lambda value: value.get())
member("orValue", DYN)(lambda value, other: value.value if value.there else other)
member("or", DYN)(lambda value, other: value if value.there else other)
function("sets.contains", BOOL)(lambda items, parts: all(part in items for part in parts))
function("sets.intersects", BOOL)(lambda items, others: any(other in items for other in others))
function("sets.equivalent", BOOL)(
    lambda items, others: all(i in others for i in items) and all(o in items for o in others)
)
