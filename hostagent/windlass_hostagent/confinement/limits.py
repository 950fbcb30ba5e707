"""Computes the pods' memory ceilings and their default limit on processes. Pure."""

from collections.abc import Mapping
from typing import NamedTuple

from windlass_hostagent.stats.sample import MemorySample

SMALL_SHARE = 10
"""A pod with less than a tenth of the node's memory is not the one that has exhausted it."""
PROCESS_SHARE = 4
"""A pod may have a quarter of the processes. The kernel allows one user, whom pods may share, only half of them."""


class PodMemory(NamedTuple):
    """What a pod has that cannot be reclaimed, and what it requests, in bytes."""

    used: int
    requested: int


def margin_bytes(node: MemorySample, eviction_floor: int) -> int:
    """Return the memory that the ceilings keep free."""
    return min(eviction_floor // 2, node.total // SMALL_SHARE)


def memory_ceilings(
    node: MemorySample, margin: int, pods: Mapping[str, PodMemory], overhead: int = 0
) -> dict[str, int]:
    """Return each pod's ceiling in bytes.

    A pod may grow until only the margin is free. It may grow further as long as another pod exceeds its request by
    more, because that one must go first. `overhead` is what the node always needs besides its pods.
    """
    spare = max(node.available - margin, 0)
    # The node's capacity ignores the overhead and a cgroup around it, so it admits requests that it can never meet.
    possible = node.total - margin - overhead
    requests = {uid: pod.requested if pod.requested <= possible else 0 for uid, pod in pods.items()}
    excesses = {uid: max(pod.used - requests[uid], 0) for uid, pod in pods.items()}
    largest, second, *_ = sorted([*excesses.values(), 0, 0], reverse=True)
    ceilings = {}
    for uid, pod in pods.items():
        largest_other = second if excesses[uid] == largest else largest
        ceilings[uid] = max(pod.used + spare, requests[uid] + largest_other, node.total // SMALL_SHARE)
    return ceilings


def process_limit(capacity: int, current: int) -> int:
    """Return the limit for a pod that has none yet. One that already has many processes may still double them."""
    return max(capacity // PROCESS_SHARE, 2 * current)
