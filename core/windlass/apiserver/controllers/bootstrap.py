"""Creates the system namespaces, and writes the objects that the API server itself maintains."""

from collections.abc import Awaitable, Callable, Iterator
from typing import Any

import orjson

from windlass.aio import every
from windlass.apimachinery.meta import new_uid
from windlass.apimachinery.names import NODE_LEASE_NAMESPACE
from windlass.clock import Clock, rfc3339
from windlass.errors import KeyExistsError, RevisionMismatchError, StoreUnavailableError
from windlass.logs import get_logger
from windlass.store.interface import SkipsUnreadable, Store

SYSTEM_NAMESPACES = ("default", "kube-system", "kube-public", NODE_LEASE_NAMESPACE)
FIRST_NAMESPACE = "core/namespaces/_/default"
OWNED_FIELDS = ("subsets", "endpoints", "ports", "data")
"""The fields that the API server owns in the objects that it maintains."""
log = get_logger(__name__)


async def is_new(store: Store) -> bool:
    """Return whether no API server has finished preparing a store. Raises StoreUnavailableError."""
    return await store.get(FIRST_NAMESPACE) is None


async def create_system_objects(store: Store, clock: Clock) -> None:
    """Create the missing system namespaces. Safe to run in several processes at once. Raises StoreUnavailableError."""
    await every(*(ensure_if_readable(store, clock, key, obj) for key, obj in _system_objects()))


async def unless_unreadable(
    write: Callable[[Store, Clock, str, dict[str, Any]], Awaitable[object]],
    store: Store,
    clock: Clock,
    key: str,
    wanted: dict[str, Any],
) -> None:
    """Leave a corrupt object as it is, so that the server starts and reports it."""
    try:
        await write(store, clock, key, wanted)
    except (ValueError, KeyError, TypeError, AttributeError) as error:
        log.warning("system_object_unreadable", key=key, error=str(error))
    except StoreUnavailableError:
        if not isinstance(store, SkipsUnreadable) or key not in store.unreadable_keys:
            raise


async def ensure_if_readable(store: Store, clock: Clock, key: str, wanted: dict[str, Any]) -> None:
    """Like `ensure_object`, but leave a corrupt object as it is."""
    await unless_unreadable(ensure_object, store, clock, key, wanted)


async def ensure_object(
    store: Store, clock: Clock, key: str, wanted: dict[str, Any], fields: tuple[str, ...] = OWNED_FIELDS
) -> str:
    """Create an object, or correct the fields that the API server owns. Return its uid."""
    stored = await store.get(key)
    if stored is None:
        return await create_object(store, clock, key, wanted) or await ensure_object(store, clock, key, wanted, fields)
    present: dict[str, Any] = orjson.loads(stored.value)
    owned = {part: wanted[part] for part in fields if part in wanted}
    if any(present.get(part) != value for part, value in owned.items()):
        try:
            await store.update(key, orjson.dumps({**present, **owned}), revision=stored.revision)
        except RevisionMismatchError:
            log.debug("changed_by_another_server", key=key)
    return str(present["metadata"]["uid"])


async def create_object(store: Store, clock: Clock, key: str, wanted: dict[str, Any]) -> str:
    """Create an object and return its uid, or '' if another server created it first."""
    uid = new_uid()
    wanted["metadata"] |= {"uid": uid, "creationTimestamp": rfc3339(clock.now())}
    try:
        # The cache keeps the value, and orjson's buffer is several times as large.
        await store.create(key, bytes(memoryview(orjson.dumps(wanted))))
    except KeyExistsError:
        log.debug("created_by_another_server", key=key)
        return ""
    return uid


def _system_objects() -> Iterator[tuple[str, dict[str, Any]]]:
    for name in SYSTEM_NAMESPACES:
        yield (
            f"core/namespaces/_/{name}",
            {
                "apiVersion": "v1",
                "kind": "Namespace",
                "metadata": {"name": name, "labels": {"kubernetes.io/metadata.name": name}},
                "spec": {"finalizers": ["kubernetes"]},
                "status": {"phase": "Active"},
            },
        )
