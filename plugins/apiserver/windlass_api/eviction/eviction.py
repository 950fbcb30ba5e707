"""The `eviction` subresource: delete a pod unless that would violate its PodDisruptionBudget.

An eviction decrements `status.disruptionsAllowed` with a write that is conditional on the budget's revision. Concurrent
evictions on any number of API servers therefore cannot exceed the budget. The pod's name stays in `disruptedPods` until
the disruption controller has observed its deletion.
"""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any

from windlass.api.http.body import read_body
from windlass.api.http.request import ApiRequest
from windlass.api.http.response import ApiResponse, json_response
from windlass.api.resources.endpoints import RawSubresource, kinds_with
from windlass.api.resources.handler import context_of, target_of
from windlass.api.resources.unserved import is_stored
from windlass.apimachinery.meta import find_condition, is_ready, set_condition
from windlass.apimachinery.scheme import KindDefinition
from windlass.apimachinery.subresources import Description
from windlass.apimachinery.types import Obj
from windlass.apis.resources import PODDISRUPTIONBUDGETS
from windlass.apiserver.context import Server
from windlass.clock import rfc3339
from windlass.errors import (
    ApiError,
    ConflictError,
    ErrorDetails,
    FieldError,
    InternalServerError,
    NotFoundError,
    TooManyRequestsError,
)
from windlass.registry.backend import Backend
from windlass.registry.current import load
from windlass.registry.errors import forbidden, not_found
from windlass.registry.generic.delete import delete
from windlass.registry.generic.objectmeta import place, require_name
from windlass.registry.generic.update import modify
from windlass.registry.options import Body, DeleteOptions, RequestContext, Target, Written, delete_options
from windlass.registry.registry import Registry
from windlass_api.pod_request_body import CREATED, checked_body
from windlass_kinds.rules.disruption_budgets import (
    ALWAYS_ALLOW,
    DISRUPTION_ALLOWED,
    SYNC_FAILED,
    covers,
    disruption_condition,
)

EVICTION_VERSIONS = ("policy/v1", "policy/v1beta1", "")
MAX_DISRUPTED_PODS = 2000
"""As in Kubernetes. It limits the size of a budget whose controller does not confirm evictions."""
RETRY_AFTER_SECONDS = 10
IGNORED_PHASES = frozenset({"Pending", "Succeeded", "Failed"})
VIOLATES = "Cannot evict pod as it would violate the pod's disruption budget."
HIDDEN_BUDGETS = "The PodDisruptionBudgets of this namespace are stored but not served: unblock windlass-kinds-policy."
TOO_MANY_BUDGETS = "This pod has more than one PodDisruptionBudget, which the eviction subresource does not support."


def endpoints(server: Server) -> list[RawSubresource]:
    """Return the subresource for each kind that lists it."""
    description = Description(("create",), ("policy", "v1", "Eviction"))
    parents = kinds_with(server.backend.scheme, "eviction")
    return [RawSubresource(kind.resource, "eviction", {"create": _handle}, description=description) for kind in parents]


async def _handle(request: ApiRequest, pods: Registry) -> ApiResponse:
    context = context_of(request)
    target = target_of(request, pods)
    await evict(pods.backend, context, target, await read_body(request))
    return json_response(CREATED, 201)


async def evict(backend: Backend, context: RequestContext, target: Target, body: Body) -> Written:
    """Delete a pod gracefully, unless that would violate its disruption budget."""
    eviction = checked_body(body, "Eviction", EVICTION_VERSIONS, target.name)
    require_name(eviction, target.name)
    place(target.kind, {"metadata": dict(eviction.get("metadata") or {})}, target.namespace, target.name)
    return await _evict(backend, context, target, delete_options(eviction.get("deleteOptions") or {}, context))


async def _evict(backend: Backend, context: RequestContext, target: Target, options: DeleteOptions) -> Written:
    """Delete a pod within its budget. Raises 429 if the budget is exhausted, and 500 if the pod has several."""
    current = await load(backend, target, fresh=True)
    if current is None:
        raise not_found(target.kind, target.name)
    budget = await _budget_of(backend, current.obj) if is_subject_to_budget(current.obj) else None
    if budget is None:
        return await _delete(backend, context, target, options)
    if can_evict_unready(budget, current.obj):
        return await _delete_if_unchanged(backend, context, target, options, (current.obj, budget))
    await _decrement_budget(backend, context, budget, target.name)
    return await _delete(backend, context, target, options)


def is_subject_to_budget(pod: Mapping[str, Any]) -> bool:
    """Return whether budgets apply to a pod. Evicting a pending, finished or terminating pod disrupts nothing."""
    phase = (pod.get("status") or {}).get("phase") or "Pending"
    return phase not in IGNORED_PHASES and not pod["metadata"].get("deletionTimestamp")


async def _budget_of(backend: Backend, pod: Mapping[str, Any]) -> Mapping[str, Any] | None:
    """Return the pod's budget. The read is consistent, so that a budget created a moment ago applies."""
    await backend.cache.read_barrier(backend.barrier_timeout_seconds)
    namespace = pod["metadata"]["namespace"]
    is_served = PODDISRUPTIONBUDGETS.qualified in backend.scheme.by_name
    if not is_served and await is_stored(backend, PODDISRUPTIONBUDGETS, namespace):
        raise InternalServerError(HIDDEN_BUDGETS)
    known = backend.reader.list(PODDISRUPTIONBUDGETS.qualified, namespace)
    found: Sequence[Mapping[str, Any]] = [budget for budget in known if covers(budget, pod)]
    if len(found) > 1:
        raise InternalServerError(TOO_MANY_BUDGETS)
    return found[0] if found else None


def can_evict_unready(budget: Mapping[str, Any], pod: Mapping[str, Any]) -> bool:
    """Return whether a pod that is not ready can be evicted without using the budget (unhealthyPodEvictionPolicy)."""
    if is_ready(pod):
        return False
    if budget["spec"].get("unhealthyPodEvictionPolicy") == ALWAYS_ALLOW:
        return True
    status = budget.get("status") or {}
    desired = int(status.get("desiredHealthy") or 0)
    return 0 < desired <= int(status.get("currentHealthy") or 0)


async def _delete_if_unchanged(
    backend: Backend,
    context: RequestContext,
    target: Target,
    options: DeleteOptions,
    seen: tuple[Mapping[str, Any], Mapping[str, Any]],
) -> Written:
    """Delete an unready pod if it has not changed: it may have become ready."""
    pod, budget = seen
    exact = replace(options, resource_version=options.resource_version or pod["metadata"]["resourceVersion"])
    try:
        return await _delete(backend, context, target, exact)
    except ConflictError:
        if options.resource_version:
            raise
        raise _still_processing_error(budget["metadata"]["name"]) from None


async def _delete(backend: Backend, context: RequestContext, target: Target, options: DeleteOptions) -> Written:
    def mark(pod: Obj) -> None:
        if pod["metadata"].get("deletionTimestamp"):
            return
        condition = {
            "type": "DisruptionTarget",
            "status": "True",
            "reason": "EvictionByEvictionAPI",
            "message": "Eviction API: evicting",
        }
        status = pod.setdefault("status", {})
        status["conditions"] = set_condition(status.get("conditions"), condition, rfc3339(backend.clock.now()))

    return await delete(backend, context, target, options, mark=mark)


async def _decrement_budget(
    backend: Backend, context: RequestContext, budget: Mapping[str, Any], pod_name: str
) -> None:
    """Decrement the budget's allowed disruptions. A dry run only checks them."""
    kind = backend.scheme.by_resource(*PODDISRUPTIONBUDGETS[:3])
    assert kind is not None
    metadata = budget["metadata"]
    where = Target(kind, metadata["namespace"], metadata["name"], "status")
    now = rfc3339(backend.clock.now())
    try:
        await modify(backend, context, where, lambda old: (decremented(kind, old, pod_name, now), []))
    except NotFoundError:
        return  # a deleted budget does not apply


def decremented(kind: KindDefinition, budget: Obj, pod_name: str, now: str) -> Obj:
    """Return the budget after a pod's disruption. Raises 429 or 403 if it allows none."""
    metadata = budget["metadata"]
    status = dict(budget.get("status") or {})
    if int(status.get("observedGeneration") or 0) < int(metadata.get("generation") or 0):
        raise _still_processing_error(metadata["name"])
    disrupted = dict(status.get("disruptedPods") or {})
    if len(disrupted) > MAX_DISRUPTED_PODS:
        why = "DisruptedPods map too big - too many evictions not confirmed by PDB controller"
        raise forbidden(kind, metadata["name"], why)
    allowed = int(status.get("disruptionsAllowed") or 0)
    if allowed <= 0:
        raise _exhausted_error(metadata["name"], status)
    status["disruptionsAllowed"] = allowed - 1
    status["disruptedPods"] = {**disrupted, pod_name: now}
    if allowed == 1:
        status["conditions"] = disruption_condition(status, int(metadata.get("generation") or 0), now)
    return {**budget, "status": status}


def _exhausted_error(name: str, status: Mapping[str, Any]) -> ApiError:
    condition = find_condition(status.get("conditions"), DISRUPTION_ALLOWED) or {}
    if condition.get("status") == "False" and condition.get("reason") == SYNC_FAILED:
        why = f"does not allow evicting pods currently because it failed sync: {condition.get('message')}"
    else:
        desired = status.get("desiredHealthy") or 0
        healthy = status.get("currentHealthy") or 0
        why = f"needs {desired} healthy pods and has {healthy} currently"
    return _too_many_requests(f"The disruption budget {name} {why}", 0)


def _still_processing_error(name: str) -> ApiError:
    return _too_many_requests(
        f"The disruption budget {name} is still being processed by the server.", RETRY_AFTER_SECONDS
    )


def _too_many_requests(why: str, retry_after_seconds: int) -> ApiError:
    cause = FieldError("", why, "DisruptionBudget")
    details = ErrorDetails(causes=(cause,), retry_after_seconds=retry_after_seconds)
    return TooManyRequestsError(VIOLATES, details=details)
