"""An object's quota usage, and the quotas that match it. Pure. Admission and the quota controller share it."""

from collections import Counter
from collections.abc import Callable, Iterable, Mapping
from datetime import datetime, timedelta

from windlass.apimachinery.meta import annotations_of
from windlass.apimachinery.quantity import int_value
from windlass.apimachinery.types import ObjView
from windlass.clock import parse_rfc3339
from windlass.objects import get_controller_of
from windlass_kinds.core.v1.pods.qos import qos_class
from windlass_kinds.core.v1.pods.quantities import Amounts, container_amounts, greater, pod_amounts
from windlass_kinds.core.v1.quota.resource_quota import quota_scopes
from windlass_kinds.core.v1.quota.resources import (
    ATTRIBUTES_CLASS,
    BEST_EFFORT,
    COMPUTE,
    CROSS_NAMESPACE,
    HUGE_PAGES,
    LEGACY_COUNTS,
    NOT_BEST_EFFORT,
    NOT_TERMINATING,
    PRIORITY_CLASS,
    TERMINATING,
    count_name,
)
from windlass_kinds.rules.extended_resources import extended_claim_name
from windlass_kinds.rules.pod_resources import reserved_spec

Sort = tuple[str, str]
"""Group and plural of a resource."""
PODS = ("", "pods")
SERVICES = ("", "services")
CLAIMS = ("", "persistentvolumeclaims")
DEVICE_CLAIMS = ("resource.k8s.io", "resourceclaims")
DETAILED = frozenset({PODS, SERVICES, CLAIMS, DEVICE_CLAIMS})
"""The resources whose contents count towards a quota. Other resources are counted only by number."""
IGNORED = frozenset({("", "events"), ("events.k8s.io", "events"), ("", "bindings")})
POD_NAMES = COMPUTE | {"pods", "ephemeral-storage", "requests.ephemeral-storage", "limits.ephemeral-storage"}
SERVICE_NAMES = frozenset({"services", "services.nodeports", "services.loadbalancers"})
CLASS_INFIX = ".storageclass.storage.k8s.io/"
CLASS_ANNOTATION = "volume.beta.kubernetes.io/storage-class"
DEVICES_SUFFIX = ".deviceclass.resource.k8s.io/devices"
ALL_DEVICES = 32
"""What a request for all devices of a class counts as: the most that one claim can be allocated."""
ENDED = ("Succeeded", "Failed")
ONE = "1"


def concerned(names: Iterable[str], sort: Sort) -> set[str]:
    """Return the quota's resource names that apply to an API resource."""
    return {name for name in names if _concerns(name, sort)}


def _concerns(name: str, sort: Sort) -> bool:
    group, plural = sort
    if sort in IGNORED:
        return False
    if name == count_name(group, plural) or (not group and name == plural and plural in LEGACY_COUNTS):
        return True
    if sort == PODS:
        extended = name.startswith("requests.") and "/" in name
        return name in POD_NAMES or name.startswith(HUGE_PAGES) or extended
    if sort == SERVICES:
        return name in SERVICE_NAMES
    if sort == DEVICE_CLAIMS:
        return name.endswith(DEVICES_SUFFIX)
    return sort == CLAIMS and (name in ("persistentvolumeclaims", "requests.storage") or CLASS_INFIX in name)


def usage_of(sort: Sort, obj: ObjView, now: datetime) -> Amounts:
    """Return an object's usage under every name that a quota could limit."""
    group, plural = sort
    used: Amounts = {count_name(group, plural): ONE}
    if not group and plural in LEGACY_COUNTS:
        used[plural] = ONE
    if sort == PODS and not has_ended(obj, now):
        used |= _pod_usage(obj)
    elif sort == SERVICES:
        used |= _service_usage(obj.get("spec") or {})
    elif sort == CLAIMS:
        used |= _claim_usage(obj)
    elif sort == DEVICE_CLAIMS:
        used |= _device_usage(obj.get("spec") or {})
    return used


def has_ended(pod: ObjView, now: datetime) -> bool:
    """Return whether a pod no longer uses resources: it has terminated, or its grace period has expired."""
    metadata = pod["metadata"]
    if (pod.get("status") or {}).get("phase") in ENDED:
        return True
    deleted = metadata.get("deletionTimestamp")
    grace = metadata.get("deletionGracePeriodSeconds")
    # Like Kubernetes, wait for another grace period after the deletion timestamp.
    return bool(deleted) and grace is not None and now > parse_rfc3339(deleted) + timedelta(seconds=int(grace))


def _pod_usage(pod: ObjView) -> Amounts:
    spec = reserved_spec(pod)
    used = {"pods": ONE}
    for name, text in pod_amounts(spec, "requests").items():
        used.update(dict.fromkeys(_request_keys(name), text))
    for name, text in pod_amounts(spec, "limits").items():
        if name in ("cpu", "memory", "ephemeral-storage"):
            used[f"limits.{name}"] = text
    return used


def _request_keys(name: str) -> tuple[str, ...]:
    if name in ("cpu", "memory", "ephemeral-storage") or name.startswith("hugepages-"):
        return name, f"requests.{name}"
    return (f"requests.{name}",) if "/" in name else ()


def _service_usage(spec: ObjView) -> Amounts:
    kind = spec.get("type")
    ports = spec.get("ports") or ()
    used = {"services": ONE}
    if kind == "LoadBalancer":
        used["services.loadbalancers"] = ONE
        if spec.get("allocateLoadBalancerNodePorts") is False:
            ports = [port for port in ports if port.get("nodePort")]
    if kind in ("NodePort", "LoadBalancer"):
        used["services.nodeports"] = str(len(ports))
    return used


def _claim_usage(claim: ObjView) -> Amounts:
    spec = claim.get("spec") or {}
    used = {"persistentvolumeclaims": ONE}
    annotations = annotations_of(claim)
    name = annotations.get(CLASS_ANNOTATION) or spec.get("storageClassName")
    # A failed expansion can be withdrawn, but the storage that was allocated for it still counts.
    allocated = (claim.get("status") or {}).get("allocatedResources") or {}
    storage = greater((spec.get("resources") or {}).get("requests") or {}, allocated).get("storage")
    if storage is not None:
        used["requests.storage"] = storage
    if name:
        used |= {f"{name}{CLASS_INFIX}{key}": text for key, text in used.items()}
    return used


def _device_usage(spec: ObjView) -> Amounts:
    """Count the devices of each class. Of a request's alternatives, the largest counts for each class."""
    total: Counter[str] = Counter()
    for request in (spec.get("devices") or {}).get("requests") or ():
        largest: Counter[str] = Counter()
        for choice in request.get("firstAvailable") or (request["exactly"],):
            count = ALL_DEVICES if choice.get("allocationMode") == "All" else choice.get("count", 1)
            largest |= Counter({choice["deviceClassName"]: count})
        total += largest
    return {f"{name}{DEVICES_SUFFIX}": str(count) for name, count in total.items()}


def extended_usage(
    claim: ObjView, classes: Mapping[str, str], find_pod: Callable[[str, str], ObjView | None], now: datetime
) -> Amounts:
    """Return a ResourceClaim's usage of the extended resources that its classes provide.

    `classes` is the result of `classes_by_resource`, and `find_pod` takes a namespace and a name. The claim that the
    scheduler has created for a pod counts only what that pod does not. Users cannot write the status that proves this.
    """
    owner = get_controller_of(claim)
    pod = find_pod(claim["metadata"]["namespace"], owner["name"]) if owner else None
    of_pod = usage_of(PODS, pod, now) if pod and extended_claim_name(pod) == claim["metadata"]["name"] else {}
    devices = _device_usage(claim.get("spec") or {})
    used = {}
    for resource, class_name in classes.items():
        name = f"requests.{resource}"
        count = int(devices.get(class_name + DEVICES_SUFFIX, 0)) - int_value(of_pod.get(name, "0"))
        if count > 0:
            used[name] = str(count)
    return used


def counts(quota_spec: ObjView, sort: Sort, obj: ObjView) -> bool:
    """Return whether a quota's scopes select an object; only pods and PersistentVolumeClaims have scopes."""
    scopes = quota_scopes(dict(quota_spec))
    if sort == CLAIMS:
        return all(_claim_in_scope(obj, scope) for scope in scopes)
    return all(sort == PODS and _pod_in_scope(obj.get("spec") or {}, scope) for scope in scopes)


def _claim_in_scope(claim: ObjView, requirement: ObjView) -> bool:
    """While a claim changes its VolumeAttributesClass, it counts for both the old and the new one."""
    status = claim.get("status") or {}
    names = (
        (claim.get("spec") or {}).get("volumeAttributesClassName"),
        status.get("currentVolumeAttributesClassName"),
        (status.get("modifyVolumeStatus") or {}).get("targetVolumeAttributesClassName"),
    )
    classes = [name for name in names if name] or [""]
    return requirement.get("scopeName") == ATTRIBUTES_CLASS and any(_selects(requirement, name) for name in classes)


def _pod_in_scope(spec: ObjView, requirement: ObjView) -> bool:
    scope = requirement.get("scopeName")
    if scope in (TERMINATING, NOT_TERMINATING):
        return bool(scope == TERMINATING) == (spec.get("activeDeadlineSeconds") is not None)
    if scope in (BEST_EFFORT, NOT_BEST_EFFORT):
        return bool(scope == BEST_EFFORT) == (qos_class(spec) == "BestEffort")
    if scope == CROSS_NAMESPACE:
        return _crosses_namespaces(spec.get("affinity") or {})
    return scope == PRIORITY_CLASS and _selects(requirement, spec.get("priorityClassName") or "")


def _selects(requirement: ObjView, name: str) -> bool:
    operator = requirement.get("operator")
    values = requirement.get("values") or ()
    if operator == "In":
        return name in list(values)
    if operator == "NotIn":
        return name not in list(values)
    return bool(name) == (operator == "Exists")


def _crosses_namespaces(affinity: ObjView) -> bool:
    terms: list[ObjView] = []
    for kind in ("podAffinity", "podAntiAffinity"):
        rules = affinity.get(kind) or {}
        terms += rules.get("requiredDuringSchedulingIgnoredDuringExecution") or ()
        preferred = rules.get("preferredDuringSchedulingIgnoredDuringExecution") or ()
        terms += [term.get("podAffinityTerm") or {} for term in preferred]
    return any(term.get("namespaces") or term.get("namespaceSelector") is not None for term in terms)


def missing(names: Iterable[str], sort: Sort, obj: ObjView) -> str:
    """Describe the compute resources that a quota limits and some containers omit, or return '' if there are none."""
    wanted = sorted(set(names) & COMPUTE)
    spec = obj.get("spec") or {}
    if sort != PODS or container_amounts(spec, "requests") or container_amounts(spec, "limits"):
        return ""  # with pod-level resources, containers need none of their own
    containers = (*(spec.get("containers") or ()), *(spec.get("initContainers") or ()))
    lacking = {name: sorted({c["name"] for c in containers if not _names(c, name)}) for name in wanted}
    parts = [f"{name} for: {','.join(found)}" for name, found in lacking.items() if found]
    return f"must specify {'; '.join(parts)}" if parts else ""


def _names(container: ObjView, name: str) -> bool:
    field, dot, resource = name.rpartition(".")
    return resource in container_amounts(container, field if dot else "requests")
