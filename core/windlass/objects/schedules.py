"""Cron schedules: five fields, the usual macros and `@every`.

They are evaluated in a time zone and with cron's rules for clock changes.
"""

import re
from datetime import UTC, datetime, timedelta
from zoneinfo import ZoneInfo

from cronsim import CronSim, CronSimError

from windlass.apimachinery import durations

__all__ = ["Schedule", "ScheduleError"]

MACROS = {
    "@yearly": "0 0 1 1 *",
    "@annually": "0 0 1 1 *",
    "@monthly": "0 0 1 * *",
    "@weekly": "0 0 * * 0",
    "@daily": "0 0 * * *",
    "@midnight": "0 0 * * *",
    "@hourly": "0 * * * *",
}
EVERY = "@every "
# The longest Go duration, which is an int64 of nanoseconds.
MAX_INTERVAL_SECONDS = 2**63 // 10**9
RANGE = re.compile(r"(?:([*?])(?:-[^/]*)?|\+?(\w{1,9})(?:-\+?(\w{1,9}))?)(?:/\+?([0-9]{1,9}))?", re.ASCII)
MONTHS = ("", "jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec")
WEEKDAYS = ("sun", "mon", "tue", "wed", "thu", "fri", "sat")
BOUNDS = (
    ("minute", 0, 59, ()),
    ("hour", 0, 23, ()),
    ("day of month", 1, 31, ()),
    ("month", 1, 12, MONTHS),
    ("day of week", 0, 6, WEEKDAYS),
)
FIELDS = 5
START = datetime(2000, 1, 1, tzinfo=UTC)


class ScheduleError(ValueError):
    """A schedule is invalid, or is never due."""


def time_zone(name: str) -> ZoneInfo:
    """Return a time zone. Raises ScheduleError for an unknown name, or a path outside the time zone database."""
    if not re.fullmatch(r"[A-Za-z0-9_+\-]+(/[A-Za-z0-9_+\-]+)*", name) or name.lower() == "local":
        raise ScheduleError(f"unknown time zone {name}")
    try:
        return ZoneInfo(name)
    except (OSError, ValueError, KeyError) as error:
        raise ScheduleError(f"unknown time zone {name}") from error


def check_syntax(text: str) -> None:
    """Raise ScheduleError unless Kubernetes can parse a schedule. `Schedule` also runs some that it cannot."""
    if _interval(text) is None:
        for field, bounds in zip(_fields(text), BOUNDS, strict=True):
            _expand(field, *bounds)


def _interval(text: str) -> timedelta | None:
    """Return the interval of an `@every` schedule, in whole seconds and at least one."""
    if not text.startswith(EVERY):
        return None
    try:
        seconds = durations.parse(text.removeprefix(EVERY))
    except ValueError as error:
        raise ScheduleError(f"{error}: [{text}]") from error
    if abs(seconds) > MAX_INTERVAL_SECONDS:
        raise ScheduleError(f"the interval is too long: [{text}]")
    return timedelta(seconds=max(1, int(seconds)))


def _fields(text: str) -> list[str]:
    fields = MACROS.get(text, text).split()
    if not text.isascii() or len(fields) != FIELDS:
        raise ScheduleError(f"expected exactly {FIELDS} fields, found {len(fields)}: [{text}]")
    return fields


def _expand(field: str, what: str, lowest: int, highest: int, names: tuple[str, ...]) -> str:
    """Return a field as `*` or as a list of numbers."""

    def number(word: str) -> int:
        if word in names:
            return names.index(word)
        return int(word) if word.isdecimal() else -1

    values: set[int] = set()
    for part in filter(None, field.lower().split(",")):
        match = RANGE.fullmatch(part)
        star, start, end, step = match.groups() if match else ("", "", "", "")
        first = lowest if star else number(start)
        implied_last = highest if star or step else first
        last = number(end) if end else implied_last
        if not lowest <= first <= last <= highest or int(step or 1) == 0:
            raise ScheduleError(f"the {what} must be a number, range or step from {lowest} to {highest}, not {part!r}")
        if star and int(step or 1) == 1:
            return "*"
        values.update(range(first, last + 1, int(step or 1)))
    return ",".join(map(str, sorted(values)))


def _for_cronsim(text: str) -> str:
    """Return a schedule in the syntax of cronsim, which keeps its own extensions, such as `L`."""
    fields = _fields(text)
    try:
        expanded = [_expand(field, *bounds) for field, bounds in zip(fields, BOUNDS, strict=True)]
    except ScheduleError:
        expanded = ["*" if field == "?" else field for field in fields]
    return " ".join(field or "none" for field in expanded)


class Schedule:
    """A cron schedule. `text` is `spec.schedule` and `zone` is `spec.timeZone`; '' means UTC."""

    def __init__(self, text: str, zone: str = "") -> None:
        self._zone = time_zone(zone) if zone else UTC
        self._every = _interval(text)
        if self._every is not None:
            return
        self._text = _for_cronsim(text)
        try:
            next(CronSim(self._text, START))
        except CronSimError as error:
            problem = "never runs, because none of its months has that day" if self._fits_other_months() else error
            raise ScheduleError(f"{problem}: [{text}]") from error
        except StopIteration:
            raise ScheduleError(f"never runs: [{text}]") from None

    def _fits_other_months(self) -> bool:
        minute, hour, day, month, weekday = self._text.split()
        try:
            CronSim(f"* * * {month} *", START)
            CronSim(f"{minute} {hour} {day} * {weekday}", START)
        except CronSimError:
            return False
        return True

    def next_after(self, moment: datetime) -> datetime:
        """Return the first time after a moment, in UTC."""
        if self._every is not None:
            return (moment + self._every).replace(microsecond=0)
        return next(CronSim(self._text, moment.astimezone(self._zone))).astimezone(UTC)
