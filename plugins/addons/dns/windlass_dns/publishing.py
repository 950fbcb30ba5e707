"""Give one host its records, or remove them, in steps that can be interrupted anywhere."""

from collections.abc import Collection
from dataclasses import dataclass
from typing import NamedTuple

from windlass import ObjView
from windlass_dns.addresses import is_within, records_for
from windlass_dns.claims import INGRESS, Claim
from windlass_dns.names import CONFLICT, NO_ADDRESS, PUBLISHED, RESERVED, UNMANAGED
from windlass_dns.ownership import MAX_TEXT_LENGTH, Survey, describe, marker_for, marker_name, survey
from windlass_dns.provider import Record
from windlass_dns.session import Session
from windlass_dns.zones import domain_of, is_delegated, is_trusted, owner_of


@dataclass(frozen=True, slots=True)
class Desired:
    """What a host should have. With `wants_records` and no `records`, its address is not known."""

    namespace: str
    records: frozenset[Record]
    wants_records: bool
    is_ingress: bool


class Outcome(NamedTuple):
    """A host's entry in the status."""

    state: str
    message: str
    certifiable: bool


def desired_for(host: str, claims: Collection[Claim], zone: ObjView) -> Desired:
    """Return what the claims of one namespace for a host request together."""
    publishing = [] if is_delegated(host, zone) else [claim for claim in claims if claim.wants_records]
    override = zone["spec"].get("ingressAddresses")
    targets: set[str] = set()
    for claim in publishing:
        targets.update(override if override and claim.kind == INGRESS else claim.targets)
    is_ingress = any(claim.kind == INGRESS for claim in claims)
    return Desired(next(iter(claims)).namespace, records_for(host, targets), bool(publishing), is_ingress)


class Publisher:
    """Changes the hosts of one zone. Its methods raise ProviderError."""

    def __init__(self, session: Session, zone: ObjView) -> None:
        self._session = session
        self._zone = zone
        self._owner = owner_of(zone)
        self._owners = {self._owner, *zone["spec"].get("takeOverFrom", ())}

    async def publish(self, host: str, desired: Desired) -> Outcome:
        """Give a host the desired records, unless it has somebody else's."""
        if is_delegated(host, self._zone):
            await self.remove(host)
            return Outcome(RESERVED, "only its challenges are delegated to this zone", desired.is_ingress)
        found = await self._survey(host)
        if found.other_owners:
            return await self._yield(found)
        if desired.wants_records and not desired.records:
            # The records stay: an ingress that restarts has no address for a moment, and resolvers cache an absence.
            certifiable = self._may_certify(desired, found)
            return Outcome(NO_ADDRESS, "its status.loadBalancer has no address yet", certifiable)
        if not desired.wants_records:
            await self._clear(found)
            return self._reserved(desired, found)
        if found.foreign and not found.own:
            await self._clear(found)
            return self._occupied(desired, found)
        obstacle = self._find_obstacle(host, desired.records, found)
        if obstacle:
            return Outcome(CONFLICT, obstacle, self._may_certify(desired, found))
        return await self._write(host, desired, found)

    async def remove(self, host: str) -> None:
        """Remove the cluster's records of a host, and then their markers."""
        if is_within(host, domain_of(self._zone)):
            await self._clear(await self._survey(host))

    async def _survey(self, host: str) -> Survey:
        records = await self._session.read(host)
        # In this order, a record that another cluster is adding is never seen without its marker.
        texts = await self._session.read(marker_name(host))
        return survey(host, records, texts, self._owners)

    async def _clear(self, found: Survey) -> None:
        await self._session.change(remove=found.own)
        await self._session.change(remove=found.markers)

    async def _write(self, host: str, desired: Desired, found: Survey) -> Outcome:
        wanted = desired.records - found.foreign
        missing_markers = {marker_for(record, self._owner) for record in wanted} - set(found.markers)
        if missing_markers:
            await self._session.change(add=missing_markers)
            # Of two clusters that do this at once, at least one sees the other's marker, and yields.
            found = await self._survey(host)
            if found.other_owners:
                return await self._yield(found)
        await self._session.change(remove=found.own - wanted, add=wanted - found.own)
        await self._session.change(remove=found.stale_markers(wanted, self._owner))
        return Outcome(PUBLISHED, describe(desired.records), desired.is_ingress)

    async def _yield(self, found: Survey) -> Outcome:
        """Withdraw the markers without a record, so that two clusters do not block each other for good."""
        await self._session.change(remove=[text for text, record in found.markers.items() if record not in found.own])
        other = found.other_owners[0]
        message = (
            f"it belongs to another cluster, whose owner ID is {other}. To move its records here, add that ID to "
            f"spec.takeOverFrom of DNSZone {domain_of(self._zone)}"
        )
        return Outcome(CONFLICT, message, certifiable=False)

    def _reserved(self, desired: Desired, found: Survey) -> Outcome:
        if found.foreign and not self._may_certify(desired, found):
            return self._occupied(desired, found)
        return Outcome(RESERVED, "no rule serves it, so it gets only a certificate", desired.is_ingress)

    def _occupied(self, desired: Desired, found: Survey) -> Outcome:
        listed = describe(found.foreign)
        certifiable = self._may_certify(desired, found)
        if found.foreign <= desired.records:
            return Outcome(UNMANAGED, f"it already has {listed}, which Windlass leaves as it is", certifiable)
        message = f"it has {listed}, which Windlass did not create. Remove that from the zone, or use another host"
        return Outcome(CONFLICT, message, certifiable)

    def _may_certify(self, desired: Desired, found: Survey) -> bool:
        """Return whether a certificate cannot be used to pose as a host that is served elsewhere."""
        leads_here = found.foreign <= desired.records or bool(found.own)
        return desired.is_ingress and (leads_here or is_trusted(desired.namespace, self._zone))

    def _find_obstacle(self, host: str, wanted: Collection[Record], found: Survey) -> str:
        for record in wanted:
            if record.type == "CNAME" and host == domain_of(self._zone):
                return f"the apex of a zone cannot be a CNAME for {record.value}: it needs an IP address"
            if record.type == "CNAME" and record.value == host:
                return "its address is its own name: it needs an IP address"
            if record.type == "CNAME" and found.everything - found.own:
                return f"a CNAME cannot exist beside its records {describe(found.everything - found.own)[:200]}"
            if len(marker_for(record, self._owner).value) > MAX_TEXT_LENGTH:
                return f"the name {record.value} is too long for a marker"
        return ""
