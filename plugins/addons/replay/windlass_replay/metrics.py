"""The metrics of a run, and their mean and spread over seeds. The keys are those of the JSON output."""

import math
import statistics
from bisect import bisect_right
from collections.abc import Sequence
from itertools import pairwise

from windlass import Obj
from windlass_replay.tasks import Submission

TITLES = {
    "gpuAllocatedPercent": "GPU %",
    "cpuAllocatedPercent": "CPU %",
    "memoryAllocatedPercent": "MEMORY %",
    "fragmentationPercent": "FRAGMENTED %",
    "unplacedTasks": "UNPLACED",
    "meanWaitSeconds": "WAIT (s)",
    "p95WaitSeconds": "P95 WAIT (s)",
    "meanBoundedSlowdown": "SLOWDOWN",
    "preemptions": "PREEMPTIONS",
}
"""Every metric, and its column in the table. One that does not apply to a run is None."""
REFUSED = "refusedPercentByLoad"
"""In packing mode, the requests of the dropped tasks up to each load. Both are percentages of the capacity."""
LOAD_STEP_PERCENT = 10
CURVE_POINTS = 100
SLOWDOWN_BOUND_SECONDS = 10
"""The usual bound, after Feitelson. Without it, a short wait of a very short task would dominate the mean."""


def of_packing(curve: Sequence[Obj], refusals: Sequence[tuple[float, float]]) -> Obj:
    """Return the allocation at the end, and what was refused until the cluster could have been full.

    `refusals` has, for each dropped task, the load with that task and all that was refused until then.
    """
    last_load = min(100, math.ceil(curve[-1]["x"]) + LOAD_STEP_PERCENT - 1)  # includes a step that has only begun
    loads = range(LOAD_STEP_PERCENT, last_load + 1, LOAD_STEP_PERCENT)
    refused = {str(load): max((total for x, total in refusals if x <= load), default=0.0) for load in loads}
    return {**{name: curve[-1].get(name) for name in TITLES}, REFUSED: refused, "curve": curve}


def of_time(states: Sequence[Obj], submitted: Sequence[Submission]) -> Obj:
    """Return the mean allocation over time, and the waits of the tasks that ran. Work lost to preemption is waiting."""
    result: Obj = {name: _mean_over_time(states, name) if name in states[0] else None for name in TITLES}
    waits = {task: task.started_at - task.arrived_at for task in submitted if task.started_at is not None}
    slowdowns = [
        max(1.0, (wait + task.run_seconds) / max(task.run_seconds, SLOWDOWN_BOUND_SECONDS))
        for task, wait in waits.items()
        if task.run_seconds < math.inf
    ]
    if waits:
        result["meanWaitSeconds"] = statistics.fmean(waits.values())
        result["p95WaitSeconds"] = sorted(waits.values())[math.ceil(0.95 * len(waits)) - 1]
    if slowdowns:
        result["meanBoundedSlowdown"] = statistics.fmean(slowdowns)
    result["preemptions"] = sum(task.preemptions for task in submitted)
    times = [state["x"] for state in states]
    sampled = sorted({times[-1] * (point / CURVE_POINTS) for point in range(CURVE_POINTS + 1)})
    result["curve"] = [{**states[bisect_right(times, time) - 1], "x": time} for time in sampled]
    return result


def _mean_over_time(states: Sequence[Obj], name: str) -> float:
    if not states[-1]["x"]:
        return float(states[-1][name])
    integral = math.fsum(state[name] * (later["x"] - state["x"]) for state, later in pairwise(states))
    return integral / float(states[-1]["x"])


def placement(submission: Submission) -> Obj:
    """Return where and when a task ran last."""
    return {
        "task": submission.task.name,
        "nodes": submission.node_names,
        "arrivalSeconds": submission.arrived_at,
        "startSeconds": submission.started_at,
        "preemptions": submission.preemptions,
    }


def summary(runs: Sequence[Obj]) -> Obj:
    """Return each metric's mean and sample standard deviation, and the runs."""
    means: Obj = dict.fromkeys(TITLES)
    deviations: Obj = dict.fromkeys(TITLES)
    for name in TITLES:
        values = [run[name] for run in runs if run[name] is not None]
        if values:
            means[name] = statistics.fmean(values)
            deviations[name] = statistics.stdev(values) if len(values) > 1 else 0.0
    loads = min((run.get(REFUSED, {}) for run in runs), key=len)
    means[REFUSED] = {load: statistics.fmean(run[REFUSED][load] for run in runs) for load in loads}
    return {**means, "standardDeviation": deviations, "runs": runs}
