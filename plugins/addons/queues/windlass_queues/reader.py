"""Reads a workload and its pods as gangs: those that run, those that leave, and the one that waits."""

import math
from collections.abc import Sequence
from dataclasses import replace

from windlass import ObjView
from windlass.objects import is_being_deleted
from windlass.plugin.interfaces.cluster_view import Placement, PodInfo
from windlass_queues import jobs
from windlass_queues.gangs import Gang, Repair, Slot, StopCause, Wait
from windlass_queues.names import Reason, default_queue, restarts_as_gang
from windlass_queues.rules import Rules
from windlass_queues.workloads import Reading, Workload

STUCK_SECONDS = 60.0
"""How long after its grace period a terminating pod still counts. One on a dead node may stay for ever."""
# How long nominated nodes wait for the next pod. A gang that restarts outlasts the Job controller's longest back-off.
GANG_SECONDS = 30.0
SWEEP_SECONDS = 5.0
RESTART_SECONDS = 630.0
MAX_GANG_SIZE = 20_000
"""A plan places every pod of a gang, and `parallelism` may be 2**31 - 1."""
REQUEUE_SECONDS = 60.0
MAX_REQUEUE_SECONDS = 600.0


class Reader:
    """Reads one workload once. `pods` are those that the scheduler knows, and `succeeded` counts those in the API."""

    def __init__(self, workload: Workload, pods: Sequence[Placement], succeeded: int, rules: Rules, now: float) -> None:
        self._workload = workload
        self._obj = workload.obj
        self._pods = pods
        self._rules = rules
        self._now = now
        self._is_gang = workload.is_gang
        self._counted: int = (self._obj.get("status") or {}).get("succeeded") or 0
        # The status lags behind the pods, and a gang's pod that has succeeded needs no replacement.
        self._succeeded = max(self._counted, succeeded) if self._is_gang else self._counted
        name = rules.queue_of(self._obj) or ""
        namespace = self._obj["metadata"]["namespace"]
        self._reading = Reading(name, obstacle=rules.denial(name, namespace))
        self._payer = (default_queue(rules.queues.values(), namespace) or "") if self._reading.obstacle else name
        """The Queue that its running pods count against."""

    def read(self) -> Reading:
        """Return the reading. This updates the workload too: it stops pods, and ends nominations."""
        workload = self._workload
        reading = self._reading
        if workload.model is None and workload.is_job and self._pods and jobs.is_externally_managed(self._obj):
            workload.model = replace(self._pods[0].pod, device=None)
        self._sort_pods()
        stopped = self._check_placed() if workload.is_job and reading.placed else None
        if stopped:
            placements, message = stopped
            workload.stop(placements, StopCause(message))
            self._sort_pods()
        missing = self._size() - len(reading.placed)
        self._check_nominations(missing)
        held = [*reading.placed, *workload.nominated]
        if held:
            reading.running = [self._slot(held)] if self._is_gang else [self._slot([placement]) for placement in held]
        if missing > len(workload.nominated):
            self._read_missing(missing - len(workload.nominated))
        else:
            reading.obstacle = None
        return reading

    def _wake_at(self, time: float) -> bool:
        """Return whether a time is still to come, and if so have the workload read again then."""
        if self._now < time:
            self._reading.due = min(self._reading.due, time)
        return self._now < time

    def _sort_pods(self) -> None:
        """Divide the pods into pending, placed, leaving and stuck ones, in the reading."""
        workload = self._workload
        reading = self._reading
        is_stopping = workload.is_job and jobs.is_stopping(self._obj)
        is_deleted = is_being_deleted(self._obj)
        to_delete: dict[str, StopCause] = {}
        pending: list[PodInfo] = []
        placed: list[Placement] = []
        leaving: list[Placement] = []
        stuck: list[Placement] = []
        for placement in self._pods:
            pod, node_name = placement
            deleted_at = pod.obj["metadata"].get("deletionTimestamp")
            if deleted_at:
                if self._wake_at(jobs.seconds_of(deleted_at) + STUCK_SECONDS):
                    leaving.append(placement)
                else:
                    stuck.append(placement)
            elif is_stopping or pod.uid in workload.to_delete:
                to_delete[pod.uid] = workload.to_delete.get(pod.uid, StopCause())
                leaving.append(placement)
            elif is_deleted:
                leaving.append(placement)
            elif node_name:
                placed.append(placement)
            else:
                pending.append(pod)
        workload.to_delete = to_delete
        reading.pending = pending
        reading.placed = placed
        reading.stuck = len(stuck)
        reading.keeps_pods = bool(pending) and self._needs_real_pods()
        leaving = [placement for placement in leaving if placement.node_name]
        if leaving:
            reading.leaving = [Slot(self._gang([pod for pod, _ in leaving]), leaving, self._now, self._now)]
        reasons = [to_delete[pod.uid].message for pod, _ in leaving if pod.uid in to_delete]
        if self._is_gang and reasons:
            reading.stopping = Wait(Reason.STOPPING, max(reasons) or "its pods are being deleted")

    def _needs_real_pods(self) -> bool:
        """Return whether the model cannot represent the pending pods, so that they must stay while they wait."""
        workload = self._workload
        job = self._obj
        if (
            workload.model is None
            or jobs.is_externally_managed(job)
            or job["spec"]["template"]["spec"].get("schedulingGates")
        ):
            return True
        if workload.backoff is not None and workload.backoff.reason is Reason.UNSCHEDULABLE:
            return True
        model = workload.model
        return not all(jobs.has_same_shape(pod, model) for pod in self._reading.pending)

    def _size(self) -> int:
        """Return how many pods the workload should have now."""
        active = len(self._reading.pending) + len(self._reading.placed)
        if not self._workload.is_job:
            return active
        size = jobs.size_of(self._obj, self._counted, active)
        if self._succeeded == self._counted:
            return size
        return min(size, max(active, jobs.size_of(self._obj, self._succeeded, active)))

    # -- running pods

    def _check_placed(self) -> tuple[Sequence[Placement], str] | None:
        """Return the pods that must stop, and why."""
        reading = self._reading
        spec = self._obj["spec"]
        if reading.obstacle and self._is_gang and reading.pending and not self._succeeded:
            return reading.placed, f"it lacks {len(reading.pending)} of its pods: {reading.obstacle.message}"
        if restarts_as_gang(self._obj) and len(reading.placed) < self._size():
            started = min(spec.get("parallelism", 1), spec.get("completions") or math.inf)
            if len(reading.placed) + self._succeeded < started:
                return reading.placed, "it has lost a pod, and restarts as a whole"
        seconds = self._rules.spec_of(self._payer).get("readyTimeoutSeconds")
        if not seconds:
            return None
        late = [placement for placement in reading.placed if self._is_late(placement.pod, seconds)]
        if late:
            message = f"pod {late[0].pod.name} was not ready for {seconds} s"
            self._requeue(message)
            return late, message
        return None

    def _is_late(self, pod: PodInfo, seconds: float) -> bool:
        since = jobs.unready_since(pod.obj)
        if since is None:
            return False
        return not self._wake_at(max(jobs.seconds_of(since), jobs.started_at(self._obj, self._now)) + seconds)

    def _requeue(self, message: str) -> None:
        wait = Wait(Reason.BACKOFF, f"{message}, so it waits before it tries again")
        self._workload.back_off(wait, self._now, REQUEUE_SECONDS, MAX_REQUEUE_SECONDS)

    def _check_nominations(self, missing: int) -> None:
        """End the nominations that are no longer needed or allowed, and those whose pods do not come."""
        workload = self._workload
        reading = self._reading
        del workload.nominated[max(0, missing) :]
        workload.is_dormant = workload.is_dormant and not reading.pending and missing > 0
        if len(reading.pending) > len(workload.reading.pending):
            workload.nominated_at = self._now
        is_starting = workload.nominated and not (self._is_gang and reading.placed)
        if is_starting and not self._wake_at(workload.nominated_at + self._nomination_seconds()):
            if reading.pending:
                self._requeue(f"only {len(reading.pending)} of its {len(workload.nominated)} pods were created")
            workload.nominated = []
            workload.is_dormant = not reading.pending
            reading.keeps_pods = False
        if self._wake_at(workload.retry_at):
            reading.obstacle = reading.obstacle or workload.backoff
        if reading.obstacle:
            workload.nominated = []
            workload.is_dormant = False

    def _nomination_seconds(self) -> float:
        if restarts_as_gang(self._obj) and not self._reading.pending:
            return RESTART_SECONDS
        return GANG_SECONDS if self._is_gang else SWEEP_SECONDS

    def _slot(self, placements: Sequence[Placement]) -> Slot:
        gang = self._gang([placement.pod for placement in placements])
        pod = placements[0].pod.obj
        job_start = jobs.started_at(self._obj, self._now) if self._workload.is_job else math.inf
        if self._is_gang:
            return Slot(gang, placements, job_start, job_start + gang.seconds)
        start_time = (pod.get("status") or {}).get("startTime")
        start = min(jobs.seconds_of(start_time), self._now) if start_time else self._now
        return Slot(gang, placements, start, min(job_start + _seconds(self._obj), start + _seconds(pod)))

    # -- missing pods

    def _read_missing(self, missing: int) -> None:
        """Record the pods without a node as a waiting gang or as a repair, or else why they cannot start."""
        workload = self._workload
        reading = self._reading
        pending = reading.pending[len(workload.nominated) :][:missing]
        if self._is_gang and missing > MAX_GANG_SIZE:
            reading.obstacle = Wait(Reason.UNSCHEDULABLE, f"a gang can have at most {MAX_GANG_SIZE} pods")
        elif workload.model is None and len(pending) < missing:
            reading.obstacle = reading.obstacle or Wait(Reason.PODS, "waits for its pods to be checked or created")
        if reading.obstacle:
            return
        has_ended = self._is_gang and not (reading.running or workload.to_delete) and jobs.is_admitted(self._obj)
        if ((has_ended and not restarts_as_gang(self._obj)) or workload.is_dormant) and not pending:
            workload.is_dormant = True  # the Job may be about to finish
        elif not self._is_gang:
            own = pending[:1] if reading.keeps_pods else []
            reading.waiting = self._gang(own, 1, repeats=len(own) or missing)
        elif reading.running:
            gang = self._gang(pending, missing)
            gang.seconds = reading.running[0].end - self._now
            may_stop = bool(pending) and not (reading.leaving or self._succeeded)
            reading.repair = Repair(reading.running[0], gang, may_stop)
        else:
            reading.waiting = self._gang(pending, missing)
            reading.waiting.is_held = bool(reading.leaving)

    def _gang(self, pods: Sequence[PodInfo], size: int = 0, repeats: int = 1) -> Gang:
        """Return a gang of these pods, with as many copies of the model as it takes to reach `size`."""
        workload = self._workload
        model = self._workload.model
        counted = [(pod, 1) for pod in pods]
        if model and size > len(pods):
            counted.append((model, size - len(pods)))
        template = self._obj["spec"]["template"]["spec"] if workload.is_job else None
        charges_quota = workload.is_job and not self._reading.keeps_pods
        amounts, charges = self._rules.measure(counted, self._payer, template, charges_quota=charges_quota)
        return Gang(
            uid=workload.uid,
            queue=self._payer,
            existing=pods,
            size=size or len(pods),
            model=model,
            amounts=amounts,
            charges=charges,
            priority=min(pod.priority for pod, _ in counted),
            arrival=(jobs.past_seconds(self._obj["metadata"]["creationTimestamp"], self._now), workload.sequence),
            # A gang's pods can be replaced, so their own deadlines do not limit it.
            seconds=min(_seconds(self._obj), math.inf if self._is_gang else _seconds(counted[0][0].obj)),
            repeats=repeats,
            is_supplied=any(self._rules.is_supplied(pod) for pod, _ in counted),
        )


def _seconds(obj: ObjView) -> float:
    return obj["spec"].get("activeDeadlineSeconds") or math.inf
