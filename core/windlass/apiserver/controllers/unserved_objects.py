"""Deletes the objects of a deleted namespace whose kind is not served, because its plugin is missing.

The namespace controller deletes only what discovery lists. The other objects would return with their plugin, in a new
namespace of the same name that may belong to another team.
"""

from contextlib import closing, suppress

from windlass.errors import CompactedError, RevisionMismatchError, StoreUnavailableError, UnknownOutcomeError
from windlass.logs import get_logger
from windlass.registry.backend import Backend

RETRY_SECONDS = 1.0
log = get_logger(__name__)


class UnservedObjects:
    """Runs in every API server. It waits for the Namespace's removal, because another server may have the plugin."""

    def __init__(self, backend: Backend) -> None:
        self._backend = backend

    async def run(self) -> None:
        """Watch the Namespaces until cancelled."""
        cache = self._backend.cache
        kind = self._backend.scheme.by_name.get("namespaces")
        while kind is not None:
            await cache.wait_synced()
            with suppress(CompactedError), closing(cache.kind_cache(kind).watch(cache.revision)) as watcher:
                async for event in watcher:
                    while event.type == "DELETED" and not await self._clean(event.object.name, event.revision):
                        await self._backend.clock.sleep(RETRY_SECONDS)
            await self._backend.clock.sleep(RETRY_SECONDS)

    async def _clean(self, namespace: str, deleted_at: int) -> bool:
        """Delete what was created before the namespace was deleted. Return False if the store was unavailable."""
        backend = self._backend
        stored = {f"{name}/" for name in backend.cache.statistics() if "/" in name}
        unserved = stored - {kind.storage_prefix for kind in backend.scheme}
        try:
            for prefix in (
                f"{prefix}{namespace}/" for prefix in sorted(unserved) if not prefix.startswith("windlass.dev/")
            ):
                for cached in await backend.cache.search(prefix, backend.barrier_timeout_seconds):
                    if cached.create_revision < deleted_at:
                        with suppress(RevisionMismatchError):  # another server has deleted it
                            await backend.store.delete(prefix + cached.name, revision=cached.revision)
                            log.warning("unserved_object_deleted", key=prefix + cached.name)
        except StoreUnavailableError, UnknownOutcomeError:
            return False
        return True
