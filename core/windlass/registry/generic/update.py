"""Update an object: decode, default, admit, validate, commit.

PUT, PATCH and apply differ only in the `Transform` that decodes the request against the current object. The commit is
conditional on that object's revision, and all steps run again if it has changed.
"""

from collections.abc import Callable
from dataclasses import replace

import orjson

from windlass.aio.fairness import offload, offload_if_costly
from windlass.apimachinery.apply.envelope import Envelope
from windlass.apimachinery.decoding.decode import struct_of
from windlass.apimachinery.immutability import immutable_changes
from windlass.apimachinery.meta import deep_copy_json
from windlass.apimachinery.plain.values import TranslatedSchema
from windlass.apimachinery.scheme import KindDefinition, Strategy
from windlass.apimachinery.types import Obj
from windlass.clock import rfc3339
from windlass.errors import FieldError
from windlass.plugin.interfaces.admission import AdmissionRequest
from windlass.registry.backend import Backend
from windlass.registry.commit import commit_delete, commit_update
from windlass.registry.conversion import with_conversions
from windlass.registry.current import Current, attempt, confirm, load
from windlass.registry.errors import conflict, invalid
from windlass.registry.generic.admit import admission_request, admitted, validate
from windlass.registry.generic.create import create
from windlass.registry.generic.decoding import decode_whole, decode_without_spec, redecode
from windlass.registry.generic.managedfields import Recorder, split_managers, update_recorder
from windlass.registry.generic.objectmeta import (
    carry_over,
    place,
    require_name,
    validate_deletion_fields,
    validate_metadata_update,
)
from windlass.registry.generic.ratcheting import new_errors, new_schema_errors, with_current_defaults
from windlass.registry.generic.records import keep_records
from windlass.registry.generic.status import status_only
from windlass.registry.options import Body, RequestContext, Target, Written

Transform = Callable[[Obj], tuple[Obj, list[FieldError]]]
"""Takes the current object; returns the proposed object and its schema errors. It may be called more than once."""


def own_copy(current: Current) -> Obj:
    """Return a private copy of the current object, without its managed fields."""
    obj: Obj = deep_copy_json(current.obj)
    return obj


def with_managers(current: Current) -> Obj:
    """Return a private copy of the current object, with its managed fields."""
    obj: Obj = orjson.loads(current.stored.encode())
    return obj


def read_only(current: Current) -> Obj:
    """Return the current object itself. The transform must neither change it nor return any part of it."""
    return current.obj


async def update(backend: Backend, context: RequestContext, target: Target, body: Body) -> Written:
    """Replace an object or its status. Create a missing object if the kind allows that."""
    bare, sent = split_managers(body)
    context.large = body.large
    if _is_status_alone(target, bare.value) and not body.large:
        proposed, errors = decode_without_spec(target.kind, bare, context)
    else:
        stored = await load(backend, target, fresh=False) if target.kind.third_party else None
        proposed, errors = await decode_whole(backend, target.kind, bare, context, stored.obj if stored else None)
    require_name(proposed, target.name)
    place(target.kind, proposed, target.namespace, target.name)
    creates = target.kind.strategy.allow_create_on_update and not target.subresource
    if creates and await load(backend, target, fresh=False) is None:
        return await _create_missing(backend, context, target, body)

    def replacement(old: Obj) -> tuple[Obj, list[FieldError]]:
        new = deep_copy_json(proposed)
        if not target.subresource and not errors:
            keep_records(backend, context, target, new, old)
        if sent is not None:
            new["metadata"]["managedFields"] = sent
        return new, list(errors)

    return await modify(backend, context, target, replacement, view=read_only)


def _is_status_alone(target: Target, sent: object) -> bool:
    """Return whether a write to a built-in kind's status leaves out the spec, as those of workloads do."""
    lacks_spec = isinstance(sent, dict) and "spec" not in sent
    return lacks_spec and target.subresource == "status" and bool(struct_of(target.kind.schema))


async def _create_missing(backend: Backend, context: RequestContext, target: Target, body: Body) -> Written:
    metadata = body.value["metadata"]
    if uid := metadata.get("uid"):
        raise conflict(target.kind, target.name, f"Precondition failed: the object with UID {uid} no longer exists")
    unversioned = {**body.value, "metadata": {**metadata, "resourceVersion": None}}
    return await create(backend, context, target, Body(unversioned, body.duplicates))


async def modify(
    backend: Backend,
    context: RequestContext,
    target: Target,
    transform: Transform,
    *,
    recorder: Recorder | None = None,
    view: Callable[[Current], Obj] = own_copy,
) -> Written:
    """Transform the latest version of an object. Raises 409 if the result has an outdated resourceVersion.

    `recorder` computes the managed fields; by default the caller owns what it changes. `view` selects the form in which
    the transform receives the current object.
    """
    record = recorder or update_recorder(backend, context, target)

    def transformed(current: Current) -> tuple[Obj, Current]:
        proposed = transform(view(current))
        current = _in_normal_form(target, current, proposed[0])
        return _decode(backend, context, target, proposed, current), current

    async def steps(current: Current) -> Written:
        large = context.large = context.large or current.large
        obj, current = await offload(transformed, current, when=large)
        await current.yield_to_loop()
        new = await offload(_default, backend, target, obj, current, record, when=large)
        request = admission_request(backend, context, target, obj=new.obj, old=current.obj)
        obj, errors = await _admit(backend, target, request, new.obj, current.obj, large=large)
        warnings = await offload_if_costly(_validate, backend, target, obj, current.obj, errors, large=large)
        if check_writer := backend.writer_checks.get(target.kind.group):
            await check_writer(backend, request.user, target, obj, current.obj)
        _count_generation(target, obj, current.obj)
        request.warnings += warnings
        await validate(backend, request, large=large)
        await current.yield_to_loop()
        return await _commit(backend, context, target, new.with_obj(obj), current)

    if target.kind.versions:  # the owners are recorded before any step that has an effect
        return await attempt(backend, target, lambda current: with_conversions(lambda: steps(current)))
    return await attempt(backend, target, steps)


def _in_normal_form(target: Target, current: Current, proposed: Obj) -> Current:
    """Return the current object with the current defaults, so that only real changes count as changes.

    It may have been stored with other defaults. A spec that the update leaves as it is needs no such work.
    """
    spec = current.obj.get("spec")
    keeps_spec = proposed.get("spec") == spec or _is_status_alone(target, proposed)
    if (keeps_spec and target.subresource == "status") or not struct_of(target.kind.schema):
        return current
    normal = with_current_defaults(target.kind, current.obj, spec if keeps_spec else None)
    return replace(current, stored=current.stored.with_obj(normal))


def _strategy(target: Target) -> Strategy:
    return target.kind.strategy.of_subresource(target.subresource)


def _decode(
    backend: Backend, context: RequestContext, target: Target, proposed: tuple[Obj, list[FieldError]], current: Current
) -> Obj:
    """Check a transform's result against the URL and the current object, and keep the fields that the server owns."""
    new, errors = proposed
    version = new["metadata"].get("resourceVersion")
    if version in (None, "", "0"):
        if not target.kind.strategy.allow_unconditional_update:
            why = "Invalid value: 0: must be specified for an update; send the one that you last read"
            raise invalid(target.kind, target.name, [FieldError("metadata.resourceVersion", why)])
    elif version != str(current.revision):
        raise conflict(target.kind, target.name)
    if not target.subresource:
        causes = validate_deletion_fields(new, current.obj)
        if causes:
            raise invalid(target.kind, target.name, causes)
    place(target.kind, new, target.namespace, target.name)
    carry_over(target.kind, new, current.obj)
    if target.subresource != "status":
        context.warnings += target.kind.strategy.drop_disabled_fields(new, current.obj)
    # A marshmallow hook may compare the part that this endpoint writes with the stored rest, which it has not seen yet.
    if errors or issubclass(target.kind.schema, TranslatedSchema):
        _check_schema(backend, target, new, current.obj)
    return new


def _check_schema(backend: Backend, target: Target, new: Obj, old: Obj) -> None:
    """Raise 422 for new schema errors in the part that this endpoint writes. The later steps rely on the schema."""
    if target.subresource == "status":
        new = status_only(target.kind, new, old)
    elif _strategy(target) is not target.kind.strategy and not target.kind.third_party:
        new = deep_copy_json(new)
        _strategy(target).prepare_for_update(new, old)
    elif "status" in target.kind.subresources:
        new = {**new, "status": old.get("status")}
    if errors := new_schema_errors(backend, target.kind, new, old, redecode(target.kind, new, old)[1]):
        raise invalid(target.kind, target.name, errors)


def _default(backend: Backend, target: Target, new: Obj, current: Current, record: Recorder) -> Envelope:
    """Reset what this endpoint may not change, apply the kind's defaults, and record the owners."""
    strategy = _strategy(target)
    sent = new["metadata"].pop("managedFields", None)
    if target.subresource == "status":
        new = status_only(target.kind, new, current.obj)
    elif not target.subresource or strategy is not target.kind.strategy:
        strategy.prepare_for_update(new, current.obj)
    if target.subresource in ("status", "approval"):
        strategy.prepare_for_status(new, current.obj, rfc3339(backend.clock.now()))
    strategy.default(new)
    return Envelope(new, record(new, current.stored, sent))


async def _admit(
    backend: Backend, target: Target, request: AdmissionRequest, new: Obj, old: Obj, *, large: bool
) -> tuple[Obj, list[FieldError]]:
    """Run mutating admission. Return the resulting object and its schema errors."""
    changed, errors = await admitted(backend, request, target.kind, _strategy(target), large=large)
    if changed is not new and not errors:
        new = request.obj = status_only(target.kind, changed, old) if target.subresource == "status" else changed
    return new, errors


def _validate(backend: Backend, target: Target, new: Obj, old: Obj, schema_errors: list[FieldError]) -> list[str]:
    """Run the kind's validation, and return its warnings."""
    causes = [*schema_errors, *validate_metadata_update(target.kind, new, old)]
    if not schema_errors:
        causes += _strategy_errors(backend, target, new, old)
    if causes:
        raise invalid(target.kind, target.name, causes)
    return [] if target.subresource else [*_strategy(target).warnings_on_update(new, old)]


def _count_generation(target: Target, new: Obj, old: Obj) -> None:
    if target.subresource != "status" and _strategy(target).is_new_generation(new, old):
        new["metadata"]["generation"] = int(old["metadata"].get("generation", 0)) + 1


def _strategy_errors(backend: Backend, target: Target, new: Obj, old: Obj) -> list[FieldError]:
    """Return what the kind's strategy rejects in an update, except what the stored object already has."""
    strategy = _strategy(target)
    found = strategy.validate_status(new) if target.subresource == "status" else strategy.revalidate(new, old)
    if found:
        found = new_errors(backend, target.kind, new, old, strategy.unsettled(found, new, old))
    changes = _forbidden_changes(target, new, old)
    if changes and not target.kind.custom:  # a default that the stored object lacks is no change
        changes = _forbidden_changes(
            target, with_current_defaults(target.kind, new), with_current_defaults(target.kind, old)
        )
    return [*found, *changes]


def _forbidden_changes(target: Target, new: Obj, old: Obj) -> list[FieldError]:
    errors = [*_strategy(target).validate_update(new, old)]
    declared = [] if target.kind.custom else immutable_changes(target.kind.schema, new, old)
    reported = set(errors)
    return errors + [error for error in declared if error not in reported]


async def _commit(
    backend: Backend, context: RequestContext, target: Target, new: Envelope, current: Current
) -> Written:
    """Store the object.

    Delete it instead if the update completes its deletion, and write nothing if it is unchanged.
    """
    if is_finalized(target.kind, new.obj):
        await commit_delete(backend, context, target, current, operation="UPDATE")
        return Written(new.encode(), gone=True)
    if new == current.stored and not current.defaulted:
        await confirm(backend, target, current)
        return Written(new.encode())
    return Written(await commit_update(backend, context, target, new, current))


def is_finalized(kind: KindDefinition, obj: Obj) -> bool:
    """Return whether an object is marked for deletion and has no grace period or finalizers left."""
    metadata = obj["metadata"]
    is_namespace = kind.kind == "Namespace" and not kind.group
    return (
        bool(metadata.get("deletionTimestamp"))
        and not metadata.get("deletionGracePeriodSeconds")
        and not metadata.get("finalizers")
        and not (is_namespace and (obj.get("spec") or {}).get("finalizers"))
    )
