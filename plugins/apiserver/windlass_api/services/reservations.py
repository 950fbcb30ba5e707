"""Reserve each address or port with its own store key, so that none is allocated twice.

The key is created before the Service and deleted after it. Both writes are conditional, so only one API server can win.
A server that dies in between leaks a reservation but never duplicates one, and `service_repair` releases it.

The reservations of addresses are also served as IPAddresses (`windlass_kinds.networking`), so clients can write them.
"""

from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

import orjson

from windlass.clock import rfc3339
from windlass.errors import KeyExistsError, RevisionMismatchError
from windlass.registry.backend import Backend
from windlass.store.interface import Stored

GROUP = "windlass.dev"
ADDRESSES = "clusterips"
NODE_PORTS = "nodeports"


@dataclass(frozen=True, slots=True)
class Owner:
    """The Service that owns a reservation. A client's IPAddress has no uid, and no name unless it is for a Service."""

    namespace: str
    name: str
    uid: str

    def matches(self, service: Owner) -> bool:
        """Return whether a Service is this owner."""
        return self.uid == service.uid if self.uid else (self.namespace, self.name) == (service.namespace, service.name)


@dataclass(frozen=True, slots=True)
class Reservation:
    """A reservation as stored."""

    resource: str
    value: str
    owner: Owner
    created: str
    revision: int


def key_of(resource: str, value: str) -> str:
    """Return the store's key of an address or port."""
    return f"{GROUP}/{resource}/_/{value}"


def encode_reservation(value: str, owner: Owner, created: str) -> bytes:
    """Encode a reservation. It has a name, because the watch cache reads every key as an object."""
    reference = {"namespace": owner.namespace, "name": owner.name, "uid": owner.uid}
    return orjson.dumps({"metadata": {"name": value, "creationTimestamp": created}, "owner": reference})


def decode_reservation(resource: str, stored: Stored) -> Reservation:
    """Decode a stored reservation."""
    obj: dict[str, Any] = orjson.loads(stored.value)
    reference = obj["owner"]
    owner = Owner(reference["namespace"], reference["name"], reference["uid"])
    return Reservation(resource, obj["metadata"]["name"], owner, obj["metadata"]["creationTimestamp"], stored.revision)


class Reservations:
    """The reservations of one resource: cluster IPs or node ports."""

    def __init__(self, backend: Backend, resource: str) -> None:
        self._backend = backend
        self.resource = resource

    async def find(self, value: str) -> Reservation | None:
        """Return the reservation of a value, or None if the value is free."""
        stored = await self._backend.store.get(key_of(self.resource, value))
        return decode_reservation(self.resource, stored) if stored else None

    async def take(self, value: str, owner: Owner) -> Reservation | None:
        """Reserve a value. Return None if it is already reserved, even by the same owner."""
        created = rfc3339(self._backend.clock.now())
        try:
            revision = await self._backend.store.create(
                key_of(self.resource, value), encode_reservation(value, owner, created)
            )
        except KeyExistsError:
            return None
        return Reservation(self.resource, value, owner, created, revision)

    async def renew(self, reservation: Reservation) -> bool:
        """Rewrite a reservation, so that a release of its old revision fails.

        Return False if it has changed meanwhile.
        """
        created = rfc3339(self._backend.clock.now())
        value = encode_reservation(reservation.value, reservation.owner, created)
        try:
            await self._backend.store.update(
                key_of(self.resource, reservation.value), value, revision=reservation.revision
            )
        except RevisionMismatchError:
            return False
        return True

    async def drop(self, reservation: Reservation) -> bool:
        """Release a reservation at its revision. Return False if it has changed since it was read."""
        try:
            await self._backend.store.delete(key_of(self.resource, reservation.value), revision=reservation.revision)
        except RevisionMismatchError:
            return False
        return True

    async def all(self) -> list[Reservation]:
        """Return every reservation."""
        prefix = f"{GROUP}/{self.resource}/"
        found = list[Reservation]()
        after = ""
        while True:
            page = await self._backend.store.list(prefix, limit=500, after=after)
            found += [decode_reservation(self.resource, stored) for stored in page.items]
            if not page.more:
                return found
            after = page.items[-1].key

    def taken(self) -> Taken:
        """Return the reserved values in the cache. They may be outdated, and only save attempts."""
        return Taken(self._backend, self.resource)


class Taken:
    """The cache's view of reserved values."""

    def __init__(self, backend: Backend, resource: str) -> None:
        self._backend = backend
        self._resource = resource

    def __contains__(self, value: object) -> bool:
        """Return whether the cache has a reservation of the value."""
        return self._backend.cache.lookup(key_of(self._resource, str(value))) is not None

    def __iter__(self) -> Iterator[str]:
        """Not needed: these reservations are never listed."""
        return iter(())

    def __len__(self) -> int:
        """Not needed: these reservations are never counted."""
        return 0
