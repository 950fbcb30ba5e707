"""What the classes of all vendors share."""

from abc import ABC, abstractmethod
from collections.abc import Sequence
from typing import Any

from windlass_dns.addresses import is_within, normalized
from windlass_dns.provider import ProviderError, Record

APEX = "@"
ALIAS_TYPES = ("ALIAS", "ANAME")
"""Vendors resolve these to addresses, so a name that has one is in use, as with a CNAME."""


class VendorApi(ABC):
    """One zone, for the duration of one call. The methods are those of `DnsProvider`."""

    min_ttl_seconds = 1
    has_relative_targets = False
    """Whether a CNAME's target without a final dot lies inside the zone, as in a zone file."""

    def __init__(self, module: Any, ttl_seconds: int) -> None:
        if ttl_seconds < self.min_ttl_seconds:
            raise ProviderError(f"{module.provider_name} needs a spec.ttlSeconds of at least {self.min_ttl_seconds}")
        self._module = module
        self._domain: str = module.domain
        self._ttl_seconds = ttl_seconds

    @abstractmethod
    def list_records(self, name: str) -> list[Record]:
        """Return the records of one name."""

    @abstractmethod
    def change_records(self, name: str, remove: Sequence[Record], add: Sequence[Record]) -> None:
        """Remove and add records of one name."""

    def _label_of(self, name: str) -> str:
        return APEX if name == self._domain else name.removesuffix(f".{self._domain}")

    def _name_of(self, label: str) -> str:
        return self._domain if label in (APEX, "") else f"{label.lower()}.{self._domain}"

    def _record_of(self, name: str, record_type: str, content: str) -> Record:
        """Return what a value in the vendor's spelling means to a resolver."""
        if record_type == "TXT":
            is_quoted = len(content) > 1 and content[0] == content[-1] == '"'
            return Record(name, "TXT", content[1:-1].replace('" "', "") if is_quoted else content)
        if record_type in ALIAS_TYPES:
            record_type = "CNAME"
        is_relative = content == APEX or (self.has_relative_targets and not content.endswith("."))
        if record_type == "CNAME" and is_relative:
            content = self._name_of(content)
        return normalized(Record(name, record_type, content.rstrip(".").lower()))


def full_name(listed: str, domain: str) -> str:
    """Return the name of a record that one of lexicon's modules has listed."""
    name = listed.lower().replace("\\052", "*").rstrip(".").removeprefix(APEX).removeprefix(".")
    if is_within(name, domain):
        return name
    return f"{name}.{domain}" if name else domain


def status_of(error: OSError) -> int | None:
    """Return the HTTP status of a module's error, or None if there was no response."""
    return getattr(getattr(error, "response", None), "status_code", None)


def with_final_dot(record: Record) -> str:
    """Return a record's value, in which a name is absolute."""
    return f"{record.value}." if record.type == "CNAME" else record.value


def as_in_zone_file(record: Record) -> str:
    """Return a record's value, in which a name is absolute and a text has quotes."""
    return f'"{record.value}"' if record.type == "TXT" else with_final_dot(record)
