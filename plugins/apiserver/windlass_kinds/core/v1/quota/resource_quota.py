"""ResourceQuotas: limits on the total usage of a namespace."""

from datetime import datetime
from typing import Any

from windlass.apimachinery.field_errors import immutable, invalid, required
from windlass.apimachinery.meta import annotations_of
from windlass.apimachinery.quantity import compare, round_amounts
from windlass.apimachinery.schema import ListOf, MapOf, Nested, ObjectSchema, Quantity, Str
from windlass.apimachinery.scheme import ALL_STATUS_METADATA, Column, Strategy
from windlass.apimachinery.table import AGE
from windlass.apimachinery.types import Obj
from windlass.apis.builtin import builtin_kind
from windlass.apis.meta.v1 import ApiObject
from windlass.apis.resources import RESOURCEQUOTAS
from windlass.errors import FieldError
from windlass_kinds.core.v1.quota.resources import (
    BEST_EFFORT,
    NOT_BEST_EFFORT,
    NOT_TERMINATING,
    SCOPES,
    TERMINATING,
    VALUELESS_SCOPES,
    is_standard,
    scope_allows,
    validate_amounts,
)

PENDING = "quota.windlass.dev/pending-charges"
"""The system's annotation with the charges whose objects the controller has not observed yet."""
ONLY_EXISTS = (
    "must be 'Exist' when scope is any of ResourceQuotaScopeTerminating, ResourceQuotaScopeNotTerminating, "
    "ResourceQuotaScopeBestEffort, ResourceQuotaScopeNotBestEffort or ResourceQuotaScopeCrossNamespacePodAffinity"
)


class ScopedResourceSelectorRequirement(ObjectSchema):
    """A requirement on one quota scope."""

    operator = Str("Comparison to apply: In, NotIn, Exists or DoesNotExist.", required=True)
    scope_name = Str("Name of the scope, such as PriorityClass.", required=True)
    values = ListOf("Values for In and NotIn.", Str("One value."), list_type="atomic")


class ScopeSelector(ObjectSchema):
    """Selects the objects that a quota counts, by scope."""

    openapi_map_type = "atomic"

    match_expressions = ListOf(
        "Scope requirements. All must be met.", ScopedResourceSelectorRequirement, list_type="atomic"
    )


class ResourceQuotaSpec(ObjectSchema):
    """The limits and scopes of a ResourceQuota."""

    hard = MapOf("Maximum total for each resource, such as `requests.cpu` or `pods`.", Quantity("The bound."))
    scope_selector = Nested("Restricts the quota to objects that meet these scope requirements.", ScopeSelector)
    scopes = ListOf(
        "Restricts the quota to objects that match all of these scopes, such as BestEffort.",
        Str("One scope."),
        list_type="atomic",
    )


class ResourceQuotaStatus(ObjectSchema):
    """The enforced limits and the current usage of a ResourceQuota."""

    hard = MapOf("Limits that are currently enforced.", Quantity("The bound."))
    used = MapOf("Current usage of each resource in the namespace.", Quantity("The amount."))


class ResourceQuota(ApiObject):
    """Limits the total resource usage and the number of objects in a namespace."""

    spec = Nested("Limits to enforce.", ResourceQuotaSpec)
    status = Nested("Enforced limits and current usage.", ResourceQuotaStatus)


def quota_scopes(spec: Obj) -> list[Obj]:
    """Return scopes and scope selector as one list of requirements."""
    plain = [{"scopeName": scope, "operator": "Exists"} for scope in spec.get("scopes") or ()]
    return [*plain, *((spec.get("scopeSelector") or {}).get("matchExpressions") or ())]


def _validate_scopes(spec: Obj) -> list[FieldError]:
    scopes = spec.get("scopes") or []
    path = "spec.scopes"
    found = list[FieldError]()
    for scope in scopes:
        if scope not in SCOPES:
            found.append(invalid(path, scopes, "unsupported scope"))
        found += _validate_scope_resources(spec, scope, path, scopes)
    selected = [
        requirement.get("scopeName") for requirement in (spec.get("scopeSelector") or {}).get("matchExpressions") or ()
    ]
    for pair in ({BEST_EFFORT, NOT_BEST_EFFORT}, {TERMINATING, NOT_TERMINATING}):
        for place, listed in ((path, scopes), ("spec.scopeSelector.matchExpressions", selected)):
            if pair <= set(listed):
                found.append(invalid(place, listed, "conflicting scopes"))
    return found


def _validate_scope_resources(spec: Obj, scope: str, path: str, shown: Any) -> list[FieldError]:
    unfit = [name for name in sorted(spec.get("hard") or {}) if is_standard(name) and not scope_allows(scope, name)]
    return [invalid(path, shown, "unsupported scope applied to resource") for _ in unfit]


def _validate_requirement(spec: Obj, one: Obj) -> list[FieldError]:
    path = "spec.scopeSelector.matchExpressions"
    scope = one.get("scopeName", "")
    operator = one.get("operator", "")
    values = one.get("values") or []
    found = []
    if scope not in SCOPES:
        found.append(invalid(f"{path}.scopeName", scope, "unsupported scope"))
    found += _validate_scope_resources(spec, scope, path, spec.get("scopeSelector"))
    if scope in VALUELESS_SCOPES and operator != "Exists":
        found.append(invalid(f"{path}.operator", operator, ONLY_EXISTS))
    if operator in ("In", "NotIn"):
        if not values:
            detail = "must be at least one value when `operator` is 'In' or 'NotIn' for scope selector"
            found.append(required(f"{path}.values", detail))
    elif operator in ("Exists", "DoesNotExist"):
        if values:
            detail = "must be no value when `operator` is 'Exist' or 'DoesNotExist' for scope selector"
            found.append(invalid(f"{path}.values", values, detail))
    else:
        found.append(invalid(f"{path}.operator", operator, "not a valid selector operator"))
    return found


def _shown(obj: Obj, *, limits: bool) -> str:
    status = obj.get("status") or {}
    hard = status.get("hard") or {}
    used = status.get("used") or {}
    chosen = [name for name in sorted(hard) if name.startswith("limits.") == limits]
    return ", ".join(f"{name}: {used.get(name, '0')}/{hard[name]}" for name in chosen)


def _request_cell(obj: Obj, _now: datetime) -> str:
    return _shown(obj, limits=False)


def _limit_cell(obj: Obj, _now: datetime) -> str:
    return _shown(obj, limits=True)


class ResourceQuotaStrategy(Strategy):
    """Behaviour of resource quotas."""

    metadata_written_by_status = ALL_STATUS_METADATA
    delete_returns_object = True
    columns = (
        Column("Request", _request_cell, description="Usage and quota of requests and object counts."),
        Column("Limit", _limit_cell, description="Usage and quota of limits."),
        AGE,
    )

    def default(self, obj: Obj) -> None:
        """Round the amounts."""
        status = obj.get("status") or {}
        round_amounts((obj.get("spec") or {}).get("hard"), status.get("hard"), status.get("used"))

    def prepare_for_create(self, obj: Obj) -> None:
        """Drop the status and the annotation that only the system writes."""
        super().prepare_for_create(obj)
        (obj["metadata"].get("annotations") or {}).pop(PENDING, None)

    def prepare_for_update(self, new: Obj, old: Obj) -> None:
        """Keep the status and the system's annotation."""
        super().prepare_for_update(new, old)
        kept = annotations_of(old).get(PENDING)
        if kept is not None:
            new["metadata"].setdefault("annotations", {})[PENDING] = kept
        else:
            (new["metadata"].get("annotations") or {}).pop(PENDING, None)

    def warnings(self, obj: Obj) -> list[str]:
        """Warn if more may be requested of a resource than the quota allows as limits."""
        hard = (obj.get("spec") or {}).get("hard") or {}
        found = []
        for name, amount in hard.items():
            limit = f"limits.{name.removeprefix('requests.')}"
            if limit in hard and compare(amount, hard[limit]) > 0:
                found.append(f"spec.hard: {name} ({amount}) should not exceed {limit} ({hard[limit]})")
        return found

    def validate(self, obj: Obj) -> list[FieldError]:
        """Check names, amounts and scopes."""
        spec = obj.get("spec") or {}
        status = obj.get("status") or {}
        found = validate_amounts(spec.get("hard"), "spec.hard")
        found += _validate_scopes(spec)
        for requirement in (spec.get("scopeSelector") or {}).get("matchExpressions") or ():
            found += _validate_requirement(spec, requirement)
        for field in ("hard", "used"):
            found += validate_amounts(status.get(field), f"status.{field}")
        return found

    def validate_update(self, new: Obj, old: Obj) -> list[FieldError]:
        """Reject changes to the scopes, which would invalidate the recorded usage."""
        after = new.get("spec") or {}
        before = old.get("spec") or {}
        return immutable("spec.scopes", sorted(set(after.get("scopes") or ())), sorted(set(before.get("scopes") or ())))


KINDS = (
    builtin_kind(
        RESOURCEQUOTAS, ResourceQuota, ResourceQuotaStrategy(), short_names=("quota",), subresources=("status",)
    ),
)
