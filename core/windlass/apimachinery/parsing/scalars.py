"""The values of YAML scalars, as kubectl's YAML library reads them.

That is neither YAML 1.2 nor PyYAML's 1.1: `no` is false, `012` is ten, `1e3` is 1000, and `1:30`, dates and numbers
that overflow a float, such as the commit hash `12e3456`, are strings.
"""

import base64
import math
import re
from typing import Any

import yaml

TAG = "tag:yaml.org,2002:"
_BOOLEANS = {
    **dict.fromkeys(("y", "Y", "yes", "Yes", "YES", "true", "True", "TRUE", "on", "On", "ON"), True),
    **dict.fromkeys(("n", "N", "no", "No", "NO", "false", "False", "FALSE", "off", "Off", "OFF"), False),
}
_TAGGED_TYPES: dict[str, tuple[type, ...]] = {
    "int": (int,),
    "float": (int, float),
    "bool": (bool,),
    "null": (type(None),),
    "timestamp": (str,),
    "merge": (str,),
}
_NULLS = frozenset({"", "~", "null", "Null", "NULL"})
_FLOAT = re.compile(r"[-+]?(\.[0-9]+|[0-9]+(\.[0-9]*)?)([eE][-+]?[0-9]+)?")
_INTEGER = re.compile(r"[-+]?(0[xX][0-9a-fA-F]+|0[bB][01]+|0[oO]?[0-7]+|[1-9][0-9]*|0)")
_NOT_FINITE = re.compile(r"[-+]?\.(inf|Inf|INF)|\.(nan|NaN|NAN)")
_NUMBER_START = re.compile(r"[-+0-9]|\.[0-9]")
_MAX_INTEGER_LENGTH = 70
"""Enough for 64 binary digits. Python's time to convert an integer grows with the square of its length."""


def scalar_value(text: str, tag: str | None, *, is_plain: bool) -> Any:
    """Return the JSON value of a scalar. Raises ValueError if it has none."""
    if "\0" in text:
        raise ValueError("a string contains a NUL character")
    if tag in ("!", TAG + "str") or (tag is None and not is_plain):
        return text
    if tag == TAG + "binary":
        return scalar_value(_decoded(text), None, is_plain=False)
    value = plain_value(text)
    if isinstance(value, float) and not math.isfinite(value):
        raise ValueError(f"the number {text[:40]} is not finite; quote it if it is a string")
    # kubectl drops a tag that it does not know, and with it the value of `password: !secret`.
    if tag is not None and not isinstance(value, _TAGGED_TYPES.get(tag.removeprefix(TAG), ())):
        raise ValueError(f"the tag {tag!r} is not supported for this value")
    return value


def plain_value(text: str) -> Any:
    """Return the value of a scalar that is written without quotes."""
    if text in _NULLS:
        return None
    if text in _BOOLEANS:
        return _BOOLEANS[text]
    if _NOT_FINITE.fullmatch(text):
        return math.inf
    if not _NUMBER_START.match(text):
        return text
    bare = text.replace("_", "")
    if len(bare) <= _MAX_INTEGER_LENGTH and _INTEGER.fullmatch(bare):
        integer = _integer(bare)
        if -(2**63) <= integer < 2**64:
            return integer if integer < 2**63 else float(integer)
    if not _FLOAT.fullmatch(bare):
        return text
    number = float(bare)
    if math.isinf(number):
        return text
    return as_go_writes(number)


def as_go_writes(number: float) -> int | float:
    """Return a whole number as an integer, because kubectl sends 1000.0 as 1000."""
    return int(number) if number.is_integer() and abs(number) < 2**63 else number


def _integer(text: str) -> int:
    digits = text.lstrip("+-").lower()
    if digits.startswith("0") and len(digits) > 1 and digits[1] not in "xbo":
        digits = f"0o{digits[1:]}"
    return int(digits, 0) * (-1 if text.startswith("-") else 1)


def _decoded(text: str) -> str:
    try:
        return base64.b64decode("".join(text.split()), validate=True).decode()
    except ValueError:
        raise ValueError("a !!binary value must be UTF-8 text in base64; remove the tag to keep the base64") from None


def dump_yaml(value: Any) -> str:
    """Return YAML that kubectl and PyYAML both read as the same value."""
    return yaml.dump(value, Dumper=_Dumper, sort_keys=False, allow_unicode=True)


class _Dumper(yaml.SafeDumper):
    """Also quotes the strings that kubectl, unlike PyYAML, would read as booleans or numbers: `y`, `n`, `1e3`."""

    def resolve(self, kind: Any, value: Any, implicit: Any) -> Any:
        """Return the tag that a scalar would get without quotes."""
        tag = super().resolve(kind, value, implicit)
        ambiguous = kind is yaml.ScalarNode and implicit[0] and tag == self.DEFAULT_SCALAR_TAG
        return "!ambiguous" if ambiguous and not isinstance(plain_value(value), str) else tag
