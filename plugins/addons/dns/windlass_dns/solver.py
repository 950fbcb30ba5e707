"""Answers DNS-01 for the built-in ACME client. It queues the records in a zone's status, for the zone's worker."""

import uuid
from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from functools import partial

from windlass import NotFoundError, Obj, ObjView, WindlassError
from windlass.plugin.contexts import SolverContext
from windlass_dns import lookups
from windlass_dns.addresses import is_host, is_wildcard
from windlass_dns.names import FAILED, FINISHED, MAX_REJECTIONS, PENDING, PUBLISHED, ZONES
from windlass_dns.provider import Record
from windlass_dns.session import Registrations, Sessions
from windlass_dns.surroundings import find_delegation
from windlass_dns.zones import (
    change_status,
    domain_of,
    entries_of,
    is_delegated,
    why_denied,
    zone_containing,
    zone_for_host,
)

MAX_ALIASES = 8
POLL_SECONDS = 1.0


class DnsSolver:
    """A `ChallengeSolver` for the hosts that a namespace holds in a DNSZone."""

    def __init__(self, context: SolverContext, registrations: Registrations) -> None:
        self._client = context.client
        self._clock = context.clock
        self._sessions = Sessions(context.client, context.clock, registrations)

    async def accepted_hosts(self, namespace: str, hosts: Sequence[str]) -> Collection[str] | None:
        """Return the hosts that the zones' workers have found certifiable, or None while one is not checked."""
        zones = await self._list_zones()
        decisions = {host: _is_accepted(namespace, host, zones) for host in hosts}
        if None in decisions.values():
            return None
        return [host for host in hosts if decisions[host]]

    async def present_challenges(self, values: Mapping[str, str]) -> None:
        """Have the records published, and wait until every authoritative server has them."""
        zones = await self._list_zones()
        by_domain: dict[str, dict[str, Record]] = {}
        for host, value in values.items():
            domain, name = await self._locate(host, zones)
            by_domain.setdefault(domain, {})[uuid.uuid4().hex] = Record(name, "TXT", value)
        began = self._clock.monotonic()
        queued = [
            await change_status(self._client, domain, partial(_queue, records)) for domain, records in by_domain.items()
        ]
        for zone in sorted(queued, key=lambda zone: zone["spec"]["propagationSeconds"]):
            await self._wait(zone, by_domain[domain_of(zone)], began)

    async def remove_challenges(self, values: Mapping[str, str]) -> None:
        """Mark the records for removal, which the zones' workers retry until it succeeds."""
        finished = set(values.values())
        for zone in await self._list_zones():
            if any(challenge["value"] in finished for challenge in entries_of(zone, "challenges")):
                with suppress(NotFoundError):
                    await change_status(self._client, domain_of(zone), partial(_finish, finished))

    async def _list_zones(self) -> list[Obj]:
        return list((await self._client.list(ZONES))["items"])

    async def _locate(self, host: str, zones: Sequence[ObjView]) -> tuple[str, str]:
        """Return the zone and the name at which the CA will look for a host's challenge, after following CNAMEs."""
        home = zone_for_host(host, zones)
        if home is None:
            raise WindlassError(f"no DNSZone contains {host}")
        name = f"_acme-challenge.{host.removeprefix('*.')}"
        if is_delegated(host, home):
            name = await _follow_delegation(name, home, zones)
        first = name
        for _ in range(MAX_ALIASES):
            zone = zone_containing(name, zones)
            if zone is None:
                raise WindlassError(f"{first} is a CNAME for {name}, which is in no DNSZone: add one, or remove it")
            # From the provider: a query would also return the CNAME of a wildcard, which a record of its own hides.
            async with self._sessions.open(zone) as session:
                delegation = await find_delegation(session, name, domain_of(zone))
                if delegation:
                    raise WindlassError(f"{name} cannot be written: {delegation}. Create a DNSZone for that name")
                aliases = [record.value for record in await session.read(name) if record.type == "CNAME"]
            if not aliases:
                return domain_of(zone), name
            name = aliases[0]
        raise WindlassError(f"the CNAMEs of {first} form a loop, or a chain of more than {MAX_ALIASES}")

    async def _wait(self, zone: ObjView, records: Mapping[str, Record], began: float) -> None:
        seconds = zone["spec"]["propagationSeconds"]
        servers = await lookups.find_servers(zone)
        while True:
            obstacle = await self._why_unpublished(domain_of(zone), records)
            obstacle = obstacle or await lookups.find_obstacle(servers, records.values())
            if not obstacle:
                return
            waited = self._clock.monotonic() - began
            if waited >= seconds:
                hint = f"spec.propagationSeconds of DNSZone {domain_of(zone)}"
                raise WindlassError(f"after {seconds} s ({hint}), {obstacle}")
            await self._clock.sleep(POLL_SECONDS + waited / 10)

    async def _why_unpublished(self, domain: str, identifiers: Collection[str]) -> str:
        zone = await self._client.get(ZONES, domain)
        queued = [challenge for challenge in entries_of(zone, "challenges") if challenge["id"] in identifiers]
        if len(queued) < len(identifiers):
            raise WindlassError(f"the challenge was removed from DNSZone {domain}")
        for challenge in queued:
            if challenge["state"] != PUBLISHED:
                error = challenge.get("error") or zone["status"].get("error") or "the controller has not got to it"
                return f"{challenge['name']} is not published: {error}"
        return ""


def _is_accepted(namespace: str, host: str, zones: Sequence[ObjView]) -> bool | None:
    """Return whether a namespace may have a certificate for a host, or None if the zone's worker has yet to decide."""
    zone = zone_for_host(host, zones) if is_host(host) else None
    if zone is None or why_denied(namespace, host, zone):
        return False
    if _is_rejected(namespace, host, zone):
        return False
    for entry in entries_of(zone, "hosts"):
        if (entry["name"], entry["namespace"]) != (host, namespace):
            continue
        if entry.get("certifiable"):
            return True
        # While the provider fails, the host may have no record, and HTTP-01 would only spend a failed validation.
        return None if entry["state"] in (PENDING, FAILED) else False
    # The status lists only the first rejections, so a host that it lacks may never be entered.
    return False if len(entries_of(zone, "rejected")) >= MAX_REJECTIONS and not is_wildcard(host) else None


def _is_rejected(namespace: str, host: str, zone: ObjView) -> bool:
    return any((entry["name"], entry["namespace"]) == (host, namespace) for entry in entries_of(zone, "rejected"))


async def _follow_delegation(name: str, home: ObjView, zones: Sequence[ObjView]) -> str:
    """Return the name to which a challenge is delegated. The domain's owner chooses it, so it must be in `home`."""
    target = name
    for _ in range(MAX_ALIASES):
        target = await lookups.find_alias(target, home)
        if not target:
            break
        if zone_containing(target, zones) is home and not is_delegated(target, home):
            return target
    raise WindlassError(f"{name} must be a CNAME for a name in {domain_of(home)}, whose DNSZone lists its domain")


def _queue(records: Mapping[str, Record], status: Obj) -> None:
    others = [challenge for challenge in status.get("challenges", ()) if challenge["id"] not in records]
    added = [{"id": key, "name": one.name, "value": one.value, "state": PENDING} for key, one in records.items()]
    status["challenges"] = others + added


def _finish(values: Collection[str], status: Obj) -> None:
    for challenge in status.get("challenges", ()):
        if challenge["value"] in values:
            challenge["state"] = FINISHED
