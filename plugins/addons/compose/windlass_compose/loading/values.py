"""Convert the scalars of the specification. Each function raises ValueError with what to write instead.

A number or boolean may be written as a string, because that is what a variable gives.
"""

import ipaddress
import math
import re
import struct
from collections.abc import Callable
from fractions import Fraction
from typing import Any

from windlass_compose.loading.scalars import Timestamp, go_text

_BOOLEANS = {**dict.fromkeys(("true", "y", "yes", "on"), True), **dict.fromkeys(("false", "n", "no", "off"), False)}
_DECIMAL = r"(?:[0-9]{1,19}(?:\.[0-9]{0,19})?|\.[0-9]{1,19})"
_NUMBER = rf"[-+]?{_DECIMAL}(?:[eE][-+]?[0-9]{{1,2}})?"
_SIZE = re.compile(rf"({_NUMBER}) ?(?:([kmgtp])(?:i?b)?|b)?", re.IGNORECASE)
_SECOND = 10**9
_NANOSECONDS = {
    "ns": 1,
    "us": 10**3,
    "\u00b5s": 10**3,
    "\u03bcs": 10**3,
    "ms": 10**6,
    "s": _SECOND,
    "m": 60 * _SECOND,
    "h": 3600 * _SECOND,
    "d": 24 * 3600 * _SECOND,
    "w": 7 * 24 * 3600 * _SECOND,
}
_DURATION_PART = rf"({_DECIMAL})({'|'.join(_NANOSECONDS)})"
_MAX_QUOTED_LENGTH = 80
_MAX_INTEGER = 2**63 - 1


def expected(what: str, value: Any) -> ValueError:
    """Return the error for a value of the wrong kind."""
    if isinstance(value, dict | list):
        found = "a mapping" if isinstance(value, dict) else "a list"
    elif isinstance(value, str):
        found = repr(value[:_MAX_QUOTED_LENGTH]) if value else "an empty string"
    else:
        found = "no value" if value is None else go_text(value)
    return ValueError(f"expected {what}, but found {found}")


def text(value: Any) -> str:
    """Accept only a string."""
    if isinstance(value, dict):
        message = "expected a string, but found a mapping; put quotes around text that contains `: `"
        raise ValueError(message)  # noqa: TRY004
    if not isinstance(value, str):
        raise expected("a string" if isinstance(value, list) else "a string in quotes", value)
    return value


def any_text(value: Any) -> str:
    """Turn any scalar into a string."""
    return go_text(value) if isinstance(value, int | float | Timestamp) else text(value)


def text_or_number(value: Any) -> str:
    """Turn a string or number into a string."""
    return text(value) if isinstance(value, bool) else any_text(value)


def text_or_integer(value: Any) -> str:
    """Turn a string or whole number into a string."""
    return str(value) if type(value) is int else text(value)


def text_or_boolean(value: Any) -> str:
    """Turn a string or boolean into a string."""
    return go_text(value) if isinstance(value, bool) else text(value)


def boolean(value: Any) -> bool:
    """Accept a boolean, or one of YAML 1.1's words for it."""
    return strict_boolean(_BOOLEANS.get(value.lower(), value) if isinstance(value, str) else value)


def strict_boolean(value: Any) -> bool:
    """Accept only a boolean."""
    if not isinstance(value, bool):
        raise expected("true or false", value)
    return value


def integer(value: Any) -> int:
    """Accept a whole number."""
    if isinstance(value, str) and re.fullmatch("[-+]?[0-9]{1,19}", value):
        value = int(value)
    if type(value) not in (int, float) or value != int(value) or abs(value) > _MAX_INTEGER:
        raise expected("a whole number", value)
    return int(value)


def unquoted_integer(value: Any) -> int:
    """Accept a whole number that is not written as a string."""
    if isinstance(value, str):
        raise expected("a number without quotes", value)
    return truncated(value)


def truncated(value: Any) -> int:
    """Accept a number, and drop its fraction."""
    return integer(math.trunc(value) if isinstance(value, float) else value)


def between(lowest: int, highest: int = _MAX_INTEGER) -> Callable[[Any], int]:
    """Return a converter for the whole numbers of a range."""

    def convert(value: Any) -> int:
        converted = integer(value)
        if not lowest <= converted <= highest:
            limit = f"at least {lowest}" if highest == _MAX_INTEGER else f"{lowest} to {highest}"
            raise expected(limit, value)
        return converted

    return convert


def number(value: Any) -> float:
    """Accept a number. Compose keeps it with single precision."""
    if isinstance(value, str) and re.fullmatch(_NUMBER, value):
        value = float(value)
    if type(value) not in (int, float):
        raise expected("a number", value)
    if abs(value) > _MAX_INTEGER:
        raise expected("a smaller number", value)
    # Like Go, use the fewest digits that give the same single-precision number. Nine are always enough.
    candidates = (float(f"{_single_precision(value):.{digits}g}") for digits in range(1, 10))
    rounded = next(short for short in candidates if _single_precision(short) == _single_precision(value))
    return int(rounded) if rounded.is_integer() else rounded


def _single_precision(value: float) -> float:
    return float(struct.unpack("f", struct.pack("f", value))[0])


def matching(pattern: str, description: str) -> Callable[[Any], str]:
    """Return a converter for the strings that match a pattern."""

    def convert(value: Any) -> str:
        if not re.fullmatch(pattern, text(value)):
            raise expected(description, value)
        return str(value)

    return convert


def choice(*words: str) -> Callable[[Any], str]:
    """Return a converter for a fixed set of words."""
    return matching("|".join(map(re.escape, words)), f"one of {', '.join(words)}")


def ip_address(value: Any) -> str:
    """Accept an IPv4 or IPv6 address."""
    try:
        # Python accepts an IPv6 zone such as `%eth0`. With a space in its place, the address is rejected.
        ipaddress.ip_address(text(value).replace("%", " "))
    except ValueError:
        raise expected("an IP address", value) from None
    return str(value)


def size(value: Any) -> str:
    """Return a size in bytes, or '' for zero. Every unit is a power of 1024."""
    if isinstance(value, float):
        return ""  # as Compose does
    if type(value) is int or (isinstance(value, str) and re.fullmatch("-[0-9]{1,18}", value)):
        return str(int(value) or "")
    found = _SIZE.fullmatch(value) if isinstance(value, str) else None
    if found is None or value.startswith("-"):
        raise expected("a size such as 512m or 2g", value)
    power = "bkmgtp".index((found[2] or "b").lower())
    return str(min(int(float(found[1]) * 1024**power), _MAX_INTEGER) or "")


def size_text(value: Any) -> str:
    """Return a size that must be written as a string."""
    if not isinstance(value, str):
        raise expected("a size with a unit, such as 512m", value)
    return size(value)


def duration(value: Any) -> str:
    """Return a duration as Go prints it, such as `1m30s`."""
    if not isinstance(value, str) or not re.fullmatch(f"[-+]?(?:0|(?:{_DURATION_PART}){{1,20}})", value):
        raise expected("a duration with a unit, such as 30s or 1m30s", value)
    total = sum(int(Fraction(amount) * _NANOSECONDS[unit]) for amount, unit in re.findall(_DURATION_PART, value))
    if total > _MAX_INTEGER:
        raise expected("a duration below 290 years", value)
    sign = "-" if total and value.startswith("-") else ""
    return sign + _duration_text(total)


def _duration_text(nanoseconds: int) -> str:
    if 0 < nanoseconds < _SECOND:
        unit = next(unit for unit in ("ms", "\u00b5s", "ns") if nanoseconds >= _NANOSECONDS[unit])
        return _decimal_text(nanoseconds, _NANOSECONDS[unit]) + unit
    minutes, rest = divmod(nanoseconds, 60 * _SECOND)
    hours, minutes = divmod(minutes, 60)
    seconds = _decimal_text(rest, _SECOND) + "s"
    if hours:
        return f"{hours}h{minutes}m{seconds}"
    return f"{minutes}m{seconds}" if minutes else seconds


def _decimal_text(amount: int, unit: int) -> str:
    whole, fraction = divmod(amount, unit)
    return f"{whole}.{fraction:0{len(str(unit)) - 1}}".rstrip("0").rstrip(".")


def file_mode(value: Any) -> str:
    """Return a file mode in octal, with a leading zero."""
    if isinstance(value, str) and re.fullmatch("[0-7]{1,11}", value):
        value = int(value, 8)
    if type(value) is not int:
        raise expected("a file mode such as 0440", value)
    return f"0{value:o}"


def device_count(value: Any) -> int:
    """Return a number of devices, or -1 for `all`."""
    return -1 if isinstance(value, str) and value.lower() == "all" else integer(value)
