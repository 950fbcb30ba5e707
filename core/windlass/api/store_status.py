"""The state of the store, for `/readyz` and `/metrics`."""

from collections.abc import Iterator
from typing import TYPE_CHECKING

from prometheus_client import Metric
from prometheus_client.core import GaugeMetricFamily
from prometheus_client.registry import Collector

from windlass.errors import StoreUnavailableError
from windlass.store.cache.watchcache import WatchCache
from windlass.store.interface import SkipsUnreadable, Store
from windlass.store.urgency import KeepsReserve

if TYPE_CHECKING:
    from windlass.store.backup.local import LocalBackups
    from windlass.store.backup.schedule import ScheduledBackups

NAMED_KEYS = 5


class StoreStatus(Collector):
    """Collects what is wrong with the store, its objects and its backups."""

    def __init__(
        self,
        store: Store,
        cache: WatchCache,
        backups: ScheduledBackups | None = None,
        local: LocalBackups | None = None,
    ) -> None:
        self._store = store
        self._cache = cache
        self._backups = backups
        self._local = local
        self.is_opening = False
        self.opening_error = ""
        """Why the latest attempt to open the store failed, or ''."""

    async def check(self) -> None:
        """Raise StoreUnavailableError unless the store is open and accepts at least deletions."""
        if self.opening_error:
            raise StoreUnavailableError(self.opening_error)
        await self._store.ping()
        if self.is_opening:
            raise StoreUnavailableError("the store is being opened")

    def warnings(self) -> Iterator[str]:
        """Yield the problems that need an administrator but leave the server ready."""
        if isinstance(self._store, KeepsReserve) and self._store.shortage:
            yield self._store.shortage
        if keys := self._unreadable_keys():
            named = ", ".join(map(repr, keys[:NAMED_KEYS])) + (", ..." if len(keys) > NAMED_KEYS else "")
            yield f"unreadable objects in the store, which the API does not serve ({len(keys)}): {named}"
        if self._local is not None and self._local.error:
            yield f"the backup in the data directory failed: {self._local.error}"
        if self._backups is not None and self._backups.error:
            yield f"the scheduled backup failed: {self._backups.error}"
        if self._backups is not None:
            future = self._backups.from_future
            if future:
                yield (
                    f"the backup {future[-1]} is dated in the future; "
                    "if the clock is right, it is not the latest: delete it"
                )
        if self._backups is not None:
            yield from self._backups.omissions

    def notes(self) -> Iterator[str]:
        """Yield whether a scheduled backup has succeeded. After a restart, the lack of a warning does not show that."""
        if self._backups is not None:
            yield f"the scheduled backup is {'current' if self._backups.is_current else 'due'}"

    def collect(self) -> Iterator[Metric]:
        """Yield the metrics for the registry."""
        unreadable = GaugeMetricFamily(
            "windlass_store_unreadable_objects", "Stored objects that cannot be decoded and are not served."
        )
        unreadable.add_metric([], len(self._unreadable_keys()))
        yield unreadable
        if self._backups is not None:
            newest = GaugeMetricFamily(
                "windlass_backup_last_success_timestamp_seconds",
                "Unix time of the newest scheduled backup, or 0. Present only if backups are scheduled.",
            )
            newest.add_metric([], self._backups.newest_timestamp)
            yield newest

    def _unreadable_keys(self) -> list[str]:
        skipped = self._store.unreadable_keys if isinstance(self._store, SkipsUnreadable) else ()
        return sorted({*self._cache.bad_values, *skipped})
