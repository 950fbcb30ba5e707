"""The policies `fcfs` and `easy`: the literature's batch schedulers, simulated without Windlass' scheduler.

Both start whole tasks in the order of arrival, on the first nodes that fit, and ignore priorities and queues. In EASY,
the first waiting task has a reservation at the time when it fits, judged by the estimates of the running tasks. A later
task may start before it, if it ends by then or leaves enough for it.
"""

import heapq
import math
from bisect import insort
from collections.abc import Callable, Sequence
from itertools import groupby
from operator import itemgetter
from typing import NamedTuple

import numpy as np

from windlass import Obj
from windlass.plugin.interfaces.arrays import Counts
from windlass.plugin.traces import TraceNode, TraceTask
from windlass_kinds.objects.devices import NUMBER_ANNOTATION, WHOLE_DEVICE
from windlass_replay.tasks import Submission
from windlass_replay.traces.objects import UNLIMITED_MEMORY_BYTES, UNLIMITED_PODS, gpu_request
from windlass_replay.usage import Usage

_Slot = tuple[int, list[int]]
"""The numbers of a pod's node and of its GPUs."""


class _Free(NamedTuple):
    """What is free on a node. `gpus` has each device's thousandths."""

    cpu_millis: int
    memory_bytes: int
    gpus: list[int]
    model: str

    def devices(self, task: TraceTask) -> list[int]:
        return [number for number, free in enumerate(self.gpus) if free >= task.gpu_thousandths][: task.gpus]

    def pods(self, task: TraceTask) -> int:
        """Return how many of a task's pods fit."""
        if task.cpu_millis > self.cpu_millis or (task.gpu_models and self.model not in task.gpu_models):
            return 0
        gpus = sum(free // task.gpu_thousandths for free in self.gpus if free) if task.gpus else 0
        amounts = (self.cpu_millis, task.cpu_millis), (self.memory_bytes, task.memory_bytes), (gpus, task.gpus)
        return min((free // needed for free, needed in amounts if needed), default=UNLIMITED_PODS)

    def after(self, task: TraceTask, devices: list[int], sign: int) -> _Free:
        """Return what is free after a pod is added (1) or removed (-1)."""
        gpus = list(self.gpus)
        for number in devices:
            gpus[number] -= sign * task.gpu_thousandths
        return _Free(
            self.cpu_millis - sign * task.cpu_millis, self.memory_bytes - sign * task.memory_bytes, gpus, self.model
        )


class _Reservation(NamedTuple):
    """When a task can start, what is free then, and how many more of its pods than it has would fit."""

    task: TraceTask
    time: float
    nodes: list[_Free]
    surplus: int


class _Exit(NamedTuple):
    """When the running task with a number frees its slots."""

    time: float
    number: int
    slots: list[_Slot]


def _place(task: TraceTask, nodes: list[_Free], reservation: _Reservation | None = None) -> list[_Slot] | None:
    """Return the first slots that fit a task now, and that the reservation can do without."""
    slots: list[_Slot] = []
    lost = 0
    for number, node in enumerate(nodes):
        now = node
        later = reservation.nodes[number] if reservation else node
        for _ in range(node.pods(task)):
            devices = now.devices(task)
            if reservation:
                before = later
                later = later.after(task, devices, 1)
                loss = before.pods(reservation.task) - later.pods(reservation.task)
                if lost + loss > reservation.surplus:
                    break
                lost += loss
            slots.append((number, devices))
            if len(slots) == task.pods:
                return slots
            now = now.after(task, devices, 1)
    return None


class Baseline:
    """One run. Tasks are known by their number in `arrivals`, which is a timetable."""

    def __init__(
        self, arrivals: Sequence[TraceTask], nodes: Sequence[TraceNode], usage: Usage, *, backfills: bool
    ) -> None:
        self.submitted = [Submission(task, task.name, task.arrival_seconds or 0) for task in arrivals]
        self._tasks = arrivals
        self._usage = usage
        self._backfills = backfills
        self._names = [node.name for node in nodes]
        self._free = [
            _Free(
                node.cpu_millis, node.memory_bytes or UNLIMITED_MEMORY_BYTES, [WHOLE_DEVICE] * node.gpus, node.gpu_model
            )
            for node in nodes
        ]
        # One column for each task. The rows are a pod's CPU, memory and GPU requests, and the number of pods.
        self._sizes = np.array(
            [[task.cpu_millis, task.memory_bytes, gpu_request(task), task.pods] for task in arrivals], float
        ).T.copy()
        # Tasks that accept the same GPU models get the same number.
        self._models = np.unique(["|".join(task.gpu_models) for task in arrivals], return_inverse=True)[1]
        self._estimates = np.array([task.estimate_seconds or math.inf for task in arrivals])
        # A task that is larger than the cluster would block the others forever.
        self._is_pending = np.array([_place(task, self._free) is not None for task in arrivals])
        self._exits: list[_Exit] = []  # a heap, by the real run times
        self._expected_exits: list[_Exit] = []  # sorted, by the estimates
        self._now = 0.0
        self._first = 0  # the number of the first task that waits
        self._arrived = 0
        self._started = 0

    def play(self, progress: Callable[[float], None]) -> list[Obj]:
        """Let the tasks arrive, wait, run and leave. Return the state after each change, by time."""
        states: list[Obj] = []
        times = [*(submission.arrived_at for submission in self.submitted), math.inf]
        while self._now < math.inf:
            untried = self._arrived
            started = self._started
            while self._exits and self._exits[0].time <= self._now:
                due = heapq.heappop(self._exits)
                self._end(due.number, due.slots)
                untried = 0  # with more free capacity, every waiting task may fit
            while times[self._arrived] <= self._now:
                self._arrived += 1
            self._start_in_order()
            if self._backfills:
                self._backfill(max(untried, self._first + 1))
            states.append({"x": self._now, **self._usage.percentages(), "waitingTasks": self._arrived - self._started})
            if 100 * started // len(self._tasks) < 100 * self._started // len(self._tasks):
                progress(self._started / len(self._tasks))
            self._now = min(times[self._arrived], self._exits[0].time if self._exits else math.inf)
        return states

    def _start_in_order(self) -> None:
        while self._first < self._arrived:
            if self._is_pending[self._first] and not self._start(self._first):
                break
            self._first += 1

    def _backfill(self, untried: int) -> None:
        """Start what the reservation allows. Tasks are ruled out in bulk, since trying each takes quadratic time."""
        candidates = self._within_totals(untried + np.flatnonzero(self._is_pending[untried : self._arrived]))
        reservation = None
        while candidates.size:
            number = int(candidates[0])
            is_alike = self._models[candidates] == self._models[number]
            if _place(self._tasks[number], self._free):
                reservation = reservation or self._reserve(self._tasks[self._first])
                is_long = (self._now + self._estimates[candidates] > reservation.time) | (reservation.time == math.inf)
                if self._start(number, reservation if is_long[0] else None):
                    candidates = self._within_totals(candidates[1:])
                    reservation = None
                    continue
                is_alike &= is_long
            # The first candidate cannot start, so neither can a similar one that is at least as large.
            sizes = self._sizes.take(candidates, axis=1)
            candidates = candidates[~(is_alike & (sizes >= sizes[:, :1]).all(axis=0))]

    def _within_totals(self, candidates: Counts) -> Counts:
        """Return the candidates that request no more than is free in the whole cluster."""
        if not candidates.size:
            return candidates
        free = np.array([(node.cpu_millis, node.memory_bytes, sum(node.gpus)) for node in self._free], float)
        sizes = self._sizes.take(candidates, axis=1)
        return candidates.compress((sizes[:-1] * sizes[-1] <= free.sum(axis=0)[:, np.newaxis]).all(axis=0))

    def _reserve(self, task: TraceTask) -> _Reservation:
        nodes = list(self._free)
        surplus = sum(node.pods(task) for node in nodes) - task.pods
        for time, exits in groupby(self._expected_exits, itemgetter(0)):
            for _, number, slots in exits:
                for index, devices in slots:
                    surplus -= nodes[index].pods(task)
                    nodes[index] = nodes[index].after(self._tasks[number], devices, -1)
                    surplus += nodes[index].pods(task)
            if surplus >= 0:
                return _Reservation(task, time, nodes, surplus)
        raise AssertionError("a pending task fits the empty cluster")

    def _start(self, number: int, reservation: _Reservation | None = None) -> bool:
        submission = self.submitted[number]
        slots = _place(submission.task, self._free, reservation)
        if slots is None:
            return False
        submission.started_at = self._now
        submission.node_names = [self._names[index] for index, _ in slots]
        self._is_pending[number] = False
        self._started += 1
        heapq.heappush(self._exits, _Exit(self._now + submission.run_seconds, number, slots))
        insort(self._expected_exits, _Exit(self._now + float(self._estimates[number]), number, slots))
        self._allocate(submission.task, slots, 1)
        return True

    def _end(self, number: int, slots: list[_Slot]) -> None:
        self._expected_exits = [entry for entry in self._expected_exits if entry.number != number]
        self._allocate(self._tasks[number], slots, -1)

    def _allocate(self, task: TraceTask, slots: list[_Slot], sign: int) -> None:
        for index, devices in slots:
            self._free[index] = self._free[index].after(task, devices, sign)
            annotations = {NUMBER_ANNOTATION: str(devices[0])} if 0 < gpu_request(task) < WHOLE_DEVICE else {}
            pod = {"metadata": {"annotations": annotations}, "spec": {"nodeName": self._names[index]}}
            self._usage.change(task, pod, sign)
