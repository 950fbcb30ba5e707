"""Deletes the dependents of deleted owners, and implements foreground and orphan deletion.

The graph is built from one metadata-only informer per served kind. It only selects the objects to check. Actions rely
on live reads: an owner is absent only if the API server confirms that for its UID.
"""

import asyncio
from collections.abc import Callable, Hashable, Mapping
from contextlib import suppress
from typing import Any

from windlass.aio import each, within
from windlass.apimachinery.resource import Resource
from windlass.apimachinery.types import Obj
from windlass.apis.resources import CUSTOMRESOURCEDEFINITIONS
from windlass.client import Informer, ServedResources, WorkQueue, list_pages, reconcile_loop
from windlass.controllers.batches import POD_COST
from windlass.controllers.garbagecollector.graph import FOREGROUND, ORPHAN, Graph, Node, Owner, is_same_node, node_of
from windlass.controllers.garbagecollector.plan import (
    DEPENDENTS_OF,
    OwnerState,
    is_blocked,
    plan_dependent,
    plan_event,
    unblocked,
    without_owners,
)
from windlass.errors import ApiError, ConflictError, NotFoundError
from windlass.logs import get_logger
from windlass.plugin.interfaces.controller import ControllerContext

WORKERS = 16
RETRY_SECONDS = 5.0
SYNC_SECONDS = 30.0
CACHE_SIZE = 10_000
MAX_REMOVED_KINDS = 1000
"""How many kinds stay known after their removal, so that the dependents of their objects can still be collected."""
IGNORED = frozenset({("", "events"), ("events.k8s.io", "events")})
log = get_logger(__name__)


class GarbageCollector:
    """A key is one uid, or all of its dependents."""

    def __init__(self, context: ControllerContext) -> None:
        self._client = context.client
        self._clock = context.clock
        self._recorder = context.recorder
        self._informers = context.informers
        self._served = ServedResources(context.client, context.informers, context.clock)
        self.graph = Graph()
        self.queue = WorkQueue(context.clock)
        self._kinds: dict[tuple[str, str], Resource] = {}
        self._definitions: dict[str, None] = {}
        """The names of existing and recently deleted CustomResourceDefinitions."""
        self._followed: dict[Resource, Callable[[], None]] = {}
        self._synced: list[Informer] = []
        self._versions: dict[tuple[str, str], dict[Resource, Informer]] = {}
        """The watched versions of each group and kind: all that were ever the preferred one."""
        self._absent: dict[tuple[str, str], None] = {}
        self._reported: dict[tuple[str, str], None] = {}

    async def run(self) -> None:
        """Collect garbage until cancelled."""
        try:
            await self._follow_new_kinds()
            try:
                await within(self._clock, SYNC_SECONDS, self._wait_synced())
            except TimeoutError:  # an unavailable aggregated API must not block the collection of all other kinds
                missing = [informer.resource.qualified for informer in self._synced if not informer.has_synced]
                log.warning("collecting_without_some_kinds", missing=missing)
            async with asyncio.TaskGroup() as group:
                group.create_task(
                    reconcile_loop(self.queue, self.reconcile, controller="garbagecollector", workers=WORKERS)
                )
                group.create_task(self._discover_repeatedly())
        finally:
            for stop in self._followed.values():
                stop()

    async def _wait_synced(self) -> None:
        for informer in self._synced:
            await informer.wait_synced()

    # -- building the graph

    async def _discover_repeatedly(self) -> None:
        while True:
            await self._served.wait_for_news()
            try:
                await self._follow_new_kinds()
            except ApiError as error:
                log.warning("discovery_failed", error=str(error))

    async def _follow_new_kinds(self) -> None:
        discovery = await self._served.get()
        for item in discovery.resources:
            resource = item.resource
            key = (item.resource.group, item.kind)
            is_followed = self._kinds.get(key) == resource and resource in self._followed
            self._kinds[key] = resource
            ignored = (resource.group, resource.plural) in IGNORED
            if ignored or is_followed or not {"list", "watch", "delete"} <= item.verbs:
                continue
            if stop := self._followed.get(resource):
                stop()  # back at an earlier version: the replay repeats the requests that failed meanwhile
            versions = self._versions.setdefault(key, {})
            if resource not in versions:
                versions[resource] = self._informers.informer(resource, metadata_only=True)
                self._synced.append(versions[resource])
            handler = self._handler(resource.api_version, item.kind)
            self._followed[resource] = await versions[resource].subscribe(handler)
        self._release_unserved({item.resource for item in discovery.resources})

    def _release_unserved(self, served: set[Resource]) -> None:
        """Stop the informers of removed resources, once they have reported the deletion of all their objects."""
        for key, versions in list(self._versions.items()):
            for resource in [
                version for version, informer in versions.items() if version not in served and not informer.keys
            ]:
                informer = versions.pop(resource)
                if stop := self._followed.pop(resource, None):
                    stop()
                self._synced.remove(informer)
                self._informers.release(informer)
            if not versions:
                del self._versions[key]
        removed = [key for key, resource in self._kinds.items() if resource not in served and key not in self._versions]
        for key in removed[:-MAX_REMOVED_KINDS]:
            del self._kinds[key]

    def _handler(self, api_version: str, kind: str) -> Callable[[str, Obj | None, Obj | None], None]:
        def handle(_event_type: str, old: Obj | None, new: Obj | None) -> None:
            if new is not None:
                if kind == "CustomResourceDefinition":
                    _remember(self._definitions, new["metadata"]["name"])
                uid = new["metadata"]["uid"]
                if old is not None and is_same_node(old, new) and self.graph.get(uid) and not self._needs_sync(uid):
                    return
                node = node_of(new, api_version, kind)
                before = self.graph.put(node)
                uids = plan_event(before, node, self.graph)
            else:
                assert old is not None
                uid = old["metadata"]["uid"]
                known = self.graph.get(uid)
                if known is not None and known.api_version != api_version:
                    return  # only this version of the kind was removed
                other = None if known is None else self._in_another_version(known)
                if other:
                    uids = plan_event(self.graph.put(other), other, self.graph)
                else:
                    uids = plan_event(self.graph.remove(uid) or node_of(old, api_version, kind), None, self.graph)
            for uid in uids:
                if uid.startswith(DEPENDENTS_OF) or self._needs_sync(uid):
                    self.queue.add(uid)

        return handle

    def _in_another_version(self, node: Node) -> Node | None:
        """Return an object that one informer has dropped but another still has. That one will report a deletion too."""
        for resource, informer in self._versions[_group_kind(node)].items():
            found = informer.get(node.namespace, node.name)
            if found is not None and found["metadata"]["uid"] == node.uid:
                return node_of(found, resource.api_version, node.kind)
        return None

    # -- reconciling one object

    async def reconcile(self, uid: str) -> float | None:
        """Reconcile one object: apply its own deletion policy, or check its owners."""
        if uid.startswith(DEPENDENTS_OF):
            async for dependent in each(list(self.graph.dependent_uids(uid.removeprefix(DEPENDENTS_OF))), POD_COST):
                self.queue.add(dependent)
        node = self.graph.get(uid)
        if node is None or not self._needs_sync(uid):
            return None
        if node.waits_for_dependents and not node.orphans_dependents and is_blocked(node, self.graph):
            return None  # each deleted dependent enqueues it again
        try:
            live = await self._live(node)
            if live is None:
                return None
            seen = node_of(live, node.api_version, node.kind)
            if seen.orphans_dependents:
                return await self._orphan_dependents(seen, live)
            if seen.waits_for_dependents and not is_blocked(seen, self.graph):
                await self._remove_finalizer(seen, live, FOREGROUND)
            if seen.deleting or not seen.owners:
                return None
            return await self._check_owners(seen, live)
        except NotFoundError:
            return None

    def _needs_sync(self, uid: str) -> bool:
        """Return whether the object may need an action. For nearly all objects, the graph alone rules that out."""
        node = self.graph.get(uid)
        if node is None:
            return False
        if node.deleting:
            return node.orphans_dependents or node.waits_for_dependents
        return any(self._known_state(owner, node) is not OwnerState.SOLID for owner in node.owners)

    def _known_state(self, owner: Owner, node: Node) -> OwnerState:
        """Return an owner's state according to the graph, or UNKNOWN if it must be read from the API server."""
        known = self.graph.get(owner.uid)
        if known is None or known.namespace not in {"", node.namespace} or known.kind != owner.kind:
            return OwnerState.UNKNOWN
        return OwnerState.WAITING if known.waits_for_dependents else OwnerState.SOLID

    async def _live(self, node: Node) -> Obj | None:
        """Read an object from the API server. Return None if it was replaced. Raises NotFoundError."""
        live = await self._client.get(self._kinds[_group_kind(node)], node.name, node.namespace)
        return live if live["metadata"]["uid"] == node.uid else None

    async def _check_owners(self, node: Node, live: Obj) -> float | None:
        states = {owner: await self._state_of(owner, node) for owner in node.owners}
        decision = plan_dependent(node, states, self.graph)
        if decision.drop:
            references = without_owners(live["metadata"]["ownerReferences"], decision.drop)
            await self._patch(node, live, {"ownerReferences": references})
        if decision.unblock:
            live = await self._patch(node, live, {"ownerReferences": unblocked(live["metadata"]["ownerReferences"])})
        if decision.policy:
            resource = self._kinds[_group_kind(node)]
            await self._client.delete(
                resource,
                node.name,
                node.namespace,
                uid=node.uid,
                propagation_policy=decision.policy,
                resource_version=live["metadata"]["resourceVersion"],
            )
            log.info("collected", kind=node.kind, namespace=node.namespace, name=node.name, policy=decision.policy)
        return RETRY_SECONDS if decision.retry else None

    async def _state_of(self, owner: Owner, node: Node) -> OwnerState:
        state = self._known_state(owner, node)
        if state is not OwnerState.UNKNOWN:
            return state
        known = self.graph.get(owner.uid)
        if (owner.uid, node.namespace) in self._absent:
            return OwnerState.ABSENT
        resource = self._kinds.get(_group_kind(owner))
        if resource is None:
            return OwnerState.UNKNOWN
        if resource.namespaced and not node.namespace:
            self._report_wrong_namespace(node, owner, "cluster-scoped objects cannot have namespaced owners")
            return OwnerState.UNKNOWN
        if known is not None:
            self._report_wrong_namespace(node, owner, f'the owner is in namespace "{known.namespace}"')
        return await self._fetch_owner(resource, owner, node)

    async def _fetch_owner(self, resource: Resource, owner: Owner, node: Node) -> OwnerState:
        try:
            live = await self._client.get(resource, owner.name, node.namespace if resource.namespaced else "")
        except NotFoundError as error:
            if error.details.name != owner.name and not await self._has_lost_definition(resource):
                return OwnerState.UNKNOWN  # the resource is not served, so the owner may still exist
            live = {"metadata": {"uid": ""}}
        if live["metadata"]["uid"] != owner.uid:
            _remember(self._absent, (owner.uid, node.namespace))  # UIDs are never reused
            return OwnerState.ABSENT
        waiting = node_of(live, owner.api_version, owner.kind).waits_for_dependents
        return OwnerState.WAITING if waiting else OwnerState.SOLID

    async def _has_lost_definition(self, resource: Resource) -> bool:
        """Return whether this was a custom resource whose CRD was deleted, together with all its objects."""
        try:
            await self._client.get(CUSTOMRESOURCEDEFINITIONS, resource.qualified)
        except NotFoundError as error:
            # Without the name, the server does not serve CRDs at all, and their objects may still be stored.
            return error.details.name == resource.qualified and resource.qualified in self._definitions
        return False

    def _report_wrong_namespace(self, node: Node, owner: Owner, why: str) -> None:
        """Record the event only once, because the object is reconciled every few seconds."""
        if (node.uid, owner.uid) in self._reported:
            return
        _remember(self._reported, (node.uid, owner.uid))
        named = f"{owner.api_version}/{owner.kind}, name: {owner.name}, uid: {owner.uid}"
        message = f"ownerRef [{named}] is not valid: {why}"
        reference = {
            "apiVersion": node.api_version,
            "kind": node.kind,
            "name": node.name,
            "namespace": node.namespace,
            "uid": node.uid,
        }
        self._recorder.event(reference, "Warning", "OwnerRefInvalidNamespace", message)

    # -- deletion policies

    async def _orphan_dependents(self, node: Node, live: Obj) -> float | None:
        """Remove the owner reference from every dependent, then the finalizer from the owner."""
        for dependent in await self._all_dependents(node, live["metadata"]["resourceVersion"]):
            try:
                if current := await self._live(dependent):
                    references = without_owners(current["metadata"].get("ownerReferences") or (), [node.uid])
                    await self._patch(dependent, current, {"ownerReferences": references})
            except NotFoundError as error:
                if error.details.name != dependent.name:
                    return RETRY_SECONDS  # only its version was removed: with the reference, it would be collected
        await self._remove_finalizer(node, live, ORPHAN)
        return None

    async def _all_dependents(self, node: Node, version: str) -> list[Node]:
        """List the kinds whose caches may be older than that version, because a missed dependent would be collected."""
        found: dict[str, Node] = {}
        current = {informer.resource for informer in self._synced if informer.has_seen(version)}
        for (_, kind), resource in list(self._kinds.items()):
            if resource in current or resource not in self._followed or (node.namespace and not resource.namespaced):
                continue
            with suppress(NotFoundError):
                async for page in list_pages(self._client, resource, node.namespace, metadata_only=True):
                    nodes = (node_of(obj, resource.api_version, kind) for obj in page.get("items") or ())
                    found |= {
                        dependent.uid: dependent
                        for dependent in nodes
                        if any(owner.uid == node.uid for owner in dependent.owners)
                    }
        return list((found | {dependent.uid: dependent for dependent in self.graph.dependents(node.uid)}).values())

    async def _remove_finalizer(self, node: Node, live: Mapping[str, Any], finalizer: str) -> None:
        kept = [name for name in live["metadata"].get("finalizers") or () if name != finalizer]
        try:
            await self._patch(node, live, {"finalizers": kept or None})
        except ConflictError:
            self.queue.retry(node.uid)

    async def _patch(self, node: Node, live: Mapping[str, Any], metadata: Obj) -> Obj:
        """Patch the metadata of the object that was read. Raises ConflictError if it has changed since."""
        known = live["metadata"]
        patch = {"metadata": {"uid": known["uid"], "resourceVersion": known["resourceVersion"], **metadata}}
        return await self._client.patch(self._kinds[_group_kind(node)], node.name, patch, node.namespace)


def _group_kind(of: Node | Owner) -> tuple[str, str]:
    """Omit the version, because objects are requested in the version that is currently served."""
    return of.api_version.rpartition("/")[0], of.kind


def _remember(known: dict[Any, None], key: Hashable) -> None:
    """Add a key, evicting the oldest above the limit."""
    known[key] = None
    if len(known) > CACHE_SIZE:
        del known[next(iter(known))]
