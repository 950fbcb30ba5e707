"""Decides which Job is due, which running Jobs it replaces, and which old Jobs are deleted. Pure."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from typing import Any

from windlass import Obj, ObjView
from windlass.clock import MAX_SKEW_SECONDS, Gap, chronological, is_future, parse_rfc3339, rfc3339
from windlass.objects import (
    annotations_of,
    get_controller_of,
    is_being_deleted,
    labels_of,
    new_controller_ref,
)
from windlass_controllers.job.plan import finished_as
from windlass_kinds.objects.workloads import Schedule

MAX_MISSED = 100  # where Kubernetes starts to warn
SCHEDULED = "batch.kubernetes.io/cronjob-scheduled-timestamp"
INSTANTIATE = "cronjob.kubernetes.io/instantiate"


@dataclass(slots=True)
class CronPlan:
    """The actions of one sync. `create` is the Job that is due, and `wake_seconds` the time until the next run."""

    status: Obj
    create: Obj | None = None
    delete: list[Obj] = field(default_factory=list)
    events: list[tuple[str, str, str]] = field(default_factory=list)
    wake_seconds: float | None = None


def job_name(cron_job: ObjView, due: datetime) -> str:
    """Return the Job's name for a scheduled time. It is deterministic, so that the Job is created only once."""
    return f"{cron_job['metadata']['name']}-{int(due.timestamp()) // 60}"


def is_scheduled(cron_job: ObjView, job: ObjView) -> bool:
    """Return whether the schedule started a Job, and not a user (`kubectl create job --from`)."""
    moment = annotations_of(job).get(SCHEDULED)
    try:
        return moment is not None and job["metadata"]["name"] == job_name(cron_job, parse_rfc3339(moment))
    except ValueError:
        return False


def new_job(cron_job: ObjView, due: datetime) -> Obj:
    """Build the Job that is due."""
    template = cron_job["spec"].get("jobTemplate") or {}
    return {
        "apiVersion": "batch/v1",
        "kind": "Job",
        "metadata": {
            "name": job_name(cron_job, due),
            "namespace": cron_job["metadata"]["namespace"],
            "labels": dict(labels_of(template)),
            "annotations": {**annotations_of(template), SCHEDULED: rfc3339(due)},
            "ownerReferences": [new_controller_ref(cron_job)],
        },
        "spec": template.get("spec") or {},
    }


def last_due(schedule: Schedule, earliest: datetime, now: datetime) -> tuple[datetime | None, int]:
    """Return the latest scheduled time in (earliest, now], and the number of such times, up to MAX_MISSED + 1."""
    found: datetime | None = None
    count = 0
    moment = earliest
    while (moment := schedule.next_after(moment)) <= now:
        found = moment
        count += 1
        if count > MAX_MISSED:
            # Too many to iterate over: search backwards from now instead.
            return _newest(schedule, now) or found, count
    return found, count


def _newest(schedule: Schedule, now: datetime) -> datetime | None:
    for back in (timedelta(hours=1), timedelta(days=1), timedelta(days=32), timedelta(days=366)):
        found = None
        moment = now - back
        while (moment := schedule.next_after(moment)) <= now:
            found = moment
        if found is not None:
            return found
    return None


def plan_cron(cron_job: ObjView, jobs: Sequence[Obj], now: datetime, gaps: Sequence[Gap] = ()) -> CronPlan:
    """Return the plan for a CronJob and the Jobs that it owns. Raises ScheduleError."""
    spec = cron_job["spec"]
    status = cron_job.get("status") or {}
    owned = [j for j in jobs if (get_controller_of(j) or {}).get("uid") == cron_job["metadata"]["uid"]]
    listed = {a.get("uid"): a.get("name") for a in status.get("active") or ()}
    running = [j for j in owned if not finished_as(j) and (j["metadata"]["uid"] in listed or is_scheduled(cron_job, j))]
    plan = CronPlan(status=_status(status, owned, running, now), events=_job_events(owned, running, listed))
    plan.delete = _expired(cron_job, owned, now, gaps)
    if spec.get("suspend") or is_being_deleted(cron_job):
        return plan
    schedule = Schedule(spec["schedule"], spec.get("timeZone") or "")
    last = status.get("lastScheduleTime") or cron_job["metadata"].get("creationTimestamp")
    earliest = parse_rfc3339(last) if last else now
    if is_future(earliest, now):
        # The status keeps that time until the next run: if it is the clock that is wrong now, no run is repeated.
        earliest = now - timedelta(seconds=MAX_SKEW_SECONDS)
        message = f"The last run or the creation is dated {last}, in the future. The schedule continues from now"
        plan.events.append(("Warning", "ClockSetBack", message))
    deadline = spec.get("startingDeadlineSeconds")
    if deadline is not None:
        earliest = max(earliest, now - timedelta(seconds=int(deadline)))
    due, count = last_due(schedule, earliest, now)
    plan.wake_seconds = max(0.0, (schedule.next_after(now) - now).total_seconds())
    if count > MAX_MISSED:
        message = "too many missed start times. Set or decrease .spec.startingDeadlineSeconds or check clock skew"
        plan.events.append(("Warning", "TooManyMissedTimes", message))
    if due is not None:
        _start_job(plan, cron_job, running, due, gaps)
    return plan


def _is_in_gap(due: datetime, gaps: Sequence[Gap]) -> bool:
    """Return whether a run may only be due because the clock is wrong. It starts, but deletes no other Job."""
    return any(gap.start < due.timestamp() <= gap.end for gap in gaps)


def _start_job(plan: CronPlan, cron_job: ObjView, running: Sequence[Obj], due: datetime, gaps: Sequence[Gap]) -> None:
    policy = cron_job["spec"].get("concurrencyPolicy") or "Allow"
    name = job_name(cron_job, due)
    if any(j["metadata"]["name"] == name for j in running):
        plan.status["lastScheduleTime"] = rfc3339(due)
        return
    if policy == "Forbid" and running:
        message = "Not starting job because prior execution is running and concurrency policy is Forbid"
        plan.events.append(("Normal", "JobAlreadyActive", message))
        return
    if policy == "Replace" and running and _is_in_gap(due, gaps):
        message = "Not replacing the running job for a time that the clock has skipped"
        plan.events.append(("Normal", "JobAlreadyActive", message))
        return
    if policy == "Replace":
        plan.delete += [j for j in running if j not in plan.delete]
    plan.create = new_job(cron_job, due)
    plan.status["lastScheduleTime"] = rfc3339(due)


def _status(before: ObjView, owned: Sequence[Obj], running: Sequence[Obj], now: datetime) -> Obj:
    status: Obj = {key: before[key] for key in ("lastScheduleTime", "lastSuccessfulTime") if before.get(key)}
    status["active"] = [reference(j) for j in sorted(running, key=lambda j: j["metadata"]["name"])]
    completion_times = [j["status"].get("completionTime") or "" for j in owned if finished_as(j) == "Complete"]
    newest = max([*completion_times, status.get("lastSuccessfulTime", "")], key=lambda time: chronological(time, now))
    if newest:
        status["lastSuccessfulTime"] = newest
    return status


def _job_events(owned: Sequence[Obj], running: Sequence[Obj], listed: Mapping[Any, Any]) -> list[tuple[str, str, str]]:
    """Report the outcome of previously active Jobs, and running Jobs that this controller did not start.

    As in Kubernetes, a manually created Job is not active, so the concurrency policy ignores it. Unlike there, it
    causes no warning, because a user has requested it.
    """
    uids = {j["metadata"]["uid"] for j in owned}
    active = {j["metadata"]["uid"] for j in running}
    events = [
        ("Normal", "MissingJob", f"Active job went missing: {name}") for uid, name in listed.items() if uid not in uids
    ]
    for job in owned:
        name = job["metadata"]["name"]
        finished = finished_as(job)
        uid = job["metadata"]["uid"]
        if finished and uid in listed:
            events.append(("Normal", "SawCompletedJob", f"Saw completed job: {name}, condition: {finished}"))
        elif not finished and uid not in active and annotations_of(job).get(INSTANTIATE) != "manual":
            message = f"Saw a job that the controller did not create or forgot: {name}"
            events.append(("Warning", "UnexpectedJob", message))
    return events


def reference(job: ObjView) -> Obj:
    """Return a Job's entry in `status.active`."""
    metadata = job["metadata"]
    return {
        "kind": "Job",
        "namespace": metadata["namespace"],
        "name": metadata["name"],
        "uid": metadata["uid"],
        "apiVersion": "batch/v1",
        "resourceVersion": metadata.get("resourceVersion", ""),
    }


def _expired(cron_job: ObjView, owned: Sequence[Obj], now: datetime, gaps: Sequence[Gap]) -> list[Obj]:
    """Return the finished Jobs beyond the history limits, the oldest first."""
    found: list[Obj] = []
    for kind, key, default in (("Complete", "successfulJobsHistoryLimit", 3), ("Failed", "failedJobsHistoryLimit", 1)):
        limit = cron_job["spec"].get(key)
        finished = [j for j in owned if finished_as(j) == kind and not is_being_deleted(j)]
        finished.sort(key=lambda j: chronological((j.get("status") or {}).get("startTime") or "", now))
        keep = default if limit is None else int(limit)
        if keep and finished and is_scheduled(cron_job, finished[-1]):
            due = parse_rfc3339(annotations_of(finished[-1])[SCHEDULED])
            if _is_in_gap(due, gaps):
                keep += 1
        found += finished[: max(0, len(finished) - keep)]
    return found
