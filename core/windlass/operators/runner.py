"""Turns the states of objects into calls of an operator's handlers.

Events are not reliable: the manager may be down when an object changes. So an annotation on each object has a digest of
what was last handled, and each reconcile compares with it. A digest, unlike a copy, cannot disclose a Secret's data.
The object's UID is part of it, so that a copy of an object counts as new.
"""

import hashlib
import json
from collections.abc import Iterable, Sequence
from copy import deepcopy
from dataclasses import dataclass, field
from typing import NamedTuple

from windlass.apimachinery.meta import OPERATOR_PREFIX, annotations_of, get_controller_of, is_being_deleted, labels_of
from windlass.apimachinery.scheme import Resource
from windlass.apimachinery.selectors import parse_label_selector
from windlass.apimachinery.types import Obj
from windlass.client import KeyedLoop, own_key, split_key
from windlass.errors import ConflictError, NotFoundError
from windlass.operators.handling import Handler, Handlers, Handling, PermanentError, TemporaryError
from windlass.plugin.interfaces.controller import ControllerContext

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
    written_version: str = ""
    handled: str = ""
    """The last value of the annotation, which some tools remove."""
    timers_due: dict[int, float] = field(default_factory=dict)
    retry: _Retry | None = None
    has_owned_changed: bool = False


def _digest(obj: Obj) -> str:
    content = {key: value for key, value in obj.items() if key not in ("apiVersion", "metadata", "status")}
    text = json.dumps([content, labels_of(obj)], sort_keys=True)
    return f"{obj['metadata']['uid']}:{hashlib.sha256(text.encode()).hexdigest()[:32]}"


class OperatorRunner:
    """The controller of an `Operator`."""

    def __init__(
        self,
        name: str,
        resource: Resource,
        handlers: Handlers,
        context: ControllerContext,
        *,
        owns: Sequence[Resource],
        label_selector: str,
    ) -> None:
        self._name = name
        self._resource = resource
        self._handlers = handlers
        self._context = context
        self._mark = OPERATOR_PREFIX + name  # the name of both the annotation and the finalizer
        # Selected here, not by the server: an object that no longer matches may still have the finalizer.
        self._selector = parse_label_selector(label_selector)
        self._objects = context.informers.informer(resource)
        self._progress: dict[str, _Progress] = {}
        self._loop = KeyedLoop(name, context.clock)
        self._loop.feed(self._objects, own_key)
        for owned in owns:
            # Without that resource, `Handling.own` reports the reason on each object.
            self._loop.feed(context.informers.informer(owned), self._owner_keys, optional=True)

    async def run(self) -> None:
        """Run until cancelled."""
        await self._loop.run(self._reconcile)

    def _owner_keys(self, owned: Obj) -> list[str]:
        reference = get_controller_of(owned)
        namespace = owned["metadata"].get("namespace", "") if self._resource.namespaced else ""
        owner = self._objects.get(namespace, reference["name"]) if reference else None
        keys = own_key(owner) if owner and reference and owner["metadata"]["uid"] == reference["uid"] else []
        for key in self._progress.keys() & keys:
            self._progress[key].has_owned_changed = True
        return keys

    async def _reconcile(self, key: str) -> float | None:
        obj = self._objects.get(*split_key(key))
        if obj is None:
            self._progress.pop(key, None)
            return None
        progress = self._progress.get(key)
        if progress is None or progress.uid != obj["metadata"]["uid"]:
            progress = self._progress[key] = _Progress(obj["metadata"]["uid"])
        if progress.written_version and not self._objects.has_seen(progress.written_version):
            return None  # the event of that write enqueues the key again
        seconds = self._seconds_until_retry(obj, progress)
        if seconds > 0:
            return seconds
        progress.retry = None
        progress.has_owned_changed = False
        try:
            if is_being_deleted(obj):
                await self._finalize(obj, progress)
            elif self._selector.matches(labels_of(obj)):
                return await self._handle(obj, progress)
        except TemporaryError as error:
            due = self._context.clock.monotonic() + error.delay_seconds
            progress.retry = _Retry(due, _digest(obj), is_being_deleted(obj))
            return error.delay_seconds
        return None

    def _seconds_until_retry(self, obj: Obj, progress: _Progress) -> float:
        """Return the rest of a retry's delay if the only change is the status that the waiting handler has set."""
        retry = progress.retry
        is_own_write = obj["metadata"]["resourceVersion"] == progress.written_version
        if retry is None or not is_own_write or progress.has_owned_changed:
            return 0
        is_unchanged = (retry.digest, retry.is_deleted) == (_digest(obj), is_being_deleted(obj))
        return retry.due - self._context.clock.monotonic() if is_unchanged else 0

    async def _finalize(self, obj: Obj, progress: _Progress) -> None:
        finalizers = obj["metadata"].get("finalizers") or []
        if self._mark in finalizers:
            await self._call(self._handlers.delete, obj, progress)
            # Others remove their finalizers meanwhile, so this patch tests only its own entry.
            path = f"/metadata/finalizers/{finalizers.index(self._mark)}"
            removal = [
                {"op": "test", "path": "/metadata/uid", "value": progress.uid},
                {"op": "test", "path": path, "value": self._mark},
                {"op": "remove", "path": path},
            ]
            await self._patch(obj, progress, removal, patch_type=JSON_PATCH)

    async def _handle(self, obj: Obj, progress: _Progress) -> float | None:
        """Call the handlers that are due, and return the seconds until the next timer."""
        metadata = obj["metadata"]
        handlers = self._handlers
        clock = self._context.clock
        finalizers = metadata.get("finalizers") or []
        if handlers.delete and self._mark not in finalizers:  # before a handler creates anything
            added = {"finalizers": [*finalizers, self._mark], "resourceVersion": metadata["resourceVersion"]}
            await self._patch(obj, progress, {"metadata": added})
            return None
        recorded = annotations_of(obj).get(self._mark, "")
        handled = recorded or progress.handled
        digest = _digest(obj)
        tracks_changes = bool(handlers.create or handlers.update)
        changed = tracks_changes and handled != digest
        due = {
            index: timer
            for index, timer in enumerate(handlers.timers)
            if index not in progress.timers_due or progress.timers_due[index] <= clock.monotonic()
        }
        on_change = handlers.update if handled.startswith(progress.uid) else handlers.create
        of_change = on_change if changed else []
        await self._call([*of_change, *handlers.reconcile, *(handler for _, handler in due.values())], obj, progress)
        progress.handled = digest
        if tracks_changes and recorded != digest:
            await self._patch(obj, progress, {"metadata": {"uid": progress.uid, "annotations": {self._mark: digest}}})
        progress.timers_due |= {index: clock.monotonic() + seconds for index, (seconds, _) in due.items()}
        return max(0.0, min(progress.timers_due.values()) - clock.monotonic()) if progress.timers_due else None

    async def _call(self, handlers: Iterable[Handler], obj: Obj, progress: _Progress) -> None:
        """Call handlers, report their errors as Events, and write the status that they set."""
        handling = Handling(deepcopy(obj), self._context, self._name)
        for handler in handlers:
            try:
                await handler(handling)
            except ConflictError:
                raise  # only a stale cache
            except Exception as error:
                message = (
                    f"{self._name}: {getattr(handler, '__name__', 'handler')}: {str(error) or type(error).__name__}"
                )
                self._context.recorder.event(obj, "Warning", "HandlerFailed", message)
                if isinstance(error, TemporaryError):
                    await self._write_status(obj, progress, handling.status)
                if not isinstance(error, PermanentError):
                    raise
        await self._write_status(obj, progress, handling.status)

    async def _write_status(self, obj: Obj, progress: _Progress, status: Obj) -> None:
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
