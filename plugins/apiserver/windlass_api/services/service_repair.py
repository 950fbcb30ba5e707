"""Repairs IP and node port reservations: frees those without a Service, and adds those that a Service lacks.

Runs periodically in every API server. Every step is conditional, so concurrent runs are safe. A recent reservation is
skipped, because its Service may be about to be committed. So is an IPAddress that a client has created for another use.
"""

from collections.abc import Mapping
from contextlib import closing, suppress
from typing import Any

import orjson

from windlass.aio import every
from windlass.aio.fairness import each
from windlass.apiserver.context import Server
from windlass.clock import housekeeping, parse_rfc3339
from windlass.errors import CompactedError, StoreUnavailableError, UnknownOutcomeError
from windlass.logs import get_logger
from windlass.registry.backend import Backend
from windlass.store.cache.watchcache import SlowWatcherError
from windlass_api.services.allocation import reservation_keys
from windlass_api.services.reservations import ADDRESSES, NODE_PORTS, Owner, Reservation, Reservations
from windlass_kinds.networking.v1.ip_address import ADDRESS_KIND

MIN_AGE_SECONDS = 300.0
INTERVAL_SECONDS = 600.0
log = get_logger(__name__)


class ServiceRepair:
    """Compares the reservations with the Services periodically."""

    def __init__(self, backend: Backend) -> None:
        self._backend = backend
        self._reservations = {resource: Reservations(backend, resource) for resource in (ADDRESSES, NODE_PORTS)}

    async def run(self) -> None:
        """Repair until cancelled."""
        await self._backend.cache.wait_synced()
        await every(self._repair_periodically(), self._restore_deleted_addresses())

    async def _restore_deleted_addresses(self) -> None:
        """Reserve an address again as soon as a client deletes its IPAddress, before another Service gets it."""
        cache = self._backend.cache
        while True:
            await cache.wait_synced()
            watcher = cache.kind_cache(ADDRESS_KIND).watch(cache.revision)
            with suppress(CompactedError, SlowWatcherError), closing(watcher):
                async for event in watcher:
                    if event.type == "DELETED":
                        await self._restore(event.object.name, Owner(**event.object.bare["owner"]))

    async def _restore(self, address: str, owner: Owner) -> None:
        service = self._backend.reader.get("services", owner.namespace, owner.name)
        if service is not None and (ADDRESSES, address) in reservation_keys(service):
            await self._reservations[ADDRESSES].take(address, _as_owner(service))

    async def _repair_periodically(self) -> None:
        while True:
            try:
                await self.once()
            except (StoreUnavailableError, UnknownOutcomeError) as error:
                log.warning("reservations_not_repaired", error=str(error))
            await housekeeping(self._backend.clock).sleep(INTERVAL_SECONDS)

    async def once(self) -> tuple[int, int]:
        """Run one pass. Return how many reservations were released and how many were created."""
        held = [reservation for resource in self._reservations.values() for reservation in await resource.all()]
        freed = 0
        async for reservation in each(held, 30):
            is_leaked = (
                bool(reservation.owner.name) and self._is_old(reservation) and not await self._is_in_use(reservation)
            )
            if is_leaked and await self._reservations[reservation.resource].drop(reservation):
                freed += 1
        made = await self._reserve_missing(
            {(reservation.resource, reservation.value): reservation.owner for reservation in held}
        )
        if freed or made:
            log.info("reservations_repaired", freed=freed, added=made)
        return freed, made

    def _is_old(self, held: Reservation) -> bool:
        age = self._backend.clock.now() - parse_rfc3339(held.created)
        return age.total_seconds() >= MIN_AGE_SECONDS

    async def _is_in_use(self, held: Reservation) -> bool:
        """Return whether the owner uses the reservation, according to the cache or else the store."""
        owner = held.owner
        cached = self._backend.reader.get("services", owner.namespace, owner.name)
        if cached is not None and _uses(cached, held):
            return True
        stored = await self._backend.store.get(f"core/services/{owner.namespace}/{owner.name}")
        return stored is not None and _uses(orjson.loads(stored.value), held)

    async def _reserve_missing(self, known: Mapping[tuple[str, str], Owner]) -> int:
        """Add the reservations that existing Services lack."""
        made = 0
        async for service in each(self._backend.reader.list("services"), 30):
            owner = _as_owner(service)
            for resource, value in reservation_keys(service):
                holder = known.get((resource, value))
                if holder is None:
                    if await self._reservations[resource].take(value, owner) is not None:
                        made += 1
                elif not holder.matches(owner):
                    log.warning(
                        "allocated_twice",
                        what=resource,
                        value=value,
                        first=f"{holder.namespace}/{holder.name}",
                        second=f"{owner.namespace}/{owner.name}",
                    )
        return made


def _as_owner(service: Mapping[str, Any]) -> Owner:
    metadata = service["metadata"]
    return Owner(metadata["namespace"], metadata["name"], metadata["uid"])


def _uses(service: Mapping[str, Any], held: Reservation) -> bool:
    return held.owner.matches(_as_owner(service)) and (held.resource, held.value) in reservation_keys(service)


def build(server: Server) -> ServiceRepair | None:
    """Return the controller, unless the server has no Service CIDRs."""
    return ServiceRepair(server.own_backend) if server.settings.service_cidrs else None
