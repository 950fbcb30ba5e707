"""Kubernetes' CEL libraries `format` and `semver`. Importing this module registers them."""

import re
from collections.abc import Callable
from typing import Any

from windlass.apimachinery import names
from windlass.apimachinery.cel.errors import EvaluationError, no_overload
from windlass.apimachinery.cel.functions import function, member
from windlass.apimachinery.cel.types import BOOL, DYN, INT, Type
from windlass.apimachinery.cel.values import NONE, Format, Optional, Semver
from windlass.apimachinery.structural.formats import is_of_format

Check = Callable[[str], list[str]]
_NUMBER = "0|[1-9][0-9]{0,18}"
_PRERELEASE = f"(?:{_NUMBER}|[0-9]*[A-Za-z-][0-9A-Za-z-]*)"
_SEMVER = re.compile(
    rf"({_NUMBER})\.({_NUMBER})\.({_NUMBER})(?:-({_PRERELEASE}(?:\.{_PRERELEASE})*))?(?:\+[0-9A-Za-z-]+(?:\.[0-9A-Za-z-]+)*)?"
)


def _prefix(check: Check) -> Check:
    """Return the check for a name prefix, which may end with a dash."""
    return lambda text: check(f"{text[:-2]}a" if len(text) > 1 and text.endswith("-") else text)


def _of_schemas(name: str, problem: str) -> Check:
    return lambda text: [] if is_of_format(name, text) else [problem]


_NAMES = {"dns1123Label": names.validate_dns1123_label, "dns1123Subdomain": names.validate_dns1123_subdomain,
          "dns1035Label": names.validate_dns1035_label}  # fmt: skip
_PROBLEMS = {"uri": "invalid URI for request", "uuid": "does not match the UUID format", "byte": "invalid base64",
             "date": "invalid date", "datetime": "invalid datetime"}  # fmt: skip
_CHECKS: dict[str, Check] = {
    **_NAMES,
    **{f"{name}Prefix": _prefix(check) for name, check in _NAMES.items()},
    "qualifiedName": names.validate_qualified_name,
    "labelValue": names.validate_label_value,
    **{name: _of_schemas(name, problem) for name, problem in _PROBLEMS.items()},
}


def _register_format(name: str) -> None:
    function(f"format.{name}", Type("kubernetes.NamedFormat"))(lambda: Format(name))


for _name in _CHECKS:
    _register_format(_name)
function("format.named", DYN)(lambda name: Optional(there=True, value=Format(name)) if name in _CHECKS else NONE)


@member("validate", DYN)
def _validate(known: Any, text: Any) -> Optional:
    """Return the errors of a string, or an empty optional if it is valid."""
    if type(known) is not Format or type(text) is not str:
        raise no_overload("validate")
    problems = _CHECKS[known.name](text)
    return Optional(there=True, value=problems) if problems else NONE


@function("semver", Type("kubernetes.Semver"))
def _semver(text: Any) -> Semver:
    found = _SEMVER.fullmatch(text)
    if found is None:
        raise EvaluationError(f"{text!r} is not a semantic version")
    prerelease = found[4].split(".") if found[4] else ()
    # Numeric identifiers have lower precedence than alphanumeric ones (semver.org, 11).
    ranked = tuple(
        (0, int(identifier), "") if identifier.isdecimal() else (1, 0, identifier) for identifier in prerelease
    )
    return Semver(int(found[1]), int(found[2]), int(found[3]), not prerelease, ranked)


function("isSemver", BOOL)(lambda text: _SEMVER.fullmatch(text) is not None)
member("major", INT)(lambda version: version.major)
member("minor", INT)(lambda version: version.minor)
member("patch", INT)(lambda version: version.patch)
