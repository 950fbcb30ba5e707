"""Format durations as kubectl does, and parse them as Go does."""

import re
from contextlib import suppress

_MINUTE = 60
_HOUR = 3600
_DAY = 86400
_YEAR = 365 * 86400

# Go accepts both the micro sign (U+00B5) and the Greek letter mu (U+03BC).
_UNITS = {"ns": 1e-9, "us": 1e-6, "µs": 1e-6, "μs": 1e-6, "ms": 1e-3, "s": 1.0, "m": 60.0, "h": 3600.0}
_PART = re.compile(r"([0-9]+(?:\.[0-9]*)?|\.[0-9]+)(ns|us|µs|μs|ms|s|m|h)")


def _pair(large: int, large_unit: str, small: int, small_unit: str) -> str:
    return f"{large}{large_unit}{small}{small_unit}" if small else f"{large}{large_unit}"


def human(seconds: float) -> str:
    """Return an age as kubectl prints it: `45s`, `5m12s`, `3h`, `2d4h`, `<invalid>` if it is negative."""
    whole = int(seconds)
    # Like kubectl, tolerate less than two seconds of clock skew.
    if whole < -1:
        return "<invalid>"
    if whole < 2 * _MINUTE:
        return f"{max(whole, 0)}s"
    if whole < 10 * _MINUTE:
        return _pair(whole // _MINUTE, "m", whole % _MINUTE, "s")
    if whole < 3 * _HOUR:
        return f"{whole // _MINUTE}m"
    if whole < 8 * _HOUR:
        return _pair(whole // _HOUR, "h", whole % _HOUR // _MINUTE, "m")
    if whole < 2 * _DAY:
        return f"{whole // _HOUR}h"
    if whole < 8 * _DAY:
        return _pair(whole // _DAY, "d", whole % _DAY // _HOUR, "h")
    if whole < 2 * _YEAR:
        return f"{whole // _DAY}d"
    if whole < 8 * _YEAR:
        return _pair(whole // _YEAR, "y", whole % _YEAR // _DAY, "d")
    return f"{whole // _YEAR}y"


def parse(text: str) -> float:
    """Return the seconds of a Go duration such as `1h30m`, `300ms`, `-5s` or `0`. Raises ValueError."""
    sign, rest = (-1.0, text[1:]) if text.startswith("-") else (1.0, text.removeprefix("+"))
    if rest == "0":
        return 0.0
    total = 0.0
    position = 0
    for match in _PART.finditer(rest):
        if match.start() != position:
            break
        total += float(match[1]) * _UNITS[match[2]]
        position = match.end()
    if not rest or position != len(rest) or len(text) > 64:
        raise ValueError(f'invalid duration "{text[:64]}"')
    return sign * total


def parse_seconds(text: str) -> float:
    """Return the seconds of a positive duration such as `90`, `1h30m` or `7d`. Raises ValueError."""
    in_hours = re.sub(r"^([0-9]{1,9})d", lambda days: f"{int(days[1]) * 24}h", text)
    is_number = in_hours[-1:].isdigit() and not in_hours.strip("0123456789.")
    with suppress(ValueError):
        seconds = parse(f"{in_hours}s" if is_number else in_hours)
        if seconds > 0:
            return seconds
    raise ValueError(f"{text!r} is not a positive duration such as 90s, 5m or 1h")
