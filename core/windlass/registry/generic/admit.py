"""Run the admission chain: mutating plugins first, validating ones later."""

from functools import partial

import orjson

from windlass.admission.chain import SecondPass
from windlass.aio.fairness import offload, offload_if_costly
from windlass.apimachinery.scheme import KindDefinition, Strategy
from windlass.apimachinery.types import Obj
from windlass.errors import FieldError
from windlass.plugin.interfaces.admission import AdmissionRequest
from windlass.registry.backend import Backend
from windlass.registry.conversion import ConversionNeededError, with_conversions
from windlass.registry.generic.decoding import redecode
from windlass.registry.generic.ratcheting import new_schema_errors
from windlass.registry.options import RequestContext, Target


def admission_request(
    backend: Backend, context: RequestContext, target: Target, *, obj: Obj | None, old: Obj | None
) -> AdmissionRequest:
    """Describe a write to the plugins; the operation follows from which of the two objects exist."""
    if old is None:
        operation = "CREATE"
    elif obj is None:
        operation = "DELETE"
    else:
        operation = "UPDATE"
    return AdmissionRequest(
        operation=operation,
        group=target.kind.group,
        version=target.kind.version,
        kind=target.kind.kind,
        resource=target.kind.plural,
        subresource=target.subresource,
        namespace=target.namespace,
        name=target.name,
        obj=obj,
        old=old,
        user=context.user,
        dry_run=context.dry_run,
        reader=backend.reader,
        warnings=context.warnings,
        authorize=backend.access.decide if backend.access else None,
    )


async def admit(backend: Backend, request: AdmissionRequest, *, large: bool = False) -> bool:
    """Let every plugin change `request.obj`; return whether it must be checked again.

    Changes by a plugin that declares `keeps_schema` need no second check.
    """
    if not backend.cache.is_synced:  # it may lack webhooks, policies and quotas
        await backend.cache.read_barrier(backend.barrier_timeout_seconds)
    chain = backend.admission
    changed = False
    second_passes: list[SecondPass] = []
    for plugin in chain.admitting(request):
        if getattr(plugin, "reports_changes", False):
            result = await plugin.admit(request)
            if isinstance(result, SecondPass):
                second_passes.append(result)
                changed |= result.changed
            else:
                changed |= result
            continue
        known = changed or getattr(plugin, "keeps_schema", False)
        before = b"" if known else orjson.dumps(request.obj)
        if plugin.admit in chain.asynchronous:
            await plugin.admit(request)
        elif large:
            await offload(plugin.admit, request)
        else:
            plugin.admit(request)
        if not known:
            changed = orjson.dumps(request.obj) != before
    for second_pass in second_passes:
        changed |= await second_pass.run()
    return changed


async def admitted(
    backend: Backend, request: AdmissionRequest, kind: KindDefinition, strategy: Strategy, *, large: bool = False
) -> tuple[Obj, list[FieldError]]:
    """Run mutating admission. Return the object, decoded and defaulted again if it changed, and its schema errors.

    The built-in plugins then run again, as in Kubernetes, so that an injected container gets its token too.
    """
    before = request.obj or {}
    if not await admit(backend, request, large=large):
        return before, []
    request.obj = request.obj or before
    return await offload(_decode_again, backend, request, kind, strategy, when=large)


def _decode_again(
    backend: Backend, request: AdmissionRequest, kind: KindDefinition, strategy: Strategy
) -> tuple[Obj, list[FieldError]]:
    request.obj, errors = redecode(kind, request.obj or {}, request.old)
    errors = new_schema_errors(backend, kind, request.obj, request.old, errors)
    request.obj.get("metadata", {}).pop("managedFields", None)  # the owners were recorded before
    if not errors:
        strategy.default(request.obj)
        for plugin in backend.admission.admitting(request):
            if getattr(plugin, "keeps_schema", False):
                plugin.admit(request)
    return request.obj, errors


async def validate(backend: Backend, request: AdmissionRequest, *, large: bool = False) -> None:
    """Run validating plugins. They deny the write by raising."""
    if not backend.cache.is_synced:  # it may have been emptied during a webhook call
        await backend.cache.read_barrier(backend.barrier_timeout_seconds)
    for plugin in backend.admission.validating(request):
        if plugin.validate in backend.admission.asynchronous:
            await plugin.validate(request)
            continue
        try:
            await offload_if_costly(plugin.validate, request, large=large)
        except ConversionNeededError:
            await with_conversions(partial(offload, plugin.validate, request))
