"""What `windlass status` and `why` report about pools, and about the work that waits for one."""

from collections.abc import Iterator

from windlass import Obj
from windlass.apis.resources import JOBS, PODS
from windlass.objects import find_condition
from windlass_diagnosis import Check, Problem
from windlass_pools.mismatches import UNTOLERATED
from windlass_pools.names import NODE_EXPECTED, POOLS
from windlass_pools.reports import differences, kept_above_maximum

FIXES = {
    "MachineStarting": "Wait. `windlass get machinepools` shows the pools.",
    "PoolFull": "Wait for other work to end, or have an administrator raise the pool's `spec.maximum`.",
    "PoolTooSmall": "Ask for fewer pods at once, or have an administrator raise the pool's `spec.maximum`.",
    "NoPoolFits": "Request less, or have an administrator change the pool's `resources`.",
    "PoolFailing": "Have an administrator run `windlass why -A`, which shows the pool's error.",
    "PoolPaused": "Have an administrator remove the pool's `spec.paused`.",
    "MachineDiffers": "Have an administrator correct the pool's `resources`, `labels` and `taints`.",
}
TAINT_FIX = (
    "Add the taint to the pod's `tolerations`. `windlass run` sets none, so for a run, have an administrator change "
    "the effect in the pool's `taints` to PreferNoSchedule."
)
SYMPTOMS = (
    "InsufficientResources",
    "NoMatchingNode",
    "UntoleratedTaint",
    "TooManyPods",
    "Unschedulable",
    "WaitingForCapacity",
)
"""The problems of other checks whose advice knows only the present nodes."""


def examine_work(obj: Obj, _cluster: object) -> Iterator[Problem]:
    """Yield what a pod or a Job waits for. It becomes an error if another check finds that the work cannot start."""
    condition = find_condition((obj.get("status") or {}).get("conditions"), NODE_EXPECTED)
    if not condition or obj["spec"].get("nodeName"):
        return
    subject = "Job" if "template" in obj["spec"] else "pod"
    reason = condition.get("reason", "")
    cause = f"The {subject} {condition.get('message')}."
    is_tainted = UNTOLERATED in cause
    if reason == "NoPoolHelps":  # it could run on a node outside the pools, so the usual advice is right
        for symptom in SYMPTOMS:
            yield Problem(symptom, cause, TAINT_FIX if is_tainted else "", [cause], extends=True)
    elif reason == "MachineStarting":
        yield Problem(reason, cause, FIXES[reason], severity="warning")
    elif reason in FIXES:
        yield Problem(reason, cause, TAINT_FIX if is_tainted else FIXES[reason], severity="warning", replaces=SYMPTOMS)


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
        if status.get("isFailurePast"):
            cause = "Its last machine has failed to start, and no work needs one now."
            yield Problem("MachineFailed", cause, fix, evidence, severity="note")
        else:
            yield Problem("MachineFailed", "Its last machine has failed to start.", fix, evidence, severity="warning")
    kept = kept_above_maximum(pool)
    if kept:
        cause = f"The pool has more machines than its maximum of {pool['spec']['maximum']}, and they cost money."
        fix = "Remove or change what keeps a machine, or raise `spec.maximum`."
        yield Problem("AboveMaximum", cause, fix, kept, severity="warning")
    lines = differences(pool)
    if lines:
        cause = "A machine has less than the pool's spec promises."
        fix = "Correct the pool's `resources`, `labels` and `taints`, or the size in its provider's settings."
        yield Problem("SpecDiffers", cause, fix, lines, severity="warning")
    if pool["spec"].get("paused"):
        cause = "The pool is paused, so it neither creates nor deletes machines."
        evidence = [f"machines: {len(status.get('machines', ()))}"]
        yield Problem("PoolPaused", cause, "Remove `spec.paused`.", evidence, severity="warning")


CHECKS = (
    Check("machine pools", POOLS, examine_pool),
    Check("pods of pools", PODS, examine_work),
    Check("jobs of pools", JOBS, examine_work),
)
