"""Delete: preconditions, grace period, propagation policy, finalizers."""

from collections.abc import Callable
from datetime import timedelta

from windlass.aio.fairness import offload
from windlass.apimachinery.meta import deep_copy_json
from windlass.apimachinery.scheme import KindDefinition
from windlass.apimachinery.types import Obj
from windlass.clock import parse_rfc3339, rfc3339
from windlass.registry.backend import Backend
from windlass.registry.commit import commit_delete, commit_update
from windlass.registry.current import Current, attempt
from windlass.registry.errors import conflict
from windlass.registry.generic.admit import admission_request, admit, validate
from windlass.registry.generic.update import is_finalized
from windlass.registry.options import DeleteOptions, RequestContext, Target, Written

FOREGROUND = "foregroundDeletion"
ORPHAN = "orphan"
POLICIES = {"Foreground": FOREGROUND, "Orphan": ORPHAN, "Background": ""}
MAX_GRACE_SECONDS = 100 * 365 * 86400
"""A pod may request any 64-bit number of seconds, but a timestamp cannot be later than the year 9999."""


async def delete(
    backend: Backend,
    context: RequestContext,
    target: Target,
    options: DeleteOptions,
    *,
    mark: Callable[[Obj], None] | None = None,
) -> Written:
    """Delete one object, or mark it deleted. `mark` may record the reason on an object that is only marked."""
    warning = target.kind.strategy.default_propagation_warning
    if warning and not options.propagation_policy:
        context.warnings.append(warning)

    async def step(current: Current) -> Written:
        check_preconditions(target.kind, current.obj, options)
        request = admission_request(backend, context, target, obj=None, old=current.obj)
        if target.subresource:
            request.operation = "CREATE"  # of the request that asks for the deletion, such as an Eviction
        await admit(backend, request, large=current.large)
        await validate(backend, request, large=current.large)
        marked = await offload(deep_copy_json, current.obj, when=current.large)
        if mark is not None:
            mark(marked)
        if not _is_terminating(target.kind, current.obj):
            _set_finalizers(target.kind, marked, options.propagation_policy)
        _set_deletion(backend, target.kind, marked, options.grace_period_seconds)
        if not current.obj["metadata"].get("deletionTimestamp"):
            target.kind.strategy.prepare_for_delete(marked)
        return await _commit(backend, context, target, marked, current)

    return await attempt(backend, target, step)


def check_preconditions(kind: KindDefinition, obj: Obj, options: DeleteOptions) -> None:
    """Raise 409 when the object does not match the preconditions."""
    metadata = obj["metadata"]
    if options.uid is not None and options.uid != metadata["uid"]:
        raise conflict(
            kind,
            metadata["name"],
            f"Precondition failed: UID in precondition: {options.uid}, UID in object meta: {metadata['uid']}",
        )
    if options.resource_version is not None and options.resource_version != metadata["resourceVersion"]:
        raise conflict(
            kind,
            metadata["name"],
            f"Precondition failed: ResourceVersion in precondition: {options.resource_version}, "
            f"ResourceVersion in object meta: {metadata['resourceVersion']}",
        )


def _is_terminating(kind: KindDefinition, obj: Obj) -> bool:
    """Return whether an object waits for its grace period or its contents. Its propagation policy is then fixed."""
    metadata = obj["metadata"]
    is_waiting = metadata.get("deletionGracePeriodSeconds") or kind.strategy.deletion_waits_for_contents
    return bool(metadata.get("deletionTimestamp") and is_waiting)


def _set_finalizers(kind: KindDefinition, obj: Obj, policy: str) -> None:
    """Set the garbage collector's finalizer for a policy.

    Without a policy, an existing one precedes the kind's default.
    """
    metadata = obj["metadata"]
    before = metadata.get("finalizers") or []
    if not policy and kind.strategy.orphans_dependents_by_default and FOREGROUND not in before:
        policy = "Orphan"
    if not policy or kind.strategy.ignores_propagation_policy:
        return
    wanted = POLICIES[policy]
    kept = [name for name in before if name == wanted or name not in (FOREGROUND, ORPHAN)]
    metadata["finalizers"] = [*kept, wanted] if wanted and wanted not in kept else kept
    if not metadata["finalizers"]:
        del metadata["finalizers"]


def _set_deletion(backend: Backend, kind: KindDefinition, obj: Obj, requested: int | None) -> None:
    """Set the deletion timestamp, or shorten a deletion in progress. A grace period never grows."""
    strategy = kind.strategy
    metadata = obj["metadata"]
    if strategy.deletion_waits_for_contents:
        metadata.setdefault("deletionTimestamp", rfc3339(backend.clock.now()))
        return
    if requested is not None and requested < 0:
        requested = 1  # as in Kubernetes
    graceful = strategy.default_grace_period_seconds is not None
    already = metadata.get("deletionTimestamp")
    if already:
        before = int(metadata.get("deletionGracePeriodSeconds") or 0)
        grace = strategy.grace_period_seconds(obj, requested) if graceful and requested is not None else before
        if grace >= before:
            return
        start = parse_rfc3339(already) - timedelta(seconds=before)
    else:
        grace = min(strategy.grace_period_seconds(obj, requested), MAX_GRACE_SECONDS) if graceful else 0
        start = backend.clock.now()
        if metadata.get("generation"):
            metadata["generation"] += 1
    metadata["deletionTimestamp"] = rfc3339(start + timedelta(seconds=grace))
    metadata["deletionGracePeriodSeconds"] = grace


async def _commit(backend: Backend, context: RequestContext, target: Target, marked: Obj, current: Current) -> Written:
    kind = target.kind
    if is_finalized(kind, marked):
        await commit_delete(backend, context, target, current)
        is_graceful = kind.strategy.default_grace_period_seconds is not None
        return Written((current.stored.with_obj(marked) if is_graceful else current.stored).encode(), gone=True)
    if marked == current.obj:
        current.require_fresh()
        return Written(current.stored.encode())
    new = current.stored.with_obj(marked)
    return Written(await commit_update(backend, context, target, new, current, operation="DELETE"))
