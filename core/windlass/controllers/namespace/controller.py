"""Deletes the content of terminating namespaces, then finalizes them. It can be restarted at any point.

`kubectl delete -f` deletes in the file's order, and fails on an object that no longer exists. Install files start with
their Namespace, so this controller waits five seconds, as Kubernetes does. It does not wait if the namespace has
nothing that a file could list.

A create that was admitted before the deletion may commit after the last pass, so a finalized namespace is swept
afterwards. Pending sweeps are lost when the process exits.
"""

import asyncio
from collections.abc import Iterator
from functools import partial

from windlass.aio import every
from windlass.apimachinery.resource import Resource
from windlass.apimachinery.types import Obj
from windlass.apis.resources import NAMESPACES, PODS
from windlass.client import DiscoveredResource, KeyedLoop, ServedResources, own_key
from windlass.clock import rfc3339
from windlass.controllers.batches import slow_start
from windlass.controllers.keyed import KeyedController, delete_existing
from windlass.controllers.namespace.plan import DeletionPass, finalized, is_generated, needs_emptying, plan_status
from windlass.errors import ApiError, MethodNotAllowedError, NotFoundError
from windlass.logs import get_logger
from windlass.objects import normal_status
from windlass.plugin.interfaces.controller import ControllerContext

CHUNK = 100
CONCURRENCY = 16
NAMESPACES_AT_ONCE = 8
RESOURCES_AT_ONCE = 4
"""A pass takes some fifty requests. One after another, they fall minutes behind the deletions on a busy API server."""
DELAY_SECONDS = 5.0
AGAIN_SECONDS = 1.0
MAX_AGAIN_SECONDS = 15.0
SWEEP_SECONDS = (5, 65)
"""When an emptied namespace is swept again: soon, and after all earlier requests have timed out."""
SWEEP_RETRY_SECONDS = (2, 10, 60, 300, 900)
"""The delays between retries of an incomplete sweep. They are finite, because an aggregated API may never return."""
log = get_logger(__name__)


class NamespaceController(KeyedController):
    """A key is one namespace."""

    def __init__(self, context: ControllerContext) -> None:
        super().__init__("namespace", context, workers=NAMESPACES_AT_ONCE)
        self._namespaces = context.informers.informer(NAMESPACES)
        self._served = ServedResources(context.client, context.informers, context.clock)
        self._rounds: dict[str, int] = {}
        self._delay_seconds = float(context.config.get("delay_seconds", DELAY_SECONDS))
        self._starts: dict[str, tuple[str, float]] = {}
        """The uid of each terminating namespace, and the monotonic time at which emptying starts."""
        self.loop.feed(self._namespaces, own_key)
        self._sweeps = KeyedLoop("namespace-sweep", context.clock, workers=1)
        self._sweep_retries: dict[str, int] = {}

    async def run(self) -> None:
        """Reconcile and sweep namespaces until cancelled."""
        async with asyncio.TaskGroup() as group:
            group.create_task(self._sweeps.run(self.sweep))
            await super().run()

    async def reconcile(self, name: str) -> float | None:
        """Delete as much of one namespace as possible, and requeue it while content remains."""
        cached = self._namespaces.get("", name)
        if cached is None or not needs_emptying(cached):
            self._rounds.pop(name, None)
            self._starts.pop(name, None)
            return None
        try:
            namespace = await self._client.get(NAMESPACES, name)
        except NotFoundError:
            return None
        if not needs_emptying(namespace):
            return None
        delay = await self._remaining_delay(name, namespace["metadata"]["uid"])
        if delay > 0:
            return delay
        found = await self._empty(name)
        namespace = await self._report(namespace, found)
        if found.is_empty:
            for seconds in SWEEP_SECONDS:
                self._sweeps.queue.add_after(f"{name}/{namespace['metadata']['uid']}/{seconds}", seconds)
            path = f"/api/v1/namespaces/{name}/finalize"
            await self._client.raw("PUT", path, body=finalized(namespace))
            self._rounds.pop(name, None)
            return None
        self._rounds[name] = rounds = self._rounds.get(name, 0) + 1
        return min(MAX_AGAIN_SECONDS, AGAIN_SECONDS * rounds)

    async def _remaining_delay(self, name: str, uid: str) -> float:
        known_uid, start = self._starts.get(name, ("", 0.0))
        if known_uid != uid:
            start = self._clock.monotonic()
            if self._delay_seconds and await self._has_declared_content(name):
                start += self._delay_seconds
            self._starts[name] = uid, start
        return start - self._clock.monotonic()

    async def _has_declared_content(self, name: str) -> bool:
        """Return whether a namespace may have an object that a client is about to delete."""
        discovery = await self._served.get()
        for item in filter(_is_content, discovery.resources):
            if item.resource.plural == "events":
                continue
            try:
                page = await self._page(item.resource, name, "")
            except ApiError:
                return True  # the deletion pass reports it
            has_more = (page.get("metadata") or {}).get("continue")
            if has_more or not all(is_generated(item.resource.qualified, obj) for obj in page.get("items") or ()):
                return True
        return False

    async def sweep(self, key: str) -> float | None:
        """Delete objects created after a namespace was emptied.

        The key is its name, a slash and the sweep's identifier.
        """
        name = key.partition("/")[0]
        retries = self._sweep_retries.pop(key, 0)
        failures = await self._sweep_once(name)
        if not failures:
            return None
        if retries == len(SWEEP_RETRY_SECONDS):
            log.warning("namespace_sweep_given_up", namespace=name, failures=failures)
            return None
        log.info("namespace_not_swept", namespace=name, failures=failures)
        self._sweep_retries[key] = retries + 1
        return SWEEP_RETRY_SECONDS[retries]

    async def _sweep_once(self, name: str) -> dict[str, str]:
        """Sweep every available resource, and return the failures with their reasons."""
        try:
            discovery = await self._served.get()
        except ApiError as error:
            return {"discovery": str(error)}
        failures = dict(discovery.failures)
        for item in filter(_is_content, discovery.resources):
            try:
                items = (await self._client.list(item.resource, name, metadata_only=True)).get("items") or []
                # Checking after the list and deleting by uid protects a new namespace of the same name.
                if items and await self._is_active(name):
                    return {}
                await self._delete_each(item.resource, items)
            except ApiError as error:
                failures[item.resource.qualified] = str(error)
        return failures

    async def _is_active(self, name: str) -> bool:
        try:
            return not (await self._client.get(NAMESPACES, name))["metadata"].get("deletionTimestamp")
        except NotFoundError:
            return False

    async def _report(self, namespace: Obj, found: DeletionPass) -> Obj:
        status = plan_status(namespace, found, rfc3339(self._clock.now()))
        if normal_status(namespace, status) == namespace.get("status"):
            return namespace
        return await self._client.update(NAMESPACES, {**namespace, "status": status}, subresource="status")

    async def _empty(self, namespace: str) -> DeletionPass:
        """Delete the pods and, once they are gone, the rest.

        No pod then runs without its NetworkPolicies or Secrets.
        """
        discovery = await self._served.get()
        found = DeletionPass(discovery_failures=discovery.failures)
        content = list(filter(_is_content, discovery.resources))
        await self._empty_resources(namespace, (item for item in content if item.resource == PODS), found)
        if found.remaining or found.content_failures:
            return found
        # The tasks share one iterator, so each resource is emptied once.
        others = (item for item in content if item.resource != PODS)
        await every(*(self._empty_resources(namespace, others, found) for _ in range(RESOURCES_AT_ONCE)))
        return found

    async def _empty_resources(self, namespace: str, items: Iterator[DiscoveredResource], found: DeletionPass) -> None:
        for item in items:
            try:
                await self._empty_resource(namespace, item, found)
            except ApiError as error:
                found.content_failures.append(f"{item.resource.qualified}: {error}")
                log.warning(
                    "namespace_not_emptied", namespace=namespace, resource=item.resource.qualified, error=str(error)
                )

    async def _empty_resource(self, namespace: str, item: DiscoveredResource, found: DeletionPass) -> None:
        """Delete a resource's objects in chunks, and record those that wait for finalizers or a grace period."""
        resource = item.resource
        whole = "deletecollection" in item.verbs
        continue_ = ""
        kept = 0
        while True:
            page = await self._page(resource, namespace, continue_)
            items = page.get("items") or []
            fresh = [obj for obj in items if not obj["metadata"].get("deletionTimestamp")]
            if fresh and whole and not continue_:
                try:
                    await self._client.delete_collection(
                        resource, namespace, limit=CHUNK, propagation_policy="Background"
                    )
                except MethodNotAllowedError:
                    whole = False
                else:
                    page = await self._page(resource, namespace, "")
                    items = page.get("items") or []
                    if _has_fresh(items):
                        continue
                    fresh = []
            await self._delete_each(resource, fresh)
            kept += len(items)
            found.note(resource.qualified, items, kept)
            continue_ = (page.get("metadata") or {}).get("continue") or ""
            if not continue_:
                return

    async def _page(self, resource: Resource, namespace: str, continue_: str) -> Obj:
        return await self._client.list(resource, namespace, limit=CHUNK, continue_=continue_, metadata_only=True)

    async def _delete_each(self, resource: Resource, items: list[Obj]) -> None:
        delete = partial(delete_existing, self._client, resource, propagation_policy="Background")
        error = await slow_start(items, delete, first=CONCURRENCY)
        if error is not None:
            raise error


def _is_content(item: DiscoveredResource) -> bool:
    return item.resource.namespaced and {"list", "delete"} <= item.verbs


def _has_fresh(items: list[Obj]) -> bool:
    return any(not obj["metadata"].get("deletionTimestamp") for obj in items)
