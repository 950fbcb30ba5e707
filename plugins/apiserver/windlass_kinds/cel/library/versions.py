"""Semantic versions (semver.org)."""

import operator
import re
from dataclasses import dataclass, field
from typing import ClassVar

from windlass_kinds.cel.budget import BYTES_PER_STEP
from windlass_kinds.cel.errors import EvaluationError
from windlass_kinds.cel.library.overloads import declare, overload, succeeds
from windlass_kinds.cel.values import MAX_UINT, MIN_INT

_SEMVER = "kubernetes.Semver"
_IDENTIFIERS = r"[0-9A-Za-z-]++(?:\.[0-9A-Za-z-]++)*+"
_SYNTAX = re.compile(rf"([0-9]++)\.([0-9]++)\.([0-9]++)(?:-({_IDENTIFIERS}))?(?:\+{_IDENTIFIERS})?")


@dataclass(frozen=True, slots=True, order=True)
class Semver:
    """A version. Its fields are in the order of precedence, which ignores build metadata."""

    cel_type: ClassVar[str] = _SEMVER
    numbers: tuple[int, ...]
    is_released: bool
    prerelease: tuple[tuple[int, int, str], ...]
    steps: int = field(compare=False)
    """What a function on this value costs."""


def _number(digits: str) -> int:
    if not re.fullmatch("0|[1-9][0-9]{0,19}", digits) or int(digits) > MAX_UINT:
        raise EvaluationError(f'"{digits}" is not a valid number in a semantic version')
    return int(digits)


def _normalized(text: str) -> str:
    """Remove a leading `v` and leading zeros, and add a missing minor and patch number."""
    parts = [re.sub("^0+(?=[0-9])", "", part) for part in text.removeprefix("v").split(".", 2)]
    parts = ["0" + part if len(part) > 1 and not part[0].isdecimal() else part for part in parts]
    return ".".join([*parts, "0", "0"][:3])


@overload(f"semver(string) -> {_SEMVER}", f"semver(string, bool) -> {_SEMVER}")
def parse_semver(text: str, normalize: bool = False) -> Semver:  # noqa: FBT001, FBT002 - CEL has no keyword arguments
    """Parse a version. Raises EvaluationError."""
    found = _SYNTAX.fullmatch(_normalized(text) if normalize else text)
    if found is None:
        raise EvaluationError(f'"{text}" is not a semantic version')
    # Numeric identifiers have lower precedence than alphanumeric ones.
    identifiers = found[4].split(".") if found[4] else ()
    ranked = tuple(
        (0, _number(identifier), "") if identifier.isdecimal() else (1, 0, identifier) for identifier in identifiers
    )
    return Semver(
        tuple(map(_number, found.groups()[:3])), not ranked, ranked, len(ranked) + len(text) // BYTES_PER_STEP
    )


def _signed(number: int) -> int:
    return (number - MIN_INT) % (MAX_UINT + 1) + MIN_INT


declare("isSemver(string) -> bool", succeeds(parse_semver))
declare("isSemver(string, bool) -> bool", succeeds(parse_semver))
declare("major() -> int", lambda version: _signed(version.numbers[0]), on=_SEMVER)
declare("minor() -> int", lambda version: _signed(version.numbers[1]), on=_SEMVER)
declare("patch() -> int", lambda version: _signed(version.numbers[2]), on=_SEMVER)
declare(f"compareTo({_SEMVER}) -> int", lambda first, second: (first > second) - (first < second), on=_SEMVER)
declare(f"isGreaterThan({_SEMVER}) -> bool", operator.gt, on=_SEMVER)
declare(f"isLessThan({_SEMVER}) -> bool", operator.lt, on=_SEMVER)
