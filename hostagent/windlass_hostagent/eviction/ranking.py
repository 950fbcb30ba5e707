"""Ranks pods for eviction under resource pressure, and finds pods that exceed their own limits. Pure.

The order is the kubelet's: pods that exceed their request come first, then those with the lower priority, then those
with the larger excess. Static pods and pods with a system priority are never evicted.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

from windlass import Obj
from windlass.apimachinery.meta import annotations_of
from windlass.apimachinery.names import MIRROR_ANNOTATION
from windlass.apimachinery.quantity import int_value
from windlass_hostagent.pod_fields import SYSTEM_CRITICAL_PRIORITY, declared_containers
from windlass_hostagent.static.manifest import SOURCE
from windlass_kinds.rules.pod_resources import pod_limits, pod_requests

STORAGE = "ephemeral-storage"


@dataclass(frozen=True, slots=True)
class PodUsage:
    """A pod's usage in bytes, or in processes for `pids`. `containers` has the writable layer plus the log, by name."""

    memory: int = 0
    ephemeral_storage: int = 0
    pids: int = 0
    containers: Mapping[str, int] = field(default_factory=dict)
    volumes: Mapping[str, int] = field(default_factory=dict)

    def of(self, resource: str) -> int:
        """Return the usage of memory, ephemeral-storage or pids."""
        return {"memory": self.memory, STORAGE: self.ephemeral_storage, "pids": self.pids}.get(resource, 0)


def is_critical(pod: Obj) -> bool:
    """Return whether a pod may never be evicted: a mirror pod, a static pod, or one with a system priority."""
    annotations = annotations_of(pod)
    if MIRROR_ANNOTATION in annotations or annotations.get(SOURCE, "api") != "api":
        return True
    return int(pod["spec"].get("priority") or 0) >= SYSTEM_CRITICAL_PRIORITY


def requested(pod: Obj, resource: str) -> int:
    """Return the pod's request, as the scheduler counts it."""
    return pod_requests(pod["spec"]).get(resource, 0)


def rank(pods: Sequence[Obj], usage: Mapping[str, PodUsage], resource: str) -> list[Obj]:
    """Return the evictable pods in eviction order. `usage` is by pod uid."""

    def key(pod: Obj) -> tuple[bool, int, int, str]:
        used = usage.get(pod["metadata"]["uid"], PodUsage()).of(resource)
        excess = used - requested(pod, resource)
        return excess <= 0, int(pod["spec"].get("priority") or 0), -excess, pod["metadata"]["uid"]

    return sorted((p for p in pods if not is_critical(p)), key=key)


def has_storage_limit(pod: Obj) -> bool:
    """Return whether a pod has any of the limits that `limit_breach` checks."""
    for volume in pod["spec"].get("volumes") or ():
        if "sizeLimit" in (volume.get("emptyDir") or ()):
            return True
    limits = ((container.get("resources") or {}).get("limits") or () for container in declared_containers(pod["spec"]))
    return any(STORAGE in names for names in limits)


def limit_breach(pod: Obj, used: PodUsage) -> str:
    """Return the message for a local storage limit that a pod exceeds, or '' if there is none.

    Checked: `emptyDir.sizeLimit`, the containers' `ephemeral-storage` limits, and their sum against the pod's usage.
    As in the kubelet, that sum applies even if some containers have no limit.
    """
    for volume in pod["spec"].get("volumes") or ():
        limit = (volume.get("emptyDir") or {}).get("sizeLimit")
        if limit is not None and 0 < int_value(limit) < used.volumes.get(volume["name"], 0):
            return f'Usage of EmptyDir volume "{volume["name"]}" exceeds the limit "{limit}". '
    for container in declared_containers(pod["spec"]):
        limit = ((container.get("resources") or {}).get("limits") or {}).get(STORAGE)
        if limit is not None and 0 < int_value(limit) < used.containers.get(container["name"], 0):
            return f'Container {container["name"]} exceeded its local ephemeral storage limit "{limit}". '
    total = pod_limits(pod["spec"]).get(STORAGE, 0)
    if 0 < total < used.ephemeral_storage:
        return f"Pod ephemeral local storage usage exceeds the total limit of containers {total}. "
    return ""


def shortage_message(resource: str, available: int, floor: int) -> str:
    """Return how the kubelet's message for an evicted pod begins."""
    return f"The node was low on resource: {resource}. Threshold quantity: {floor}, available: {available}. "


def eviction_message(pod: Obj, used: PodUsage, resource: str, available: int, floor: int) -> str:
    """Return the kubelet's message for an evicted pod."""
    message = shortage_message(resource, available, floor)
    request = requested(pod, resource)
    usage = used.of(resource)
    if usage > request:
        names = ", ".join(c["name"] for c in pod["spec"].get("containers") or ())
        message += (
            f"Container(s) {names} was using {usage}, request is {request}, has larger consumption of {resource}. "
        )
    return message
