"""One run of one policy: in packing mode tasks arrive and stay, in time mode they also wait and leave."""

import asyncio
import math
import random
from collections import deque
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, replace

import numpy as np

from windlass import Obj
from windlass.errors import ConfigError
from windlass.plugin.traces import TraceTask, Workload
from windlass_replay import metrics
from windlass_replay.baselines import Baseline
from windlass_replay.cluster import Cluster
from windlass_replay.policies import EASY, Policy
from windlass_replay.tasks import Submission, Tasks
from windlass_replay.traces.objects import NAMESPACE, node_object
from windlass_replay.traces.sizes import check_sizes
from windlass_replay.usage import Demand, Usage
from windlass_replay.virtual_time import VirtualLoop
from windlass_scheduler.offline import PERMIT_TIMEOUT_SECONDS

PACKING = "packing"
TIME = "time"
MAX_LOAD_PODS = 500_000
"""How many pods a load may need in packing mode. These take about half an hour."""
STALL_SECONDS = 86_400.0
"""How long tasks may still wait after the last one has arrived or left. A plugin's timers may run forever."""
MAX_SPAN_SECONDS = 1e10
"""About 300 years. A longer trace has its times in the wrong unit, and would exceed the precision of the clock."""
OPEN_QUEUE = {"apiVersion": "scheduling.windlass.dev/v1", "kind": "Queue", "spec": {"namespaces": ["*"]}}
"""The Queue of tasks whose workload does not describe it."""

Progress = Callable[[float], None]
"""Called with the part of a run that is done, from 0 to 1."""


@dataclass(frozen=True, slots=True)
class Experiment:
    """What all runs of a comparison have in common."""

    workload: Workload
    mode: str
    load: float | None = None
    has_placements: bool = False

    def check(self, policies: Sequence[Policy]) -> None:
        """Raise ConfigError if the workload is too large, or if one of the policies cannot replay it."""
        check_sizes(self.workload, "the workload")
        for name in (policy.name for policy in policies if policy.is_baseline):
            if self.mode != TIME:
                raise ConfigError(
                    f"the policy {name!r} decides when tasks start; use --mode time, and tasks with times"
                )
            has_recorded_tasks = any(task.manifest for task in self.workload.tasks)
            if has_recorded_tasks or any(obj["kind"] == "Pod" for obj in self.workload.objects):
                raise ConfigError(f"the policy {name!r} knows no placement rules, so it cannot replay recorded pods")


def run(experiment: Experiment, policy: Policy, seed: int, progress: Progress) -> Obj:
    """Replay the workload, and return the run's metrics. Raises PluginError if a plugin fails."""
    if policy.is_baseline:
        usage = Usage(experiment.workload)
        nodes = experiment.workload.nodes
        arrivals = timetable(experiment.workload.tasks, usage.demand, experiment.load)
        baseline = Baseline(arrivals, nodes, usage, backfills=policy.name == EASY)
        states = baseline.play(progress)
        result = metrics.of_time(states, baseline.submitted)
        return _completed(result, baseline.submitted, experiment, seed)
    with _seeded(seed), asyncio.Runner(loop_factory=VirtualLoop) as runner:
        return runner.run(_run(experiment, policy, seed, progress))


@contextmanager
def _seeded(seed: int) -> Iterator[None]:
    """Seed the global generators, which a plugin may use, and restore them afterwards."""
    python_state = random.getstate()
    numpy_state = np.random.get_state()  # noqa: NPY002
    random.seed(seed)
    np.random.seed(seed)  # noqa: NPY002
    try:
        yield
    finally:
        random.setstate(python_state)
        np.random.set_state(numpy_state)  # noqa: NPY002


async def _run(experiment: Experiment, policy: Policy, seed: int, progress: Progress) -> Obj:
    workload = experiment.workload
    cluster = Cluster(policy, seed)
    usage = Usage(workload)
    for obj in _initial_objects(workload):
        cluster.api.add(obj)
    tasks = Tasks(cluster, usage)
    async with cluster.running():
        cluster.expect(workload.tasks)
        if experiment.mode == PACKING:
            arrivals = packing_order(workload.tasks, usage.demand, experiment.load, seed)
            result = await _pack(arrivals, cluster, tasks, usage, progress)
        else:
            arrivals = timetable(workload.tasks, usage.demand, experiment.load)
            result = metrics.of_time(await _play(arrivals, cluster, tasks, usage, progress), tasks.submitted)
    return _completed(result, tasks.submitted, experiment, seed)


def _completed(result: Obj, submitted: Sequence[Submission], experiment: Experiment, seed: int) -> Obj:
    result["unplacedTasks"] = sum(1 for submission in submitted if submission.started_at is None)
    if experiment.has_placements:
        result["placements"] = [metrics.placement(submission) for submission in submitted]
    return {"seed": seed, **result}


def _initial_objects(workload: Workload) -> list[Obj]:
    described = [*workload.objects, *(task.manifest for task in workload.tasks if task.manifest)]
    namespaces = {obj["metadata"].get("namespace") or NAMESPACE for obj in described} | {NAMESPACE}
    namespaces -= {obj["metadata"]["name"] for obj in workload.objects if obj["kind"] == "Namespace"}
    queues = {task.queue for task in workload.tasks if task.queue}
    queues -= {obj["metadata"]["name"] for obj in workload.objects if obj["kind"] == "Queue"}
    return [
        *({**OPEN_QUEUE, "metadata": {"name": name}} for name in sorted(queues)),
        *({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}} for name in sorted(namespaces)),
        *(node_object(node) for node in sorted(workload.nodes, key=lambda node: node.name)),
        *workload.objects,
    ]


# -- packing


def packing_order(tasks: Sequence[TraceTask], demand: Demand, load: float | None, seed: int) -> list[TraceTask]:
    """Shuffle the tasks, then remove random ones or add random copies until they request `load` times the capacity."""
    generator = random.Random(seed)  # noqa: S311 - not for security
    order = generator.sample(tasks, len(tasks))
    if load is None:
        return order
    target = load * demand.capacity
    total = sum(map(demand.request, order))
    if total * MAX_LOAD_PODS < target * sum(task.pods for task in order) or not total:
        raise ConfigError(f"the tasks are too small for a load of {load:g}; lower it, or use fewer nodes")
    if min(filter(None, map(demand.request, order))) > target:
        raise ConfigError(f"every task is too large for a load of {load:g}; raise it, or use more nodes")
    if total > target:
        while total > target:
            total -= demand.request(order.pop())
        return order
    while True:
        copy = generator.choice(tasks)
        total += demand.request(copy)
        if total > target:
            return order
        order.append(copy)


async def _pack(arrivals: Sequence[TraceTask], cluster: Cluster, tasks: Tasks, usage: Usage, progress: Progress) -> Obj:
    """Place the tasks one by one, and drop those that do not fit. Return the metrics, by arrived load in percent."""
    curve: list[Obj] = [{"x": 0.0, **usage.percentages(), "refusedPercent": 0.0}]
    refusals: list[tuple[float, float]] = []
    capacity = max(1, usage.demand.capacity)
    step = max(1, len(arrivals) // metrics.CURVE_POINTS)
    arrived = refused = 0
    for number, task in enumerate(arrivals, 1):
        submission = tasks.submit(_without_priority(task))
        await tasks.settle()
        limit = cluster.clock.monotonic() + PERMIT_TIMEOUT_SECONDS
        while cluster.is_undecided(submission.pods) and await cluster.advance(limit):
            await tasks.settle()
        arrived += usage.demand.request(task)
        load = 100 * arrived / capacity
        if submission.started_at is None:
            tasks.end(submission)
            refused += usage.demand.request(task)
            refusals.append((load, 100 * refused / capacity))
        if number % step == 0 or number == len(arrivals):
            curve.append({"x": load, **usage.percentages(), "refusedPercent": 100 * refused / capacity})
            progress(number / len(arrivals))
    return metrics.of_packing(curve, refusals)


def _without_priority(task: TraceTask) -> TraceTask:
    """Return a task that preempts no other."""
    manifest = task.manifest and {**task.manifest, "spec": {**task.manifest["spec"], "priority": 0}}
    return replace(task, priority=0, manifest=manifest)


# -- time


def timetable(tasks: Sequence[TraceTask], demand: Demand, load: float | None) -> list[TraceTask]:
    """Return the tasks in order of arrival, the first at 0. With `load`, the time between arrivals is scaled to it."""
    ordered = sorted(tasks, key=lambda task: task.arrival_seconds or 0)
    first = ordered[0].arrival_seconds or 0
    span = (ordered[-1].arrival_seconds or 0) - first
    scale = 1.0
    if load is not None:
        work = sum(demand.request(task) * (task.duration_seconds or 0) for task in tasks)
        if not (work and span and demand.capacity):
            raise ConfigError("a load in time mode needs tasks with durations and with different arrival times")
        scale = work / (demand.capacity * span * load)
    longest = max(max(task.duration_seconds or 0, task.estimate_seconds or 0) for task in tasks)
    if span * scale + longest > MAX_SPAN_SECONDS:
        raise ConfigError("the tasks span more than 300 years; give their times in seconds, or raise the load")
    return [replace(task, arrival_seconds=((task.arrival_seconds or 0) - first) * scale) for task in ordered]


async def _play(
    arrivals: Sequence[TraceTask], cluster: Cluster, tasks: Tasks, usage: Usage, progress: Progress
) -> list[Obj]:
    """Let the tasks arrive, wait, run and leave. Return the state after each change, by time."""
    origin = cluster.clock.monotonic()
    coming = deque((origin + (task.arrival_seconds or 0), task) for task in arrivals)
    states: list[Obj] = []
    reported = 0
    while True:
        now = cluster.clock.monotonic()
        tasks.end_finished()
        while coming and coming[0][0] <= now:
            tasks.submit(coming.popleft()[1])
        await tasks.settle()
        state = {"x": now - origin, **usage.percentages(), "waitingTasks": tasks.waiting}
        if not states or state != {**states[-1], "x": state["x"]}:
            states.append(state)
        percent = 100 * (len(tasks.submitted) - tasks.waiting) // len(arrivals)
        if percent > reported:
            reported = percent
            progress(percent / 100)
        next_event = min(coming[0][0] if coming else math.inf, tasks.next_exit())
        if next_event < math.inf:
            await cluster.advance(next_event)
        elif not (tasks.waiting and await cluster.advance(origin + states[-1]["x"] + STALL_SECONDS)):
            return states
