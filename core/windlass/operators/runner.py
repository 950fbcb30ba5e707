"""Turns the states of objects into calls of an operator's handlers.

Events are not reliable: the manager may be down when an object changes. So an annotation on each object records what
was last handled (`marks`), and each reconcile compares with it.
"""

from collections.abc import Iterable
from contextlib import suppress
from copy import deepcopy
from dataclasses import dataclass, field
from functools import partial
from typing import NamedTuple

from windlass.apimachinery.meta import (
    OPERATOR_PREFIX,
    annotations_of,
    get_controller_of,
    is_being_deleted,
    key_of,
    labels_of,
)
from windlass.apimachinery.resource import Resource
from windlass.apimachinery.selectors import parse_label_selector
from windlass.apimachinery.types import Obj
from windlass.boundary.callbacks import guarded_callback
from windlass.boundary.calls import CURRENT_CALL, Boundary, outside_plugin
from windlass.client import own_key, split_key
from windlass.errors import NotFoundError
from windlass.operators import marks
from windlass.operators.calling import HandlerCalls, subject_of
from windlass.operators.gauges import Gauges
from windlass.operators.handling import Handler, Handlers, Handling, PermanentError, Settings, TemporaryError, Watch
from windlass.operators.owning import Applied
from windlass.operators.workers import Workers
from windlass.plugin.interfaces.controller import ControllerContext
from windlass.serving.process_metrics import exporting

JSON_PATCH = "application/json-patch+json"


class _Retry(NamedTuple):
    """When a handler that raised TemporaryError is called again, and the state of the object that it saw."""

    due: float
    digest: str
    is_deleted: bool


@dataclass(slots=True)
class _Progress:
    """What is remembered of one object. Times are on the monotonic clock."""

    uid: str
    subject: str
    applied: Applied
    written_version: str = ""
    handled: str = ""
    """The last value of the annotation, which some tools remove."""
    timers_due: dict[int, float] = field(default_factory=dict)
    retry: _Retry | None = None
    has_related_changed: bool = False
    is_change_unfinished: bool = False
    """A handler that failed may have done part of its work, so even a return to the handled state is a change."""


def _finalizers(obj: Obj) -> list[str]:
    return obj["metadata"].get("finalizers") or []


class OperatorRunner:
    """The controller of an `Operator`."""

    def __init__(
        self, name: str, resource: Resource, handlers: Handlers, context: ControllerContext, settings: Settings
    ) -> None:
        self._name = name
        self._resource = resource
        self._handlers = handlers
        self._context = context
        self._mark = OPERATOR_PREFIX + name  # the name of both the annotation and the finalizer
        # Selected here, not by the server: an object that no longer matches may still have the finalizer.
        self._selector = parse_label_selector(settings.label_selector)
        self._objects = context.informers.informer(resource)
        self._progress: dict[str, _Progress] = {}
        self._keeps_former = settings.keep_former
        self._workers = Workers(name, context.clock, self._reconcile, settings.workers)
        building = CURRENT_CALL.get()
        self._calls = HandlerCalls(
            name,
            building.boundary if building else Boundary(name, is_built_in=True),
            context,
            timeout_seconds=settings.timeout_seconds,
            while_slow=self._workers.substituting,
        )
        self._workers.loop.feed(self._objects, own_key)
        self._owned = {owned: context.informers.informer(owned) for owned in settings.owns}
        for informer in self._owned.values():
            # Without that resource, `Handling.own` reports the reason on each object.
            self._workers.loop.feed(informer, self._owner_keys, optional=True)
        for watch in handlers.watches:
            self._feed_from(watch)
        self._gauges = Gauges(handlers.gauges, self._selected)

    async def run(self) -> None:
        """Run until cancelled."""
        with exporting(self._gauges):
            await outside_plugin(self._workers.run())  # only the handlers are the plugin's code

    def _selected(self) -> list[Obj]:
        return [obj for obj in self._objects.list() if self._selector.matches(labels_of(obj))]

    def _owner_keys(self, owned: Obj) -> list[str]:
        reference = get_controller_of(owned)
        namespace = owned["metadata"].get("namespace", "") if self._resource.namespaced else ""
        owner = self._objects.get(namespace, reference["name"]) if reference else None
        return self._wake([owner] if owner and reference and owner["metadata"]["uid"] == reference["uid"] else [])

    def _feed_from(self, watch: Watch) -> None:
        title = f"controllers/{self._name} watch of {watch.resource.qualified}"
        name_of = watch.name_of and guarded_callback(title, watch.name_of)
        relevant = watch.relevant and guarded_callback(title, watch.relevant)

        def keys(watched: Obj) -> list[str]:
            namespace = watched["metadata"].get("namespace", "") if self._resource.namespaced else ""
            if name_of is None:
                return self._wake(self._objects.list(namespace))
            concerned = self._objects.get(namespace, name_of(watched) or "")
            return self._wake([concerned] if concerned else [])

        def state(watched: Obj) -> object:
            return name_of and name_of(watched), relevant and relevant(watched)

        informer = self._context.informers.informer(watch.resource, label_selector=watch.label_selector)
        self._workers.loop.feed(informer, keys, among=self._objects, optional=True, relevant=relevant and state)

    def _wake(self, objects: Iterable[Obj]) -> list[str]:
        """Return the keys of objects whose related objects have changed, and end their waits for a retry."""
        keys = [key_of(obj) for obj in objects]
        for key in self._progress.keys() & keys:
            self._progress[key].has_related_changed = True
        return keys

    async def _reconcile(self, key: str) -> float | None:
        obj = self._objects.get(*split_key(key))
        known = self._progress.get(key)
        if known and (obj is None or known.uid != obj["metadata"]["uid"]):
            self._calls.forget(known.subject)
            del self._progress[key]
        if obj is None:
            return None
        progress = self._progress.setdefault(
            key, _Progress(obj["metadata"]["uid"], subject_of(obj), Applied(self._owned))
        )
        if progress.written_version and not self._objects.has_seen(progress.written_version):
            return None  # the event of that write enqueues the key again
        seconds = self._seconds_until_retry(obj, progress)
        if seconds > 0:
            return seconds
        progress.retry = None
        progress.has_related_changed = False
        try:
            if is_being_deleted(obj):
                await self._finalize(obj, progress)
            elif self._selector.matches(labels_of(obj)):
                return await self._handle(obj, progress)
            self._calls.forget(progress.subject)
        except TemporaryError as error:
            due = self._context.clock.monotonic() + error.delay_seconds
            progress.retry = _Retry(due, marks.digest_of(obj), is_being_deleted(obj))
            return error.delay_seconds
        return None

    def _seconds_until_retry(self, obj: Obj, progress: _Progress) -> float:
        """Return the rest of a retry's delay if the only change is the status that the waiting handler has set."""
        retry = progress.retry
        is_own_write = obj["metadata"]["resourceVersion"] == progress.written_version
        if retry is None or not is_own_write or progress.has_related_changed:
            return 0
        is_unchanged = (retry.digest, retry.is_deleted) == (marks.digest_of(obj), is_being_deleted(obj))
        return retry.due - self._context.clock.monotonic() if is_unchanged else 0

    async def _finalize(self, cached: Obj, progress: _Progress) -> None:
        if self._mark not in _finalizers(cached):
            return
        # The cache may lag behind the object's removal, after which its name may belong to a new object.
        obj = await self._read_again(cached)
        if obj is None or self._mark not in _finalizers(obj):
            return
        await self._call(self._handlers.delete, obj, progress)
        # Others remove their finalizers meanwhile, so this patch tests only its own entry.
        path = f"/metadata/finalizers/{_finalizers(obj).index(self._mark)}"
        removal = [
            {"op": "test", "path": "/metadata/uid", "value": progress.uid},
            {"op": "test", "path": path, "value": self._mark},
            {"op": "remove", "path": path},
        ]
        await self._patch(obj, progress, removal, patch_type=JSON_PATCH)

    async def _read_again(self, cached: Obj) -> Obj | None:
        """Return the object from the API server; None if it is gone or has been replaced."""
        metadata = cached["metadata"]
        try:
            obj = await self._context.client.get(self._resource, metadata["name"], metadata.get("namespace", ""))
        except NotFoundError:
            return None
        obj["metadata"].pop("managedFields", None)  # as in the cache
        return obj if obj["metadata"]["uid"] == metadata["uid"] else None

    async def _handle(self, obj: Obj, progress: _Progress) -> float | None:
        """Call the handlers that are due, and return the seconds until the next timer."""
        metadata = obj["metadata"]
        handlers = self._handlers
        clock = self._context.clock
        finalizers = _finalizers(obj)
        if handlers.delete and self._mark not in finalizers:  # before a handler creates anything
            added = {"finalizers": [*finalizers, self._mark], "resourceVersion": metadata["resourceVersion"]}
            await self._patch(obj, progress, {"metadata": added})
            return None
        recorded = annotations_of(obj).get(self._mark, "")
        handled = recorded or progress.handled
        tracks_changes = bool(handlers.create or handlers.update or self._keeps_former)
        differs = marks.digest_in(handled) != marks.digest_of(obj)
        changed = tracks_changes and (differs or progress.is_change_unfinished)
        due = {
            index: timer
            for index, timer in enumerate(handlers.timers)
            if index not in progress.timers_due or progress.timers_due[index] <= clock.monotonic()
        }
        on_change = handlers.update if handled.startswith(progress.uid) else handlers.create
        of_change = on_change if changed else []
        progress.is_change_unfinished = bool(of_change)
        of_timers = [handler for _, handler in due.values() if handler not in handlers.reconcile]
        called = [*of_change, *handlers.reconcile, *of_timers]
        has_succeeded = await self._call(called, obj, progress)
        progress.is_change_unfinished = False
        # Without a change, no handler that has given up is called again.
        is_complete = changed or not (handlers.create or handlers.update) or marks.predates_copies(handled)
        mark = progress.handled = self._new_mark(obj, handled, is_handled=has_succeeded and is_complete)
        if tracks_changes and recorded != mark:
            with self._calls.reporting("annotation", obj), suppress(NotFoundError):
                annotated = {"uid": progress.uid, "annotations": {self._mark: mark}}
                await self._patch(obj, progress, {"metadata": annotated})
        progress.timers_due |= {index: clock.monotonic() + seconds for index, (seconds, _) in due.items()}
        return max(0.0, min(progress.timers_due.values()) - clock.monotonic()) if progress.timers_due else None

    def _new_mark(self, obj: Obj, previous: str, *, is_handled: bool) -> str:
        if not self._keeps_former:
            return marks.digest_of(obj)
        if not is_handled:
            return marks.with_copy_in(obj, previous)
        mark = marks.with_copy(obj)
        if mark:
            return mark
        mark = marks.with_copy_in(obj, "")
        if mark != previous:
            message = f"{self._name}: the object is larger than {marks.MAX_COPY_BYTES} bytes, so `former` will be None"
            self._context.recorder.event(obj, "Warning", "FormerNotKept", message)
        return mark

    async def _call(self, handlers: Iterable[Handler], obj: Obj, progress: _Progress) -> bool:
        """Call handlers, and write the status that they set. Return False if one has given up."""
        has_succeeded = True
        mark = annotations_of(obj).get(self._mark) or progress.handled
        former = partial(marks.former_of, obj, mark) if self._keeps_former else None
        handling = Handling(deepcopy(obj), self._context, self._name, _former=former, _applied=progress.applied)
        for handler in handlers:
            try:
                await self._calls.call(handler, handling, obj)
            except PermanentError:
                has_succeeded = False
            except TemporaryError:
                await self._write_status(obj, progress, handling.status)
                raise
        await self._write_status(obj, progress, handling.status)
        return has_succeeded

    async def _write_status(self, obj: Obj, progress: _Progress, status: Obj) -> None:
        """Raise the API's error, unless it only means that the object is gone."""
        with self._calls.reporting("status", obj), suppress(NotFoundError):
            await self._patch_status(obj, progress, status)

    async def _patch_status(self, obj: Obj, progress: _Progress, status: Obj) -> None:
        current = obj.get("status") or {}
        if any(current.get(key) != value for key, value in status.items()):
            changes = {"metadata": {"uid": progress.uid}, "status": status}
            try:
                written = await self._patch(obj, progress, changes, subresource="status")
            except NotFoundError:  # a custom resource without that subresource
                written = await self._patch(obj, progress, changes)
            # The API server may omit an empty value.
            dropped = [key for key, value in status.items() if value and key not in (written.get("status") or {})]
            if dropped:
                message = f"{self._name}: status.{dropped[0]} was not stored; declare it in the kind's schema"
                self._context.recorder.event(obj, "Warning", "StatusDropped", message)

    async def _patch(self, obj: Obj, progress: _Progress, changes: object, **options: str) -> Obj:
        name = obj["metadata"]["name"]
        namespace = obj["metadata"].get("namespace", "")
        written = await self._context.client.patch(self._resource, name, changes, namespace, **options)
        progress.written_version = written["metadata"]["resourceVersion"]
        return written
