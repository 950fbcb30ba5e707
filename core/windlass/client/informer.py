"""A local cache of a collection, kept current with one list and a resumable watch.

If the watch ends or the connection breaks, the informer resumes from the last resource version. After a 410 response it
lists again and passes the differences to its handlers. A watch that is silent for longer than the bookmark interval
allows is treated as broken. Retries use exponential back-off with jitter.

A resource that is not served is retried too. Its cache is emptied only if the server has no objects of it, as after the
deletion of a CRD. The objects of a blocked plugin still exist, so the cache keeps its last state.
"""

import asyncio
import random
from collections.abc import Callable, Iterable, KeysView, Mapping
from contextlib import aclosing
from functools import partial
from typing import Any, Generic

from prometheus_client import Counter

from windlass.aio import each, first, slices
from windlass.apimachinery.apply.envelope import SharingParser
from windlass.apimachinery.label_index import Selection
from windlass.apimachinery.meta import namespaced_name
from windlass.apimachinery.resource import Resource
from windlass.apimachinery.types import Obj, ObjectT, ObjectT_co, ObjView
from windlass.backoff import doubled, jittered
from windlass.boundary.callbacks import guarded_callback, guarded_index
from windlass.client import request_metrics  # noqa: F401 - every process with an informer exports them
from windlass.client.client import Client, WatchEvent, list_pages
from windlass.client.indexer import Indexer, IndexFunction, Key, Objects, SelectionsFunction
from windlass.client.sharing import SharedParts
from windlass.clock import Clock, housekeeping
from windlass.errors import HIDDEN_OBJECTS, ApiError, GoneError, NotFoundError, UnavailableError
from windlass.logs import get_logger

Handler = Callable[[str, ObjectT | None, ObjectT | None], None]
"""Called with ADDED (None, new), MODIFIED (old, new) or DELETED (last state, None). Must not block."""

# The costs of handling one object and of matching its labels, for `slices`.
OBJECT_COST = 40
MATCH_COST = 4

LIVENESS_SECONDS = 150.0
WATCH_SECONDS = 600
TICK_SECONDS = 0.001
"""Shorter waits count as zero. Otherwise a wait for a rounding error would repeat forever."""
BASE_DELAY_SECONDS = 0.2
MAX_DELAY_SECONDS = 30.0
LISTS = Counter("windlass_informer_lists", "List requests made by informers", ["resource"])
WATCHES = Counter("windlass_informer_watches", "Watches opened by informers", ["resource"])
EVENTS = Counter("windlass_informer_events", "Watch events received by informers", ["resource", "type"])
EVENT_TYPES = ("ADDED", "MODIFIED", "DELETED", "BOOKMARK")
_VERSION_FIELDS = ("resourceVersion", "uid")
log = get_logger(__name__)


class Informer(Generic[ObjectT_co]):
    """A local cache of a resource's objects, or of a selection of them. `run` keeps it current with a list and a watch.

    Cached objects have no managed fields and share equal parts, so never mutate them. With `fail_fast`, `run` raises
    the error of the first list instead of retrying, unless the resource is only not served.
    """

    def __init__(  # noqa: PLR0913 - what to follow, each by keyword
        self,
        client: Client,
        resource: Resource[ObjectT_co],
        *,
        clock: Clock,
        namespace: str = "",
        label_selector: str = "",
        field_selector: str = "",
        metadata_only: bool = False,
        liveness_seconds: float = LIVENESS_SECONDS,
        fail_fast: bool = False,
    ) -> None:
        self.resource = resource
        self._client = client
        self._clock = housekeeping(clock)
        self._namespace = namespace
        self._options: dict[str, Any] = {
            "label_selector": label_selector,
            "field_selector": field_selector,
            "metadata_only": metadata_only,
        }
        self._liveness = liveness_seconds
        self._fail_fast = fail_fast
        self._indexer: Indexer[Any] = Indexer()
        self._parts = SharedParts()
        self._handlers: dict[object, Handler[Any]] = {}
        """By a token for each registration, in their order."""
        self._synced = asyncio.Event()
        self._was_not_served = asyncio.Event()
        self._has_hidden_objects = False
        self._version = ""
        self._last_event_at = 0.0
        self._failures = 0
        self._counts = {"lists": 0, "watches": 0, "events": 0, "errors": 0}
        self._counters = {name: EVENTS.labels(resource.qualified, name) for name in EVENT_TYPES}

    # -- reading

    def get(self, namespace: str, name: str) -> ObjectT_co | None:
        """Return a cached object, or None. Never mutate it."""
        return self._indexer.get((namespace, name))

    def list(self, namespace: str = "") -> Objects[ObjectT_co]:
        """Return the cached objects of a namespace, or of all namespaces for ''. Never mutate them."""
        return self._indexer.list(namespace)

    @property
    def keys(self) -> KeysView[tuple[str, str]]:
        """A live view of the namespace and name of every object."""
        return self._indexer.keys()

    def add_index(self, name: str, function: IndexFunction[ObjectT_co]) -> None:
        """Add an index. `function` returns the values under which `by_index` finds an object."""
        self._indexer.add_index(name, guarded_index(f"index {name}", function))

    def by_index(self, name: str, value: str) -> Objects[ObjectT_co]:
        """Return the objects that have the value in the index."""
        return self._indexer.by_index(name, value)

    def count(self, name: str, value: str) -> int:
        """Return how many objects have the value in the index."""
        return self._indexer.count(name, value)

    def index_values(self, name: str) -> KeysView[str]:
        """Return a live view of the index values that have objects."""
        return self._indexer.index_values(name)

    def select(self, selection: Selection) -> Objects[ObjectT_co]:
        """Return the cached objects that a label selector matches, using an index. Never mutate them."""
        return self._indexer.select(selection)

    async def select_in_slices(self, selection: Selection) -> Objects[ObjectT_co]:
        """Like `select`, but let other tasks run if there are many candidates. Objects added meanwhile are left out."""
        selected: Objects[ObjectT_co] = []
        async for part in slices(self._indexer.candidates(selection), MATCH_COST):
            selected += self._indexer.matching(selection, part)
        return selected

    def add_selector_index(self, name: str, function: SelectionsFunction[ObjectT_co]) -> None:
        """Add an index for `selecting`. `function` returns what an object, such as a Service, selects."""
        self._indexer.add_selector_index(name, guarded_index(f"index {name}", function))

    def selecting(self, name: str, namespace: str, labels: Mapping[str, str] | None) -> Objects[ObjectT_co]:
        """Return the objects in a selector index that select an object with this namespace and these labels."""
        return self._indexer.selecting(name, namespace, labels)

    def on_event(self, handler: Handler[ObjectT_co], *, replay: bool = False) -> Callable[[], None]:
        """Call `handler(event_type, old, new)` for every change, and return a function that removes the handler.

        With `replay`, the handler first receives every cached object as ADDED.
        """
        handler = self._guarded(handler)
        token = object()
        self._handlers[token] = handler
        if replay:
            for obj in self.list():
                self._notify((handler,), "ADDED", None, obj)
        return partial(self._remove_handler, token)

    def _guarded(self, handler: Handler[Any]) -> Handler[Any]:
        return guarded_callback(f"event handler for {self.resource.qualified}", handler)

    def _remove_handler(self, token: object) -> None:
        self._handlers.pop(token, None)

    async def subscribe(self, handler: Handler[ObjectT_co]) -> Callable[[], None]:
        """Like `on_event` with `replay`, but let other tasks run during the replay. Use it for large collections.

        An object that changes before its turn is delivered once, in its latest state.
        """
        handler = self._guarded(handler)
        pending = self._indexer.copy()

        def forward(event_type: str, old: ObjectT_co | None, new: ObjectT_co | None) -> None:
            if namespaced_name(new or old or {}) not in pending:
                handler(event_type, old, new)

        token = object()
        self._handlers[token] = forward
        try:
            async for part in slices(list(pending), OBJECT_COST):
                for key in part:
                    del pending[key]
                    obj = self._indexer.get(key)
                    if obj is not None:
                        self._notify((handler,), "ADDED", None, obj)
        except BaseException:
            self._remove_handler(token)
            raise
        self._handlers[token] = handler
        return partial(self._remove_handler, token)

    @property
    def has_synced(self) -> bool:
        """Whether the first list is complete."""
        return self._synced.is_set()

    async def wait_synced(self) -> None:
        """Wait until the first list is complete and its handlers were called."""
        await self._synced.wait()

    @property
    def has_settled(self) -> bool:
        """Whether the first list is complete, or the server has responded that it does not serve the resource."""
        return self.has_synced or self._was_not_served.is_set()

    async def wait_settled(self) -> None:
        """Wait until `has_settled`, for a resource that the caller can do without.

        Check `lacks_objects` before anything is deleted or left unprotected because the cache is empty.
        """
        if not self.has_settled:
            await first(self.wait_synced(), self._was_not_served.wait())

    @property
    def lacks_objects(self) -> bool:
        """Whether the cache is empty only because the server does not serve the objects that it stores."""
        return self._has_hidden_objects and not self.has_synced

    def has_seen(self, resource_version: str) -> bool:
        """Return whether the cache includes the write that produced this resource version."""
        seen = self._version
        wanted = resource_version
        return seen.isdecimal() and wanted.isdecimal() and int(seen) >= int(wanted)

    def statistics(self) -> dict[str, int | str]:
        """Return the number of objects, the resource version and activity counters."""
        return {"objects": len(self._indexer), "resourceVersion": self._version, **self._counts}

    # -- following

    async def run(self) -> None:
        """List and watch the resource until cancelled."""
        while True:
            try:
                if not self._version:
                    await self._relist()
                await self._watch()
                self._failures = 0
            except GoneError:
                log.info("informer_version_expired", resource=self.resource.qualified, version=self._version)
                self._version = ""
                self._failures += 1
            except NotFoundError as error:
                self._failures += 1
                self._note_not_served(error)
            except Exception as error:  # an aggregated API may return anything; other informers must continue
                if self._fail_fast and not self.has_synced:
                    raise
                self._failures += 1
                self._counts["errors"] += 1
                log.warning("informer_interrupted", resource=self.resource.qualified, error=repr(error))
                if isinstance(error, ApiError) and error.has_cause("ResourceVersionTooLarge"):
                    # the store's revision went back, as after a restore: resuming would skip its new history
                    self._version = ""
            if self._failures:
                await self._clock.sleep(self._delay())

    def _note_not_served(self, error: NotFoundError) -> None:
        """Drop all objects, unless the server still stores them."""
        if self._version or self._failures == 1:
            log.info("informer_kind_not_served", resource=self.resource.qualified, reason=str(error))
        self._version = ""
        self._has_hidden_objects = error.has_cause(HIDDEN_OBJECTS)
        if not self._has_hidden_objects:
            for key in list(self._indexer.keys()):
                self._drop(key, None)
        self._was_not_served.set()

    def _delay(self) -> float:
        return jittered(doubled(BASE_DELAY_SECONDS, times=self._failures, max_seconds=MAX_DELAY_SECONDS))

    async def _relist(self) -> None:
        """List all pages and notify handlers of the differences from the cache."""
        self._counts["lists"] += 1
        LISTS.labels(self.resource.qualified).inc()
        version, changes = await self._list_changes()
        left = len(changes)
        async for part in slices(list(changes), OBJECT_COST):
            left -= len(part)
            if not left:
                # Not earlier, or `has_seen` would be true of a partial cache. Not later: handlers may call it.
                self._version = version
            for key in part:
                obj = changes.pop(key)
                if obj is None:
                    self._drop(key, None)
                else:
                    self._set(obj)
        self._version = version
        self._synced.set()

    async def _list_changes(self) -> tuple[str, dict[Key, Obj | None]]:
        """Return the list's resource version, and the objects that differ from the cache. A deleted one is None."""
        changed: dict[Key, Obj | None] = {}
        deleted = self._indexer.copy()
        version = ""
        async for page in list_pages(self._client, self.resource, self._namespace, **self._options):
            version = str((page.get("metadata") or {}).get("resourceVersion") or "")
            async for obj in each(_typed_items(page), OBJECT_COST):
                key = namespaced_name(obj)
                deleted.pop(key, None)
                if not _is_same_version(self._indexer.get(key), obj):
                    changed[key] = self._parts.share(obj)
        changed.update(dict.fromkeys(deleted))
        return version, changed

    async def _watch(self) -> None:
        """Watch once. Raises UnavailableError when the watch is silent for too long."""
        self._counts["watches"] += 1
        WATCHES.labels(self.resource.qualified).inc()
        self._last_event_at = self._clock.monotonic()
        await first(self._follow(), self._guard_liveness())

    async def _follow(self) -> None:
        seconds = random.randint(WATCH_SECONDS // 2, WATCH_SECONDS)  # noqa: S311 - jitter, so that watches do not all end at once
        watch = self._client.watch(
            self.resource,
            self._namespace,
            resource_version=self._version,
            timeout_seconds=seconds,
            parser=SharingParser(self._parts.share),
            **self._options,
        )
        async with aclosing(watch) as events:
            async for event in events:
                self._last_event_at = self._clock.monotonic()
                self._failures = 0
                self._handle_event(event)

    async def _guard_liveness(self) -> None:
        while True:
            silent = self._clock.monotonic() - self._last_event_at
            if silent >= self._liveness - TICK_SECONDS:
                raise UnavailableError(f"the watch of {self.resource.qualified} was silent for {silent:.0f} s")
            await self._clock.sleep(self._liveness - silent)

    def _handle_event(self, event: WatchEvent[Any]) -> None:
        version = str(event.object["metadata"].get("resourceVersion") or "")
        if version:
            self._version = version
        if event.type == "DELETED":
            self._drop(namespaced_name(event.object), event.object)
        elif event.type in {"ADDED", "MODIFIED"}:
            self._set(event.object)
        self._counts["events"] += 1
        if counter := self._counters.get(event.type):
            counter.inc()

    def _set(self, obj: Obj) -> None:
        key = namespaced_name(obj)
        old = self._indexer.get(key)
        if old is not None and old["metadata"].get("uid") != obj["metadata"].get("uid"):
            self._drop(key, None)
            old = None
        if old is not None and old["metadata"].get("resourceVersion") == obj["metadata"].get("resourceVersion"):
            return
        self._indexer.put(key, obj)
        self._notify(self._handlers.values(), "ADDED" if old is None else "MODIFIED", old, obj)

    def _drop(self, key: tuple[str, str], last: Obj | None) -> None:
        old = self._indexer.remove(key)
        if old is not None:
            self._notify(self._handlers.values(), "DELETED", last or old, None)

    def _notify(
        self, handlers: Iterable[Handler[Any]], event_type: str, old: ObjView | None, new: ObjView | None
    ) -> None:
        for handler in tuple(handlers):
            try:
                handler(event_type, old, new)
            except Exception:
                # A failing handler must stop neither the other handlers nor the cache.
                log.exception("informer_handler_failed", resource=self.resource.qualified, type=event_type)


def _is_same_version(old: Obj | None, new: Obj) -> bool:
    return old is not None and all(old["metadata"].get(key) == new["metadata"].get(key) for key in _VERSION_FIELDS)


def _typed_items(page: ObjView) -> list[Obj]:
    """Return a list's items with the apiVersion and kind that lists leave out, and without their managed fields."""
    kind = str(page.get("kind") or "").removesuffix("List")
    typed = {"apiVersion": page.get("apiVersion"), "kind": kind}
    items = page.get("items") or ()
    for item in items:
        item["metadata"].pop("managedFields", None)
    return [{**typed, **item} for item in items]


class InformerFactory:
    """Shared informers, one per resource and selection. `run` runs them all, including those requested later.

    A command sets `fail_fast`, so that `run` raises an ExceptionGroup with a denial instead of retrying it.
    """

    def __init__(self, client: Client, clock: Clock, *, fail_fast: bool = False) -> None:
        self._client = client
        self._clock = clock
        self._fail_fast = fail_fast
        self._informers: dict[tuple[Any, ...], Informer[Any]] = {}
        self._new: asyncio.Queue[Informer[ObjView]] = asyncio.Queue()
        self._users: dict[Informer[ObjView], int] = {}
        self._tasks: dict[Informer[ObjView], asyncio.Task[None]] = {}

    def informer(
        self,
        resource: Resource[ObjectT],
        *,
        namespace: str = "",
        label_selector: str = "",
        field_selector: str = "",
        metadata_only: bool = False,
    ) -> Informer[ObjectT]:
        """Return the shared informer for a selection. If the factory is running, the informer starts at once.

        A request for metadata only reuses an existing informer of whole objects, to save a cache and a watch.
        """
        selection = (resource[:3], namespace, label_selector, field_selector)
        key = (*selection, metadata_only)
        informer = self._informers.get((*selection, False)) or self._informers.get(key)
        if informer is None:
            informer = self._informers[key] = Informer(
                self._client,
                resource,
                clock=self._clock,
                namespace=namespace,
                label_selector=label_selector,
                field_selector=field_selector,
                metadata_only=metadata_only,
                fail_fast=self._fail_fast,
            )
            self._new.put_nowait(informer)
        self._users[informer] = self._users.get(informer, 0) + 1
        return informer

    def release(self, informer: Informer[ObjView]) -> None:
        """Undo one call of `informer`, such as for a deleted CRD. The informer stops when its last user releases it."""
        self._users[informer] -= 1
        if self._users[informer]:
            return
        del self._users[informer]
        self._informers = {key: other for key, other in self._informers.items() if other is not informer}
        if task := self._tasks.pop(informer, None):
            task.cancel()
        name = informer.resource.qualified
        if all(other.resource.qualified != name for other in self._users):
            LISTS.remove(name)
            WATCHES.remove(name)
            for event_type in EVENT_TYPES:
                EVENTS.remove(name, event_type)

    async def run(self) -> None:
        """Run all informers until cancelled. Call it only once."""
        async with asyncio.TaskGroup() as group:
            while True:
                informer = await self._new.get()
                if informer in self._users:
                    name = f"informer {informer.resource.qualified}"
                    self._tasks[informer] = group.create_task(informer.run(), name=name)

    def statistics(self) -> dict[str, dict[str, int | str]]:
        """Return every informer's statistics by resource."""
        return {informer.resource.qualified: informer.statistics() for informer in self._informers.values()}
