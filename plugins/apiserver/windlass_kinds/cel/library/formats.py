"""The named formats that a string can be validated against, such as `format.dns1123Label()`."""

from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from typing import ClassVar

from windlass.apimachinery import names
from windlass_kinds.cel.library.overloads import declare, overload, succeeds
from windlass_kinds.cel.library.urls import parse_request_url
from windlass_kinds.cel.values import NONE, Optional
from windlass_kinds.structural.formats import is_of_format

Check = Callable[[str], list[str]]
_FORMAT = "kubernetes.NamedFormat"


@dataclass(frozen=True, slots=True)
class Format:
    """A named format."""

    cel_type: ClassVar[str] = _FORMAT
    name: str


def _prefix(check: Check) -> Check:
    """Return the check for a name prefix, which may end with a dash."""
    return lambda text: check(f"{text[:-2]}a" if len(text) > 1 and text.endswith("-") else text)


def _unless(is_valid: Callable[[str], bool], problem: str) -> Check:
    return lambda text: [] if is_valid(text) else [problem]


_NAMES = {
    "dns1123Label": names.validate_dns1123_label,
    "dns1123Subdomain": names.validate_dns1123_subdomain,
    "dns1035Label": names.validate_dns1035_label,
}
_PROBLEMS = {
    "uuid": "does not match the UUID format",
    "byte": "invalid base64",
    "date": "invalid date",
    "datetime": "invalid datetime",
}
_CHECKS: dict[str, Check] = {
    **_NAMES,
    **{f"{name}Prefix": _prefix(check) for name, check in _NAMES.items()},
    **{name: _unless(partial(is_of_format, name), problem) for name, problem in _PROBLEMS.items()},
    "qualifiedName": names.validate_qualified_name,
    "labelValue": names.validate_label_value,
    "uri": lambda text: [] if succeeds(parse_request_url)(text) else [f'parse "{text}": invalid URI for request'],
}

for _name in _CHECKS:
    declare(f"format.{_name}() -> {_FORMAT}", partial(Format, _name))


@overload(f"format.named(string) -> optional_type({_FORMAT})")
def _named(name: str) -> Optional:
    return Optional(Format(name)) if name in _CHECKS else NONE


@overload("validate(string) -> optional_type(list(string))", on=_FORMAT)
def _validate(known: Format, text: str) -> Optional:
    """Return the errors of a string, or an empty optional if it is valid."""
    problems = _CHECKS[known.name](text)
    return Optional(problems) if problems else NONE
