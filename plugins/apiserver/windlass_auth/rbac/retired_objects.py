"""Deletes the stored default objects that are no longer created, unless a user has adopted them.

It runs once per start.
"""

from contextlib import suppress

import orjson

from windlass.apimachinery.types import Obj
from windlass.errors import RevisionMismatchError
from windlass.logs import get_logger
from windlass.store.interface import Store, Stored
from windlass_auth.rbac.bootstrap import StartupController
from windlass_auth.rbac.builders import store_key
from windlass_auth.rbac.defaults import former_metrics_reader
from windlass_auth.rbac.v1 import GROUP

PAGE = 500
log = get_logger(__name__)


class RetiredRoles(StartupController):
    """The default roles that are no longer created."""

    async def prepare(self) -> None:
        """Delete the unused ones."""
        await delete_retired_objects(self._store)


async def delete_retired_objects(store: Store) -> None:
    """Delete the retired role. Raises StoreUnavailableError."""
    role = former_metrics_reader()
    stored = await store.get(store_key(role))
    if stored and _is_unchanged(_parsed(stored), role) and not await _is_bound(store, role["metadata"]["name"]):
        await _delete(store, stored)


def _parsed(stored: Stored) -> Obj:
    """Return a stored object. A corrupt one is empty, so that it is kept and the server starts."""
    with suppress(orjson.JSONDecodeError):
        obj = orjson.loads(stored.value)
        if isinstance(obj, dict):
            return obj
    return {}


def _is_unchanged(found: Obj, role: Obj) -> bool:
    metadata = found.get("metadata", {})
    is_same = all(metadata.get(part) == role["metadata"][part] for part in ("labels", "annotations"))
    return is_same and found.get("rules") == role["rules"] and "managedFields" not in metadata


async def _is_bound(store: Store, role: str) -> bool:
    reference = {"apiGroup": GROUP, "kind": "ClusterRole", "name": role}
    for prefix in (f"{GROUP}/clusterrolebindings/", f"{GROUP}/rolebindings/"):
        after = ""
        more = True
        while more:
            page = await store.list(prefix, limit=PAGE, after=after)
            if any(_parsed(stored).get("roleRef") == reference for stored in page.items):
                return True
            after = page.items[-1].key if page.items else ""
            more = page.more
    return False


async def _delete(store: Store, stored: Stored) -> None:
    with suppress(RevisionMismatchError):  # another server or a user was first
        await store.delete(stored.key, revision=stored.revision)
        log.info("retired_object_deleted", key=stored.key)
