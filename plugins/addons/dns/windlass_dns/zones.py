"""Reading DNSZones, and changing their status."""

from collections.abc import Callable, Iterable
from contextlib import suppress
from copy import deepcopy

from windlass import ConflictError, Obj, ObjView
from windlass.client import Client
from windlass.objects import is_being_deleted
from windlass_dns.addresses import is_wildcard, is_within
from windlass_dns.names import ALL_NAMESPACES, ZONES


def domain_of(zone: ObjView) -> str:
    """Return a zone's domain."""
    return str(zone["metadata"]["name"])


def owner_of(zone: ObjView) -> str:
    """Return what identifies this cluster in a zone's markers."""
    return str(zone.get("status", {}).get("owner") or zone["metadata"]["uid"])


def entries_of(zone: ObjView, field: str) -> list[Obj]:
    """Return a list of a zone's status."""
    return list(zone.get("status", {}).get(field) or ())


def zone_containing(name: str, zones: Iterable[ObjView]) -> ObjView | None:
    """Return the innermost zone of a name, unless there is none."""
    found = [zone for zone in zones if is_within(name, domain_of(zone)) and not is_being_deleted(zone)]
    return max(found, key=lambda zone: len(domain_of(zone)), default=None)


def zone_for_host(host: str, zones: Iterable[ObjView]) -> ObjView | None:
    """Return the zone that decides who holds a host: the one with the longest domain or delegated domain around it."""
    matches = [
        (len(domain), domain == domain_of(zone), domain_of(zone), zone)
        for zone in zones
        for domain in (domain_of(zone), *zone["spec"].get("delegatedDomains", ()))
        if is_within(host, domain) and not is_being_deleted(zone)
    ]
    return max(matches, key=lambda match: match[:3])[3] if matches else None


def is_delegated(host: str, zone: ObjView) -> bool:
    """Return whether a zone has only the challenges of one of its hosts."""
    domain = domain_of(zone)
    delegated = [other for other in zone["spec"].get("delegatedDomains", ()) if is_within(host, other)]
    return not is_within(host, domain) or any(len(other) > len(domain) for other in delegated)


def is_trusted(namespace: str, zone: ObjView) -> bool:
    """Return whether a namespace may use wildcards in a zone."""
    return namespace in zone["spec"].get("wildcardNamespaces", ())


def why_denied(namespace: str, host: str, zone: ObjView) -> str:
    """Return why a zone's `spec` keeps a namespace from using a host, or ''."""
    if is_trusted(namespace, zone):
        return ""
    if is_wildcard(host):
        return f"spec.wildcardNamespaces of DNSZone {domain_of(zone)} does not list the namespace {namespace}"
    if {namespace, ALL_NAMESPACES}.isdisjoint(zone["spec"].get("namespaces", ())):
        return f"spec.namespaces of DNSZone {domain_of(zone)} does not list the namespace {namespace}"
    return ""


async def change_status(client: Client, domain: str, change: Callable[[Obj], None]) -> Obj:
    """Edit a zone's current status, and return the zone. `change` may be called again. Raises ApiError."""
    while True:
        zone = await client.get(ZONES, domain)
        old = zone.get("status", {})
        edited = deepcopy(old)
        change(edited)
        new = {key: value for key, value in edited.items() if value}
        if new == old:
            return zone
        with suppress(ConflictError):
            return await client.update(ZONES, zone | {"status": new}, subresource="status")
