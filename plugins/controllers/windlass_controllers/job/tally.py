"""Counts each pod exactly once, even across restarts of the controller. Pure.

A pod has a finalizer until it is counted. A terminated pod is first listed in the Job's `uncountedTerminatedPods`, and
then its finalizer is removed. The counter is incremented when a listed pod is seen without the finalizer.
"""

from collections.abc import Sequence
from dataclasses import dataclass, field

from windlass import Obj, ObjView
from windlass.apimachinery.meta import is_ready
from windlass.objects import is_being_deleted
from windlass_controllers.job.failures import FAIL_INDEX, FAIL_JOB, IGNORE, match_failure_policy
from windlass_controllers.job.indexes import IndexSet, failures_of, format_indexes, index_of, parse_indexes
from windlass_controllers.pods import is_active, phase_of

FINALIZER = "batch.kubernetes.io/job-tracking"
MAX_UNCOUNTED = 500
"""How many pods the status lists at a time. All pods of a large Job would exceed the size limit."""


def is_tracked(pod: ObjView) -> bool:
    """Return whether a pod still waits to be counted."""
    return FINALIZER in (pod["metadata"].get("finalizers") or ())


def is_open(pod: ObjView) -> bool:
    """Return whether a pod still affects its Job. A counted success does not, but failures are read again."""
    return is_tracked(pod) or phase_of(pod) != "Succeeded"


def has_failed(job: ObjView, pod: ObjView) -> bool:
    """Return whether a pod counts as failed. One deleted while running does, unless only the Failed phase counts."""
    if phase_of(pod) == "Failed":
        return True
    only_failed = job["spec"].get("podReplacementPolicy") == "Failed"
    return not only_failed and is_being_deleted(pod) and phase_of(pod) != "Succeeded"


@dataclass(slots=True)
class Tally:
    """A Job's pods by state, and its counters."""

    active: list[Obj] = field(default_factory=list)
    terminating: list[Obj] = field(default_factory=list)
    ready: int = 0
    succeeded: int = 0
    failed: int = 0
    uncounted_succeeded: set[str] = field(default_factory=set)
    uncounted_failed: set[str] = field(default_factory=set)
    completed: IndexSet = field(default_factory=IndexSet)
    failed_indexes: IndexSet = field(default_factory=IndexSet)
    release: list[Obj] = field(default_factory=list)
    """Pods whose finalizer may be removed once the status is written."""
    job_failure: str = ""
    """Why the podFailurePolicy fails the Job, if it does."""
    index_failures: dict[int, tuple[int, int]] = field(default_factory=dict)
    """The counted and the ignored failures of each index, by its last pod."""
    last_failure: str = ""
    """When the most recently failed pod terminated, in the API's timestamp format."""

    @property
    def all_succeeded(self) -> int:
        """The number of successes, including uncounted ones."""
        return self.succeeded + len(self.uncounted_succeeded)

    @property
    def all_failed(self) -> int:
        """The number of failures, including uncounted ones."""
        return self.failed + len(self.uncounted_failed)

    def status_fields(self, *, indexed: bool, per_index: bool) -> Obj:
        """Return the counters of the status."""
        counts: Obj = {
            "active": len(self.active),
            "ready": self.ready,
            "terminating": len(self.terminating),
            "succeeded": self.succeeded,
            "failed": self.failed,
        }
        uncounted = {
            name: sorted(uids)
            for name, uids in (("succeeded", self.uncounted_succeeded), ("failed", self.uncounted_failed))
            if uids
        }
        counts["uncountedTerminatedPods"] = uncounted
        if indexed:
            counts["completedIndexes"] = format_indexes(self.completed)
        if per_index:
            counts["failedIndexes"] = format_indexes(self.failed_indexes)
        return counts


def tally(job: ObjView, pods: Sequence[Obj]) -> Tally:
    """Count a Job's pods on top of its status."""
    spec = job["spec"]
    status = job.get("status") or {}
    indexed = spec.get("completionMode") == "Indexed"
    completions = int(spec.get("completions") or 0)
    counts = Tally(succeeded=int(status.get("succeeded") or 0), failed=int(status.get("failed") or 0))
    if indexed:
        counts.completed = parse_indexes(status.get("completedIndexes"), completions)
        counts.failed_indexes = parse_indexes(status.get("failedIndexes"), completions)
    _count_listed(counts, status.get("uncountedTerminatedPods") or {}, pods)
    for pod in pods:
        _take(counts, job, pod, indexed=indexed)
    not_failed = counts.failed_indexes.complement(completions).union(counts.completed)
    counts.failed_indexes = not_failed.complement(completions)
    return counts


def limit_uncounted(job: ObjView, counted: Tally, pods: Sequence[Obj]) -> Tally:
    """Return the part of a tally that may be written now. Terminated pods beyond the limit wait for a later sync."""
    if len(counted.release) <= MAX_UNCOUNTED:
        return counted
    uncounted = (job.get("status") or {}).get("uncountedTerminatedPods") or {}
    listed = {*(uncounted.get("succeeded") or ()), *(uncounted.get("failed") or ())}
    ranked = sorted((pod["metadata"]["uid"] for pod in counted.release), key=lambda uid: uid not in listed)
    later = set(ranked[MAX_UNCOUNTED:])
    return tally(job, [pod for pod in pods if pod["metadata"]["uid"] not in later])


def _count_listed(counts: Tally, listed: ObjView, pods: Sequence[Obj]) -> None:
    """Count the listed pods that no longer have the finalizer. The others stay listed."""
    waiting = {pod["metadata"]["uid"] for pod in pods if is_tracked(pod)}
    for uid in listed.get("succeeded") or ():
        if uid in waiting:
            counts.uncounted_succeeded.add(uid)
        else:
            counts.succeeded += 1
    for uid in listed.get("failed") or ():
        if uid in waiting:
            counts.uncounted_failed.add(uid)
        else:
            counts.failed += 1


def _take(counts: Tally, job: ObjView, pod: Obj, *, indexed: bool) -> None:
    if is_active(pod):
        counts.active.append(pod)
        if is_ready(pod):
            counts.ready += 1
        return
    if is_being_deleted(pod) and phase_of(pod) not in {"Succeeded", "Failed"}:
        counts.terminating.append(pod)
    failed = has_failed(job, pod)
    was_withdrawn = is_being_deleted(pod) and not is_tracked(pod)
    if failed and not was_withdrawn:
        _take_failure(counts, job, pod, index_of(pod))
    if not is_tracked(pod):
        return
    if phase_of(pod) == "Succeeded":
        _take_success(counts, job, pod, indexed=indexed)
        counts.release.append(pod)
    elif failed:
        if match_failure_policy(job, pod).action != IGNORE:
            counts.uncounted_failed.add(pod["metadata"]["uid"])
        counts.release.append(pod)


def _take_success(counts: Tally, job: ObjView, pod: Obj, *, indexed: bool) -> None:
    """List a success as uncounted. In an Indexed Job, a pod with an invalid or completed index is ignored."""
    uid = pod["metadata"]["uid"]
    index = index_of(pod)
    if uid in counts.uncounted_failed:  # it was deleted while it ran, and is listed as a failure
        return
    if not indexed:
        counts.uncounted_succeeded.add(uid)
    elif index is not None and index < int(job["spec"].get("completions") or 0):
        if index not in counts.completed or uid in counts.uncounted_succeeded:
            counts.uncounted_succeeded.add(uid)
        counts.completed.add(index)


def _take_failure(counts: Tally, job: ObjView, pod: Obj, index: int | None) -> None:
    found = match_failure_policy(job, pod)
    counts.last_failure = max(counts.last_failure, _finished_at(pod))
    if found.action == FAIL_JOB:
        counts.job_failure = counts.job_failure or found.message
    limit = job["spec"].get("backoffLimitPerIndex")
    if index is None or limit is None:
        return
    count, ignored = failures_of(pod)
    if found.action == IGNORE:
        ignored += 1
    else:
        count += 1
    counts.index_failures[index] = max((count, ignored), counts.index_failures.get(index, (0, 0)))
    if found.action == FAIL_INDEX or count > int(limit):
        counts.failed_indexes.add(index)


def _finished_at(pod: ObjView) -> str:
    status = pod.get("status") or {}
    metadata = pod["metadata"]
    ends = [
        str(entry["state"]["terminated"].get("finishedAt") or "")
        for entry in status.get("containerStatuses") or ()
        if (entry.get("state") or {}).get("terminated")
    ]
    return max([*ends, str(metadata.get("deletionTimestamp") or "")], default="")
