"""The scheduler plugin: holds back the pods of queued Jobs, and applies a new plan after each change."""

import asyncio
from collections import defaultdict
from collections.abc import Callable, Mapping
from dataclasses import replace
from functools import partial
from typing import ClassVar

from windlass import Obj, ObjView
from windlass.aio import wait_event
from windlass.apis.resources import JOBS, NODES, PODS
from windlass.client import EventRecorder
from windlass.logs import get_logger
from windlass.objects import get_controller_of, is_being_deleted, labels_of
from windlass.plugin.interfaces.cluster_view import Placement, PodInfo, Simulation
from windlass.plugin.interfaces.scheduler import SUCCESS, Code, PluginStatus, SchedulerHandle
from windlass_queues.gangs import admission_of, has_claims, is_finishing, is_stopping, pods_to_stop, read_gang
from windlass_queues.model import Gang, Plan, Wait
from windlass_queues.names import PLUGIN, QUEUES, Reason, queue_name
from windlass_queues.plan import plan_gangs
from windlass_queues.status import job_key, job_status, places_of, queue_status, read_queue, waiting_jobs
from windlass_queues.writer import Write, Writer

logger = get_logger(__name__)
JOB_INDEX = "queues/job"
RETRY_SECONDS = 0.5
RECHECK_SECONDS = 5.0
"""How often to plan while the result depends on something that is not watched, such as a volume."""
REST_FACTOR = 3
"""The pause after a plan, as a multiple of its duration. Planning then takes at most a quarter of the event loop."""


class Queues:
    """The plugin of one scheduler profile. All profiles share a dispatcher, because they share the nodes."""

    _shared: ClassVar[dict[SchedulerHandle, "Dispatcher"]] = {}

    def __init__(self) -> None:
        self._dispatcher: Dispatcher | None = None

    async def start(self, handle: SchedulerHandle) -> None:
        """See `StartPlugin`."""
        self._handle = handle
        if handle.is_read_only:
            return
        if handle not in self._shared:
            await handle.informers.informer(JOBS).wait_settled()
            self._shared[handle] = Dispatcher(handle)
        self._dispatcher = self._shared[handle]

    def stop(self) -> None:
        """See `StopPlugin`."""
        if dispatcher := self._shared.pop(self._handle, None):
            dispatcher.stop()

    def pre_enqueue(self, pod: PodInfo) -> PluginStatus:
        """See `PreEnqueuePlugin`. A queued Job's pods never enter the scheduler's queue."""
        return SUCCESS if self._dispatcher is None else self._dispatcher.hold(pod)


class Dispatcher:
    """Follows Jobs and Queues. It follows pods and nodes only once there is a Queue or a Job with the label."""

    def __init__(self, handle: SchedulerHandle) -> None:
        self._handle, self._clock = handle, handle.clock
        self._jobs, self._pods = handle.informers.informer(JOBS), handle.informers.informer(PODS)
        self._queues = handle.informers.informer(QUEUES)
        self._writer = Writer(handle.client)
        self._recorder = EventRecorder(handle.client, "queues", handle.clock)
        self._open: dict[str, ObjView] = {}
        """The Jobs with the label by UID, in the order of arrival, until they have finished and have no pods."""
        self._changed = asyncio.Event()
        self._is_behind = False
        """Whether a plan is due as soon as the informers have the dispatcher's own writes."""
        self._task: asyncio.Task[None] | None = None
        self._stops: list[Callable[[], None]] = []
        self._stops.append(self._queues.on_event(self._on_queue, replay=True))
        self._stops.append(self._jobs.on_event(self._on_job, replay=True))

    def stop(self) -> None:
        """Stop following and planning."""
        for stop in self._stops:
            stop()
        if self._task is not None:
            self._task.cancel()

    def hold(self, pod: PodInfo) -> PluginStatus:
        """Reject the pods of queued Jobs, and those of Jobs that the informer does not have yet."""
        uid = pod.requirements.owner_uid
        if self._task is None or not uid:
            return SUCCESS
        if job := self._open.get(uid):
            self._changed.set()
            message = f'its Job waits in Queue "{queue_name(job)}"; see `windlass why job/{job["metadata"]["name"]}`'
            return PluginStatus(Code.UNSCHEDULABLE, message)
        if owner := _job_reference(pod.obj):
            job = self._jobs.get(pod.namespace, owner["name"])
            if job is None or job["metadata"]["uid"] != uid or queue_name(job) is not None:
                return PluginStatus(Code.UNSCHEDULABLE, f'Job "{owner["name"]}" is unknown or has finished')
        return SUCCESS

    # -- events

    def _wake(self) -> None:
        self._changed.set()
        if self._task is None:
            self._pods.add_index(JOB_INDEX, _job_index)
            self._stops.append(self._pods.on_event(self._on_pod))
            self._stops.append(self._handle.informers.informer(NODES).on_event(self._on_node))
            self._task = asyncio.create_task(self._run())

    def _on_queue(self, _event: str, old: ObjView | None, new: ObjView | None) -> None:
        if self._is_behind or old is None or new is None or old["spec"] != new["spec"]:
            self._wake()

    def _on_job(self, _event: str, old: ObjView | None, new: ObjView | None) -> None:
        is_same = old is not None and new is not None and old["metadata"]["uid"] == new["metadata"]["uid"]
        if old is not None and not is_same and old["metadata"]["uid"] in self._open:
            deleted = {**old["metadata"], "deletionTimestamp": old["metadata"]["creationTimestamp"]}
            self._open[old["metadata"]["uid"]] = {**old, "metadata": deleted}  # its pods still count
            self._wake()
        if new is None:
            return
        if queue_name(new) is not None:
            self._open[new["metadata"]["uid"]] = new
            if self._is_behind or old is None or _job_facts(old) != _job_facts(new):
                self._wake()
        elif self._task is not None and not is_same:
            held = self._pods.by_index(JOB_INDEX, new["metadata"]["uid"])
            self._handle.activate(pod["metadata"]["uid"] for pod in held)

    def _on_pod(self, _event: str, old: ObjView | None, new: ObjView | None) -> None:
        if self._open and _pod_facts(old) != _pod_facts(new):
            self._changed.set()

    def _on_node(self, _event: str, old: ObjView | None, new: ObjView | None) -> None:
        if self._open and (old is None or new is None or _node_facts(old) != _node_facts(new)):
            self._changed.set()

    # -- planning

    async def _run(self) -> None:
        assert self._handle.simulation is not None
        simulation = await self._handle.simulation(PLUGIN)
        await self._queues.wait_settled()
        async with asyncio.TaskGroup() as tasks:
            tasks.create_task(self._recorder.run())
            delay_seconds: float | None = None
            while True:
                await wait_event(self._changed, self._clock, delay_seconds)
                self._changed.clear()
                self._is_behind = self._writer.is_ahead()
                try:
                    delay_seconds = RETRY_SECONDS if self._is_behind else await self._sync(simulation)
                except Exception:
                    logger.exception("the queues could not be planned")
                    delay_seconds = RECHECK_SECONDS

    async def _sync(self, simulation: Simulation) -> float | None:
        """Plan, bind and write. Return after how many seconds to plan again even if nothing changes."""
        began = self._clock.monotonic()
        queues = {queue["metadata"]["name"]: queue for queue in self._queues.list()}
        jobs, writes = self._read_gangs(queues, simulation)
        plan = self._start_gangs(jobs, queues, simulation)
        writes += self._status_writes(jobs, queues, plan)
        rest_seconds = (self._clock.monotonic() - began) * REST_FACTOR
        is_written = await self._writer.run(writes)
        await self._clock.sleep(rest_seconds)
        if not is_written:
            return RETRY_SECONDS
        is_unsettled = any(gang.leaving or any(map(has_claims, gang.pending)) for gang in jobs)
        return RECHECK_SECONDS if is_unsettled else None

    def _read_gangs(self, queues: Mapping[str, Obj], simulation: Simulation) -> tuple[dict[Gang, ObjView], list[Write]]:
        """Return the Job of each gang, and the deletions that are due."""
        # Timestamps have whole seconds. The listed order keeps the order of arrival for the next leader.
        listed = [entry["job"] for queue in queues.values() for entry in waiting_jobs(queue)]
        sequences = {key: index for index, key in enumerate(listed)}
        now = self._clock.now().timestamp()
        jobs: dict[Gang, ObjView] = {}
        deletions: list[Write] = []
        for index, (uid, job) in enumerate(list(self._open.items()), len(listed)):
            pods = self._pods_of(job, simulation)
            if is_finishing(job) and not pods:
                del self._open[uid]
                continue
            queue = queues.get(queue_name(job) or "")
            jobs[read_gang(job, pods, queue, sequences.get(job_key(job), index), now)] = job
            deletions += [partial(self._writer.withdraw, pod.obj) for pod, _ in pods_to_stop(job, pods)]
        return jobs, deletions

    def _pods_of(self, job: ObjView, simulation: Simulation) -> list[Placement]:
        owned = [pod["metadata"] for pod in self._pods.by_index(JOB_INDEX, job["metadata"]["uid"])]
        owned.sort(key=lambda metadata: metadata["name"])
        found = (simulation.find(pod["uid"]) for pod in owned if pod["namespace"] == job["metadata"]["namespace"])
        return [placement for placement in found if placement is not None]

    def _start_gangs(self, jobs: dict[Gang, ObjView], queues: Mapping[str, Obj], simulation: Simulation) -> Plan:
        """Bind the gangs that a plan starts. If the scheduler rejects one, update `jobs` and plan again."""
        now = self._clock.now().timestamp()
        rules = {name: read_queue(queue, now) for name, queue in queues.items()}
        while True:
            plan = plan_gangs(list(jobs), rules, simulation, now)
            for gang, placements in plan.start.items():
                job = jobs.pop(gang)
                problem = simulation.bind(placements)
                if problem:
                    jobs[replace(gang, obstacle=Wait(Reason.UNSCHEDULABLE, problem))] = job
                    break
                jobs[replace(gang, pending=(), placed=[*gang.placed, *placements])] = job
            else:
                return plan

    def _status_writes(self, jobs: Mapping[Gang, ObjView], queues: Mapping[str, Obj], plan: Plan) -> list[Write]:
        now, places = self._clock.now(), places_of(plan)
        writes: list[Write] = []
        by_queue: defaultdict[str, dict[Gang, ObjView]] = defaultdict(dict)
        for gang, job in jobs.items():
            by_queue[gang.queue][gang] = job
            if not is_being_deleted(job) and (status := job_status(job, gang, plan, places.get(gang), now)):
                writes.append(partial(self._set_job_status, job, status))
        for name, queue in queues.items():
            if status := queue_status(queue, by_queue[name], plan, places, now):
                writes.append(partial(self._writer.set_status, self._queues, queue, status))
        return writes

    async def _set_job_status(self, job: ObjView, status: Obj) -> None:
        await self._writer.set_status(self._jobs, job, status)
        written = {"status": status}
        if is_stopping(written):
            self._recorder.event(job, "Normal", "Requeued", admission_of(written)["message"])


def _job_reference(pod: ObjView) -> ObjView | None:
    owner = get_controller_of(pod)
    return owner if owner and owner["kind"] == "Job" and owner["apiVersion"] == JOBS.api_version else None


def _job_index(pod: ObjView) -> list[str]:
    owner = _job_reference(pod)
    return [owner["uid"]] if owner else []


def _job_facts(job: ObjView) -> tuple[object, ...]:
    status = job.get("status") or {}
    progress = status.get("succeeded"), status.get("failedIndexes"), is_finishing(job), is_stopping(job)
    return job["metadata"]["uid"], job["spec"], progress


def _pod_facts(pod: ObjView | None) -> tuple[object, ...]:
    if pod is None or not (pod["spec"].get("nodeName") or _job_reference(pod)):
        return ()
    has_finished = (pod.get("status") or {}).get("phase") in ("Succeeded", "Failed")
    identity = pod["metadata"]["uid"], labels_of(pod), get_controller_of(pod)
    return identity, pod["spec"], is_being_deleted(pod), has_finished


def _node_facts(node: ObjView) -> tuple[object, ...]:
    return node.get("spec"), labels_of(node), (node.get("status") or {}).get("allocatable")
