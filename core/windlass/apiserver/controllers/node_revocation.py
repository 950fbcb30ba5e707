"""Records each deleted Node, which revokes its certificates; see `windlass.auth.revocation`."""

from contextlib import closing, suppress
from datetime import datetime, timedelta

import orjson

from windlass.apimachinery.types import Obj
from windlass.auth.revocation import JOIN_KEY, PREFIX
from windlass.certificates import LIFETIME_SECONDS
from windlass.clock import parse_rfc3339, rfc3339
from windlass.errors import (
    CompactedError,
    KeyExistsError,
    RevisionMismatchError,
    StoreUnavailableError,
    UnknownOutcomeError,
)
from windlass.registry.backend import Backend

RETRY_SECONDS = 1.0
JOIN_DURATION = timedelta(minutes=1)
"""A joining machine's certificate is issued at most this long after its Node was created."""


def deletion_time(now: datetime, metadata: Obj, previous: Obj | None) -> datetime:
    """Return the time to record. After the clock was set back, a joined node's certificate is newer than `now`. Pure."""
    if JOIN_KEY not in (metadata.get("annotations") or {}):
        return now
    joined = max(map(parse_rfc3339, (metadata["creationTimestamp"], *([previous["deletionTime"]] if previous else ()))))
    return joined + JOIN_DURATION if joined > now + JOIN_DURATION else now


class NodeRevocation:
    """Runs in every API server. The first one that sees a deletion records it."""

    def __init__(self, backend: Backend) -> None:
        self._backend = backend
        self._next_pruning = backend.clock.now()

    async def run(self) -> None:
        """Watch the Nodes until cancelled."""
        cache, kind = self._backend.cache, self._backend.scheme.by_name.get("nodes")
        while kind is not None:
            await cache.wait_synced()
            with suppress(CompactedError), closing(cache.kind_cache(kind).watch(cache.revision)) as watcher:
                async for event in watcher:
                    if event.type == "DELETED":
                        await self._record(event.object.bare["metadata"])
            await self._backend.clock.sleep(RETRY_SECONDS)

    async def _record(self, metadata: Obj) -> None:
        store, key = self._backend.store, PREFIX + metadata["name"]
        record = {"metadata": {"name": metadata["name"]}, "nodeUID": metadata["uid"]}
        now = self._backend.clock.now()
        while True:
            try:
                stored = await store.get(key)
                previous = orjson.loads(stored.value) if stored else None
                value = orjson.dumps(record | {"deletionTime": rfc3339(deletion_time(now, metadata, previous))})
                if stored is None:
                    await store.create(key, value)
                elif orjson.loads(stored.value)["nodeUID"] != metadata["uid"]:
                    await store.update(key, value, revision=stored.revision)
                return await self._prune()
            except (KeyExistsError, RevisionMismatchError):
                continue
            except (StoreUnavailableError, UnknownOutcomeError):
                await self._backend.clock.sleep(RETRY_SECONDS)

    async def _prune(self) -> None:
        """Delete the records whose certificates have all expired. At most once a day, because it reads them all."""
        now = self._backend.clock.now()
        if now < self._next_pruning:
            return
        self._next_pruning = now + timedelta(days=1)
        for stored in (await self._backend.store.list(PREFIX)).items:
            if now - parse_rfc3339(orjson.loads(stored.value)["deletionTime"]) > timedelta(seconds=LIFETIME_SECONDS):
                await self._backend.store.delete(stored.key, revision=stored.revision)
