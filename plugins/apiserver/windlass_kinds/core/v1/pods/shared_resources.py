"""Defaults and checks of `spec.resources`: the requests and limits that a pod's containers share."""

from collections.abc import Iterator

from windlass.apimachinery.field_errors import forbidden, invalid, not_supported
from windlass.apimachinery.quantity import compare
from windlass.apimachinery.types import Obj, ObjView
from windlass.errors import FieldError
from windlass_kinds.core.v1.containers.resource_validation import HUGE_PAGES, validate_resource_requirements
from windlass_kinds.core.v1.pods.quantities import Amounts, container_amounts, containers_total

SHAREABLE = ("cpu", "memory")


def default_shared_resources(spec: Obj) -> None:
    """Complete the resources of a pod that has limits: a request defaults to the containers' sum, or else the limit."""
    resources = spec.get("resources")
    if not resources:
        return
    requests = resources.get("requests") or {}
    pages = {name: amount for name, amount in _huge_pages(containers_total(spec, "limits")) if name not in requests}
    limits = pages | (resources.get("limits") or {})
    if limits:
        summed = {name: amount for name, amount in containers_total(spec, "requests").items() if name in SHAREABLE}
        resources.update(limits=limits, requests=limits | summed | requests)


def validate_shared_resources(spec: ObjView, path: str) -> Iterator[FieldError]:
    """Check the pod's own resources, and that its containers fit into them. `path` is the spec's."""
    resources = spec.get("resources")
    place = f"{path}.resources"
    if resources is None:
        return
    if "claims" in resources:
        yield forbidden(f"{place}.claims", "claims may not be set for Resources at pod-level")
        return
    for field, amounts in resources.items():
        for name in amounts:
            if name not in SHAREABLE and not name.startswith(HUGE_PAGES):
                yield not_supported(f"{place}.{field}[{name}]", name, (*SHAREABLE, HUGE_PAGES))
    yield from validate_resource_requirements(resources, frozenset(), place)
    yield from _validate_fit(spec, path)


def _validate_fit(spec: ObjView, path: str) -> Iterator[FieldError]:
    """Containers may have more limits than the pod in total, but no single one may.

    Huge pages are not overcommitted.
    """
    needs = {
        "requests": containers_total(spec, "requests").items(),
        "limits": _huge_pages(containers_total(spec, "limits")),
    }
    for field, amounts in needs.items():
        shared = container_amounts(spec, field)
        for name, needed in amounts:
            if name in shared and compare(shared[name], needed) < 0:
                detail = f"must be greater than or equal to aggregate container {field} of {needed}"
                yield invalid(f"{path}.resources.{field}[{name}]", shared[name], detail)
    limits = container_amounts(spec, "limits")
    for index, container in enumerate(spec.get("containers") or ()):
        for name, limit in container_amounts(container, "limits").items():
            if name in limits and compare(limit, limits[name]) > 0:
                detail = f"must be less than or equal to pod limits of {limits[name]}"
                yield invalid(f"{path}.containers[{index}].resources.limits[{name}]", limit, detail)


def _huge_pages(amounts: Amounts) -> list[tuple[str, str]]:
    return [(name, amount) for name, amount in amounts.items() if name.startswith(HUGE_PAGES)]
