"""The controller in the manager. It watches Ingresses and Services, and runs each zone's worker when that is due."""

import asyncio
from collections.abc import Iterable
from contextlib import suppress
from functools import partial

from windlass import ControllerContext, NotFoundError, Obj, ObjView
from windlass.aio import offload
from windlass.apis.resources import INGRESSES, SECRETS, SERVICES
from windlass.client import KeyedLoop, own_key, split_key
from windlass.objects import annotations_of, is_being_deleted
from windlass_dns.claims import (
    API_VERSIONS,
    INGRESS,
    SERVICE,
    Claim,
    annotation_errors,
    claims_of_ingress,
    claims_of_service,
    is_annotated,
)
from windlass_dns.events import REJECTED, HostEvents
from windlass_dns.identity import confirm_identity
from windlass_dns.names import FINALIZER, NEEDS_PLUGIN_ANNOTATION, PLUGIN, SECRET_NAMESPACE, ZONES
from windlass_dns.owners import find_owners
from windlass_dns.session import Registrations, Sessions
from windlass_dns.tenancy import Allocation, allocate
from windlass_dns.trial import trial_of
from windlass_dns.zone_sync import ZoneSync
from windlass_dns.zones import change_status, domain_of, entries_of, zone_for_host

CONCURRENT_ZONES = 4
GATHER_SECONDS = 0.2
HIDDEN = "Ingresses or Services are stored but not served, so no host is changed: unblock their API group"
HIDDEN_SECONDS = 60.0
ANNOTATED = "dns-annotated"
MANY_OBJECTS = 100
"""Allocating the hosts of more objects than this takes several milliseconds."""


class DnsController:
    """Two loops: one syncs zones, and one reports mistakes in annotations."""

    def __init__(self, context: ControllerContext, registrations: Registrations) -> None:
        self._context = context
        self._client = context.client
        self._sessions = Sessions(context.client, context.clock, registrations)
        self._owners = find_owners(registrations)
        self._workers: dict[str, tuple[str, ZoneSync]] = {}
        informer = context.informers.informer
        self._zones = informer(ZONES)
        self._ingresses = informer(INGRESSES)
        self._services = informer(SERVICES)
        self._secrets = informer(SECRETS, metadata_only=True)
        self._services.add_index(ANNOTATED, lambda service: ["yes"] if is_annotated(service) else [])

        self._syncs = KeyedLoop(
            PLUGIN, context.clock, workers=CONCURRENT_ZONES, gather_seconds=lambda _domain: GATHER_SECONDS
        )
        self._syncs.feed(self._zones, self._all_zones)
        self._syncs.feed(self._ingresses, self._all_zones, optional=True)
        self._syncs.feed(self._services, self._zones_for_service, optional=True)
        self._syncs.feed(self._secrets, self._zones_with_secret, among=self._zones)
        self._checks = KeyedLoop(f"{PLUGIN}-annotations", context.clock, workers=1)
        self._checks.feed(self._services, partial(_annotated_key, SERVICE), optional=True)
        self._checks.feed(self._ingresses, partial(_annotated_key, INGRESS), optional=True)
        self._checks.feed(self._zones, lambda _zone: ())

    async def run(self) -> None:
        """Run the loops until cancelled."""
        async with asyncio.TaskGroup() as group:
            group.create_task(self._syncs.run(self._reconcile))
            group.create_task(self._checks.run(self._check))

    def _all_zones(self, _obj: ObjView) -> Iterable[str]:
        """Return every zone, because a change in one can free a wildcard in another."""
        return {*map(domain_of, self._zones.list()), *self._workers}

    def _zones_for_service(self, service: ObjView) -> Iterable[str]:
        return self._all_zones(service) if is_annotated(service) else ()

    def _zones_with_secret(self, secret: ObjView) -> list[str]:
        if secret["metadata"]["namespace"] != SECRET_NAMESPACE:
            return []
        name = secret["metadata"]["name"]
        return [domain_of(zone) for zone in self._zones.list() if zone["spec"].get("secretName") == name]

    async def _reconcile(self, domain: str) -> float | None:
        try:
            # Not from the cache, which may lack the holders that the last sync has recorded.
            zones = {domain_of(zone): zone for zone in (await self._client.list(ZONES))["items"]}
            if domain in zones:
                return await self._sync(zones[domain], list(zones.values()))
        except NotFoundError:
            pass
        self._workers.pop(domain, None)
        return None

    async def _sync(self, zone: Obj, zones: list[Obj]) -> float | None:
        domain = domain_of(zone)
        finalizers = zone["metadata"].get("finalizers") or []
        if is_being_deleted(zone) and (FINALIZER not in finalizers or _is_empty(zone)):
            await self._set_finalizers(zone, [name for name in finalizers if name != FINALIZER])
            return None
        if FINALIZER not in finalizers:
            await self._set_finalizers(zone, [*finalizers, FINALIZER])
            return 0.0
        owner = self._owners.get(zone["spec"]["provider"])
        if owner and annotations_of(zone).get(NEEDS_PLUGIN_ANNOTATION) != owner:
            await self._client.patch(ZONES, domain, {"metadata": {"annotations": {NEEDS_PLUGIN_ANNOTATION: owner}}})
            return 0.0
        if not await confirm_identity(self._context, zone):
            return 0.0
        allocation = await self._allocate(zone, zones)
        secret = self._secrets.get(SECRET_NAMESPACE, zone["spec"].get("secretName", ""))
        secret_version = secret["metadata"]["resourceVersion"] if secret else ""
        longest_seconds = max(other["spec"]["propagationSeconds"] for other in zones)
        seconds = await self._worker_of(zone).sync(zone, allocation, secret_version, longest_seconds)
        if allocation is None:
            await change_status(self._client, domain, lambda status: status.update(error=HIDDEN))
            return min(seconds, HIDDEN_SECONDS)
        if zone.get("status", {}).get("error") == HIDDEN:
            await change_status(self._client, domain, _forget_hidden)
        return seconds

    async def _allocate(self, zone: Obj, zones: list[Obj]) -> Allocation | None:
        """Return None if a claim may be missing, so that its absence removes nothing."""
        if is_being_deleted(zone):
            return Allocation()
        if self._ingresses.lacks_objects or self._services.lacks_objects:
            return None
        ingresses = list(self._ingresses.list())
        services = list(self._services.by_index(ANNOTATED, "yes"))
        is_large = len(ingresses) + len(services) > MANY_OBJECTS
        return await offload(_allocate_among, zone, zones, ingresses, services, when=is_large)

    def _worker_of(self, zone: Obj) -> ZoneSync:
        uid, worker = self._workers.get(domain_of(zone), ("", None))
        if worker is None or uid != zone["metadata"]["uid"]:
            worker = ZoneSync(self._context, self._sessions)
            self._workers[domain_of(zone)] = zone["metadata"]["uid"], worker
        return worker

    async def _set_finalizers(self, zone: Obj, finalizers: list[str]) -> None:
        metadata = {"finalizers": finalizers, "resourceVersion": zone["metadata"]["resourceVersion"]}
        with suppress(NotFoundError):
            await self._client.patch(ZONES, domain_of(zone), {"metadata": metadata})

    async def _check(self, key: str) -> float | None:
        kind, _, name = key.partition(":")
        informer = self._services if kind == SERVICE else self._ingresses
        obj = informer.get(*split_key(name))
        if obj is None or not is_annotated(obj):
            return None
        errors = annotation_errors(kind, obj)
        for claim in claims_of_service(obj) if kind == SERVICE else claims_of_ingress(obj):
            is_only_named = claim.wants_records and not claim.is_served
            if is_only_named and zone_for_host(claim.host, self._zones.list()) is None:
                errors.append(f"host {claim.host}: no DNSZone contains it")
        subject = {**obj, "apiVersion": API_VERSIONS[kind], "kind": kind}
        for message in errors:
            self._context.recorder.event(subject, "Warning", REJECTED, message)
        return HostEvents.REPEAT_SECONDS


def _allocate_among(zone: Obj, zones: list[Obj], ingresses: list[Obj], services: list[Obj]) -> Allocation:
    claims: list[Claim] = []
    for ingress in ingresses:
        claims += claims_of_ingress(ingress)
    for service in services:
        claims += claims_of_service(service)
    return allocate(domain_of(zone), zones, claims)


def _annotated_key(kind: str, obj: ObjView) -> list[str]:
    return [f"{kind}:{key}" for key in own_key(obj)] if is_annotated(obj) else []


def _is_empty(zone: ObjView) -> bool:
    """Return whether a deleted zone has nothing left to remove."""
    has_records = entries_of(zone, "hosts") or entries_of(zone, "challenges") or trial_of(zone).get("hasRecords")
    return bool(zone["spec"].get("keepRecords")) or not has_records


def _forget_hidden(status: Obj) -> None:
    if status.get("error") == HIDDEN:
        del status["error"]
