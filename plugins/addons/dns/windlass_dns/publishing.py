"""Give one host its records, or remove them, in steps that can be interrupted anywhere."""

from collections.abc import Awaitable, Callable, Collection
from contextlib import suppress
from dataclasses import dataclass
from typing import NamedTuple

from windlass import ObjView
from windlass_dns.addresses import is_within, records_for
from windlass_dns.claims import INGRESS, Claim, overrides_wildcard
from windlass_dns.names import CONFLICT, NO_ADDRESS, OVERRIDE_ANNOTATION, PUBLISHED, RESERVED, UNMANAGED
from windlass_dns.ownership import ADDRESS_TYPES, MAX_TEXT_LENGTH, Survey, describe, marker_for, marker_name, survey
from windlass_dns.provider import ProviderError, Record
from windlass_dns.session import Session
from windlass_dns.surroundings import Delegation, Wildcard, find_delegation, find_foreign_wildcard, hidden_by
from windlass_dns.zones import domain_of, is_delegated, is_trusted, owner_of


@dataclass(frozen=True, slots=True)
class Desired:
    """What a host should have. With `wants_records` and no `records`, its address is not known."""

    namespace: str
    records: frozenset[Record]
    wants_records: bool
    is_ingress: bool
    overrides_wildcard: bool = False
    has_chosen_targets: bool = False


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
        is_overridden = override and claim.kind == INGRESS and not claim.has_chosen_targets
        targets.update(override if is_overridden else claim.targets)
    is_ingress = any(claim.kind == INGRESS for claim in claims)
    namespace = next(iter(claims)).namespace
    overrides = any(map(overrides_wildcard, claims))
    is_chosen = any(claim.has_chosen_targets for claim in publishing)
    return Desired(namespace, records_for(host, targets), bool(publishing), is_ingress, overrides, is_chosen)


def _why_no_address(desired: Desired) -> str:
    if desired.has_chosen_targets:
        return "its annotation with targets is invalid"
    return "its status.loadBalancer has no address yet"


class Publisher:
    """Changes the hosts of one zone. Its methods raise ProviderError.

    `touch` is called with a host that has a marker of this cluster, and before it gets one.
    """

    def __init__(self, session: Session, zone: ObjView, touch: Callable[[str], Awaitable[None]]) -> None:
        self._session = session
        self._touch = touch
        self._zone = zone
        self._owner = owner_of(zone)
        self._owners = {self._owner, *zone["spec"].get("takeOverFrom", ())}

    async def publish(self, host: str, desired: Desired) -> Outcome:
        """Give a host the desired records, unless it has somebody else's."""
        if is_delegated(host, self._zone):
            await self.remove(host)
            return Outcome(RESERVED, "only its challenges are delegated to this zone", desired.is_ingress)
        delegation = await find_delegation(self._session, host, domain_of(self._zone))
        if delegation:
            message = (
                f"{delegation}, so a record in {domain_of(self._zone)} would have no effect. "
                f"Create a DNSZone for {delegation.name}, or use another host"
            )
            return Outcome(CONFLICT, message, certifiable=False)
        found = await self._survey(host)
        if found.other_owners:
            return await self._yield(found)
        wildcard = await self._find_protected_wildcard(host, desired, found)
        if wildcard:
            return self._covered(host, desired, wildcard)
        if desired.wants_records and not desired.records:
            # The records stay: an ingress that restarts has no address for a moment, and resolvers cache an absence.
            certifiable = self._may_certify(desired, found)
            return Outcome(NO_ADDRESS, _why_no_address(desired), certifiable)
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

    async def remove(self, host: str) -> Delegation | None:
        """Remove the cluster's records of a host, and then their markers. Return a delegation that may hide some."""
        if not is_within(host, domain_of(self._zone)):
            return None
        delegation = await find_delegation(self._session, host, domain_of(self._zone))
        if delegation is None:
            await self._clear(await self._survey(host))
            return None
        with suppress(ProviderError):  # a vendor's API lists what is below a delegation, but a name server never will
            await self._clear(await self._survey(host))
        return delegation

    async def withdraw(self, host: str) -> None:
        """Give up a host that was claimed without seeing its records, so that its markers prove nothing.

        A marked address beside others of its type was added by this cluster. Any other may have been there before.
        """
        found = await self._survey(host)
        shared_types = {record.type for record in found.own} & {record.type for record in found.foreign}
        await self._session.change(remove=found.own if shared_types else ())
        await self._session.change(remove=found.markers)

    async def _find_protected_wildcard(self, host: str, desired: Desired, found: Survey) -> Wildcard | None:
        if found.everything or found.markers:
            return None  # the name exists, so no wildcard serves it
        if desired.overrides_wildcard and is_trusted(desired.namespace, self._zone):
            return None
        return await find_foreign_wildcard(self._session, host, domain_of(self._zone), self._owners)

    def _covered(self, host: str, desired: Desired, wildcard: Wildcard) -> Outcome:
        """Such a host is never certifiable, because a challenge below it would hide the wildcard too."""
        if desired.wants_records and not desired.records:
            return Outcome(NO_ADDRESS, _why_no_address(desired), certifiable=False)
        served = f"the wildcard {wildcard.name} serves it with {describe(wildcard.records)}"
        way = (
            f"a namespace in spec.wildcardNamespaces of DNSZone {domain_of(self._zone)} can set the annotation "
            f'{OVERRIDE_ANNOTATION}: "true"'
        )
        if {record._replace(name=host) for record in wildcard.records} <= desired.records:
            message = f"{served}, which Windlass leaves as it is. For records of its own and DNS-01, {way}"
            return Outcome(UNMANAGED, message, certifiable=False)
        message = (
            f"{served}, which this cluster did not create. A record or a challenge would hide that wildcard from "
            f"{hidden_by(host, wildcard)} and all names below it. Use another host. To go ahead, {way}"
        )
        return Outcome(CONFLICT, message, certifiable=False)

    async def _survey(self, host: str) -> Survey:
        records = await self._session.read(host)
        # In this order, a record that another cluster is adding is never seen without its marker.
        texts = await self._session.read(marker_name(host))
        found = survey(host, records, texts, self._owners)
        if found.markers:
            await self._touch(host)
        return found

    async def _clear(self, found: Survey) -> None:
        await self._session.change(remove=found.own)
        await self._session.change(remove=found.markers)

    async def _write(self, host: str, desired: Desired, found: Survey) -> Outcome:
        wanted = desired.records - found.foreign
        missing_markers = {marker_for(record, self._owner) for record in wanted} - set(found.markers)
        if missing_markers:
            await self._touch(host)
            await self._session.change(add=missing_markers)
            # Of two clusters that do this at once, at least one sees the other's marker, and yields.
            found = await self._survey(host)
            if found.other_owners:
                return await self._yield(found)
        await self._replace(host, found.own - wanted, wanted - found.own)
        await self._session.change(remove=found.stale_markers(wanted, self._owner))
        return Outcome(PUBLISHED, describe(desired.records), desired.is_ingress)

    async def _replace(self, host: str, old: Collection[Record], new: Collection[Record]) -> None:
        """Put the old records back if only their removal succeeds, as for a CNAME beside a type that is not listed."""
        try:
            await self._session.change(remove=old, add=new)
        except ProviderError as error:
            if old and not error.retry_after_seconds:
                with suppress(ProviderError):
                    left = await self._session.read(host)
                    if not any(record.type in ADDRESS_TYPES for record in left):
                        await self._session.change(add=old)
            raise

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
        # An annotation can repeat the address of anybody's host.
        cluster_records = frozenset() if desired.has_chosen_targets else desired.records
        leads_here = found.foreign <= cluster_records or bool(found.own)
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
