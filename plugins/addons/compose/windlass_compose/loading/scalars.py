"""The values of YAML scalars as Compose's Go library reads them, and as Go prints them.

Numbers are kubectl's. Unlike there, `yes` and `on` are strings, and a date is a timestamp.
"""

import math
import re
from dataclasses import dataclass
from datetime import datetime
from decimal import Decimal
from typing import Any

from windlass.documents import plain_value, scalar_value

_TAG = "tag:yaml.org,2002:"
_DATE = r"(\d{4})-(\d\d?)-(\d\d?)"
_TIME = r"(\d\d?):(\d\d?):(\d\d?)(\.\d+)?"
_TIMESTAMP = re.compile(rf"{_DATE}(?:(?:[Tt](?=.*[-+Z])| (?!.*[-+Z])){_TIME}(Z|[-+]\d\d:\d\d)?)?", re.ASCII)
_WHOLE = re.compile(r"[-+]?(0[xX][0-9a-fA-F_]+|0[bBoO][0-7_]+|0[0-7_]*|[1-9][0-9_]*)")
_TYPE_TAGS = frozenset(_TAG + name for name in ("int", "float", "bool", "null", "binary"))
# Go's %v prints a float with an exponent outside this range of decimal exponents.
_PLAIN_EXPONENTS = range(-4, 6)


@dataclass(frozen=True, slots=True)
class Timestamp:
    """A date without quotes. Compose accepts it only where it turns any value into text."""

    text: str
    """As Go prints it."""


def typed_value(text: str, tag: str) -> Any:
    """Return the value of a scalar. `tag` is '' for a plain one. Raises ValueError."""
    if tag in _TYPE_TAGS:
        return scalar_value(text, tag, is_plain=True)
    if tag not in ("", _TAG + "timestamp"):
        return scalar_value(text, None, is_plain=False)
    value = plain_value(text)
    if isinstance(value, str):
        return _timestamp(text) or text
    if isinstance(value, bool):
        return value if text.lower() in ("true", "false") else text
    if value is None:
        return None
    if not math.isfinite(value):
        raise ValueError(f"the number {text} is not finite; quote it if it is a string")
    if text == "-0":
        return -0.0
    # `plain_value` turns whole floats into integers, and integers from 2**63 into floats. Compose does neither.
    if _WHOLE.fullmatch(text) and isinstance(value, int):
        return value
    is_unsigned = re.fullmatch("[0-9]{19,20}", text) and int(text) < 2**64
    return int(text) if is_unsigned else float(value)


def go_text(value: str | float | Timestamp) -> str:
    """Return a scalar as Go's `%v` prints it."""
    if isinstance(value, Timestamp):
        return value.text
    if isinstance(value, bool):
        return "true" if value else "false"
    if not isinstance(value, float):
        return str(value)
    number = Decimal(repr(value)).normalize()
    if number.adjusted() in _PLAIN_EXPONENTS:
        return f"{number:f}"
    mantissa, _, exponent = f"{number:e}".partition("e")
    return f"{mantissa}e{int(exponent):+03}"


def _timestamp(text: str) -> Timestamp | None:
    found = _TIMESTAMP.fullmatch(text)
    if found is None:
        return None
    year, month, day, hour, minute, second = (int(part or 0) for part in found.groups()[:6])
    try:
        moment = datetime(year, month, day, hour, minute, second)  # noqa: DTZ001 - the zone is printed as written
    except ValueError:
        return None
    fraction = (found[7] or "")[:10].rstrip("0").rstrip(".")
    offset = (found[8] or "Z").replace(":", "")
    zone = "+0000 UTC" if offset in ("Z", "+0000", "-0000") else f"{offset} {offset}"
    return Timestamp(f"{moment.isoformat(' ')}{fraction} {zone}")
