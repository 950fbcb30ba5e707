"""The string formats that Kubernetes validates, with its syntax. Other formats are ignored, as in Kubernetes."""

import ipaddress
import re
from collections.abc import Callable, Mapping
from datetime import date
from itertools import cycle
from typing import Any

from windlass.apimachinery import durations
from windlass_kinds.structural.patterns import is_match

Check = Callable[[str], bool]

_LETTER = r"a-zA-Z0-9\p{S}\p{L}"
_HOST = rf"^([{_LETTER}]-?[{_LETTER}]*|([{_LETTER}]([{_LETTER}-]*[{_LETTER}])?\.)+\p{{L}}{{2,}})$"
_ATOMS = r'[^\s()<>\[\]:;@\\,".]+(\.[^\s()<>\[\]:;@\\,".]+)*'
_ADDRESS = rf'({_ATOMS}|"[^"]+")@({_ATOMS}|\[[^\]]+\])'
_URI_PATH = r"(/([^%?\x00-\x1f]|%[0-9a-f]{2})*)?(\?[^\x00-\x1f]*)?"
_BYTE = r" *(25[0-5]|2[0-4]\d|1\d\d|[1-9]?\d) *"
_UNITS = {
    "ns|nano.*": 1e-9,
    "us|µs|micro.*": 1e-6,
    "ms|milli.*": 1e-3,
    "s|sec.*": 1,
    "m|min.*": 60,
    "h|hr|hour.*": 3600,
    "d|day.*": 86400,
    "w|wk|week.*": 604800,
}
# Kubernetes accepts leading zeros in IPv4 addresses, which `ipaddress` rejects.
_LEADING_ZEROS = re.compile(r"(?<![0-9a-fA-F])0+(?=\d+(\.|/|$))")


def duration_seconds(text: str) -> float:
    """Parse the format `duration`: Go's form, or amounts with units such as `2 days`. Raises ValueError."""
    try:
        return durations.parse(text)
    except ValueError:
        parts = [
            int(amount) * seconds
            for amount, unit in re.findall(r"(?<![0-9])([0-9]{1,18})\s*([a-zµ]+)", text.lower())
            for pattern, seconds in _UNITS.items()
            if re.fullmatch(pattern, unit)
        ]
        if not parts:
            raise
        return sum(parts)


def _pattern(pattern: str) -> Check:
    matcher = re.compile(pattern, re.IGNORECASE | re.ASCII)
    return lambda text: matcher.fullmatch(text) is not None


def _readable(read: Callable[[str], object]) -> Check:
    def check(text: str) -> bool:
        try:
            read(text)
        except ValueError:
            return False
        return True

    return check


def _uuid(version: str, variant: str = "[0-9a-f]") -> Check:
    return _pattern(rf"[0-9a-f]{{8}}-?[0-9a-f]{{4}}-?{version}[0-9a-f]{{3}}-?{variant}[0-9a-f]{{3}}-?[0-9a-f]{{12}}")


_has_date_form = _pattern(r"\d{4}-\d\d-\d\d")
_has_time_form = _pattern(r"t([01]\d|2[0-3]):[0-5]\d:[0-5]\d(\.\d+)?(z|[+-]\d\d:\d\d)")
_is_address = _readable(ipaddress.ip_address)
_is_interface = _readable(ipaddress.ip_interface)


def _is_date(text: str) -> bool:
    return _has_date_form(text) and _readable(date.fromisoformat)(text)


def _is_cidr(text: str) -> bool:
    return "%" not in text and text.partition("/")[2].isdigit() and _is_interface(_LEADING_ZEROS.sub("", text))


def _is_card_number(text: str) -> bool:
    digits = [int(digit) for digit in reversed(re.findall("[0-9]", text))]
    # The Luhn algorithm.
    checksum = sum(sum(divmod(digit * weight, 10)) for digit, weight in zip(digits, cycle((1, 2))))
    return 13 <= len(digits) <= 16 and checksum % 10 == 0


def _is_isbn10(text: str) -> bool:
    text = re.sub(r"[\s-]", "", text)
    digits = (weight * "0123456789X".index(digit) for weight, digit in enumerate(text, 1))
    return re.fullmatch("[0-9]{9}[0-9X]", text) is not None and sum(digits) % 11 == 0


def _is_isbn13(text: str) -> bool:
    text = re.sub(r"[\s-]", "", text)
    digits = (weight * int(digit) for weight, digit in zip(cycle((1, 3)), text))
    return re.fullmatch("[0-9]{13}", text) is not None and sum(digits) % 10 == 0


FORMATS: dict[str, Check] = {
    "bsonobjectid": _pattern("[0-9a-f]{24}"),
    "byte": _pattern("([a-z0-9+/]{4})*([a-z0-9+/]{2}==|[a-z0-9+/]{3}=|[a-z0-9+/]{4})"),
    "cidr": _is_cidr,
    "creditcard": _is_card_number,
    "date": _is_date,
    "datetime": lambda text: _is_date(text[:10]) and _has_time_form(text[10:]),
    "duration": _readable(duration_seconds),
    "email": lambda text: is_match(rf"^\s*({_ADDRESS}(\s*\(.*\))?|[^<>@]*<{_ADDRESS}>)\s*$", text),
    "hexcolor": _pattern("#?([0-9a-f]{3}|[0-9a-f]{6})"),
    "hostname": lambda text: len(text) <= 255 and max(map(len, text.split("."))) <= 63 and is_match(_HOST, text),
    "ipv4": lambda text: "." in text and "%" not in text and _is_address(_LEADING_ZEROS.sub("", text)),
    "ipv6": lambda text: ":" in text and "%" not in text and _is_address(text),
    "isbn": lambda text: _is_isbn10(text) or _is_isbn13(text),
    "isbn10": _is_isbn10,
    "isbn13": _is_isbn13,
    "mac": _pattern(
        r"[0-9a-f]{2}([:-])[0-9a-f]{2}((\1[0-9a-f]{2}){4}|(\1[0-9a-f]{2}){6}|(\1[0-9a-f]{2}){18})"
        r"|[0-9a-f]{4}((\.[0-9a-f]{4}){2,3}|(\.[0-9a-f]{4}){9})"
    ),
    "rgbcolor": _pattern(rf"rgb\({_BYTE},{_BYTE},{_BYTE}\)"),
    "ssn": _pattern(r"\d{3}[- ]\d\d[- ]\d{4}"),
    "uri": _pattern(
        rf"\*|[a-z][a-z0-9+.-]*:([^/\x00-\x1f][^\x00-\x1f]*|(//[^/?\s]*|(?!//)){_URI_PATH})|(?=/){_URI_PATH}"
    ),
    "uuid": _uuid("[0-9a-f]"),
    "uuid3": _uuid("3"),
    "uuid4": _uuid("4", "[89ab]"),
    "uuid5": _uuid("5", "[89ab]"),
}
"""By name without hyphens."""


def is_of_format(name: str, text: str) -> bool:
    """Return whether a string is valid in a format. Any string is valid in an unknown format."""
    check = FORMATS.get(name.replace("-", ""))
    return check is None or check(text)


def unknown_formats(schema: Mapping[str, Any]) -> set[str]:
    """Return the formats of a structural schema's strings that mean nothing.

    `password` is known, and allows any text.
    """
    name = schema.get("format") if schema.get("type") == "string" else None
    own = {name} if name and name != "password" and name.replace("-", "") not in FORMATS else set()
    children = (*(schema.get("properties") or {}).values(), schema.get("items"), schema.get("additionalProperties"))
    return own.union(*(unknown_formats(child) for child in children if isinstance(child, dict)))
