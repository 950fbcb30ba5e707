"""Reads a Queue's history from its status, and computes the statuses of Queues and Jobs after a plan. Pure."""

import math
from collections.abc import Iterable, Sequence
from datetime import datetime
from typing import NamedTuple

from windlass import Obj, ObjView
from windlass.clock import rfc3339
from windlass.objects import annotations_of, key_of, set_condition
from windlass_kinds.objects.workloads import ADMITTED, ADMITTED_PODS, admitted_pods
from windlass_queues.amounts import Amounts, format_amounts, parse_amounts
from windlass_queues.gangs import Queue, Wait
from windlass_queues.jobs import admission_of, past_seconds, seconds_of
from windlass_queues.members import IMPLICIT_QUEUE
from windlass_queues.names import LOWER_PRIORITY, PROMOTE_AFTER_SECONDS
from windlass_queues.wait_records import WaitRecord
from windlass_queues.workloads import Workload

HALF_LIFE_SECONDS = 24 * 3600
MAX_LISTED_JOBS = 500
MAX_PLACE_IN_JOB = 20
"""Each start changes the place of every Job behind it, so only the first Jobs are updated with theirs."""
FAR_BACK = f"behind place {MAX_PLACE_IN_JOB}"
MAX_MESSAGE_LENGTH = 500


class Waiter(NamedTuple):
    """A workload that waits. `place` counts from 1, and is None if it cannot start."""

    workload: Workload
    wait: Wait
    place: int | None

    @property
    def message(self) -> str:
        """The place and the reason, for users."""
        if self.place is None:
            return self.wait.message[:MAX_MESSAGE_LENGTH]
        position = f"place {self.place}" if self.place <= MAX_PLACE_IN_JOB else FAR_BACK
        queue = self.workload.reading.queue
        line = "among the pods without a Queue" if queue == IMPLICIT_QUEUE else f'in Queue "{queue}"'
        return f"{position} {line}: {self.wait.message}"[:MAX_MESSAGE_LENGTH]

    @property
    def record(self) -> WaitRecord:
        """The wait, for a condition whose own reason is taken."""
        return WaitRecord(self.wait.reason.value, self.message)


def pod_message(waiter: Waiter) -> str:
    """Return what a pod shows while it waits."""
    queue = waiter.workload.reading.queue
    name = waiter.workload.obj["metadata"]["name"]
    if waiter.workload.is_job:
        return f'its Job waits in Queue "{queue}"; see `windlass why job/{name}`'
    return waiter.record.for_pod()


def waiting_jobs(queue: ObjView) -> list[Obj]:
    """Return the entries of a Queue's status for its waiting Jobs and pods."""
    return list((queue.get("status") or {}).get("waitingJobs") or ())


def read_queue(queue: ObjView, now: float) -> Queue:
    """Return a Queue's rules and history."""
    spec = queue["spec"]
    oldest = (queue.get("status") or {}).get("oldest")
    waited = now - past_seconds(oldest["since"], now) if oldest else -math.inf
    return Queue(
        guaranteed=parse_amounts(spec.get("guaranteed")),
        weight=spec.get("weight", 1),
        preempts_own=spec.get("preemptWithinQueue") == LOWER_PRIORITY,
        recent_use=_recent_use(queue.get("status") or {}, now),
        promoted=oldest["uid"] if oldest and waited >= spec.get("promoteAfterSeconds", PROMOTE_AFTER_SECONDS) else "",
    )


def _recent_use(status: ObjView, now: float) -> dict[str, float]:
    """Return the moving average of the use in thousandths. The use has been constant since the status was written."""
    if "updateTime" not in status:
        return {}
    kept = 0.5 ** (max(0.0, math.floor(now) - seconds_of(status["updateTime"])) / HALF_LIFE_SECONDS)
    used = parse_amounts(status.get("used"))
    before = status.get("recentUse") or {}
    return {name: kept * 1000 * before.get(name, 0) + (1 - kept) * used.get(name, 0) for name in {*used, *before}}


def updated_job(workload: Workload, waiter: Waiter | None, now: datetime) -> Obj | None:
    """Return a Job with its condition and the number of pods that it may have, or None if both stay."""
    job = workload.obj
    before = admission_of(workload.obj)
    wanted = workload.wanted_pods()
    condition: Obj = {}
    if workload.reading.running:
        message = f'started by Queue "{workload.reading.queue}"'
        if waiter is not None and not workload.is_gang:
            message = waiter.record.for_started_job()
        condition = {"status": "True", "reason": "Started", "message": message}
    elif waiter is not None:
        condition = {"status": "False", "reason": waiter.wait.reason.value, "message": waiter.message}
    if condition.items() <= before.items() and admitted_pods(job) == wanted:
        return None
    status = dict(job.get("status") or {})
    if condition:
        status["conditions"] = set_condition(status.get("conditions"), {"type": ADMITTED, **condition}, rfc3339(now))
    metadata = {**job["metadata"], "annotations": {**annotations_of(job), ADMITTED_PODS: str(wanted)}}
    return {**job, "metadata": metadata, "status": status}


def use_of(name: str, workloads: Iterable[Workload]) -> Obj:
    """Return the fields of a Queue's status that describe what runs."""
    used = Amounts()
    running = 0
    for workload in workloads:
        slots = [slot for slot in (*workload.reading.running, *workload.reading.leaving) if slot.gang.queue == name]
        if slots and workload.reading.running:
            running += 1
        for slot in slots:
            used.update(slot.gang.amounts)
    return {"used": format_amounts(used), "running": running}


def entries_of(waiters: Sequence[Waiter]) -> list[Obj]:
    """Return the entries of a Queue's status."""
    entries = []
    for workload, wait, place in waiters[:MAX_LISTED_JOBS]:
        entry: Obj = {
            "job": key_of(workload.obj),
            "reason": wait.reason.value,
            "message": wait.message[:MAX_MESSAGE_LENGTH],
        }
        if not workload.is_job:
            entry["kind"] = "Pod"
        if place is not None:
            entry["place"] = place
        entries.append(entry)
    return entries


def updated_queue(queue: ObjView, fields: Obj, now: datetime) -> Obj | None:
    """Return a Queue with these fields as its status, or None if it has them."""
    before = queue.get("status") or {}
    # The API omits empty values. Treating them as changes would write the Queue after every plan.
    if all((before.get(key) or None) == (value or None) for key, value in fields.items()):
        return None
    recent_use = {name: amount / 1000 for name, amount in _recent_use(before, now.timestamp()).items()}
    status = {**fields, "recentUse": recent_use, "updateTime": rfc3339(now)}
    return {**queue, "status": {key: value for key, value in status.items() if value is not None}}
