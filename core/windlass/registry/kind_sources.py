"""Keep the scheme in sync with the plugins' kind sources.

The scheme is updated on demand, before a lookup. Every API server therefore serves a kind as soon as it has cached the
object that declares it.
"""

from collections.abc import Iterable, Sequence
from functools import partial
from typing import Any

from windlass.apimachinery.scheme import KindDefinition, Scheme
from windlass.apimachinery.types import Obj
from windlass.errors import PluginError, StoreUnavailableError
from windlass.logs import get_logger
from windlass.plugin.apiserver import RemoteVersion
from windlass.plugin.isolation.guarding import PluginCalls
from windlass.plugin.isolation.inline import named_kind, translated_kind
from windlass.plugin.isolation.kind_sources import GuardedKindSource
from windlass.registry.plugin_kinds import served_kinds
from windlass.store.cache.watchcache import WatchCache

BARRIER_SECONDS = 2.0
log = get_logger(__name__)


class KindSources:
    """The kind sources of a server, and the `KindTable` that they change."""

    def __init__(self, scheme: Scheme, cache: WatchCache) -> None:
        self._scheme = scheme
        self._cache = cache
        self._sources: list[Any] = []
        self._syncing: list[Any] = []
        self._is_loaded = True

    def add(self, sources: Iterable[Any]) -> None:
        """Add the plugins' sources."""
        self._sources += sources
        self._syncing = self._with("sync")
        self._is_loaded = not self._syncing

    async def find(self, group: str, version: str, plural: str) -> KindDefinition | None:
        """Return a dynamic kind. A miss waits for the cache, because another server may have just declared it.

        Raises StoreUnavailableError while the declarations have not been read: a 404 would make clients drop objects.
        """
        await self.sync()
        kind = self._scheme.by_resource(group, version, plural)
        if not self._syncing or (kind is not None and self._is_loaded):
            return kind
        await self.refresh()
        kind = self._scheme.by_resource(group, version, plural)
        if not self._is_loaded or (kind is None and not self._cache.is_synced):
            raise StoreUnavailableError(
                "the API server is still loading its cache and does not serve all resources yet"
            )
        return kind

    async def refresh(self) -> None:
        """Sync the scheme with everything committed before the call.

        If the store is unavailable, sync only with the cache.
        """
        try:
            await self._cache.read_barrier(BARRIER_SECONDS)
        except StoreUnavailableError as error:
            log.warning("custom_kinds_may_be_old", error=str(error))
        await self.sync()

    async def sync(self) -> None:
        """Sync the scheme with the cache, if that is loaded."""
        for source in self._syncing:
            if not self._cache.is_synced:
                return
            await source.sync(self)
        self._is_loaded = True

    async def replace(
        self, old: Sequence[KindDefinition], new: Sequence[KindDefinition], *, ends_watches: bool = True
    ) -> list[KindDefinition]:
        """See `KindTable.replace`."""
        for kind in old:
            self._scheme.remove(kind)
        added = []
        for kind in new:
            try:
                self._scheme.add(kind)
            except PluginError as error:
                log.warning("custom_kind_not_served", reason=str(error))
            else:
                added.append(kind)
        if ends_watches:
            for kind in old:
                self._cache.kind_cache(kind).close_watchers()
        for prefix in {kind.storage_prefix for kind in (*old, *added)}:
            await self._cache.redefine(prefix)
        return added

    def declared_by(self, obj: Obj) -> list[KindDefinition]:
        """See `KindSource.declared_by`."""
        return [kind for source in self._with("declared_by") for kind in source.declared_by(obj)]

    def remote_versions(self) -> list[RemoteVersion]:
        """See `KindSource.remote_versions`."""
        return [version for source in self._with("remote_versions") for version in source.remote_versions()]

    def _with(self, method: str) -> list[Any]:
        return [source for source in self._sources if hasattr(source, method)]


def guarded_source(source: object, calls: PluginCalls) -> GuardedKindSource:
    """Contain the failures of a third party's source and of its kinds."""
    return GuardedKindSource(source, calls, partial(_third_party_kinds, calls))


def _third_party_kinds(calls: PluginCalls, kinds: Sequence[KindDefinition]) -> list[KindDefinition]:
    prepared = []
    for kind in kinds:
        translated, mistakes = translated_kind(kind)
        for mistake in mistakes:
            log.warning("plugin_mistake", plugin=calls.name, detail=mistake)
        prepared.append(named_kind(translated, calls))
    return served_kinds(prepared)
