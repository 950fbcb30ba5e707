"""Timestamps and durations, exact to the nanosecond."""

import re
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from zoneinfo import ZoneInfo

from windlass_kinds.cel.errors import EvaluationError, no_overload
from windlass_kinds.cel.library.conversions import conversion_error, parse_int, shortest_digits
from windlass_kinds.cel.library.overloads import Use, declare, overload
from windlass_kinds.cel.values import MAX_INT, MIN_INT, SECOND, Duration, Timestamp, to_int

_EPOCH = datetime(1970, 1, 1, tzinfo=UTC)

# The calendar repeats after this time. It is used to reach the years 0 and 10000, which `datetime` lacks.
_CYCLE_YEARS = 400
_CYCLE_SECONDS = 146097 * 86400

_TIMESTAMP = re.compile(
    r"(\d{4})-(\d\d)-(\d\d)T(\d\d?):(\d\d):(\d\d)(?:[.,](\d+))?(?:Z|([+-])([01]\d|2[0-4]):([0-5]\d|60))", re.ASCII
)
# Go accepts both the micro sign (U+00B5) and the Greek letter mu (U+03BC).
_UNITS = {
    "ns": 1,
    "us": 10**3,
    "µs": 10**3,
    "μs": 10**3,
    "ms": 10**6,
    "s": SECOND,
    "m": 60 * SECOND,
    "h": 3600 * SECOND,
}
_AMOUNT = rf"(?=\.?[0-9])0*+([0-9]{{0,19}}+)(?:\.([0-9]{{0,19}}+)[0-9]*+)?({'|'.join(_UNITS)})"


@overload("timestamp(string) -> timestamp")
def parse_timestamp(text: str) -> Timestamp:
    """Parse a time in the format of RFC 3339. Raises EvaluationError."""
    found = _TIMESTAMP.fullmatch(text)
    if found is None:
        raise conversion_error("google.protobuf.Timestamp")
    year, month, day, hour, minute, second = map(int, found.groups()[:6])
    cycles = 1 if year == 0 else 0
    try:
        local = datetime(year + cycles * _CYCLE_YEARS, month, day, hour, minute, second, tzinfo=UTC)
    except ValueError:
        raise conversion_error("google.protobuf.Timestamp") from None
    offset = int(f"{found[8]}1") * (int(found[9]) * 3600 + int(found[10]) * 60) if found[8] else 0
    seconds = int(local.timestamp()) - cycles * _CYCLE_SECONDS - offset
    return Timestamp(seconds * SECOND + int((found[7] or "")[:9].ljust(9, "0")), offset)


@overload("duration(string) -> duration")
def parse_duration(text: str) -> Duration:
    """Parse a duration in Go's syntax, such as `1h30m`. Raises EvaluationError."""
    if not re.fullmatch(f"[+-]?(?:0|(?:{_AMOUNT})+)", text):
        raise conversion_error("google.protobuf.Duration")
    total = 0
    for whole, fraction, unit in re.findall(_AMOUNT, text):
        total += int(whole or 0) * _UNITS[unit] + int(int(fraction or 0) * (_UNITS[unit] / 10 ** len(fraction)))
    total = -total if text.startswith("-") else total
    if not MIN_INT <= total <= MAX_INT:
        raise conversion_error("google.protobuf.Duration")
    return Duration(total)


@overload("duration(int) -> duration")
def _from_int(_value: int) -> Duration:
    raise no_overload("duration(int)")  # cel-go declares this conversion, but does not implement it


def _calendar(seconds: int) -> tuple[int, datetime]:
    """Return the year of a time, and the same time in a year that has the same calendar and is far from any limit."""
    cycles = 0
    if seconds < -_CYCLE_SECONDS:
        cycles = 1
    elif seconds > 2 * _CYCLE_SECONDS:
        cycles = -1
    moment = _EPOCH + timedelta(seconds=seconds + cycles * _CYCLE_SECONDS)
    return moment.year - cycles * _CYCLE_YEARS, moment


@overload("string(timestamp) -> string")
def format_timestamp(time: Timestamp) -> str:
    """Return a time in the format of RFC 3339, in the time zone in which it was written."""
    seconds, nanoseconds = divmod(time.nanoseconds, SECOND)
    year, local = _calendar(seconds + time.offset_seconds)
    hours, minutes = divmod(abs(time.offset_seconds) // 60, 60)
    sign = "-" if time.offset_seconds < 0 else "+"
    zone = f"{sign}{hours:02}:{minutes:02}" if time.offset_seconds else "Z"
    return f"{year:04}-{local:%m-%dT%H:%M:%S}{f'.{nanoseconds:09}'.rstrip('0').rstrip('.')}{zone}"


def _whole_units(duration: Duration, unit: int) -> int:
    return abs(duration.nanoseconds) // unit * (-1 if duration.nanoseconds < 0 else 1)


@overload("string(duration) -> string")
def format_duration(duration: Duration) -> str:
    """Return a duration in seconds, such as `1.5s`."""
    whole = _whole_units(duration, SECOND)
    return f"{shortest_digits(whole + (duration.nanoseconds - whole * SECOND) / SECOND):f}s"


def _offset_seconds(zone: str, seconds: int) -> int:
    """Return the offset from UTC of a zone such as `Asia/Tokyo` or `+05:30`, at a time."""
    hours, colon, minutes = zone.partition(":")
    if colon:
        return (parse_int(hours) * 60 + parse_int(minutes) * (-1 if zone.startswith("-") else 1)) * 60
    try:
        known = ZoneInfo(zone or "UTC")
    except LookupError, ValueError, OSError:
        raise EvaluationError(f"unknown time zone {zone}") from None
    return int((_calendar(seconds)[1].astimezone(known).utcoffset() or timedelta()).total_seconds())


def _declare_part(name: str, part: Callable[[int, datetime], int]) -> None:
    @overload(f"{name}() -> int", f"{name}(string) -> int", on="timestamp")
    def get(time: Timestamp, zone: str = "+0:0") -> int:
        seconds, nanoseconds = divmod(time.nanoseconds, SECOND)
        try:
            year, local = _calendar(seconds + _offset_seconds(zone, seconds))
        except OverflowError:
            raise EvaluationError(f"time zone offset out of range: {zone}") from None
        return part(year, local.replace(microsecond=nanoseconds // 1000))


# CEL counts months, `getDayOfMonth` and days of the year from 0, and weekdays from Sunday.
_declare_part("getFullYear", lambda year, _local: year)
_declare_part("getMonth", lambda _year, local: local.month - 1)
_declare_part("getDate", lambda _year, local: local.day)
_declare_part("getDayOfMonth", lambda _year, local: local.day - 1)
_declare_part("getDayOfWeek", lambda _year, local: local.isoweekday() % 7)
_declare_part("getDayOfYear", lambda _year, local: local.timetuple().tm_yday - 1)
_declare_part("getHours", lambda _year, local: local.hour)
_declare_part("getMinutes", lambda _year, local: local.minute)
_declare_part("getSeconds", lambda _year, local: local.second)
_declare_part("getMilliseconds", lambda _year, local: local.microsecond // 1000)
declare("getHours() -> int", lambda duration: _whole_units(duration, _UNITS["h"]), on="duration")
declare("getMinutes() -> int", lambda duration: _whole_units(duration, _UNITS["m"]), on="duration")
declare("getSeconds() -> int", lambda duration: _whole_units(duration, _UNITS["s"]), on="duration")
declare("getMilliseconds() -> int", lambda duration: _whole_units(duration, _UNITS["ms"]), on="duration")


def _shifted(time: Timestamp, nanoseconds: int) -> Timestamp:
    return Timestamp(time.nanoseconds + nanoseconds, time.offset_seconds)


declare("_+_(duration, duration) -> duration", lambda first, second: Duration(first.nanoseconds + second.nanoseconds))
declare("_+_(timestamp, duration) -> timestamp", lambda time, span: _shifted(time, span.nanoseconds))
declare("_+_(duration, timestamp) -> timestamp", lambda span, time: _shifted(time, span.nanoseconds))
declare("_-_(timestamp, duration) -> timestamp", lambda time, span: _shifted(time, to_int(-span.nanoseconds)))
for _kind in ("duration", "timestamp"):
    declare(
        f"_-_({_kind}, {_kind}) -> duration", lambda first, second: Duration(first.nanoseconds - second.nanoseconds)
    )
declare("-_(duration) -> duration", lambda span: Duration(-span.nanoseconds), use=Use.DYNAMIC)
declare("int(duration) -> int", lambda span: span.nanoseconds)
declare("int(timestamp) -> int", lambda time: time.nanoseconds // SECOND)
declare("timestamp(int) -> timestamp", lambda seconds: Timestamp(seconds * SECOND))
declare("google.protobuf.Duration{}(int, int) -> duration", lambda seconds, nanos: Duration(seconds * SECOND + nanos))
declare(
    "google.protobuf.Timestamp{}(int, int) -> timestamp", lambda seconds, nanos: Timestamp(seconds * SECOND + nanos)
)
