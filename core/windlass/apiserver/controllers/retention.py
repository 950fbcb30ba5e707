"""Deletes Events an hour after their last change, and drops old changes from the watch history.

Age is measured in revisions: once a minute, the server notes the newest one. So neither the timestamps that clients
write nor a jump of the wall clock can expire an Event early, and a write costs nothing extra. After a restart, every
Event gets a full hour.
"""

from collections import deque
from contextlib import suppress
from itertools import batched

from windlass.aio import each, every
from windlass.clock import housekeeping
from windlass.errors import RevisionMismatchError, StoreUnavailableError, UnknownOutcomeError
from windlass.logs import get_logger
from windlass.registry.backend import Backend
from windlass.store.cache.watchcache import CachedObject

INTERVAL_SECONDS = 60.0

# The defaults of Kubernetes: `--etcd-compaction-interval` and `--event-ttl`.
HISTORY_SECONDS = 300.0
EVENT_SECONDS = 3600.0

DELETES_AT_ONCE = 32
"""Enough to share a commit, and too few to delay the writes of clients."""
log = get_logger(__name__)


class Retention:
    """Runs in every API server."""

    def __init__(self, backend: Backend) -> None:
        self._backend = backend
        self._marks: deque[tuple[float, int]] = deque(maxlen=int(EVENT_SECONDS / INTERVAL_SECONDS) + 2)
        """Monotonic times, each with the revision of the cache at that time."""

    async def run(self) -> None:
        """Expire Events and history until cancelled."""
        cache = self._backend.cache
        clock = self._backend.clock
        while True:
            await cache.wait_synced()
            if self._marks and self._marks[-1][1] > cache.revision:  # the store was restored from a backup
                self._marks.clear()
            self._marks.append((clock.monotonic(), cache.revision))
            cache.expire_history(self._revision_before(HISTORY_SECONDS))
            try:
                await self._expire_events(self._revision_before(EVENT_SECONDS))
            except (StoreUnavailableError, UnknownOutcomeError) as error:
                log.warning("events_not_expired", error=str(error))
            await housekeeping(clock).sleep(INTERVAL_SECONDS)

    def _revision_before(self, seconds: float) -> int:
        """Return the newest revision that is known to be that old, or 0."""
        then = self._backend.clock.monotonic() - seconds
        return max((revision for time, revision in self._marks if time <= then), default=0)

    async def _expire_events(self, revision: int) -> None:
        kind = self._backend.scheme.by_name.get("events")
        if kind is None or not revision:
            return

        async def delete(event: CachedObject) -> None:
            with suppress(RevisionMismatchError):  # it has occurred again, or another server has deleted it
                await self._backend.store.delete(kind.key(event.namespace, event.name), revision=event.revision)

        events = self._backend.cache.kind_cache(kind).select()
        expired = [event async for event in each(events, 1) if event.revision <= revision]
        for some in batched(expired, DELETES_AT_ONCE, strict=False):
            await every(*map(delete, some))
