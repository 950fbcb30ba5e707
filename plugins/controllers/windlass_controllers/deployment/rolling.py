"""Computes ReplicaSet sizes for rolling updates, Recreate and proportional scaling. Pure.

`Sizes` maps a ReplicaSet's uid to its new `spec.replicas`, and has only those that change.
"""

import math
from collections.abc import Sequence

from windlass import Obj, ObjView
from windlass.objects import annotations_of
from windlass_controllers.deployment.annotations import DESIRED, MAX, number
from windlass_controllers.deployment.replicasets import available_of, total
from windlass_controllers.pods import pod_count, wanted_replicas

Sizes = dict[str, int]


def is_rolling(deployment: ObjView) -> bool:
    """Return whether the strategy is RollingUpdate."""
    return bool((deployment["spec"].get("strategy") or {}).get("type", "RollingUpdate") == "RollingUpdate")


def surge_and_unavailable(deployment: ObjView) -> tuple[int, int]:
    """Return maxSurge (rounded up) and maxUnavailable (rounded down) in pods; never both zero. Recreate has neither."""
    if not is_rolling(deployment):
        return 0, 0
    replicas = wanted_replicas(deployment)
    rolling = (deployment["spec"].get("strategy") or {}).get("rollingUpdate") or {}
    surge = pod_count(rolling.get("maxSurge", "25%"), replicas)
    unavailable = pod_count(rolling.get("maxUnavailable", "25%"), replicas, round_down=True)
    if not surge and not unavailable:  # rounding can cause this, and the rollout could never progress
        unavailable = 1
    return surge, min(unavailable, replicas)


def size_of_new(deployment: ObjView, new: ObjView | None, old: Sequence[Obj]) -> int:
    """Return the size that the new ReplicaSet may have now."""
    wanted = wanted_replicas(deployment)
    current = wanted_replicas(new) if new is not None else 0
    if not is_rolling(deployment) or current > wanted:
        return wanted
    surge, _ = surge_and_unavailable(deployment)
    headroom = wanted + surge - current - sum(map(wanted_replicas, old))
    return current + max(0, min(headroom, wanted - current))


def sizes_of_old(deployment: ObjView, new: ObjView, old: Sequence[Obj]) -> Sizes:
    """Return the old ReplicaSets' new sizes.

    Unavailable pods are removed first, then as many as maxUnavailable allows.
    """
    _, unavailable = surge_and_unavailable(deployment)
    min_available = wanted_replicas(deployment) - unavailable
    everything = wanted_replicas(new) + sum(map(wanted_replicas, old))
    not_available = max(0, wanted_replicas(new) - available_of(new))
    budget = everything - min_available - not_available
    sizes = {rs["metadata"]["uid"]: wanted_replicas(rs) for rs in old}
    before = dict(sizes)
    for rs in old:
        uid = rs["metadata"]["uid"]
        taken = min(max(0, sizes[uid] - available_of(rs)), max(0, budget))
        sizes[uid] -= taken
        budget -= taken
    spare = min(budget, available_of(new) + total(old, "availableReplicas") - min_available)
    for rs in old:
        uid = rs["metadata"]["uid"]
        taken = min(sizes[uid], max(0, spare))
        sizes[uid] -= taken
        spare -= taken
    return {uid: size for uid, size in sizes.items() if size != before[uid]}


def is_resize(deployment: ObjView, replica_sets: Sequence[Obj]) -> bool:
    """Return whether spec.replicas has changed since the ReplicaSets that have pods were sized."""
    wanted = wanted_replicas(deployment)
    active = [rs for rs in replica_sets if wanted_replicas(rs)]
    return any(DESIRED in annotations_of(rs) and number(rs, DESIRED) != wanted for rs in active)


def plan_resize(deployment: ObjView, new: Obj | None, old: Sequence[Obj]) -> Sizes:
    """Return the sizes after spec.replicas changed. Several active ReplicaSets are scaled proportionally."""
    wanted = wanted_replicas(deployment)
    all_sets = [*old, *([new] if new is not None else [])]
    active = [rs for rs in all_sets if wanted_replicas(rs)]
    if len(active) <= 1:
        newest = new or (old[-1] if old else None)
        chosen = active[0] if active else newest
        return _changes({chosen["metadata"]["uid"]: wanted}, [chosen]) if chosen is not None else {}
    if new is not None and _is_saturated(deployment, new):
        return {rs["metadata"]["uid"]: 0 for rs in old if wanted_replicas(rs)}
    if not is_rolling(deployment):
        return {}
    return _changes(_proportional(deployment, active), active)


def _is_saturated(deployment: ObjView, new: ObjView) -> bool:
    wanted = wanted_replicas(deployment)
    return wanted_replicas(new) == wanted == number(new, DESIRED) and available_of(new) == wanted


def _changes(sizes: Sizes, replica_sets: Sequence[Obj]) -> Sizes:
    before = {rs["metadata"]["uid"]: wanted_replicas(rs) for rs in replica_sets}
    return {uid: size for uid, size in sizes.items() if size != before[uid]}


def _proportional(deployment: ObjView, active: Sequence[Obj]) -> Sizes:
    """Distribute the difference proportionally over the ReplicaSets. The largest gets the rounding remainder."""
    wanted = wanted_replicas(deployment)
    surge, _ = surge_and_unavailable(deployment)
    allowed = wanted + surge if wanted else 0
    difference = allowed - sum(map(wanted_replicas, active))
    youngest_first = list(reversed(active)) if difference > 0 else list(active)
    ordered = sorted(youngest_first, key=lambda rs: -wanted_replicas(rs))
    sizes = {}
    left = difference
    for rs in ordered:
        share = _share(rs, wanted + surge, difference) if difference else 0
        share = max(min(share, left), 0) if difference > 0 else min(max(share, left), 0)
        share = max(share, -wanted_replicas(rs))
        sizes[rs["metadata"]["uid"]] = wanted_replicas(rs) + share
        left -= share
    for rs in ordered:
        uid = rs["metadata"]["uid"]
        grown = max(0, sizes[uid] + left)
        left -= grown - sizes[uid]
        sizes[uid] = grown
    return sizes if wanted else dict.fromkeys(sizes, 0)


def _share(replica_set: ObjView, new_max: int, difference: int) -> int:
    before = number(replica_set, MAX) or max(1, new_max - difference)
    size = wanted_replicas(replica_set)
    # Round half up, as Kubernetes does. Python's `round` rounds half to even.
    return math.floor(size * new_max / before + 0.5) - size
