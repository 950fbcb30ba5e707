"""Sums up a run for its user. Pure."""

from collections import defaultdict
from collections.abc import Iterable, Sequence
from typing import NamedTuple

from windlass import Obj
from windlass.objects import annotations_of, is_being_deleted
from windlass_run import names, states
from windlass_run.arrays import trial_number
from windlass_run.states import Outcome


class Result(NamedTuple):
    """The exit code of a finished run, and sentences that continue its name."""

    code: int
    summary: str
    details: Sequence[str] = ()


def latest_pods(pods: Iterable[Obj]) -> dict[int, Obj]:
    """Return the last attempt of each rank or trial. Pods that exist come after those that only the history knows."""
    ordered = sorted(pods, key=lambda pod: ("status" in pod, pod["metadata"].get("creationTimestamp", "")))
    return {states.index_of(pod): pod for pod in ordered}


def result_of(job: Obj, pods: Sequence[Obj]) -> Result:
    """Return the result of a finished run. `pods` that ended in the same second are in the order of their ends."""
    failure = states.failure_of(job)
    if states.is_cancelled(job):
        return Result(states.CANCELLED, "was cancelled")
    has_launcher = names.LAUNCHER in annotations_of(job) and names.NO_LAUNCHER not in annotations_of(job)
    if not (failure or has_launcher):  # nothing has turned the 0 into a failure
        for pod in latest_pods(pods).values():
            if pod.get("status", {}).get("phase") == "Succeeded" and states.outcome(pod).is_disruption:
                return Result(states.NOT_RUN, f"exited with 0, but may be unfinished: it {states.outcome(pod)}")
    if states.is_array(job):
        return _result_of_trials(job, latest_pods(pods))
    if not failure:
        return Result(0, "succeeded")
    if failure.get("reason") == "DeadlineExceeded":
        return Result(states.TIMED_OUT, str(states.out_of_time()))
    latest = latest_pods(pods).values()
    failed = [(pod, states.outcome(pod)) for pod in pods if pod in latest and states.outcome(pod).code]
    if not failed:
        return Result(states.NOT_RUN, f"failed: {failure.get('message') or failure.get('reason')}")
    pod, outcome = min(failed, key=_as_cause)
    rank = f"failed: rank {states.index_of(pod)} " if states.size_of(job) > 1 else ""
    return Result(outcome.code, f"{rank}{outcome}")


def _as_cause(failure: tuple[Obj, Outcome]) -> tuple[bool, bool, str]:
    """Order the ranks. When one is lost, the others fail or are deleted because of it."""
    pod, outcome = failure
    return not outcome.is_disruption, is_being_deleted(pod) or "status" not in pod, states.finished_at(pod)


def _result_of_trials(job: Obj, pods: dict[int, Obj]) -> Result:
    succeeded = set(states.indexes(job, "completedIndexes"))
    failed: dict[Outcome, list[int]] = defaultdict(list)
    for index in sorted(set(range(states.size_of(job))) - succeeded):
        outcome = states.outcome(pods[index]) if index in pods else Outcome(states.NOT_RUN, "did not finish")
        failed[outcome].append(trial_number(job, index))
    details = []
    for outcome, numbers in failed.items():
        noun = "trials" if len(numbers) > 1 else "trial"
        details.append(f"{noun} {_ranges(numbers)}: {outcome}")
    code = next((outcome.code or states.NOT_RUN for outcome in failed), 0)
    return Result(code, f"finished: {len(succeeded)} of {states.size_of(job)} trials succeeded", details)


def _ranges(numbers: Sequence[int]) -> str:
    """Return ascending numbers in the form `1,3-5`."""
    runs: list[list[int]] = []
    for number in numbers:
        if runs and number == runs[-1][-1] + 1:
            runs[-1].append(number)
        else:
            runs.append([number])
    return ",".join(f"{run[0]}-{run[-1]}" if len(run) > 1 else str(run[0]) for run in runs)


def progress_of(job: Obj) -> tuple[int, str]:
    """Return how many trials have finished, and that as a text."""
    failed = len(states.indexes(job, "failedIndexes"))
    finished = len(states.indexes(job, "completedIndexes")) + failed
    text = f"{finished} of {states.size_of(job)} trials finished"
    if failed:
        text += f", {failed} failed"
    return finished, text


def state_of(job: Obj, pods: Sequence[Obj]) -> tuple[str, str]:
    """Return a run's state as a word, and the details."""
    if states.is_cancelled(job):
        return "Cancelled", ""
    if states.is_finished(job):
        result = result_of(job, pods)
        summary = result.summary.removeprefix("finished: ").removeprefix("failed: ").removeprefix("succeeded")
        return "Failed" if result.code else "Succeeded", summary
    progress = progress_of(job)[1] if states.is_array(job) else ""
    nodes = sorted({pod["spec"]["nodeName"] for pod in pods if states.is_running(pod)})
    if nodes:
        return "Running", progress or f"on {', '.join(nodes)}"
    return "Waiting", states.waiting_reason(job, pods) or progress
