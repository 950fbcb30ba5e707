"""Checks of a Job's status. Controllers that `managedBy` names must keep the same invariants as the built-in one."""

from collections.abc import Iterator, Mapping
from itertools import pairwise
from typing import Any

from windlass.apimachinery import checks
from windlass.apimachinery.field_errors import duplicate, invalid, required
from windlass.errors import FieldError
from windlass_kinds.batch.v1.indexes import parse_intervals

COUNTS = ("active", "failed", "ready", "succeeded", "terminating")
FINAL_CONDITIONS = ("Complete", "Failed", "FailureTarget", "SuccessCriteriaMet")

Job = Mapping[str, Any]
Errors = Iterator[FieldError]


def _conditions(status: Mapping[str, Any]) -> set[str]:
    return {condition.get("type") for condition in status.get("conditions") or () if condition.get("status") == "True"}


def validate_job_status(job: Job) -> Errors:
    """Check that the parts of a status agree with each other and with the spec."""
    status = job.get("status") or {}
    for name in COUNTS:
        yield from checks.non_negative(status.get(name, 0), f"status.{name}")
    if status.get("ready", 0) > status.get("active", 0):
        yield invalid("status.ready", status.get("ready"), "cannot set more ready pods than active")
    seen = set()
    for name, uids in (status.get("uncountedTerminatedPods") or {}).items():
        for index, uid in enumerate(uids):
            path = f"status.uncountedTerminatedPods.{name}[{index}]"
            if not uid or uid in seen:
                yield duplicate(path, uid) if uid else required(path)
            seen.add(uid)
    yield from _validate_indexes(job.get("spec") or {}, status)
    yield from _validate_outcome(status)


def _validate_indexes(spec: Mapping[str, Any], status: Mapping[str, Any]) -> Errors:
    if status.get("completedIndexes") and spec.get("completionMode") != "Indexed":
        yield invalid("status.completedIndexes", status["completedIndexes"], "requires indexed completion mode")
    if status.get("failedIndexes") is not None and spec.get("backoffLimitPerIndex") is None:
        yield invalid("status.failedIndexes", status["failedIndexes"], "requires backoffLimitPerIndex")
    intervals = []
    for name in ("completedIndexes", "failedIndexes"):
        try:
            intervals += parse_intervals(status.get(name) or "", spec.get("completions") or 0)
        except ValueError as error:
            yield invalid(f"status.{name}", status[name], str(error))
    if any(
        earlier.stop > other.start
        for earlier, other in pairwise(sorted(intervals, key=lambda interval: interval.start))
    ):
        yield invalid("status.failedIndexes", status["failedIndexes"], "must not overlap with completedIndexes")


def _validate_outcome(status: Mapping[str, Any]) -> Errors:
    conditions = _conditions(status)
    start = status.get("startTime")
    end = status.get("completionTime")
    if conditions & {"Complete", "SuccessCriteriaMet"} and conditions & {"Failed", "FailureTarget"}:
        yield invalid("status.conditions", sorted(conditions), "a Job cannot both succeed and fail")
    for final, interim in (("Complete", "SuccessCriteriaMet"), ("Failed", "FailureTarget")):
        if final in conditions and interim not in conditions:
            yield invalid("status.conditions", final, f"requires the condition {interim}=True")
    if bool(end) != ("Complete" in conditions):
        yield invalid("status.completionTime", end, "must be set if and only if the Job has Complete=True")
    if start and end and end < start:
        yield invalid("status.completionTime", end, "must not be before `startTime`")
    if conditions & {"Complete", "Failed"}:
        yield from _validate_finished(status)


def _validate_finished(status: Mapping[str, Any]) -> Errors:
    if not status.get("startTime"):
        yield required("status.startTime", "a finished Job must have a start time")
    for name in ("active", "terminating"):
        if status.get(name):
            yield invalid(f"status.{name}", status[name], "must be 0 for a finished Job")
    uncounted = status.get("uncountedTerminatedPods") or {}
    if any(uncounted.values()):
        yield invalid("status.uncountedTerminatedPods", uncounted, "must be empty for a finished Job")


def validate_job_status_update(new: Job, old: Job) -> Errors:
    """Check that a status update does not revert any progress."""
    spec = new.get("spec") or {}
    after = new.get("status") or {}
    before = old.get("status") or {}
    ended = _conditions(before) - _conditions(after)
    for name in sorted(ended.intersection(FINAL_CONDITIONS)):
        yield invalid("status.conditions", name, "cannot be disabled once it is True")
    is_elastic = spec.get("completionMode") == "Indexed" and spec.get("completions") == spec.get("parallelism")
    for name in ("failed",) if is_elastic else ("failed", "succeeded"):
        if after.get(name, 0) < before.get(name, 0):
            yield invalid(f"status.{name}", after.get(name, 0), "cannot be decreased")
    may_restart = spec.get("suspend") or "Suspended" in ended
    for name in ("completionTime",) if may_restart else ("completionTime", "startTime"):
        if before.get(name) and after.get(name) != before[name]:
            yield invalid(f"status.{name}", after.get(name), "cannot be changed once it is set")
