"""Computes a node's taints and conditions from its heartbeats, conditions and cordon. Pure."""

from dataclasses import dataclass

from windlass import Obj, ObjView
from windlass.objects import find_condition, set_condition
from windlass_controllers.taints import NOT_READY, UNREACHABLE, UNSCHEDULABLE

GRACE_SECONDS = 40.0
# kube-controller-manager's defaults for the unhealthy zone threshold, the large cluster size and the eviction rates.
UNHEALTHY_FRACTION = 0.55
LARGE_CLUSTER = 50
NORMAL_RATE = 0.1
SLOW_RATE = 0.01
HEARTBEAT_CONDITIONS = ("Ready", "MemoryPressure", "DiskPressure", "PIDPressure")
_PRESSURE = {
    "MemoryPressure": "node.kubernetes.io/memory-pressure",
    "DiskPressure": "node.kubernetes.io/disk-pressure",
    "PIDPressure": "node.kubernetes.io/pid-pressure",
    "NetworkUnavailable": "node.kubernetes.io/network-unavailable",
}
_NO_SCHEDULE = frozenset({NOT_READY, UNREACHABLE, UNSCHEDULABLE, *_PRESSURE.values()})


def grace_period(lease: ObjView | None) -> float:
    """Return the seconds that a node may go without a heartbeat: the duration of its Lease, or the default."""
    return float(((lease or {}).get("spec") or {}).get("leaseDurationSeconds") or GRACE_SECONDS)


def plan_unknown_conditions(
    node: ObjView, silent_seconds: float, now: str, grace_seconds: float = GRACE_SECONDS
) -> list[Obj] | None:
    """Return the node's new conditions if its heartbeat has timed out, or None if nothing changes."""
    if silent_seconds <= grace_seconds:
        return None
    before = (node.get("status") or {}).get("conditions") or []
    conditions: list[Obj] = list(before)
    for kind in HEARTBEAT_CONDITIONS:
        found = find_condition(before, kind)
        if found is not None and found.get("status") == "Unknown":
            continue
        condition = (
            {"reason": "NodeStatusNeverUpdated", "message": "Kubelet never posted node status."}
            if found is None
            else {"reason": "NodeStatusUnknown", "message": "Kubelet stopped posting node status."}
        )
        conditions = set_condition(conditions, {"type": kind, "status": "Unknown", **condition}, now)
    return conditions if conditions != before else None


def ready_status(node: ObjView) -> str:
    """Return the Ready condition's status, Unknown when there is none."""
    condition = find_condition((node.get("status") or {}).get("conditions"), "Ready")
    return str(condition["status"]) if condition is not None else "Unknown"


def plan_taints(node: ObjView, now: str, *, may_evict: bool, all_nodes_down: bool = False) -> list[Obj] | None:
    """Return the node's new taints, or None if they are unchanged.

    This controller's taints follow the conditions and the cordon; others are kept. Without `may_evict`, no NoExecute
    taint is added. `all_nodes_down` means that no node is ready, which removes that taint from nodes that already have
    it.
    """
    spec = node.get("spec") or {}
    before = spec.get("taints") or []
    wanted = _wanted(node, evicts=not all_nodes_down and (may_evict or _has_evicting(node)))
    kept = [taint for taint in before if not _is_ours(taint) or _id(taint) in wanted]
    present = {_id(taint) for taint in kept}
    added = [
        {"key": key, "effect": effect, **({"timeAdded": now} if effect == "NoExecute" else {})}
        for key, effect in wanted
        if (key, effect) not in present
    ]
    if _has_evicting(node) and not may_evict:
        # The rate limit never removes a taint. Only the node's recovery does.
        added = [taint for taint in added if taint["effect"] != "NoExecute"]
    result = kept + added
    return result if result != before else None


def _wanted(node: ObjView, *, evicts: bool) -> list[tuple[str, str]]:
    spec = node.get("spec") or {}
    conditions = (node.get("status") or {}).get("conditions")
    key = {"False": NOT_READY, "Unknown": UNREACHABLE}.get(ready_status(node))
    wanted: list[tuple[str, str]] = []
    if key is not None:
        wanted.append((key, "NoSchedule"))
        if evicts:
            wanted.append((key, "NoExecute"))
    for condition, pressure in _PRESSURE.items():
        found = find_condition(conditions, condition)
        if found is not None and found.get("status") == "True":
            wanted.append((pressure, "NoSchedule"))
    if spec.get("unschedulable"):
        wanted.append((UNSCHEDULABLE, "NoSchedule"))
    return wanted


def _id(taint: ObjView) -> tuple[str, str]:
    return taint["key"], str(taint.get("effect"))


def _is_ours(taint: ObjView) -> bool:
    key, effect = _id(taint)
    if effect == "NoExecute":
        return key in {NOT_READY, UNREACHABLE}
    return effect == "NoSchedule" and key in _NO_SCHEDULE


def _has_evicting(node: ObjView) -> bool:
    taints = (node.get("spec") or {}).get("taints") or ()
    return any(_id(taint) in {(NOT_READY, "NoExecute"), (UNREACHABLE, "NoExecute")} for taint in taints)


def needs_eviction(node: ObjView) -> bool:
    """Return whether the node needs a NoExecute taint that it lacks."""
    return ready_status(node) != "True" and not _has_evicting(node)


def eviction_rate(nodes: int, ready: int) -> float:
    """Return how many nodes per second may be tainted for eviction.

    If no node is ready, the control plane is the more likely cause, so the rate is zero. If most nodes are not ready,
    it is reduced, or zero in a small cluster.
    """
    bad = nodes - ready
    if not ready:
        return 0.0
    if bad > 2 and bad / nodes >= UNHEALTHY_FRACTION:
        return SLOW_RATE if nodes > LARGE_CLUSTER else 0.0
    return NORMAL_RATE


@dataclass(slots=True)
class EvictionLimiter:
    """A token bucket of size one whose rate may change."""

    tokens: float = 1.0
    filled_at: float = 0.0

    def may_evict(self, rate: float, now: float) -> bool:
        """Take a token if there is one."""
        if self.filled_at:
            self.tokens = min(1.0, self.tokens + (now - self.filled_at) * rate)
        self.filled_at = now
        if rate <= 0 or self.tokens < 1:
            return False
        self.tokens -= 1
        return True


def not_ready_pod(pod: ObjView, now: str) -> list[Obj] | None:
    """Return the conditions that mark a pod of an unreachable node as not ready, or None if they are unchanged."""
    before = (pod.get("status") or {}).get("conditions") or []
    found = find_condition(before, "Ready")
    if found is None or found.get("status") != "True":
        return None
    condition = {
        "type": "Ready",
        "status": "False",
        "reason": "NodeNotReady",
        "message": "The node of the pod is not ready",
    }
    return set_condition(before, condition, now)
