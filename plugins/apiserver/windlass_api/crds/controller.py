"""Accepts the names of CustomResourceDefinitions, and deletes a CRD's objects before the CRD itself.

Runs in every API server, as in Kubernetes, so that CRDs work without the manager. Every write is conditional, so
concurrent runs are safe.
"""

from dataclasses import replace
from functools import partial
from typing import NamedTuple

from windlass.aio.fairness import each
from windlass.apimachinery.names import API_SERVER_USER
from windlass.apimachinery.types import Obj
from windlass.apis.resources import CUSTOMRESOURCEDEFINITIONS
from windlass.apiserver.context import Server
from windlass.clock import rfc3339
from windlass.errors import (
    ApiError,
    CompactedError,
    FieldError,
    NotFoundError,
    StoreUnavailableError,
    UnknownOutcomeError,
)
from windlass.logs import get_logger
from windlass.objects import normal_status
from windlass.plugin.interfaces.authn import ADMIN_GROUP, UserInfo
from windlass.registry.backend import Backend
from windlass.registry.errors import not_found
from windlass.registry.generic.delete import delete
from windlass.registry.generic.update import Transform, modify
from windlass.registry.kind_sources import KindSources
from windlass.registry.options import DeleteOptions, RequestContext, Target
from windlass.store.cache.cached import parse_cost
from windlass.store.cache.watchcache import CachedObject, SlowWatcherError
from windlass_api.conditions import with_condition
from windlass_kinds.apiextensions.custom import stored_kind
from windlass_kinds.apiextensions.v1.acceptance import names_of_kinds, plan_status
from windlass_kinds.apiextensions.v1.definition import CLEANUP, TERMINATING, is_built_in

RETRY_SECONDS = 1.0
MANAGER = "kube-apiserver"
USER = UserInfo(API_SERVER_USER, (ADMIN_GROUP,))
log = get_logger(__name__)


class _Known(NamedTuple):
    """A CRD as it was last seen. `brief` omits its schemas, which can be large."""

    cached: CachedObject
    brief: Obj


def _brief(definition: Obj) -> Obj:
    spec = {key: definition["spec"][key] for key in ("group", "names")}
    return {"metadata": definition["metadata"], "spec": spec, "status": definition.get("status")}


class CrdController:
    """Reconciles the CRDs of a group whenever one of them changes, and retries while work remains."""

    def __init__(self, backend: Backend, sources: KindSources) -> None:
        self._backend = backend
        self._sources = sources
        self._kind = backend.scheme.by_name[CUSTOMRESOURCEDEFINITIONS.qualified]
        self._definitions = backend.cache.kind_cache(self._kind)
        self._builtin = [kind for kind in backend.scheme if not kind.custom]
        self._known: dict[str, _Known] = {}
        self._due: set[str] = set()

    async def run(self) -> None:
        """Work until cancelled."""
        while True:
            await self._backend.cache.wait_synced()
            try:
                watcher = self._definitions.watch(self._backend.cache.revision)
                try:
                    while not await self.once() or await watcher.next_batch():
                        continue
                finally:
                    watcher.close()
            except (CompactedError, SlowWatcherError) as error:
                log.info("crds_relisted", reason=str(error))
            except (StoreUnavailableError, UnknownOutcomeError) as error:
                log.warning("crd_sync_failed", error=str(error))
                await self._backend.clock.sleep(RETRY_SECONDS)
            except Exception as error:
                log.warning("crd_sync_failed", exc_info=error)
                await self._backend.clock.sleep(RETRY_SECONDS)

    async def once(self) -> bool:
        """Reconcile the changed groups. Return whether all work is done; if not, sleep before returning."""
        await self._sources.sync()
        self._due |= await self._changed_groups()
        for group in sorted(self._due):
            members = [known.brief for known in self._known.values() if known.brief["spec"]["group"] == group]
            settled = []
            async for member in each(members, 20 + len(members)):
                is_settled = await self._try_reconcile(member, members)
                settled.append(is_settled)
            if all(settled):
                self._due.discard(group)
        if self._due:
            await self._backend.clock.sleep(RETRY_SECONDS)
        return not self._due

    async def _changed_groups(self) -> set[str]:
        """Record the CRDs that have changed, and return their groups."""
        present = {cached.name: cached for cached in self._definitions.select()}
        groups = set()
        for name in self._known.keys() - present.keys():
            deleted = self._known.pop(name)
            groups.add(deleted.brief["spec"]["group"])
        unchanged = {known.cached for known in self._known.values()}
        changed = [cached for cached in present.values() if cached not in unchanged]
        async for cached in each(changed, parse_cost):
            self._known[cached.name] = _Known(cached, _brief(cached.bare))
            groups.add(self._known[cached.name].brief["spec"]["group"])
        return groups

    async def _try_reconcile(self, definition: Obj, members: list[Obj]) -> bool:
        """Reconcile a CRD without letting its errors block the others. Store errors propagate."""
        try:
            return await self._reconcile(definition, members)
        except StoreUnavailableError, UnknownOutcomeError:
            raise
        except Exception as error:
            trace = None if isinstance(error, ApiError) else error
            log.warning("crd_reconcile_failed", name=definition["metadata"]["name"], error=str(error), exc_info=trace)
            return False

    async def _reconcile(self, definition: Obj, members: list[Obj]) -> bool:
        """Reconcile a CRD. Return whether it is done."""
        metadata = definition["metadata"]
        if not metadata.get("deletionTimestamp"):
            await self._accept(definition, members)
        elif CLEANUP in (metadata.get("finalizers") or ()):
            return await self._clean(self._known[metadata["name"]].cached.bare)
        return True

    def _context(self) -> RequestContext:
        return RequestContext(USER, manager=MANAGER)

    async def _accept(self, definition: Obj, others: list[Obj]) -> None:
        """Accept those of a CRD's names that are free."""
        group = definition["spec"]["group"]
        scheme = self._backend.scheme
        served = (
            kind for kind in self._builtin if kind.group == group and scheme.by_resource(*kind.resource[:3]) is kind
        )
        taken = names_of_kinds(() if is_built_in(definition) else served)

        def accepted(old: Obj) -> tuple[Obj, list[FieldError]]:
            return {**old, "status": plan_status(old, others, taken, rfc3339(self._backend.clock.now()))}, []

        status = normal_status(definition, accepted(definition)[0]["status"])
        if status != definition.get("status"):
            await self._change(definition, "status", accepted)
            definition["status"] = status  # the next CRD of the group must see these names as taken

    async def _clean(self, definition: Obj) -> bool:
        """Delete a CRD's objects, then remove its finalizer. Return whether it is done."""
        failure = ""
        for target, uid in await self._remaining(definition):
            try:
                await delete(self._backend, self._context(), target, DeleteOptions(uid=uid))
            except NotFoundError:
                continue
            except ApiError as error:
                failure = f"{target.name}: {error}"
                break  # an unresponsive webhook would time out for each object
        left = await self._remaining(definition)
        if left:
            await self._change(definition, "status", self._waiting(len(left), failure))
        else:
            await self._change(definition, "", _without_cleanup)
        return not left

    async def _remaining(self, definition: Obj) -> list[tuple[Target, str]]:
        """Return the remaining objects with their uids."""
        await self._backend.cache.read_barrier(self._backend.barrier_timeout_seconds)
        present = self._definitions.get("", definition["metadata"]["name"])
        if present is None or present.bare["metadata"]["uid"] != definition["metadata"]["uid"]:
            return []  # another server finished first; any objects belong to a new CRD
        if not (definition.get("status") or {}).get("acceptedNames", {}).get("plural") or is_built_in(definition):
            return []
        kind = stored_kind(definition)
        found = self._backend.cache.kind_cache(kind).select()
        remaining = []
        async for cached in each(found, parse_cost):
            obj = cached.bare
            # An object with finalizers is written again. It keeps its version, because the webhook may be deleted too.
            as_stored = replace(kind, version=obj["apiVersion"].rpartition("/")[2], from_storage=None, to_storage=None)
            remaining.append((Target(as_stored, cached.namespace, cached.name), obj["metadata"]["uid"]))
        return remaining

    def _waiting(self, count: int, failure: str) -> Transform:
        reason = "InstanceDeletionFailed" if failure else "InstanceDeletionInProgress"
        message = (
            f"{count} CustomResources could not be deleted: {failure}"
            if failure
            else f"CustomResource deletion is in progress: {count} are waiting for finalizers"
        )
        condition = {"type": TERMINATING, "status": "True", "reason": reason, "message": message}
        return partial(with_condition, condition, rfc3339(self._backend.clock.now()))

    async def _change(self, definition: Obj, subresource: str, transform: Transform) -> None:
        """Update a CRD, unless it has been deleted or replaced by one of the same name."""
        metadata = definition["metadata"]
        target = Target(self._kind, "", metadata["name"], subresource)

        def if_same(old: Obj) -> tuple[Obj, list[FieldError]]:
            if old["metadata"]["uid"] != metadata["uid"]:
                raise not_found(self._kind, target.name)
            return transform(old)

        try:
            await modify(self._backend, self._context(), target, if_same)
        except NotFoundError:
            log.debug("crd_deleted", name=target.name)


def _without_cleanup(old: Obj) -> tuple[Obj, list[FieldError]]:
    metadata = old["metadata"]
    kept = [name for name in metadata.get("finalizers") or () if name != CLEANUP]
    return {**old, "metadata": {**metadata, "finalizers": kept}}, []


def build(server: Server) -> CrdController:
    """Return the controller."""
    return CrdController(server.own_backend, server.registries.sources)
