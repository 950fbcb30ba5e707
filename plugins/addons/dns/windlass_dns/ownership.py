"""Markers, and the changes that give a host its records without touching anybody else's. Pure.

Each record has a marker: a TXT record such as `windlass-owner=ID,A=192.0.2.1` at `_windlass.HOST`. It has a name of
its own, because nothing can exist beside a CNAME, and an apex has other texts. It repeats the record's value, so an
address that somebody adds to the same name is never taken for the cluster's.
"""

import re
from collections.abc import Collection, Iterable
from dataclasses import dataclass

from windlass_dns.addresses import is_wildcard, is_within
from windlass_dns.provider import Record

ADDRESS_TYPES = ("A", "AAAA", "CNAME")
MAX_TEXT_LENGTH = 255
_MARKER = re.compile(r"windlass-owner=(?P<owner>[^,]+),(?P<type>A|AAAA|CNAME)=(?P<value>.+)")


def marker_name(host: str) -> str:
    """Return the name of a host's markers. Vendors reject `*` anywhere but in the first label."""
    return f"_windlass-wildcard.{host[2:]}" if is_wildcard(host) else f"_windlass.{host}"


def marker_for(record: Record, owner: str) -> Record:
    """Return the marker with which an owner claims a record."""
    return Record(marker_name(record.name), "TXT", f"windlass-owner={owner},{record.type}={record.value}")


@dataclass(frozen=True, slots=True)
class Survey:
    """What a zone has for one host."""

    markers: dict[Record, Record]
    """The markers that this cluster may remove, each with the record that it names."""
    other_owners: list[str]
    own: frozenset[Record]
    """The existing records that those markers name."""
    foreign: frozenset[Record]
    """The other addresses and aliases."""
    everything: frozenset[Record]
    """All its records, also those of other types."""

    def stale_markers(self, wanted: Collection[Record], owner: str) -> list[Record]:
        """Return the markers to remove once the host has the wanted records."""
        return sorted(set(self.markers) - {marker_for(record, owner) for record in wanted})


def survey(host: str, records: Collection[Record], texts: Iterable[Record], owners: Collection[str]) -> Survey:
    """Sort a host's records by its markers, which are among `texts`. `owners` are this cluster and its predecessors."""
    markers = {}
    other_owners = set()
    claimed_by_others = set()
    for text in texts:
        found = _MARKER.fullmatch(text.value) if text.type == "TXT" else None
        if found is None:
            continue
        record = Record(host, found["type"], found["value"])
        if found["owner"] in owners:
            markers[text] = _as_stored(record, records)
        else:
            other_owners.add(found["owner"])
            claimed_by_others.add(record)
    addresses = frozenset(record for record in records if record.type in ADDRESS_TYPES)
    own = addresses.intersection(markers.values()) - claimed_by_others
    return Survey(markers, sorted(other_owners), own, addresses - own, frozenset(records))


def _as_stored(marked: Record, records: Collection[Record]) -> Record:
    """Return the record of a marker. A vendor appends the zone to a CNAME that was written without a final dot."""
    if marked.type == "CNAME":
        for record in records:
            is_longer = record.type == "CNAME" and record.value.startswith(f"{marked.value}.")
            if is_longer and is_within(marked.name, record.value.removeprefix(f"{marked.value}.")):
                return record
    return marked


def describe(records: Iterable[Record]) -> str:
    """Return records of one name as text, such as `A 192.0.2.1, AAAA 2001:db8::1`."""
    return ", ".join(f"{record.type} {record.value}" for record in sorted(records))
