"""Apply the defaults of a LimitRange and check its limits, with Kubernetes' messages. Pure."""

from collections.abc import Iterable, Iterator, Mapping

from windlass.apimachinery.quantity import cpu_millis, int_value, parse_quantity
from windlass.apimachinery.types import Obj, ObjView
from windlass_kinds.core.v1.pods.qos import qos_class
from windlass_kinds.core.v1.pods.quantities import container_amounts, pod_amounts
from windlass_kinds.core.v1.quota.limit_range import CLAIM, CONTAINER, POD

Amounts = Mapping[str, str]
ANNOTATION = "kubernetes.io/limit-ranger"
MAX_MILLI_VALUE = (2**63 - 1) // 1000


def _items(limit_range: ObjView, kind: str) -> Iterator[ObjView]:
    return (item for item in (limit_range.get("spec") or {}).get("limits") or () if item.get("type") == kind)


def apply_defaults(pod: Obj, limit_range: ObjView, *, is_resize: bool = False) -> None:
    """Set the missing requests and limits of containers. List them in an annotation, unless the pod is resized."""
    requests: Obj = {}
    limits: Obj = {}
    for item in _items(limit_range, CONTAINER):
        requests |= item.get("defaultRequest") or {}
        limits |= item.get("default") or {}
    if not requests and not limits:
        return
    parts: list[str] = []
    for field, what in (("containers", "container"), ("initContainers", "init container")):
        for container in pod["spec"].get(field) or ():
            parts += _fill(container, "requests", requests, f"request for {what}")
            parts += _fill(container, "limits", limits, f"limit for {what}")
    if parts and not is_resize:
        annotations = pod["metadata"].setdefault("annotations", {})
        annotations[ANNOTATION] = f"LimitRanger plugin set: {'; '.join(parts)}"
        pod.setdefault("status", {})["qosClass"] = qos_class(pod["spec"])


def _fill(container: Obj, field: str, defaults: Amounts, what: str) -> list[str]:
    missing = {name: text for name, text in defaults.items() if name not in container_amounts(container, field)}
    if not missing:
        return []
    resources = container.setdefault("resources", {})
    resources[field] = {**(resources.get(field) or {}), **missing}
    return [f"{', '.join(sorted(missing))} {what} {container['name']}"]


def pod_problems(pod: ObjView, limit_range: ObjView) -> list[str]:
    """Return a pod's violations of a LimitRange."""
    spec = pod["spec"]
    found: list[str] = []
    for item in _items(limit_range, CONTAINER):
        for container in (*(spec.get("containers") or ()), *(spec.get("initContainers") or ())):
            found += _problems(item, container_amounts(container, "requests"), container_amounts(container, "limits"))
    for item in _items(limit_range, POD):
        found += _problems(item, pod_amounts(spec, "requests"), pod_amounts(spec, "limits"))
    return found


def claim_problems(claim: ObjView, limit_range: ObjView) -> list[str]:
    """Return a claim's violations of a LimitRange. Only its requests are checked."""
    requests = ((claim.get("spec") or {}).get("resources") or {}).get("requests") or {}
    found: list[str] = []
    for item in _items(limit_range, CLAIM):
        for name, bound in (item.get("min") or {}).items():
            found += _below(f"minimum {name} usage per {CLAIM} is {bound}", bound, requests.get(name))
        for name, bound in (item.get("max") or {}).items():
            found += _above(f"maximum {name} usage per {CLAIM} is {bound}", bound, requests.get(name))
    return found


def _problems(item: ObjView, requests: Amounts, limits: Amounts) -> Iterable[str]:
    kind = item["type"]
    for name, bound in (item.get("min") or {}).items():
        constraint = f"minimum {name} usage per {kind} is {bound}"
        request = requests.get(name)
        limit = limits.get(name)
        below = list(_below(constraint, bound, request))
        yield from below
        if not below and limit is not None and parse_quantity(limit) < parse_quantity(bound):
            yield f"{constraint}, but limit is {limit}"
    for name, bound in (item.get("max") or {}).items():
        constraint = f"maximum {name} usage per {kind} is {bound}"
        request = requests.get(name)
        limit = limits.get(name)
        if limit is None:
            yield f"{constraint}.  No limit is specified"
        elif parse_quantity(limit) > parse_quantity(bound):
            yield f"{constraint}, but limit is {limit}"
        elif request is not None:
            yield from _above(constraint, bound, request)
    for name, bound in (item.get("maxLimitRequestRatio") or {}).items():
        constraint = f"{name} max limit to request ratio per {kind} is {bound}"
        yield from _ratio(constraint, bound, requests.get(name), limits.get(name))


def _below(constraint: str, bound: str, request: str | None) -> Iterator[str]:
    if request is None:
        yield f"{constraint}.  No request is specified"
    elif parse_quantity(request) < parse_quantity(bound):
        yield f"{constraint}, but request is {request}"


def _above(constraint: str, bound: str, request: str | None) -> Iterator[str]:
    if request is None:
        yield f"{constraint}.  No request is specified"
    elif parse_quantity(request) > parse_quantity(bound):
        yield f"{constraint}, but request is {request}"


def _ratio(constraint: str, bound: str, request: str | None, limit: str | None) -> Iterator[str]:
    if request is None or parse_quantity(request) == 0:
        yield f"{constraint}, but no request is specified or request is 0"
    elif limit is None or parse_quantity(limit) == 0:
        yield f"{constraint}, but no limit is specified or limit is 0"
    else:
        # Like Kubernetes, compare in thousandths if the values fit in 64 bits that way.
        fine = all(int_value(text) <= MAX_MILLI_VALUE for text in (request, limit, bound))
        measure = cpu_millis if fine else int_value
        ratio = measure(limit) / measure(request)
        if ratio > float(parse_quantity(bound)):
            yield f"{constraint}, but provided ratio is {ratio:f}"
