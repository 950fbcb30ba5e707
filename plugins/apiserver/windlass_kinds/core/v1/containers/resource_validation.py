"""Checks of resource names and amounts."""

from typing import Any

from windlass.apimachinery import checks, names
from windlass.apimachinery.field_errors import (
    duplicate,
    duplicates,
    forbidden,
    invalid,
    invalid_each,
    not_found,
    required,
)
from windlass.apimachinery.names import is_extended
from windlass.apimachinery.quantity import parse_quantity
from windlass.apimachinery.types import ObjView
from windlass.errors import FieldError

CONTAINER_RESOURCES = frozenset({"cpu", "memory", "ephemeral-storage"})
HUGE_PAGES = "hugepages-"


def may_be_overcommitted(name: str) -> bool:
    """Return whether a resource's request may be below its limit."""
    return not is_extended(name) and not name.startswith(HUGE_PAGES)


def validate_resource_name(name: str, path: str) -> list[FieldError]:
    """Check the name of a container's resource."""
    problems = list(names.validate_qualified_name(name))
    if not problems and "/" not in name and name not in CONTAINER_RESOURCES and not name.startswith(HUGE_PAGES):
        problems = ["must be a standard resource for containers", "must be a standard resource type or fully qualified"]
    return invalid_each(path, name, problems)


def validate_quantity(name: str, value: Any, path: str) -> list[FieldError]:
    """Check that an amount is not negative, and whole where the resource cannot be divided."""
    amount = parse_quantity(value)
    if amount < 0:
        return [invalid(path, value, "must be greater than or equal to 0")]
    if (name == "pods" or is_extended(name)) and amount != amount.to_integral_value():
        return [invalid(path, value, "must be an integer")]
    return []


def validate_resource_requirements(resources: ObjView | None, claims: frozenset[str], path: str) -> list[FieldError]:
    """Check requests and limits of a container; `claims` are the names of the pod's resourceClaims."""
    resources = resources or {}
    limits = resources.get("limits") or {}
    requests = resources.get("requests") or {}
    found = []
    for field, amounts in (("limits", limits), ("requests", requests)):
        for name, value in amounts.items():
            item = f"{path}.{field}[{name}]"
            found += validate_resource_name(name, item) or validate_quantity(name, value, item)
    if not found:
        for name, value in requests.items():
            found += _validate_against_limit(name, value, limits.get(name), path)
    requested = {*limits, *requests}
    if any(name.startswith(HUGE_PAGES) for name in requested) and not requested & {"cpu", "memory"}:
        found.append(forbidden(path, "HugePages require cpu or memory"))
    return found + _validate_claims(resources.get("claims") or [], claims, f"{path}.claims")


def _validate_against_limit(name: str, request: Any, limit: Any, path: str) -> list[FieldError]:
    if limit is None:
        needed = not may_be_overcommitted(name)
        return [required(f"{path}.limits", "Limit must be set for non overcommitable resources")] if needed else []
    requested = parse_quantity(request)
    allowed = parse_quantity(limit)
    if requested != allowed and not may_be_overcommitted(name):
        return [invalid(f"{path}.requests", request, f"must be equal to {name} limit of {limit}")]
    if requested > allowed:
        return [invalid(f"{path}.requests", request, f"must be less than or equal to {name} limit of {limit}")]
    return []


def _validate_claims(listed: list[ObjView], known: frozenset[str], path: str) -> list[FieldError]:
    """Check that each claim of the pod is used as a whole, or by distinct requests."""
    found: list[FieldError] = []
    seen: dict[str, set[str]] = {}
    for index, claim in enumerate(listed):
        item = f"{path}[{index}]"
        name = claim.get("name") or ""
        request = claim.get("request") or ""
        used = seen.setdefault(name, set())
        if not name:
            found.append(required(f"{item}.name"))
        elif used and (not request or used & {"", request}):
            found.append(duplicate(item, name))
        elif name not in known:
            found.append(not_found(item, name))
        found += checks.dns_label(request, f"{item}.request")
        used.add(request)
    return found


def validate_resize_policy(policies: list[ObjView], restart_policy: str, path: str) -> list[FieldError]:
    """Check a container's `resizePolicy`; `restart_policy` is the pod's."""
    if not policies:
        return []
    found = duplicates(path, (policy.get("resourceName") for policy in policies), "resourceName")
    if restart_policy == "Never" and any(policy.get("restartPolicy") == "RestartContainer" for policy in policies):
        found.append(invalid(path, "RestartContainer", "must be 'NotRequired' when `restartPolicy` is 'Never'"))
    return found
