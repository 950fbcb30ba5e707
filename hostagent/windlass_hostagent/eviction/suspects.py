"""Decides which pods may be evicted for a shortage of memory or process IDs. Pure.

The kubelet evicts by priority and requests alone, and goes on until the shortage ends. A pod that has run away then
costs its small neighbours their work, although their eviction frees next to nothing.
"""

from collections.abc import Mapping, Sequence
from dataclasses import replace

from windlass import Obj
from windlass_hostagent.eviction.ranking import PodUsage, requested
from windlass_hostagent.eviction.thresholds import Threshold

NEGLIGIBLE = {"memory": 32 << 20, "pids": 32}
SHARE_OF_LARGEST = 4
"""A pod is spared while another one exceeds its request by over four times as much."""
SHARE_OF_CGROUP = 8
"""Slightly more than the margin of `confinement`, so that a pod which stays at its ceiling is evicted."""


def suspects(pods: Sequence[Obj], usage: Mapping[str, PodUsage], resource: str) -> list[Obj]:
    """Return the pods that have a considerable part in a shortage."""
    sizeable = []
    for pod in pods:
        used = usage.get(pod["metadata"]["uid"], PodUsage()).of(resource)
        if used >= NEGLIGIBLE[resource]:
            sizeable.append((pod, max(used - requested(pod, resource), 0)))
    largest = max((excess for _, excess in sizeable), default=0)
    return [pod for pod, excess in sizeable if excess * SHARE_OF_LARGEST >= largest]


def within_cgroup(threshold: Threshold, limit_bytes: int) -> Threshold:
    """Fit a threshold to a node in a limited cgroup, which may be smaller than a threshold meant for the machine."""
    if threshold.signal != "memory.available":
        return threshold
    return replace(threshold, minimum=min(threshold.floor(limit_bytes), limit_bytes // SHARE_OF_CGROUP))
