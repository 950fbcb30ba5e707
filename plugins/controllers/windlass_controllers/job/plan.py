"""Plans a Job's pod creations and deletions, and its status. Pure."""

from collections.abc import Sequence
from dataclasses import dataclass, field
from datetime import datetime
from itertools import islice

from windlass import Obj, ObjView
from windlass.backoff import doubled
from windlass.clock import Age, rfc3339, wall_age
from windlass.objects import find_condition, is_condition_true, remove_condition, set_condition
from windlass_controllers.job.indexes import IndexSet, index_of, parse_indexes
from windlass_controllers.job.tally import Tally, limit_uncounted, tally
from windlass_controllers.replicaset.plan import rank_for_deletion, restarts
from windlass_kinds.objects.workloads import ADMITTED, admitted_pods, deadline_start, is_gated

BURST = 500  # kube-controller-manager's limit per sync
FIRST_DELAY_SECONDS = 10.0
MAX_DELAY_SECONDS = 600.0
ADMISSION_SECONDS = 30.0
FAILURE_TARGET = "FailureTarget"
SUCCESS_TARGET = "SuccessCriteriaMet"


@dataclass(frozen=True, slots=True)
class PodWanted:
    """A pod to create. `index` is None in a non-indexed Job, and the others count the index's failures."""

    index: int | None = None
    failures: int = 0
    ignored_failures: int = 0


@dataclass(slots=True)
class JobPlan:
    """The actions of one sync.

    `status` lists the pods in `release`, so it is written before they lose their finalizers.

    `status` does not count the pods in `create`. `delete` are the pods of a finishing Job, which are counted as they
    terminate. `withdraw` are excess pods, after parallelism was lowered or the Job was suspended. They are not
    failures, so they lose their finalizers first and are not counted.
    """

    status: Obj
    create: list[PodWanted] = field(default_factory=list)
    delete: list[Obj] = field(default_factory=list)
    withdraw: list[Obj] = field(default_factory=list)
    release: list[Obj] = field(default_factory=list)
    events: list[tuple[str, str, str]] = field(default_factory=list)
    again_seconds: float | None = None


def finished_as(job: ObjView) -> str:
    """Return Complete or Failed, or '' if the Job has not finished."""
    conditions = (job.get("status") or {}).get("conditions")
    return next((kind for kind in ("Complete", "Failed") if is_condition_true(conditions, kind)), "")


def plan_job(job: ObjView, pods: Sequence[Obj], now: datetime, age: Age | None = None) -> JobPlan:
    """Return the plan for a Job and the pods that it owns."""
    age = age or wall_age(now)
    counted = tally(job, pods)
    written = limit_uncounted(job, counted, pods)
    spec = job["spec"]
    before = job.get("status") or {}
    conditions = list(before.get("conditions") or ())
    plan = JobPlan(status={}, release=written.release)
    if finished_as(job):
        plan.delete = list(counted.active)
        plan.status = {"active": 0, **before}
        return plan
    started = before.get("startTime")
    if not spec.get("suspend") and (started is None or is_condition_true(conditions, "Suspended")):
        conditions = _resume(plan, conditions, now)
        started = rfc3339(now)  # resuming restarts the deadline
    outcome = _outcome(spec, conditions, counted, deadline_start(job, started), age)
    if outcome is not None:
        started = started or rfc3339(now)  # a suspended Job can finish without having run
        conditions = _mark(conditions, outcome, now)
        plan.delete = list(counted.active)
        _finish(plan, conditions, outcome, counted, now)
    elif spec.get("suspend"):
        conditions = _suspend(plan, conditions, counted, now)
    else:
        _manage(plan, spec, counted, now, age)
        if is_gated(job):
            plan.create = []
        else:
            admitted = admitted_pods(job)
            if admitted is not None:
                _hold_back(plan, admitted - len(counted.active), conditions, age(str(started)))
        _watch_deadline(plan, spec, deadline_start(job, started), age)
    conditions = plan.status.pop("conditions", conditions)
    kept = {key: before[key] for key in ("completionTime",) if key in before}
    plan.status = {**kept, **plan.status, **_counts(spec, written), "conditions": conditions}
    if started is not None:
        plan.status["startTime"] = started
        if "completionTime" in plan.status:  # the previous leader's clock may have been ahead
            plan.status["completionTime"] = max(started, plan.status["completionTime"])
    return plan


def _counts(spec: ObjView, counted: Tally) -> Obj:
    return counted.status_fields(
        indexed=spec.get("completionMode") == "Indexed", per_index=spec.get("backoffLimitPerIndex") is not None
    )


@dataclass(frozen=True, slots=True)
class _Outcome:
    """A Job's outcome: whether it `failed`, and the reason shown to users."""

    failed: bool
    reason: str
    message: str


def _outcome(
    spec: ObjView, conditions: Sequence[ObjView], counted: Tally, started: str | None, age: Age
) -> _Outcome | None:
    """Return the Job's outcome, or None if it is still running. A recorded outcome never changes."""
    for kind, failed in ((FAILURE_TARGET, True), (SUCCESS_TARGET, False)):
        found = next((c for c in conditions if c["type"] == kind and c.get("status") == "True"), None)
        if found is not None:
            return _Outcome(failed, str(found.get("reason") or ""), str(found.get("message") or ""))
    if counted.job_failure:
        return _Outcome(failed=True, reason="PodFailurePolicy", message=counted.job_failure)
    limit = int(spec.get("backoffLimit") or 0)
    if counted.all_failed > limit or _restarted_too_often(spec, counted, limit):
        return _Outcome(
            failed=True, reason="BackoffLimitExceeded", message="Job has reached the specified backoff limit"
        )
    deadline = None if spec.get("suspend") else spec.get("activeDeadlineSeconds")
    if deadline is not None and started and age(started) >= int(deadline):
        message = "Job was active longer than specified deadline"
        return _Outcome(failed=True, reason="DeadlineExceeded", message=message)
    if spec.get("completionMode") == "Indexed":
        return _indexed_outcome(spec, counted)
    return _non_indexed_outcome(spec, counted)


def _restarted_too_often(spec: ObjView, counted: Tally, limit: int) -> bool:
    if (spec["template"].get("spec") or {}).get("restartPolicy") != "OnFailure":
        return False
    count = sum(restarts(pod) for pod in counted.active)
    return count > 0 if limit == 0 else count >= limit


def _non_indexed_outcome(spec: ObjView, counted: Tally) -> _Outcome | None:
    completions = spec.get("completions")
    one_is_enough = completions is None and counted.all_succeeded > 0 and not counted.active
    done = one_is_enough or (completions is not None and counted.all_succeeded >= int(completions))
    message = "Reached expected number of succeeded pods"
    return _Outcome(failed=False, reason="CompletionsReached", message=message) if done else None


def _indexed_outcome(spec: ObjView, counted: Tally) -> _Outcome | None:
    completions = int(spec.get("completions") or 0)
    max_failed = spec.get("maxFailedIndexes")
    if max_failed is not None and len(counted.failed_indexes) > int(max_failed):
        message = "Job has exceeded the specified maximal number of failed indexes"
        return _Outcome(failed=True, reason="MaxFailedIndexesExceeded", message=message)
    if counted.failed_indexes and len(counted.completed.union(counted.failed_indexes)) >= completions:
        return _Outcome(failed=True, reason="FailedIndexes", message="Job has failed indexes")
    for index, rule in enumerate((spec.get("successPolicy") or {}).get("rules") or ()):
        wanted = rule.get("succeededIndexes")
        of = parse_indexes(wanted, completions) if wanted else IndexSet([range(completions)])
        need = rule.get("succeededCount")
        succeeded = len(of) + len(counted.completed) - len(of.union(counted.completed))
        if succeeded >= (len(of) if need is None else int(need)):
            return _Outcome(failed=False, reason="SuccessPolicy", message=f"Matched rules at index {index}")
    if len(counted.completed) >= completions:
        message = "Reached expected number of succeeded pods"
        return _Outcome(failed=False, reason="CompletionsReached", message=message)
    return None


def _mark(conditions: list[Obj], outcome: _Outcome, now: datetime) -> list[Obj]:
    kind = FAILURE_TARGET if outcome.failed else SUCCESS_TARGET
    return _set(conditions, kind, outcome, now)


def _set(conditions: list[Obj], kind: str, outcome: _Outcome, now: datetime) -> list[Obj]:
    stamp = rfc3339(now)
    condition = {"type": kind, "status": "True", "reason": outcome.reason, "message": outcome.message}
    return [{"lastProbeTime": stamp, **c} for c in set_condition(conditions, condition, stamp)]


def _finish(plan: JobPlan, conditions: list[Obj], outcome: _Outcome, counted: Tally, now: datetime) -> None:
    """Mark the Job as finished once none of its pods runs and all are counted."""
    unsettled = counted.active or counted.terminating or counted.uncounted_succeeded or counted.uncounted_failed
    if not unsettled:
        conditions = _set(conditions, "Failed" if outcome.failed else "Complete", outcome, now)
        if outcome.failed:
            plan.events.append(("Warning", outcome.reason, outcome.message))
        else:
            plan.status["completionTime"] = rfc3339(now)
            plan.events.append(("Normal", "Completed", "Job completed"))
    plan.status["conditions"] = conditions


def _suspend(plan: JobPlan, conditions: list[Obj], counted: Tally, now: datetime) -> list[Obj]:
    plan.withdraw = list(counted.active)
    if is_condition_true(conditions, "Suspended"):
        return conditions
    plan.events.append(("Normal", "Suspended", "Job suspended"))
    return _set(conditions, "Suspended", _Outcome(failed=False, reason="JobSuspended", message="Job suspended"), now)


def _resume(plan: JobPlan, conditions: list[Obj], now: datetime) -> list[Obj]:
    if not is_condition_true(conditions, "Suspended"):
        return conditions
    plan.events.append(("Normal", "Resumed", "Job resumed"))
    condition = {"type": "Suspended", "status": "False", "reason": "JobResumed", "message": "Job resumed"}
    kept = remove_condition(conditions, "Suspended")
    stamp = rfc3339(now)
    return [*kept, {**condition, "lastProbeTime": stamp, "lastTransitionTime": stamp}]


def _hold_back(plan: JobPlan, admitted: int, conditions: Sequence[Obj], waited_seconds: float) -> None:
    """Create only the admitted pods, unless no controller has come forward to admit them."""
    if find_condition(conditions, ADMITTED) is None:
        if waited_seconds >= ADMISSION_SECONDS:
            return
        plan.again_seconds = min(plan.again_seconds or ADMISSION_SECONDS, ADMISSION_SECONDS - waited_seconds)
    del plan.create[max(0, admitted) :]


def _watch_deadline(plan: JobPlan, spec: ObjView, started: str | None, age: Age) -> None:
    deadline = spec.get("activeDeadlineSeconds")
    if deadline is None or started is None:
        return
    left = int(deadline) - age(started)
    plan.again_seconds = left if plan.again_seconds is None else min(plan.again_seconds, left)


def backoff_seconds(failures: int, last_failure: str, age: Age) -> float:
    """Return how long to wait before a failed pod is replaced: 10 s after the first failure, doubling to 10 min."""
    if failures <= 0 or not last_failure:
        return 0.0
    delay = doubled(FIRST_DELAY_SECONDS, times=failures - 1, max_seconds=MAX_DELAY_SECONDS)
    return max(0.0, delay - age(last_failure))


def _manage(plan: JobPlan, spec: ObjView, counted: Tally, now: datetime, age: Age) -> None:
    """Plan the creation of missing pods and the deletion of excess ones."""
    parallelism = int(spec.get("parallelism") or 0)
    if spec.get("completionMode") == "Indexed":
        wanted = _missing_indexes(plan, spec, counted, parallelism, age)
    else:
        wanted = _wanted_plain(plan, spec, counted, now, age)
    free_slots = max(0, parallelism - len(counted.active) - len(_awaited(spec, counted)))
    plan.create = wanted[: min(free_slots, BURST)]


def _awaited(spec: ObjView, counted: Tally) -> Sequence[Obj]:
    """Return the terminating pods that may only be replaced once they have terminated."""
    return counted.terminating if spec.get("podReplacementPolicy") == "Failed" else ()


def _wanted_plain(plan: JobPlan, spec: ObjView, counted: Tally, now: datetime, age: Age) -> list[PodWanted]:
    completions = spec.get("completions")
    parallelism = int(spec.get("parallelism") or 0)
    if completions is None:
        target = len(counted.active) if counted.all_succeeded else parallelism
    else:
        target = min(parallelism, int(completions) - counted.all_succeeded)
    surplus = len(counted.active) - min(target, parallelism)
    if surplus > 0:
        plan.withdraw = rank_for_deletion(counted.active, now)[:surplus]
    missing = max(0, target - len(counted.active) - len(_awaited(spec, counted)))
    wait = backoff_seconds(counted.all_failed, counted.last_failure, age) if missing else 0.0
    if wait > 0:
        plan.again_seconds = wait
        return []
    return [PodWanted()] * min(missing, BURST)


def _missing_indexes(plan: JobPlan, spec: ObjView, counted: Tally, parallelism: int, age: Age) -> list[PodWanted]:
    completions = int(spec.get("completions") or 0)
    held: dict[int, Obj] = {}
    surplus: list[Obj] = []
    for pod in sorted(counted.active, key=lambda p: str(p["metadata"].get("creationTimestamp"))):
        index = index_of(pod)
        done = index is None or index >= completions or index in counted.completed or index in counted.failed_indexes
        if done or index in held or len(held) >= parallelism:
            surplus.append(pod)
        elif index is not None:
            held[index] = pod
    plan.withdraw = surplus
    busy = held.keys() | set(map(index_of, _awaited(spec, counted)))
    unfinished = counted.completed.union(counted.failed_indexes).complement(completions)
    # Only the indexes that have failed may have to wait, so these suffice to fill a burst.
    missing = list(islice((index for index in unfinished if index not in busy), BURST + len(counted.index_failures)))
    per_index = spec.get("backoffLimitPerIndex") is not None
    if not per_index:
        wait = backoff_seconds(counted.all_failed, counted.last_failure, age) if missing else 0.0
        if wait > 0:
            plan.again_seconds = wait
            return []
        return [PodWanted(index) for index in missing]
    ready: list[PodWanted] = []
    for index in missing:
        failures, ignored = counted.index_failures.get(index, (0, 0))
        wait = backoff_seconds(failures + ignored, counted.last_failure, age)
        if wait > 0:
            plan.again_seconds = wait if plan.again_seconds is None else min(plan.again_seconds, wait)
        else:
            ready.append(PodWanted(index, failures, ignored))
    return ready
