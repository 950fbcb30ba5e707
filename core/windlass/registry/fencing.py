"""Fenced writes: a leader's write commits only while its Lease names it as the holder.

The commit is guarded by the Lease's revision, in one store transaction. A renewal changes the revision but not the
leader, so a failed guard is checked again. The first attempts read the Lease from the cache, which is safe because the
guard fails if the cache was outdated. A write is only rejected on data from the store.
"""

import re
import time
from collections.abc import Awaitable
from typing import Protocol

import orjson
from prometheus_client import Histogram

from windlass.caches import bounded_cache
from windlass.errors import BadRequestError, ConflictError, GuardError
from windlass.registry.backend import Backend
from windlass.store.interface import Guard

LEASES_PREFIX = "coordination.k8s.io/leases/"
MAX_ATTEMPTS = 5
COMMIT_SECONDS = Histogram(
    "windlass_store_commit_duration_seconds",
    "Time that the store takes for a write.",
    buckets=(0.001, 0.005, 0.025, 0.1, 0.5, 2.5, 10),
)
CACHED_ATTEMPTS = 2
"""A renewal fails all writes in flight, possibly hundreds. Their second attempt usually finds it in the cache."""


def _fenced_error(why: str) -> ConflictError:
    return ConflictError(f"the write is fenced off: {why}; stop leading and start a new election")


@bounded_cache(16)
def parse_claim(header: str) -> tuple[str, str, int]:
    """Read the Windlass-Fence header: the Lease's key, holder and term. Raises 400."""
    namespace, _, rest = header.partition("/")
    name, _, rest = rest.partition("/")
    holder, _, transitions = rest.rpartition("/")
    if not (namespace and name and holder and re.fullmatch("[0-9]{1,10}", transitions)):
        raise BadRequestError("Windlass-Fence must be lease-namespace/lease-name/holderIdentity/leaseTransitions")
    return f"{LEASES_PREFIX}{namespace}/{name}", holder, int(transitions)


class Fence:
    """One leader's claim."""

    def __init__(self, backend: Backend, header: str) -> None:
        self._header = header
        self._key = parse_claim(header)[0]
        self._store = backend.store
        self._cache = backend.cache

    def cached_guard(self) -> Guard | None:
        """Return the guard for the cached Lease, or None if that does not name this leader."""
        cached = self._cache.lookup(self._key)
        try:
            return None if cached is None else _guard(self._header, cached.encoded, cached.revision)
        except ConflictError:
            return None

    async def guard(self) -> Guard:
        """Return the guard for one commit. Raises ConflictError when the Lease names another leader or term."""
        stored = await self._store.get(self._key)
        if stored is None:
            raise _fenced_error("the Lease does not exist")
        return _guard(self._header, stored.value, stored.revision)


@bounded_cache(16)
def _guard(header: str, lease: bytes, revision: int) -> Guard:
    """Check a claim against its Lease. Thousands of writes may arrive between two renewals."""
    key, claimant, claimed_term = parse_claim(header)
    spec = orjson.loads(lease).get("spec", {})
    holder = spec.get("holderIdentity")
    term = int(spec.get("leaseTransitions") or 0)
    if holder != claimant:
        raise _fenced_error(f"the Lease is held by {holder or 'nobody'}")
    if term != claimed_term:
        raise _fenced_error(f"the Lease is in term {term}")
    return Guard(key, revision)


class Commit(Protocol):
    """A store write that takes its guard as the only argument."""

    def __call__(self, *, guard: Guard | None) -> Awaitable[int]:
        """Commit and return the revision."""
        ...


async def fenced(backend: Backend, header: str, commit: Commit) -> int:
    """Run a commit under the fence of `header` ('' for none). Raises ConflictError when the leader has changed."""
    started = time.perf_counter()
    try:
        return await (_guarded(Fence(backend, header), commit) if header else commit(guard=None))
    finally:
        COMMIT_SECONDS.observe(time.perf_counter() - started)


async def _guarded(fence: Fence, commit: Commit) -> int:
    failed = 0
    for attempt in range(MAX_ATTEMPTS):
        guard = fence.cached_guard() if attempt < CACHED_ATTEMPTS else None
        if guard is None or guard.revision <= failed:
            guard = await fence.guard()
        try:
            return await commit(guard=guard)
        except GuardError:
            failed = guard.revision
    raise _fenced_error("the Lease keeps changing")
