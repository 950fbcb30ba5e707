"""What the names above a host mean for it: a delegation takes it out of the zone, and a wildcard may serve it."""

from collections.abc import Collection
from typing import NamedTuple

from windlass_dns.addresses import is_wildcard, is_within
from windlass_dns.ownership import marker_name, survey
from windlass_dns.provider import Record
from windlass_dns.session import Session


class Delegation(NamedTuple):
    """A name with NS records. Resolvers never see what the zone has at or below it."""

    name: str
    server: str

    def __str__(self) -> str:
        """Describe it for a message."""
        return f"{self.name} is delegated to {self.server} by an NS record"


class Wildcard(NamedTuple):
    """A wildcard whose addresses this cluster did not create."""

    name: str
    records: frozenset[Record]


async def find_delegation(session: Session, name: str, domain: str) -> Delegation | None:
    """Return the delegation between a zone's apex and a name. From the top, as a server does not list what is below."""
    for candidate in reversed(_names_up_to(name.removeprefix("*."), domain)[:-1]):
        servers = [record.value for record in await session.read(candidate) if record.type == "NS"]
        if servers:
            return Delegation(candidate, min(servers))
    return None


async def find_foreign_wildcard(session: Session, host: str, domain: str, owners: Collection[str]) -> Wildcard | None:
    """Return the third-party wildcard that serves a host without records.

    By RFC 4592, that is the wildcard of the closest name that exists. A name also exists if there is only a record
    below it. Providers do not show that, so a wildcard that is already hidden in this way is still returned.
    """
    start = host.removeprefix("*.")
    for name in _names_up_to(start, domain):
        wildcard = f"*.{name}"
        records = set() if wildcard == host else await session.read(wildcard)
        if records and name == host:
            return None
        if records:
            foreign = survey(wildcard, records, await session.read(marker_name(wildcard)), owners).foreign
            return Wildcard(wildcard, foreign) if foreign else None
        if name not in (host, domain) and await session.read(name):
            return None
    return None


def hidden_by(host: str, wildcard: Wildcard) -> str:
    """Return the highest name that a wildcard no longer serves once a host has a record, a marker or a challenge."""
    start = host[2:] if is_wildcard(host) else host
    return _names_up_to(start, wildcard.name[2:])[-2]


def _names_up_to(name: str, domain: str) -> list[str]:
    """Return a name and those above it, up to and including a domain."""
    labels = name.split(".")
    names = [".".join(labels[start:]) for start in range(len(labels))]
    return [one for one in names if is_within(one, domain)]
