"""Drop the pod fields whose feature gates are off by default in Kubernetes.

As in Kubernetes, an update keeps a field that the stored object uses. Objects that a workload controller creates keep
the fields that a stored template can have, because they must equal it.
"""

from collections.abc import Iterator
from typing import Any

from windlass.apimachinery.memoize import memoize_by_value
from windlass.apimachinery.meta import get_controller_of
from windlass.apimachinery.quantity import round_amounts, round_to_millis
from windlass.apimachinery.types import Obj
from windlass_kinds.core.v1.gated_fields import dropped_warning
from windlass_kinds.core.v1.pods.defaults import all_containers, containers_with_paths
from windlass_kinds.core.v1.pods.status_validation import STATUS_FIELDS

FORMERLY_STORED = frozenset({"clusterTrustBundle"})
WORKLOAD_VERSIONS = ("apps/v1", "batch/v1")


def is_from_template(obj: Obj) -> bool:
    """Return whether a built-in workload controls the object."""
    owner = get_controller_of(obj) or {}
    return owner.get("apiVersion") in WORKLOAD_VERSIONS or owner.get("kind") == "ReplicationController"


def drop_gated_pod_fields(spec: Obj, stored: Obj, path: str, *, is_copy: bool = False) -> list[str]:
    """Drop the gated fields of a PodSpec and round its amounts. Return the warnings.

    `stored` is empty on create. `is_copy` means that the spec comes from a stored template.
    """
    if spec == stored:
        return []
    if _has_nothing_to_drop(spec):
        return []
    warnings = []
    in_use = FORMERLY_STORED if is_copy else {field for _, _, field in _gated(stored, path)}
    for place, holder, field in list(_gated(spec, path)):
        if field in in_use:
            continue
        warnings.append(dropped_warning(f"{place}.{field}"))
        if field == "stopSignal" and len(holder) == 1:
            _drop_lifecycle(spec, holder)
        else:
            del holder[field]
    if not is_copy and _is_rounded(stored):
        round_amounts(*_amounts(spec))
    return warnings


def drop_gated_status_fields(status: Obj) -> None:
    """Drop the gated fields of a PodStatus and round its amounts."""
    status.pop("nodeAllocatableResourceClaimStatuses", None)
    _round_status(status)
    for field in STATUS_FIELDS:
        for container in status.get(field) or ():
            _round_status(container)
            for mount in container.get("volumeMounts") or ():
                mount.pop("volumeStatus", None)


def _round_status(status: Obj) -> None:
    resources = status.get("resources") or {}
    round_amounts(status.get("allocatedResources"), resources.get("limits"), resources.get("requests"))


@memoize_by_value
def _has_nothing_to_drop(spec: Obj) -> bool:
    return not any(_gated(spec, "")) and _is_rounded(spec)


def _is_rounded(spec: Obj) -> bool:
    return all(round_to_millis(amount) == amount for amounts in _amounts(spec) for amount in amounts.values())


def _drop_lifecycle(spec: Obj, lifecycle: Obj) -> None:
    for container in all_containers(spec):
        if container.get("lifecycle") is lifecycle:
            del container["lifecycle"]


def _amounts(spec: Obj) -> Iterator[Obj]:
    yield spec.get("overhead") or {}
    for holder in (spec, *all_containers(spec)):
        if resources := holder.get("resources"):
            yield resources.get("limits") or {}
            yield resources.get("requests") or {}
    for volume in spec.get("volumes") or ():
        claim = ((volume.get("ephemeral") or {}).get("volumeClaimTemplate") or {}).get("spec") or {}
        yield from (claim.get("resources") or {}).values()


def _gated(spec: Obj, path: str) -> Iterator[tuple[str, Obj, str]]:
    """Yield the path, the holder and the name of each gated field that is set."""
    for place, holder, fields in _holders(spec, path):
        for field in fields if holder else ():
            if field in holder:
                yield place, holder, field


def _holders(spec: Obj, path: str) -> Iterator[tuple[str, Any, tuple[str, ...]]]:
    yield path, spec, ("schedulingGroup",)
    for place, container in containers_with_paths(spec, path):
        yield f"{place}.lifecycle", container.get("lifecycle"), ("stopSignal",)
    for index, volume in enumerate(spec.get("volumes") or ()):
        place = f"{path}.volumes[{index}]"
        for number, source in enumerate((volume.get("projected") or {}).get("sources") or ()):
            yield f"{place}.projected.sources[{number}]", source, ("clusterTrustBundle", "podCertificate")
