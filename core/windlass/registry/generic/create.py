"""Create an object: decode, default, admit, validate, commit."""

from windlass.aio import yield_to_loop
from windlass.aio.fairness import offload, offload_if_costly
from windlass.apimachinery.apply.envelope import Envelope
from windlass.apimachinery.types import Obj
from windlass.errors import AlreadyExistsError, FieldError
from windlass.plugin.interfaces.admission import AdmissionRequest
from windlass.registry.backend import Backend
from windlass.registry.commit import commit_create
from windlass.registry.errors import invalid
from windlass.registry.generic.admit import admission_request, admitted, validate
from windlass.registry.generic.decoding import decode_whole, fill_status, redecode
from windlass.registry.generic.managedfields import Recorder, update_recorder
from windlass.registry.generic.objectmeta import fill_for_create, generate_name, place, validate_metadata
from windlass.registry.generic.ratcheting import new_errors, new_schema_errors
from windlass.registry.options import Body, RequestContext, Target, Written

MAX_GENERATED_NAMES = 8
"""The number of generated names that a create tries, as in Kubernetes."""


async def create(
    backend: Backend, context: RequestContext, target: Target, body: Body, *, recorder: Recorder | None = None
) -> Written:
    """Create one object. `target.name` is '' unless the URL names the object, as in an update or apply that creates.

    `recorder` computes the managed fields. By default the caller owns every field that it sent or that was defaulted.
    """
    if context.authorize_create is not None:
        context.authorize_create()
    await yield_to_loop()
    large = context.large = body.large or context.large
    obj, errors = await decode_whole(backend, target.kind, body, context)
    await offload(_prepare, backend, context, target, obj, errors, when=large)
    new = await offload(_default, target, obj, recorder or update_recorder(backend, context, target), when=large)
    labels = context.labels_if_new and context.labels_if_new(obj)
    if labels:
        obj["metadata"]["labels"] = obj["metadata"].get("labels", {}) | labels
    name_was_generated = not (target.name or (body.value.get("metadata") or {}).get("name"))
    target = Target(target.kind, target.namespace, obj["metadata"].get("name", ""))
    await yield_to_loop()
    request = admission_request(backend, context, target, obj=obj, old=None)
    obj, errors = await _admit(backend, target, request, obj, large=large)
    await yield_to_loop()
    warnings = await offload_if_costly(_validate, backend, target, obj, errors, large=large)
    if check_writer := backend.writer_checks.get(target.kind.group):
        await check_writer(backend, request.user, target, obj, None)
    request.warnings += warnings
    await validate(backend, request, large=large)
    await yield_to_loop()
    return await _commit(backend, context, target, new.with_obj(obj), may_rename=name_was_generated)


def _prepare(backend: Backend, context: RequestContext, target: Target, obj: Obj, errors: list[FieldError]) -> None:
    """Set the fields that the server owns, and reject the schema errors that remain."""
    kind = target.kind
    place(kind, obj, target.namespace, target.name)
    fill_for_create(kind, obj, backend.clock, dry_run=context.dry_run)
    context.warnings += kind.strategy.drop_disabled_fields(obj, None)
    kind.strategy.prepare_for_create(obj)
    fill_status(kind, obj)
    if errors:  # but not those in what the strategy has just dropped
        errors = new_schema_errors(backend, kind, obj, None, redecode(kind, obj)[1])
    if errors:  # the later steps rely on the schema
        raise invalid(kind, obj["metadata"].get("name", ""), [*validate_metadata(kind, obj), *errors])


def _default(target: Target, obj: Obj, record: Recorder) -> Envelope:
    """Apply the kind's defaults, then record the owners: what admission adds later has no owner."""
    target.kind.strategy.default(obj)
    return Envelope(obj, record(obj, None, obj["metadata"].pop("managedFields", None)))


async def _admit(
    backend: Backend, target: Target, request: AdmissionRequest, obj: Obj, *, large: bool
) -> tuple[Obj, list[FieldError]]:
    """Run mutating admission. Return the resulting object and its schema errors."""
    if _refers_to_uncached(backend, target, obj):
        await backend.cache.read_barrier(backend.barrier_timeout_seconds)
    return await admitted(backend, request, target.kind, target.kind.strategy, large=large)


def _refers_to_uncached(backend: Backend, target: Target, obj: Obj) -> bool:
    """Return whether the cache lacks the object's namespace or a dependency, which may have been created just now."""
    if not target.kind.namespaced:
        return False
    if backend.reader.get("namespaces", "", target.namespace) is None:
        return True
    for resource, name in target.kind.strategy.admission_dependencies(obj):
        kind = backend.scheme.by_name.get(resource)
        namespace = target.namespace if kind and kind.namespaced else ""
        if backend.reader.get(resource, namespace, name) is None:
            return True
    return False


def _validate(backend: Backend, target: Target, obj: Obj, schema_errors: list[FieldError]) -> list[str]:
    """Run the kind's validation, and return its warnings."""
    strategy = target.kind.strategy
    causes = validate_metadata(target.kind, obj)
    causes += schema_errors or new_errors(
        backend, target.kind, obj, None, [*strategy.validate(obj), *strategy.validate_create(obj)]
    )
    if causes:
        raise invalid(target.kind, target.name, causes)
    return [*strategy.warnings(obj)]


async def _commit(
    backend: Backend, context: RequestContext, target: Target, new: Envelope, *, may_rename: bool
) -> Written:
    """Store the object. A generated name that is taken is generated again."""
    metadata = new.obj["metadata"]
    renames_left = MAX_GENERATED_NAMES - 1 if may_rename and metadata.get("generateName") else 0
    while True:
        named = Target(target.kind, target.namespace, metadata["name"])
        try:
            return Written(await commit_create(backend, context, named, new), created=True)
        except AlreadyExistsError:
            if not renames_left:
                raise
        renames_left -= 1
        metadata["name"] = generate_name(metadata["generateName"])
