"""Server-side apply: PATCH with `application/apply-patch+yaml`, on objects, their status and their scale.

An apply decodes the configuration and merges it into the current object. From there it is an ordinary update or create,
except that the merge computes the managed fields.
"""

from collections.abc import Sequence
from typing import Any

import orjson

from windlass.aio.fairness import offload
from windlass.apimachinery.apply import envelope
from windlass.apimachinery.apply.applying import (
    Applied,
    Conflict,
    ConflictsError,
    Operands,
    apply,
    conflict_message,
    created,
    manager_text,
)
from windlass.apimachinery.apply.envelope import Envelope
from windlass.apimachinery.apply.fieldset import paths, recursive_difference
from windlass.apimachinery.apply.managers import APPLY, Writer, equal_except_times
from windlass.apimachinery.apply.shapes import FieldsShape, compare, duplicates
from windlass.apimachinery.decoding.decode import decode, decode_as_sent
from windlass.apimachinery.meta import annotations_of
from windlass.apimachinery.types import Obj
from windlass.clock import rfc3339
from windlass.errors import AlreadyExistsError, BadRequestError, ConflictError, ErrorDetails, FieldError, NotFoundError
from windlass.registry.backend import Backend
from windlass.registry.commit import check_size
from windlass.registry.errors import conflict, not_found
from windlass.registry.generic.create import create
from windlass.registry.generic.decoding import check_kind, check_types, decode_over, report_unknown
from windlass.registry.generic.managedfields import shape_for, versions_of
from windlass.registry.generic.objectmeta import check_uid, place
from windlass.registry.generic.update import modify, with_managers
from windlass.registry.options import Body, Patch, RequestContext, Target, Written

CONFLICT_CAUSE = "FieldManagerConflict"
KUBECTL = "kubectl"
WINDLASS_APPLY = "windlass-apply"
LAST_APPLIED = "kubectl.kubernetes.io/last-applied-configuration"
MAX_LAST_APPLIED = 256 * 1024
"""Kubernetes' limit for the total size of an object's annotations."""
ATTEMPTS = 8


async def apply_patch(backend: Backend, context: RequestContext, target: Target, patch: Patch) -> Written:
    """Apply to an object or its status. Create the object if it does not exist."""
    if patch.body.large:
        await offload(check_size, backend, target.kind, patch.body.value)
    config = await offload(_decode, context, target, patch.body, when=patch.body.large)
    exists = await _exists(backend, target)
    for _ in range(ATTEMPTS):
        try:
            return await (apply_config if exists else _create)(backend, context, target, config)
        except AlreadyExistsError:
            exists = True  # another client has just created it
        except NotFoundError:
            if not exists:
                raise
            exists = False
    raise conflict(target.kind, target.name)


async def _exists(backend: Backend, target: Target) -> bool:
    if backend.cache.kind_cache(target.kind).get(target.namespace, target.name) is None:
        await backend.cache.read_barrier(backend.barrier_timeout_seconds)
    return backend.cache.kind_cache(target.kind).get(target.namespace, target.name) is not None


async def apply_config(backend: Backend, context: RequestContext, target: Target, config: Obj) -> Written:
    """Apply to an existing object."""
    merge = _Merge(backend, context, target, config)
    return await modify(backend, context, target, merge.transform, recorder=merge.record, view=with_managers)


async def _create(backend: Backend, context: RequestContext, target: Target, config: Obj) -> Written:
    if target.subresource:
        raise not_found(target.kind, target.name)
    uid = config["metadata"].get("uid")
    if uid:
        why = f"uid mismatch: the provided object specified uid {uid}, and no existing object was found"
        raise conflict(target.kind, target.name, why)
    if config["metadata"].get("resourceVersion"):
        raise conflict(target.kind, target.name)
    if context.before_merge:
        config = context.before_merge(target.kind, Operands({}, config, ())).config
    merge = _Merge(backend, context, target, config)
    return await create(backend, context, target, Body(config), recorder=merge.record_created)


class _Merge:
    """Merges one configuration into an object and records the resulting owners."""

    def __init__(self, backend: Backend, context: RequestContext, target: Target, config: Obj) -> None:
        self._context = context
        self._target = target
        self._config = config
        self._shape = shape_for(target.kind, target.subresource)
        self._now = rfc3339(backend.clock.now())
        self._writer = Writer(context.manager, APPLY, target.kind.api_version, target.subresource)

    def record_created(self, _new: Obj, _current: Envelope | None, _sent: Any) -> bytes:
        """Return the owners of the new object."""
        return envelope.dump(created(self._shape, self._config, self._writer, self._now))

    def transform(self, old: Obj) -> tuple[Obj, list[FieldError]]:
        """Return the object merged with the configuration, with the new owners in its managed fields."""
        entries = old["metadata"].pop("managedFields", [])
        operands = Operands(old, self._config, entries)
        if self._context.before_merge:
            operands = self._context.before_merge(self._target.kind, operands)
        applied = self._applied(*operands)
        new = self._with_metadata(old, applied.obj)
        check_uid(self._target.kind, new, old)
        decoded = decode_over(self._target.kind, new, old)
        check_types(self._target.kind, decoded.errors)
        decoded.obj["metadata"]["managedFields"] = applied.entries
        return decoded.obj, list(decoded.errors)

    def record(self, new: Obj, current: Envelope | None, sent: Any) -> bytes:
        """Return the owners that the transformation has found. Applying a zero that is not stored is no change."""
        if current and new == current.obj and equal_except_times(sent, envelope.entries_of(current.managed)):
            return current.managed
        return envelope.dump(sent)

    def _applied(self, old: Obj, config: Obj, entries: Sequence[dict[str, Any]]) -> Applied:
        def attempt(*, force: bool) -> Applied:
            return apply(
                self._shape,
                old,
                config,
                entries=entries,
                writer=self._writer,
                now=self._now,
                force=force,
                versions=versions_of(self._target),
            )

        try:
            return attempt(force=self._context.force)
        except ConflictsError as error:
            client_side = self._client_side_fields(old)
            left = [found for found in error.conflicts if found.path not in client_side]
            if self._context.manager == WINDLASS_APPLY:
                left = self._conflicts_after_defaults(left, old, attempt(force=True).obj, entries)
            if left:
                raise conflict_error(left) from None
            return attempt(force=True)

    def _conflicts_after_defaults(
        self, conflicts: Sequence[Conflict], old: Obj, merged: Obj, entries: Sequence[dict[str, Any]]
    ) -> list[Conflict]:
        """Leave out the conflicts over atomic values, such as a `fieldRef`, that only lack their defaults.

        Kubernetes reports those, so `windlass apply` would fail on the very file that kubectl has applied. An owner
        that uses server-side apply keeps its field, or its own next apply would fail instead.
        """
        kind = self._target.kind
        same = set(paths(_unchanged(self._shape, old, decode_over(kind, merged, old).obj)))
        protected = {
            manager_text(entry)
            for entry in entries
            if entry["operation"] == APPLY or entry["apiVersion"] != kind.api_version
        }
        return [found for found in conflicts if found.text in protected or found.path not in same]

    def _client_side_fields(self, old: Obj) -> set[str]:
        """Return the fields that kubectl may take over: set by its client-side apply and unchanged since."""
        text = annotations_of(old).get(LAST_APPLIED)
        if not text or self._context.manager != KUBECTL:
            return set()
        try:
            last = decode(self._target.kind.schema, orjson.loads(text)).obj
        except ValueError, TypeError, AttributeError:
            return set()
        return set(paths(_unchanged(self._shape, last, old)))

    def _with_metadata(self, old: Obj, merged: Obj) -> Obj:
        """Add the preconditions, and the annotation that `kubectl apply view-last-applied` reads."""
        given = self._config["metadata"]
        metadata = dict(merged["metadata"])
        metadata |= {key: given[key] for key in ("uid", "resourceVersion") if given.get(key)}
        annotations = metadata.get("annotations") or {}
        if self._context.manager == KUBECTL and LAST_APPLIED in annotations_of(old):
            metadata["annotations"] = {**annotations, **last_applied(self._config)}
        return {**merged, "metadata": metadata}


def _unchanged(shape: FieldsShape, last: Obj, live: Obj) -> dict[str, Any]:
    """Return the fields of `last` that are the same in the live object."""
    fields = shape.extract(last, added=True) or {}
    differs = compare(shape, last, live)
    for different in (differs.changed, differs.removed):
        fields = recursive_difference(fields, different or {})
    return fields


def last_applied(config: Obj) -> dict[str, str]:
    """Return kubectl's last-applied annotation, or nothing if it would be too long."""
    metadata = dict(config["metadata"])
    others = {key: text for key, text in (metadata.pop("annotations", None) or {}).items() if key != LAST_APPLIED}
    text = orjson.dumps({**config, "metadata": {"annotations": others, **metadata}}).decode() + "\n"
    return {LAST_APPLIED: text} if len(text) <= MAX_LAST_APPLIED else {}


def conflict_error(conflicts: Sequence[Conflict]) -> ConflictError:
    """Return the 409 for fields that other managers own, in the form that kubectl parses."""
    causes = tuple(FieldError(found.path, f"conflict with {found.text}", CONFLICT_CAUSE) for found in conflicts)
    return ConflictError(conflict_message(conflicts), details=ErrorDetails(causes=causes))


def _decode(context: RequestContext, target: Target, body: Body) -> Obj:
    """Return the configuration in canonical form, without defaults. Raises 400 for unknown fields."""
    kind = target.kind
    sent = check_kind(kind, body.value)
    if (sent.get("metadata") or {}).get("managedFields") is not None:
        raise BadRequestError("metadata.managedFields must be nil")
    decoded = decode_as_sent(kind.schema, sent)
    report_unknown(kind, [], body, context)
    check_types(kind, decoded.errors)
    wrong = [f".{path}: field not declared in schema" for path in decoded.unknown]
    config: Obj = without_defaults(decoded.obj, sent)
    wrong += [f"{path}: duplicate entries for key {key}" for path, key in duplicates(shape_for(kind), config)]
    if wrong:
        listed = wrong[0] if len(wrong) == 1 else "errors:\n" + "\n".join(f"  {line}" for line in wrong)
        where = f"{target.namespace}/{target.name}; {kind.api_version}, Kind={kind.kind}"
        raise BadRequestError(f"failed to create typed patch object ({where}): {listed}")
    place(kind, config, target.namespace, target.name)
    return config


def without_defaults(decoded: Any, raw: Any) -> Any:
    """Return a decoded value without what the decoder filled in. A null stays: its sender owns the field."""
    if isinstance(decoded, dict) and isinstance(raw, dict):
        sent: Obj = {}
        for key, value in raw.items():
            if value is None:
                sent[key] = None
            elif key in decoded:
                item = decoded[key]
                sent[key] = item if type(item) is str else without_defaults(item, value)
        return sent
    if isinstance(decoded, list) and isinstance(raw, list) and len(decoded) == len(raw):
        return list(map(without_defaults, decoded, raw, strict=True))
    return decoded
