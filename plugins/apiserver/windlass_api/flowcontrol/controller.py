"""Keeps the default FlowSchemas and priority levels in place, and sets each FlowSchema's condition `Dangling`.

A default that is not mandatory keeps a user's change if its annotation `apf.kubernetes.io/autoupdate-spec` is not
`true`.
"""

from collections.abc import Callable, Iterable
from contextlib import suppress

import orjson

from windlass.aio import every, first
from windlass.apimachinery.apply import envelope
from windlass.apimachinery.meta import annotations_of, new_uid
from windlass.apimachinery.scheme import KindDefinition
from windlass.apimachinery.types import Obj
from windlass.apiserver.context import Server
from windlass.clock import rfc3339
from windlass.errors import CompactedError, KeyExistsError, RevisionMismatchError
from windlass.logs import get_logger
from windlass.registry.backend import Backend
from windlass_api.flowcontrol.defaults import AUTO_UPDATE, LEVELS, MANDATORY, SCHEMAS
from windlass_api.flowcontrol.v1 import DANGLING, LEVEL_KIND, SCHEMA_KIND

RETIRED_SCHEMAS = ("endpoint-controller", "workload-leader-election")
"""Stored defaults that are no longer created."""
log = get_logger(__name__)


class FlowControlObjects:
    """Every API server runs this. A write that loses to another one is followed by that one's event."""

    def __init__(self, backend: Backend) -> None:
        self._backend = backend
        self._levels = backend.cache.kind_cache(LEVEL_KIND)
        self._schemas = backend.cache.kind_cache(SCHEMA_KIND)

    async def prepare(self) -> None:
        """Delete the retired FlowSchemas, unless a user has adopted them. Raises StoreUnavailableError.

        This runs once per start.
        """
        store = self._backend.store
        for name in RETIRED_SCHEMAS:
            stored = await store.get(SCHEMA_KIND.key("", name))
            if stored and _is_updated_automatically(stored.value):
                with suppress(RevisionMismatchError):  # another server or a user was first
                    await store.delete(stored.key, revision=stored.revision)
                    log.info("retired_object_deleted", key=stored.key)

    async def run(self) -> None:
        """Reconcile after each change of either kind."""
        cache = self._backend.cache
        while True:
            await cache.wait_synced()
            watchers = [kind_cache.watch(cache.revision) for kind_cache in (self._levels, self._schemas)]
            try:
                await every(
                    self._reconcile(LEVEL_KIND, LEVELS, dict),
                    self._reconcile(SCHEMA_KIND, SCHEMAS, self._with_condition),
                )
                with suppress(CompactedError):  # the cache lists the store again
                    await first(*(watcher.next_batch() for watcher in watchers))
            finally:
                for watcher in watchers:
                    watcher.close()

    async def _reconcile(
        self, kind: KindDefinition, defaults: Iterable[Obj], with_status: Callable[[Obj], Obj]
    ) -> None:
        missing = {obj["metadata"]["name"]: obj for obj in defaults}
        writes = []
        for cached in self._backend.cache.kind_cache(kind).select():
            current = envelope.parse(cached.encoded)
            del current.obj["metadata"]["resourceVersion"]
            wanted = with_status(_restored(current.obj, missing.pop(cached.name, None)))
            if wanted != current.obj:
                writes.append(self._write(kind, cached.name, current.with_obj(wanted).encode(), cached.revision))
        for name, default in missing.items():
            identity = {"uid": new_uid(), "creationTimestamp": rfc3339(self._backend.clock.now())}
            created = with_status(default | {"metadata": default["metadata"] | identity})
            writes.append(self._write(kind, name, envelope.dump_object(created), None))
        await every(*writes)

    async def _write(self, kind: KindDefinition, name: str, value: bytes, revision: int | None) -> None:
        store = self._backend.store
        key = f"{kind.storage_prefix}_/{name}"
        try:
            await (store.create(key, value) if revision is None else store.update(key, value, revision=revision))
        except KeyExistsError, RevisionMismatchError:
            log.debug("changed_by_another_server", key=key)

    def _with_condition(self, schema: Obj) -> Obj:
        level = schema["spec"]["priorityLevelConfiguration"]["name"]
        exists = self._levels.get("", level) is not None or any(obj["metadata"]["name"] == level for obj in LEVELS)
        if exists:
            wanted = _dangling("False", "Found", f'priority level "{level}" exists')
        else:
            wanted = _dangling(
                "True", "NotFound", f'priority level "{level}" does not exist, so this schema is ignored'
            )
        conditions = schema.get("status", {}).get("conditions") or []
        if any(wanted.items() <= condition.items() for condition in conditions):
            return schema
        others = [condition for condition in conditions if condition.get("type") != DANGLING]
        wanted["lastTransitionTime"] = rfc3339(self._backend.clock.now())
        return schema | {"status": {"conditions": [*others, wanted]}}


def _is_updated_automatically(stored: bytes) -> bool:
    """Return False for a corrupt object, so that it is kept and the server starts."""
    try:
        obj = orjson.loads(stored)
    except orjson.JSONDecodeError:
        return False
    return isinstance(obj, dict) and annotations_of(obj).get(AUTO_UPDATE) == "true"


def _dangling(status: str, reason: str, message: str) -> Obj:
    return {"type": DANGLING, "status": status, "reason": reason, "message": message}


def _restored(obj: Obj, default: Obj | None) -> Obj:
    """Return an object with the default spec, unless an administrator has taken it over."""
    metadata = obj["metadata"]
    if default is None or obj["spec"] == default["spec"]:
        return obj
    if metadata["name"] not in MANDATORY and annotations_of(obj).get(AUTO_UPDATE) != "true":
        return obj
    return obj | {"metadata": metadata | {"generation": metadata.get("generation", 0) + 1}, "spec": default["spec"]}


def build(server: Server) -> FlowControlObjects:
    """Return the controller."""
    return FlowControlObjects(server.own_backend)
