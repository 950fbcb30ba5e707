"""Decide whether a store needs another backup. An idle cluster still writes heartbeats, which do not count."""

from contextlib import aclosing, suppress

import orjson

from windlass.errors import CompactedError
from windlass.store.interface import Change, ChangeType, Store

EVENTS = "core/events/"
HEARTBEATS = (EVENTS, "coordination.k8s.io/leases/", "windlass.dev/pluginreports/")
NODES = "core/nodes/"
"""A Node's status is a heartbeat too, but its spec and labels are not."""


class Changes:
    """Reads the store's history since the last backup."""

    def __init__(self, store: Store) -> None:
        self._store = store
        self._saved_revision: int | None = None
        """Nothing up to this revision needs a backup. None if something is known to."""
        self._nodes: dict[str, int] = {}

    def saved(self, revision: int) -> None:
        """Note a backup."""
        self._saved_revision = revision

    async def are_unsaved(self) -> bool:
        """Return whether a backup is needed. Raises StoreUnavailableError."""
        if self._saved_revision is not None:
            until = await self._store.barrier()
            has_changed = until > self._saved_revision and await self._has_changed(self._saved_revision, until)
            self._saved_revision = None if has_changed else until
        return self._saved_revision is None

    async def _has_changed(self, since: int, until: int) -> bool:
        with suppress(CompactedError):
            async with aclosing(self._store.watch(since)) as history:  # type: ignore[type-var]  # it is a generator
                async for item in history:
                    if isinstance(item, Change) and not self._is_heartbeat(item):
                        return True
                    if item.revision >= until:
                        return False
        return True

    def _is_heartbeat(self, change: Change) -> bool:
        if not change.key.startswith(NODES):
            return change.key.startswith(HEARTBEATS)
        before = self._nodes.pop(change.key, None)
        if change.type is ChangeType.DELETE:
            return False
        try:
            node = orjson.loads(change.value)
            settings = [node.get("spec"), *map(node["metadata"].get, ("uid", "labels", "annotations"))]
        except ValueError, LookupError, AttributeError:
            return False
        self._nodes[change.key] = hash(orjson.dumps(settings))
        return self._nodes[change.key] == before
