"""Values that JSON does not have: optional ones, quantities, addresses, URLs, types, formats, versions."""

import ipaddress
from dataclasses import dataclass
from datetime import datetime, timedelta
from decimal import Decimal
from typing import Any
from urllib.parse import SplitResult

from windlass.apimachinery.cel.errors import EvaluationError, no_overload


@dataclass(frozen=True, slots=True)
class Optional:
    """An optional value."""

    there: bool
    value: Any = None

    def step(self, key: Any) -> "Optional":
        """Return an item or a field of the value, if both are present."""
        return below(self.value, key) if self.there else self

    def get(self) -> Any:
        """Return the value. Raises EvaluationError when there is none."""
        if not self.there:
            raise EvaluationError("optional.none() dereference")
        return self.value


NONE = Optional(there=False)


def below(value: Any, key: Any) -> Optional:
    """Return an item or a field as an optional value; null counts as absent."""
    if isinstance(value, Optional):
        return value.step(key)
    if isinstance(value, dict):
        found = value.get(key)
    elif isinstance(value, list) and type(key) is int:
        found = value[key] if 0 <= key < len(value) else None
    else:
        raise no_overload()
    return NONE if found is None else Optional(there=True, value=found)


@dataclass(frozen=True, slots=True)
class TypeName:
    """The result of `type(x)`."""

    name: str


@dataclass(frozen=True, slots=True)
class Format:
    """A named format that strings can be validated against."""

    name: str


@dataclass(frozen=True, slots=True, order=True)
class Semver:
    """A semantic version. Its fields are in the order of precedence (semver.org, 11), which ignores build metadata."""

    major: int
    minor: int
    patch: int
    released: bool
    prerelease: tuple[tuple[int, int, str], ...]


_NAMES: dict[type, str] = {
    bool: "bool", int: "int", float: "double", str: "string", bytes: "bytes", list: "list", dict: "map",
    type(None): "null_type", datetime: "google.protobuf.Timestamp", timedelta: "google.protobuf.Duration",
    Optional: "optional_type", TypeName: "type", Decimal: "kubernetes.Quantity", SplitResult: "kubernetes.URL",
    ipaddress.IPv4Address: "net.IP", ipaddress.IPv6Address: "net.IP",
    ipaddress.IPv4Interface: "net.CIDR", ipaddress.IPv6Interface: "net.CIDR",
    Format: "kubernetes.NamedFormat", Semver: "kubernetes.Semver",
}  # fmt: skip


def type_name(value: Any) -> str:
    """Return the name of a value's type."""
    return _NAMES.get(type(value), "dyn")
