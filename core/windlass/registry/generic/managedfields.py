"""Record who owns which field: `metadata.managedFields`, at every create, update and patch."""

from collections.abc import Callable
from dataclasses import replace
from functools import lru_cache
from typing import Any

import orjson

from windlass.apimachinery.apply import envelope
from windlass.apimachinery.apply.envelope import Envelope
from windlass.apimachinery.apply.kinds import UNOWNED_METADATA, object_shape, status_shape
from windlass.apimachinery.apply.managers import (
    UPDATE,
    Entry,
    Writer,
    after_update,
    equal_except_times,
    is_reset,
    ordered,
    readable,
)
from windlass.apimachinery.apply.shapes import SAME, Comparison, FieldsShape, compare
from windlass.apimachinery.memoize import memoize_by_value
from windlass.apimachinery.scheme import KindDefinition
from windlass.apimachinery.types import Obj
from windlass.caches import transient
from windlass.clock import rfc3339
from windlass.registry.backend import Backend
from windlass.registry.generic.status import status_metadata
from windlass.registry.generic.versions import Versions
from windlass.registry.options import Body, RequestContext, Target

Recorder = Callable[[Obj, Envelope | None, Any], bytes]
"""Computes the encoded managed fields to store, before admission runs.

It takes the new object, the stored one (None on create) and the `managedFields` that the client sent.
"""


def shape_for(kind: KindDefinition, subresource: str = "") -> FieldsShape:
    """Return the fields that a write to this endpoint can own."""
    if subresource == "status":
        return status_shape(kind.schema, status_metadata(kind))
    return object_shape(kind.schema, has_status="status" in kind.subresources)


def versions_of(target: Target) -> Versions | None:
    """Return the versions in which other managers may own fields, or None if the kind has only one."""
    return Versions(target.kind, lambda kind: shape_for(kind, target.subresource)) if target.kind.versions else None


def update_recorder(backend: Backend, context: RequestContext, target: Target) -> Recorder:
    """Return the recorder of creates, updates and patches: the writer owns what it changes."""
    shape = shape_for(target.kind, target.subresource)
    writer = Writer(context.manager, UPDATE, target.kind.api_version, target.subresource)
    versions = versions_of(target)

    def updated(entries: list[Entry], old: Obj, new: Obj, differs: Comparison, now: str) -> list[Entry]:
        by_version = versions.differences(old, new, entries, force=True) if versions else None
        return after_update(entries, writer, differs, now, by_version)

    def record(new: Obj, current: Envelope | None, sent: Any) -> bytes:
        if current is None:
            now = new["metadata"].get("creationTimestamp") or rfc3339(backend.clock.now())
            return _created(shape, new, writer, _sent(sent, []) if sent else [], now)
        now = rfc3339(backend.clock.now())
        if not sent or target.subresource:
            if not current.managed:
                return b""  # tracking is off for this object until the next apply
            differs = compare(shape, current.obj, new)
            if differs == SAME:
                return current.managed
            before = envelope.entries_of(current.managed)
            return _encoded(current.managed, before, updated(before, current.obj, new, differs, now), now)
        live = envelope.entries_of(current.managed)
        entries = _sent(sent, live)
        after = updated(entries, current.obj, new, compare(shape, current.obj, new), now) if entries else []
        return current.managed if after == live else envelope.dump(after)

    return record


def _encoded(managed: bytes, before: list[Entry], after: list[Entry], now: str) -> bytes:
    if after[-1:] != before[-1:] and _same_fields(before, after):
        return envelope.retimed(managed, now)  # nearly every update: its last writer writes again
    return envelope.dump(after)


def _same_fields(before: list[Entry], after: list[Entry]) -> bool:
    """Return whether two records differ at most in the time of the last entry.

    Unchanged parts are compared by identity.
    """
    if len(before) != len(after) or any(old is not new for old, new in zip(before[:-1], after[:-1], strict=True)):
        return False
    old = before[-1]
    new = after[-1]
    same_except_time = {**old, "time": ""} == {**new, "time": ""}
    return same_except_time and new["fieldsV1"] is old["fieldsV1"] and len(old.get("time", "")) == len(new["time"])


def _created(shape: FieldsShape, new: Obj, writer: Writer, base: list[Entry], now: str) -> bytes:
    if base:
        return envelope.dump(after_update(base, writer, Comparison(shape.created(new), None), now))
    fields = _fields_of(shape, new)
    return orjson.dumps([writer.entry(orjson.Fragment(fields), now)]) if fields != b"{}" else b""


def _fields_of(shape: FieldsShape, obj: Obj) -> bytes:
    """Return the fields of a new object, encoded. The result is cached for objects from one template."""
    metadata = {key: value for key, value in obj["metadata"].items() if key not in UNOWNED_METADATA}
    owned = {**obj, "metadata": metadata}
    return _encoder_of_fields(shape)(owned) if "spec" in obj else envelope.dump_fields(shape.created(owned))


@transient
@lru_cache(maxsize=8)
def _encoder_of_fields(shape: FieldsShape) -> Callable[[Obj], bytes]:
    return memoize_by_value(lambda owned: envelope.dump_fields(shape.created(owned)))


def _sent(sent: Any, live: list[Entry]) -> list[Entry]:
    """Return the entries to start from: the client's, where it sent any, else the stored ones.

    Clients that know nothing of managed fields omit them, which keeps the stored ones. Invalid entries count as
    omitted.
    """
    if not sent or sent == live:
        return live
    if is_reset(sent):
        return []
    entries = readable(sent)
    return live if not entries or equal_except_times(entries, live) else ordered(entries)


def split_managers(body: Body) -> tuple[Body, Any]:
    """Take a list of managed fields out of a body: the decoder need not see it."""
    value = body.value
    metadata = value.get("metadata") if isinstance(value, dict) else None
    if not isinstance(metadata, dict) or not isinstance(metadata.get("managedFields"), list):
        return body, None
    rest = {key: item for key, item in metadata.items() if key != "managedFields"}
    return replace(body, value={**value, "metadata": rest}), metadata["managedFields"]
