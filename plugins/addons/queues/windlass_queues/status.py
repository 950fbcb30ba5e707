"""Reads a Queue's history from its status, and computes the statuses of Queues and Jobs after a plan. Pure.

The gangs that the plan started are already `placed`.
"""

import math
from collections import Counter
from collections.abc import Mapping, Sequence
from datetime import datetime

from windlass import Obj, ObjView
from windlass.clock import rfc3339
from windlass.objects import set_condition
from windlass_kinds.objects.workloads import ADMITTED
from windlass_queues.amounts import Amounts, format_amounts, parse_amounts
from windlass_queues.gangs import admission_of, past_seconds, seconds_of
from windlass_queues.model import Gang, Plan, Queue
from windlass_queues.names import IN_LINE, PROMOTE_AFTER_SECONDS, Reason

HALF_LIFE_SECONDS = 24 * 3600
MAX_LISTED_JOBS = 500
MAX_PLACE_IN_JOB = 20
"""Each start changes the place of every Job behind it, so only the first Jobs are updated with theirs."""
FAR_BACK = f"behind place {MAX_PLACE_IN_JOB}"
MAX_MESSAGE_LENGTH = 500


def job_key(job: ObjView) -> str:
    """Return `namespace/name`."""
    return f"{job['metadata']['namespace']}/{job['metadata']['name']}"


def waiting_jobs(queue: ObjView) -> list[Obj]:
    """Return the entries of a Queue's status for its waiting Jobs."""
    return list((queue.get("status") or {}).get("waitingJobs") or ())


def read_queue(queue: ObjView, now: float) -> Queue:
    """Return a Queue's rules and history."""
    spec, oldest = queue["spec"], (queue.get("status") or {}).get("oldest")
    is_due = oldest and now - past_seconds(oldest["since"], now) >= spec.get(
        "promoteAfterSeconds", PROMOTE_AFTER_SECONDS
    )
    return Queue(
        guaranteed=parse_amounts(spec.get("guaranteed")),
        limit=parse_amounts(spec.get("limit")),
        weight=spec.get("weight", 1),
        recent_use=_recent_use(queue.get("status") or {}, now),
        promoted=oldest["uid"] if oldest and is_due else "",
    )


def _recent_use(status: ObjView, now: float) -> dict[str, float]:
    """Return the moving average of the use in thousandths. The use has been constant since the status was written."""
    if "updateTime" not in status:
        return {}
    kept = 0.5 ** (max(0.0, math.floor(now) - seconds_of(status["updateTime"])) / HALF_LIFE_SECONDS)
    used, before = parse_amounts(status.get("used")), status.get("recentUse") or {}
    return {name: kept * 1000 * before.get(name, 0) + (1 - kept) * used.get(name, 0) for name in {*used, *before}}


def places_of(plan: Plan) -> dict[Gang, int]:
    """Return each waiting gang's place in its Queue, from 1. A gang that cannot start has none."""
    lengths: Counter[str] = Counter()
    places = {}
    for gang, wait in plan.wait.items():
        if wait.reason in IN_LINE:
            lengths[gang.queue] += 1
            places[gang] = lengths[gang.queue]
    return places


def job_status(job: ObjView, gang: Gang, plan: Plan, place: int | None, now: datetime) -> Obj | None:
    """Return a Job's new status, or None if it stays."""
    before = admission_of(job)
    if gang in plan.stop:
        status, reason, message = "False", Reason.STOPPING.value, plan.stop[gang]
    elif gang.placed:
        status, reason, message = "True", "Started", f'started by Queue "{gang.queue}"'
    elif gang in plan.wait and (gang.pending or before.get("status") != "True"):
        wait = plan.wait[gang]
        status, reason, message = "False", wait.reason.value, _place_text(gang, place) + wait.message
    else:
        return None
    condition = {"type": ADMITTED, "status": status, "reason": reason, "message": message[:MAX_MESSAGE_LENGTH]}
    if condition.items() <= before.items():
        return None
    current = job.get("status") or {}
    return {**current, "conditions": set_condition(current.get("conditions"), condition, rfc3339(now))}


def _place_text(gang: Gang, place: int | None) -> str:
    if place is None:
        return ""
    position = f"place {place}" if place <= MAX_PLACE_IN_JOB else FAR_BACK
    return f'{position} in Queue "{gang.queue}": '


def queue_status(
    queue: ObjView, jobs: Mapping[Gang, ObjView], plan: Plan, places: Mapping[Gang, int], now: datetime
) -> Obj | None:
    """Return a Queue's new status, or None if it stays. `jobs` are its own."""
    before, used = queue.get("status") or {}, Amounts()
    for gang in jobs:
        used.update(gang.used)
    waiting = sorted((gang for gang in jobs if gang in plan.wait), key=lambda gang: places.get(gang, math.inf))
    status = {
        "used": format_amounts(used),
        "running": sum(bool(gang.placed) for gang in jobs),
        "waiting": len(waiting),
        "waitingJobs": [_entry(jobs[gang], gang, plan, places) for gang in waiting[:MAX_LISTED_JOBS]],
        "oldest": _oldest(before.get("oldest"), [gang for gang in waiting if gang in places], now),
    }
    if all((before.get(key) or None) == (value or None) for key, value in status.items()):
        return None
    recent_use = {name: amount / 1000 for name, amount in _recent_use(before, now.timestamp()).items()}
    status |= {"recentUse": recent_use, "updateTime": rfc3339(now)}
    return {key: value for key, value in status.items() if value is not None}


def _entry(job: ObjView, gang: Gang, plan: Plan, places: Mapping[Gang, int]) -> Obj:
    wait = plan.wait[gang]
    entry: Obj = {"job": job_key(job), "reason": wait.reason.value, "message": wait.message[:MAX_MESSAGE_LENGTH]}
    return {**entry, "place": places[gang]} if gang in places else entry


def _oldest(before: Obj | None, in_line: Sequence[Gang], now: datetime) -> Obj | None:
    if before and any(gang.uid == before["uid"] for gang in in_line):
        return before
    if not in_line:
        return None
    return {"uid": min(in_line, key=lambda gang: gang.arrival).uid, "since": rfc3339(now)}
