"""Tracks the live API servers. Each renews a Lease, and each observer measures its age on its own clock.

The only Lease is not renewed, which spares the disk. A server that joins starts to measure when it first sees that
Lease, and its own Lease makes the holder renew again.
"""

import hashlib
from collections.abc import Collection, Mapping
from typing import Any

import orjson

from windlass.apimachinery.meta import labels_of, new_uid
from windlass.apimachinery.names import validate_ip_address
from windlass.clock import rfc3339, rfc3339_micro
from windlass.errors import KeyExistsError, RevisionMismatchError
from windlass.logs import get_logger
from windlass.registry.backend import Backend
from windlass.store.cache.cached import CachedObject
from windlass.store.interface import Store

NAMESPACE_KEY = "coordination.k8s.io/leases/kube-system/"
PREFIX = f"{NAMESPACE_KEY}apiserver-"
LABELS = {"apiserver.kubernetes.io/identity": "kube-apiserver"}
DURATION_SECONDS = 25
"""Two renewals may fail before a server is considered down."""
log = get_logger(__name__)


def server_of(lease: Mapping[str, Any]) -> str:
    """Return `address:port` of a Lease's API server, or '' if it is not an API server's Lease. Pure."""
    labels = labels_of(lease)
    holder = str((lease.get("spec") or {}).get("holderIdentity") or "")
    host, _, port = holder.rpartition(":")
    is_server = LABELS.items() <= labels.items() and port.isdecimal() and not validate_ip_address(host.strip("[]"))
    return holder if is_server else ""


async def forget_servers(store: Store) -> None:
    """Delete the Lease of every API server, while none is running.

    Otherwise a lost one stays an endpoint until it expires.
    """
    for stored in (await store.list(NAMESPACE_KEY)).items:
        if stored.key.startswith(PREFIX) and server_of(orjson.loads(stored.value)):
            await store.delete(stored.key, revision=stored.revision)


class ServerLeases:
    """One API server's view of all of them. `own`: its `address:port`, '' for one that pods cannot reach."""

    def __init__(self, backend: Backend, own: str) -> None:
        self._backend = backend
        self._own = own
        self._seen: dict[str, tuple[int, float]] = {}

    async def renew(self) -> None:
        """Create this server's Lease, or renew it if there is another server."""
        if not self._own:
            return
        name = f"apiserver-{hashlib.sha256(self._own.encode()).hexdigest()[:16]}"
        key = NAMESPACE_KEY + name
        now = self._backend.clock.now()
        spec = {"holderIdentity": self._own, "leaseDurationSeconds": DURATION_SECONDS, "renewTime": rfc3339_micro(now)}
        stored = await self._backend.store.get(key)
        if stored is not None and len(await self._leases()) == 1:
            return
        try:
            if stored is None:
                metadata: dict[str, Any] = {
                    "name": name,
                    "namespace": "kube-system",
                    "labels": LABELS,
                    "uid": new_uid(),
                    "creationTimestamp": rfc3339(now),
                }
                lease = {"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": metadata, "spec": spec}
                await self._backend.store.create(key, orjson.dumps(lease))
            else:
                lease = {**orjson.loads(stored.value), "spec": spec}
                await self._backend.store.update(key, orjson.dumps(lease), revision=stored.revision)
        except KeyExistsError, RevisionMismatchError:
            log.debug("renewed_by_another_worker", lease=name)

    async def alive(self, dead: Collection[str] = ()) -> list[str]:
        """Return `address:port` of every live server. Delete the expired Leases, and those of the `dead` servers."""
        leases = await self._leases()
        if len(leases) == 1:
            self._seen.clear()
            return [server_of(leases[0].bare)]
        self._seen = {lease.name: self._observe(lease) for lease in leases}
        deadline = self._backend.clock.monotonic() - DURATION_SECONDS
        found = []
        for lease in leases:
            holder = server_of(lease.bare)
            if holder in dead:
                log.warning("apiserver_unreachable", server=holder)
            elif self._seen[lease.name][1] <= deadline:
                log.warning("apiserver_lease_expired", server=holder, silent_seconds=DURATION_SECONDS)
            else:
                found.append(holder)
                continue
            try:
                await self._backend.store.delete(NAMESPACE_KEY + lease.name, revision=lease.revision)
            except RevisionMismatchError:
                log.debug("lease_renewed_concurrently", server=holder)
        return sorted(found)

    async def _leases(self) -> list[CachedObject]:
        found = await self._backend.cache.search(PREFIX, self._backend.barrier_timeout_seconds)
        return [lease for lease in found if server_of(lease.bare)]

    def _observe(self, lease: CachedObject) -> tuple[int, float]:
        """Return the Lease's revision and the time at which it was first seen."""
        known = self._seen.get(lease.name)
        if known is not None and known[0] == lease.revision:
            return known
        return lease.revision, self._backend.clock.monotonic()
