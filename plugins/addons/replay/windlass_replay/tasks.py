"""The part of the Job controller and the nodes: a task has its pods until it ends, and runs while all are bound."""

import heapq
import math
from collections import deque
from dataclasses import dataclass, field
from typing import NamedTuple

from windlass import Obj
from windlass.apis.resources import PODS
from windlass.clock import rfc3339
from windlass.errors import PluginError
from windlass.objects import new_controller_ref
from windlass.plugin.traces import TraceTask
from windlass_replay.cluster import Cluster
from windlass_replay.traces.objects import pod_object
from windlass_replay.usage import Usage
from windlass_scheduler.offline import DEFAULT_SCHEDULER_NAME

MAX_RESTARTS = 1000
"""A task that loses each of its pods more often shows that a policy preempts without end."""


@dataclass(slots=True, eq=False)
class Submission:
    """A task that has arrived. `pods` and `bound` are by UID, and `started_at` is None while it waits."""

    task: TraceTask
    name: str
    arrived_at: float
    started_at: float | None = None
    preemptions: int = 0
    job: Obj | None = None
    created_pods: int = 0
    pods: dict[str, Obj] = field(default_factory=dict)
    bound: dict[str, Obj] = field(default_factory=dict)
    node_names: list[str] = field(default_factory=list)

    @property
    def run_seconds(self) -> float:
        """How long it runs without interruption. It is terminated at its estimate, as by `activeDeadlineSeconds`."""
        if self.task.duration_seconds is None:
            return self.task.estimate_seconds or math.inf
        return min(self.task.duration_seconds, self.task.estimate_seconds or math.inf)


class _Exit(NamedTuple):
    """The end of a task's run, unless it is preempted again."""

    time: float
    name: str
    preemptions: int
    submission: Submission


class Tasks:
    """Creates and deletes the objects of tasks, and follows what the scheduler does to their pods."""

    def __init__(self, cluster: Cluster, usage: Usage) -> None:
        self._cluster = cluster
        self._usage = usage
        self._owners: dict[str, Submission] = {}
        self._changes: deque[tuple[Obj | None, Obj | None]] = deque()
        self._exits: list[_Exit] = []
        self.submitted: list[Submission] = []
        self.waiting = 0
        cluster.api.observe(PODS, lambda old, new: self._changes.append((old, new)))

    def submit(self, task: TraceTask) -> Submission:
        """Create a task's pods, and a Job for them if they are several or have a queue."""
        submission = Submission(task, f"task-{len(self.submitted):07}", self._cluster.clock.monotonic())
        self.submitted.append(submission)
        self.waiting += 1
        if task.pods > 1 or task.queue:
            submission.job = self._cluster.api.add(self._job(submission))
        for _ in range(task.pods):
            self._create_pod(submission)
        return submission

    def end(self, submission: Submission) -> None:
        """Delete a task's objects."""
        if submission.started_at is None:
            self.waiting -= 1
        for pod in submission.bound.values():
            self._usage.change(submission.task, pod, -1)
        for uid, pod in submission.pods.items():
            del self._owners[uid]
            self._cluster.api.remove(pod)
        if submission.job is not None:
            self._cluster.api.remove(submission.job)
        submission.job = None
        submission.pods = {}
        submission.bound = {}

    def next_exit(self) -> float:
        """Return when the next running task may finish, or infinity."""
        return self._exits[0].time if self._exits else math.inf

    def end_finished(self) -> None:
        """Delete the objects of the tasks that have run for long enough."""
        while self.next_exit() <= self._cluster.clock.monotonic():
            due = heapq.heappop(self._exits)
            if due.preemptions == due.submission.preemptions:
                self.end(due.submission)

    async def settle(self) -> None:
        """Let the scheduler work until no pod changes any more."""
        await self._cluster.settle()
        while self._changes:
            for _ in range(len(self._changes)):
                self._follow(*self._changes.popleft())
            if self._changes:  # replacements were created
                await self._cluster.settle()

    def _follow(self, old: Obj | None, new: Obj | None) -> None:
        uid = (new or old or {})["metadata"]["uid"]
        submission = self._owners.get(uid)
        if submission is None:
            return
        if new is None:
            self._replace_pod(submission, uid)
        elif new["spec"].get("nodeName") and uid not in submission.bound:
            self._count_pod(submission, new)

    def _count_pod(self, submission: Submission, pod: Obj) -> None:
        submission.bound[pod["metadata"]["uid"]] = pod
        self._usage.change(submission.task, pod, 1)
        if len(submission.bound) == submission.task.pods:
            submission.started_at = self._cluster.clock.monotonic()
            submission.node_names = [bound["spec"]["nodeName"] for bound in submission.bound.values()]
            self.waiting -= 1
            exit_time = submission.started_at + submission.run_seconds
            heapq.heappush(self._exits, _Exit(exit_time, submission.name, submission.preemptions, submission))

    def _replace_pod(self, submission: Submission, uid: str) -> None:
        del self._owners[uid], submission.pods[uid]
        pod = submission.bound.pop(uid, None)
        if pod:
            self._usage.change(submission.task, pod, -1)
        if submission.started_at is not None:
            submission.started_at = None
            submission.node_names = []
            submission.preemptions += 1
            self.waiting += 1
        if submission.created_pods > MAX_RESTARTS * submission.task.pods:
            raise PluginError(f"the task {submission.task.name!r} was preempted {MAX_RESTARTS} times and never ends")
        self._create_pod(submission)

    def _create_pod(self, submission: Submission) -> None:
        pod = pod_object(submission.task, f"{submission.name}-{submission.created_pods}")
        pod["spec"]["schedulerName"] = DEFAULT_SCHEDULER_NAME
        if submission.job is not None:
            pod["metadata"]["ownerReferences"] = [new_controller_ref(submission.job)]
            pod["metadata"].setdefault("labels", {})["batch.kubernetes.io/job-name"] = submission.name
        pod = self._cluster.api.add(pod)
        submission.created_pods += 1
        submission.pods[pod["metadata"]["uid"]] = pod
        self._owners[pod["metadata"]["uid"]] = submission

    def _job(self, submission: Submission) -> Obj:
        task = submission.task
        pod = pod_object(task, submission.name)
        labels = pod["metadata"].get("labels", {})
        template = {"metadata": {"labels": labels, "annotations": pod["metadata"].get("annotations", {})}}
        spec = {"parallelism": task.pods, "completions": task.pods, "template": {**template, "spec": pod["spec"]}}
        spec["managedBy"] = "windlass.dev/replay"  # so a Queue leaves its waiting pods alone
        if task.estimate_seconds:
            spec["activeDeadlineSeconds"] = math.ceil(task.estimate_seconds)
        return {
            "apiVersion": "batch/v1",
            "kind": "Job",
            "metadata": {"name": submission.name, "namespace": pod["metadata"]["namespace"], "labels": labels},
            "spec": spec,
            "status": {"startTime": rfc3339(self._cluster.clock.now())},
        }
