"""Writes the results of a plan to the API server: what may start, what must stop, and what the others wait for."""

import asyncio
from collections.abc import Awaitable, Callable, Mapping, Sequence
from functools import partial
from itertools import islice

from windlass import ConflictError, NotFoundError, Obj, ObjView
from windlass.apis.resources import JOBS, PODS
from windlass.client import EventRecorder
from windlass.clock import rfc3339
from windlass.errors import WindlassError
from windlass.logs import get_logger
from windlass.objects import is_being_deleted
from windlass.plugin.interfaces.scheduler import SchedulerHandle
from windlass_kinds.objects.workloads import admitted_pods
from windlass_queues import status
from windlass_queues.gangs import Gang, Plan, StopCause
from windlass_queues.jobs import is_admitted, is_externally_managed, is_finishing, is_stopping
from windlass_queues.members import IMPLICIT_QUEUE, limited_grace_seconds
from windlass_queues.names import IN_LINE, QUEUES
from windlass_queues.planning.backlog import Backlog
from windlass_queues.status import MAX_LISTED_JOBS, Waiter
from windlass_queues.tracker import JOB_INDEX, Tracker, is_newer
from windlass_queues.workloads import Workload

logger = get_logger(__name__)
JOB_FINALIZER = "batch.kubernetes.io/job-tracking"
STRATEGIC_MERGE = "application/strategic-merge-patch+json"
CONCURRENCY = 16

Write = Callable[[], Awaitable[None]]


class Writer:
    """Keeps the results of its writes in the tracker, so that no plan is based on an older version."""

    def __init__(self, handle: SchedulerHandle, tracker: Tracker, backlog: Backlog) -> None:
        self._handle = handle
        self._tracker = tracker
        self._backlog = backlog
        self.recorder = EventRecorder(handle.client, "queues", handle.clock)
        self._waiters: dict[str, Waiter] = {}
        self._has_failed = False

    async def write(
        self, changed: Mapping[str, Workload], active: Mapping[str, Workload], plan: Plan, *, has_planned: bool
    ) -> bool:
        """Write what differs from the API, and return whether that has succeeded."""
        workloads = {**self._tracker.unwritten, **changed}
        self._tracker.unwritten = {}
        writes: list[Write] = []
        is_reporting = not self._handle.is_offline
        has_obstacles = is_reporting and any(workload.reading.obstacle for workload in changed.values())
        if has_planned or self._has_failed or has_obstacles:
            writes += self._queue_writes(active, plan)
            workloads |= {uid: waiter.workload for uid, waiter in self._waiters.items()}
        for workload in workloads.values():
            write = self._write_for(workload, self._waiter_of(workload, plan))
            if write is not None:
                writes.append(write)
        self._has_failed = not await _run(writes)
        return not self._has_failed

    # -- Queues

    def _queue_writes(self, active: Mapping[str, Workload], plan: Plan) -> list[Write]:
        """List the waiting workloads again, and return the writes for the Queues whose status is outdated."""
        self._waiters = {}
        writes: list[Write] = []
        is_reporting = not self._handle.is_offline
        for name, queue in self._tracker.rules.queues.items():
            fields = {"oldest": self._oldest(queue, plan)}
            if is_reporting or len(self._tracker.rules.queues) > 1:  # fair shares depend on it
                fields |= status.use_of(name, active.values())
            if is_reporting:
                fields |= self._list_waiters(queue, active, plan)
            updated = status.updated_queue(queue, fields, self._handle.clock.now())
            if updated:
                writes.append(partial(self._write_queue, updated))
        if IMPLICIT_QUEUE in self._backlog.lines:  # it has no status, but its pods show their places
            self._list_waiters({"metadata": {"name": IMPLICIT_QUEUE}, "spec": {}}, active, plan)
        return writes

    def _oldest(self, queue: ObjView, plan: Plan) -> Obj | None:
        """Return the gang that is promoted next.

        A sweep that runs does not starve, and promoting it would starve others.
        """

        def is_in_line(gang: Gang) -> bool:
            wait = plan.wait_of(gang)
            return wait is not None and wait.reason in IN_LINE

        def is_idle(gang: Gang) -> bool:
            return not self._tracker.workloads[gang.uid].reading.running

        before: Obj | None = (queue.get("status") or {}).get("oldest")
        gang = self._backlog.gangs.get(before["uid"]) if before else None
        if gang and is_in_line(gang) and is_idle(gang):
            return before
        lines = self._backlog.lines.get(queue["metadata"]["name"], {}).values()
        firsts = filter(None, (next(filter(is_idle, line), None) for line in lines if is_in_line(line[0])))
        gang = min(firsts, key=lambda gang: gang.arrival, default=None)
        return {"uid": gang.uid, "since": rfc3339(self._handle.clock.now())} if gang else None

    def _list_waiters(self, queue: ObjView, active: Mapping[str, Workload], plan: Plan) -> Obj:
        """Record a Queue's waiting workloads in `_waiters`, and return the fields of its status that list them."""
        name = queue["metadata"]["name"]
        promoted = status.read_queue(queue, self._handle.clock.now().timestamp()).promoted
        in_line: list[Waiter] = []
        others = [
            Waiter(workload, workload.reading.obstacle, None)
            for workload in active.values()
            if workload.reading.obstacle and workload.reading.queue == name
        ]
        count = len(others) + sum(map(len, self._backlog.lines.get(name, {}).values()))
        for gang in islice(self._backlog.in_order(name, promoted), MAX_LISTED_JOBS):
            wait = plan.wait_of(gang)
            if wait is None:
                continue
            workload = self._tracker.workloads[gang.uid]
            if wait.reason in IN_LINE:
                in_line.append(Waiter(workload, wait, len(in_line) + 1))
            else:
                others.append(Waiter(workload, wait, None))
        self._waiters |= {waiter.workload.uid: waiter for waiter in (*in_line, *others)}
        return {"waiting": count, "waitingJobs": status.entries_of([*in_line, *others])}

    async def _write_queue(self, queue: Obj) -> None:
        written = await self._handle.client.update(QUEUES, queue, subresource="status")
        queues = self._tracker.rules.queues
        name = queue["metadata"]["name"]
        if name in queues and is_newer(written, queues[name]):
            queues[name] = written

    # -- Jobs and pods

    def _waiter_of(self, workload: Workload, plan: Plan) -> Waiter | None:
        reading = workload.reading
        obstacle = reading.stopping or reading.obstacle
        if obstacle:
            return Waiter(workload, obstacle, None)
        wait = plan.wait_of(reading.waiting) if reading.waiting else None
        if wait is None:
            return None
        listed = self._waiters.get(workload.uid)
        return listed or Waiter(workload, wait, MAX_LISTED_JOBS + 1 if wait.reason in IN_LINE else None)

    def _write_for(self, workload: Workload, waiter: Waiter | None) -> Write | None:
        """Update what a workload's pods show, and return the write that it needs, if any."""
        job = None
        # Offline is a replay, in which nobody reads the messages.
        message = status.pod_message(waiter) if waiter and not self._handle.is_offline else ""
        if workload.is_job and not is_finishing(workload.obj):
            is_needed = not (self._handle.is_offline and _keeps_waiting(workload))
            job = status.updated_job(workload, waiter, self._handle.clock.now()) if is_needed else None
        if message != workload.message:
            workload.message = message
            if workload.reading.keeps_pods:
                # Another scheduling attempt publishes the new message on the pods that wait.
                self._handle.activate(pod.uid for pod in workload.reading.pending)
        return partial(self._write_workload, workload, job) if job or workload.to_delete or workload.overdue else None

    async def _write_workload(self, workload: Workload, job: Obj | None) -> None:
        """Update a Job before its pods are deleted, so that the Job controller does not replace them."""
        self._tracker.unwritten[workload.uid] = workload
        if job is not None:
            written = await self._handle.client.update(JOBS, job, subresource="status")
            if is_newer(written, workload.obj) and not is_being_deleted(workload.obj):
                workload.obj = written
        pods = self._tracker.pods.by_index(JOB_INDEX, workload.uid) if workload.is_job else [workload.obj]
        to_delete = [pod for pod in pods if pod["metadata"]["uid"] in workload.to_delete and not is_being_deleted(pod)]
        causes = workload.to_delete
        writes: list[Write] = [
            partial(self._withdraw, workload, pod, causes[pod["metadata"]["uid"]]) for pod in to_delete
        ]
        writes += [partial(self._limit_grace, pod) for pod in workload.overdue]
        workload.overdue = []  # each sync finds them again
        if not await _run(writes):
            raise ConflictError("a pod was not deleted")
        del self._tracker.unwritten[workload.uid]

    async def _withdraw(self, workload: Workload, pod: ObjView, cause: StopCause) -> None:
        """Delete a pod. It loses its finalizer first, so that the Job controller does not count it as a failure."""
        client = self._handle.client
        metadata = pod["metadata"]
        finalizers = metadata.get("finalizers") or ()
        if JOB_FINALIZER in finalizers:
            kept = [name for name in finalizers if name != JOB_FINALIZER]
            patch = {"metadata": {"resourceVersion": metadata["resourceVersion"], "finalizers": kept or None}}
            await client.patch(PODS, metadata["name"], patch, metadata["namespace"])
        is_reported = cause.message and not self._handle.is_offline
        if is_reported:
            await self._mark_disrupted(metadata, cause)
        await client.delete(PODS, metadata["name"], metadata["namespace"], uid=metadata["uid"])
        if is_reported:
            self.recorder.event(workload.obj, "Normal", "Requeued" if workload.is_job else "Preempted", cause.message)

    async def _limit_grace(self, pod: ObjView) -> None:
        metadata = pod["metadata"]
        seconds = limited_grace_seconds(pod)
        await self._handle.client.delete(
            PODS, metadata["name"], metadata["namespace"], uid=metadata["uid"], grace_period_seconds=seconds
        )

    async def _mark_disrupted(self, metadata: ObjView, cause: StopCause) -> None:
        """Put the reason into the pod, which is where the history finds it."""
        reason = "PreemptionByScheduler" if cause.is_preemption else "Requeued"
        condition = {"type": "DisruptionTarget", "status": "True", "reason": reason, "message": cause.message}
        condition["lastTransitionTime"] = rfc3339(self._handle.clock.now())
        patch = {"metadata": {"uid": metadata["uid"]}, "status": {"conditions": [condition]}}
        await self._handle.client.patch(
            PODS, metadata["name"], patch, metadata["namespace"], patch_type=STRATEGIC_MERGE, subresource="status"
        )


def _keeps_waiting(job: Workload) -> bool:
    """Return whether an update could only change the reason for which a Job waits."""
    is_held = is_externally_managed(job.obj) or (admitted_pods(job.obj) == 0 and not job.wanted_pods())
    return is_held and not (job.reading.running or job.to_delete or is_admitted(job.obj) or is_stopping(job.obj))


async def _run(writes: Sequence[Write]) -> bool:
    """Run all writes, and return whether all have succeeded."""
    remaining = iter(writes)

    async def work() -> bool:
        return all([await _attempt(write) for write in remaining])

    if len(writes) <= 2:  # a task costs more than such a wait
        return await work()
    return all(await asyncio.gather(*(work() for _ in writes[:CONCURRENCY])))


async def _attempt(write: Write) -> bool:
    try:
        await write()
    except NotFoundError:
        return True
    except ConflictError:
        return False
    except (WindlassError, OSError) as error:
        logger.warning("a write of the queues failed and will be retried", problem=repr(error))
        return False
    return True
