"""What `windlass status` and `why` report about pools, and about the work that waits for one."""

from collections.abc import Iterator

from windlass import Obj
from windlass.apis.resources import JOBS, PODS
from windlass.objects import find_condition
from windlass_diagnosis import Check, Problem
from windlass_pools.names import NODE_EXPECTED, POOLS

FIXES = {
    "MachineStarting": "Wait. `windlass get machinepools` shows the pools.",
    "PoolFull": "Wait for other work to end, or have an administrator raise the pool's `spec.maximum`.",
    "PoolFailing": "Have an administrator run `windlass why -A`, which shows the pool's error.",
    "PoolPaused": "Have an administrator remove the pool's `spec.paused`.",
    "MachineDiffers": "Have an administrator correct the pool's `resources`, `labels` and `taints`.",
}


def examine_work(obj: Obj, _cluster: object) -> Iterator[Problem]:
    """Yield a warning for a pod or a Job that waits for a pool. Other checks report that it cannot start."""
    condition = find_condition((obj.get("status") or {}).get("conditions"), NODE_EXPECTED)
    if condition and not obj["spec"].get("nodeName"):
        subject = "Job" if "template" in obj["spec"] else "pod"
        reason = condition.get("reason", "")
        yield Problem(reason, f"The {subject} {condition.get('message')}.", FIXES.get(reason, ""), severity="warning")


def examine_pool(pool: Obj, _cluster: object) -> Iterator[Problem]:
    """Yield a pool's errors."""
    status = pool.get("status") or {}
    if status.get("error"):
        fix = "Check the pool's `spec.provider` and its Secret, and the manager's log."
        yield Problem("ProviderFailed", f"The pool has an error: {status['error']}.", fix, grace_seconds=None)
    if status.get("failure"):
        fix = (
            "Check the provider's settings, and the first-boot log of a machine. A change to the pool retries at once."
        )
        evidence = [status["failure"], f"failures in a row: {status.get('failures', 1)}"]
        yield Problem("MachineFailed", "Its last machine has failed to start.", fix, evidence, severity="warning")
    if pool["spec"].get("paused"):
        cause = "The pool is paused, so it neither creates nor deletes machines."
        evidence = [f"machines: {len(status.get('machines', ()))}"]
        yield Problem("PoolPaused", cause, "Remove `spec.paused`.", evidence, severity="warning")


CHECKS = (
    Check("machine pools", POOLS, examine_pool),
    Check("pods of pools", PODS, examine_work),
    Check("jobs of pools", JOBS, examine_work),
)
