"""Reads the workloads that have changed, plans if that can change a decision, and carries out the plan."""

import asyncio
import math
from collections.abc import Sequence
from dataclasses import replace
from itertools import chain

from windlass import ObjView
from windlass.aio import wait_event
from windlass.clock import MAX_SKEW_SECONDS
from windlass.errors import WindlassError
from windlass.logs import get_logger
from windlass.plugin.interfaces.cluster_view import Placement, PodInfo, Simulation
from windlass.plugin.interfaces.scheduler import SUCCESS, Code, PluginStatus, SchedulerHandle
from windlass_queues.gangs import Plan, Queue, StopCause, Wait
from windlass_queues.jobs import has_same_shape, is_externally_managed, is_finishing
from windlass_queues.members import IMPLICIT_QUEUE, has_guarantees, is_lingering
from windlass_queues.models import model_of
from windlass_queues.names import PLUGIN, Reason, queue_name
from windlass_queues.planning.backlog import Backlog
from windlass_queues.planning.devices import with_zero_for_other_devices
from windlass_queues.planning.plan import Situation, plan_gangs
from windlass_queues.reader import MAX_REQUEUE_SECONDS, Reader
from windlass_queues.status import read_queue
from windlass_queues.tracker import JOB_INDEX, SUCCEEDED_INDEX, Tracker
from windlass_queues.workloads import Reading, Workload
from windlass_queues.writer import Writer

logger = get_logger(__name__)
RETRY_SECONDS = 0.5
MAX_RETRY_SECONDS = 60.0
RECHECK_SECONDS = 5.0
"""How often to plan while the result depends on something that is not watched, such as a volume."""
REST_FACTOR = 3
"""The pause after a sync, as a multiple of its duration. Planning then takes at most a quarter of the event loop."""
MODEL_SECONDS = 1.0
"""How long a plan waits for each batch of dry runs, so that Jobs keep their order. A webhook may take much longer."""
MAX_DRY_RUNS = 16
BATCH_SIZE = 100
HOSTS_SECONDS = 60.0
"""How long the nodes that could run a gang are cached.

A plugin's filter may depend on something that is not watched.
"""


class Dispatcher:
    """Runs from its creation until `stop`."""

    def __init__(self, handle: SchedulerHandle) -> None:
        self._handle = handle
        self._clock = handle.clock
        self._tracker = Tracker(handle)
        self._backlog = Backlog()
        self._writer = Writer(handle, self._tracker, self._backlog)
        self._active: dict[str, Workload] = {}
        """The workloads that hold capacity, or that wait for something other than their turn."""
        self._hosts: dict[str, Sequence[str] | str] = {}
        self._hosts_since = 0.0
        self._plan = Plan()
        self._recheck_at = math.inf
        self._synced_at = 0.0
        self._modelling: set[Workload] = set()
        self._has_models = asyncio.Event()
        self._dry_runs = asyncio.Semaphore(MAX_DRY_RUNS)
        self._task = asyncio.create_task(self._run())

    def stop(self) -> None:
        """Stop following and planning."""
        self._tracker.stop()
        self._task.cancel()

    def hold(self, pod: PodInfo) -> PluginStatus:
        """Reject queued pods, and those of Jobs that the informer does not have yet."""
        tracker = self._tracker
        workload = tracker.assign(pod.obj)
        if workload is not None and (workload.is_job or tracker.rules.queue_of(pod.obj) is not None):
            # Without a message, the scheduler does not report a nominated pod as gated.
            return PluginStatus(Code.UNSCHEDULABLE, "" if workload.nominated else workload.message)
        if tracker.is_job_unknown(pod.obj):
            return PluginStatus(Code.UNSCHEDULABLE, "its Job is unknown or has finished")
        return SUCCESS

    async def _run(self) -> None:
        assert self._handle.simulation is not None
        self._simulation: Simulation = await self._handle.simulation(PLUGIN)
        rules = self._tracker.rules
        changed = self._tracker.changed
        for informer in (rules.quotas, rules.claims, rules.templates, rules.classes):
            await informer.wait_settled()
        async with asyncio.TaskGroup() as self._tasks:
            self._tasks.create_task(self._writer.recorder.run())
            while True:
                try:
                    delay_seconds = await self._sync()
                except Exception:
                    logger.exception("the queues could not be planned")
                    delay_seconds = RECHECK_SECONDS
                await wait_event(changed, self._clock, None if delay_seconds == math.inf else delay_seconds)

    async def _sync(self) -> float:
        """Read, plan, bind and write. Return after how many seconds to sync again even if nothing changes."""
        tracker = self._tracker
        await self._find_models()
        tracker.changed.clear()
        began = self._clock.monotonic()
        now = self._clock.now().timestamp()
        self._notice_clock(now)
        changed = {uid: workload for uid, workload in self._active.items() if workload.reading.due <= now}
        changed |= tracker.dirty
        tracker.needs_plan |= now >= self._recheck_at
        for uid, workload in changed.items():
            tracker.dirty.pop(uid, None)  # one by one, so that an error loses no other
            before = workload.reading.facts()
            self._refresh(workload, now)
            tracker.needs_plan |= workload.reading.facts() != before
        has_planned = tracker.needs_plan
        while tracker.needs_plan:
            tracker.needs_plan = False
            changed |= self._apply(self._make_plan(now), now)
        for workload in changed.values():
            self._withdraw_surplus(workload, now)
        changed |= self._find_overdue()
        rest_seconds = (self._clock.monotonic() - began) * REST_FACTOR
        is_written = await self._writer.write(changed, self._active, self._plan, has_planned=has_planned)
        if rest_seconds:
            await self._clock.sleep(rest_seconds)
        due = min([self._recheck_at, *(workload.reading.due for workload in self._active.values())])
        delay_seconds = max(0.0, due - self._clock.now().timestamp())
        return delay_seconds if is_written else min(delay_seconds, RETRY_SECONDS)

    def _notice_clock(self, now: float) -> None:
        """End all delays if the clock was set back, which would prolong them."""
        if now < self._synced_at - MAX_SKEW_SECONDS:
            self._recheck_at = now
            for workload in self._active.values():
                workload.retry_at = now
                workload.nominated_at = now
                workload.reading.due = now
        self._synced_at = now

    # -- reading

    async def _find_models(self) -> None:
        now = self._clock.now().timestamp()
        known = (self._tracker.dirty | self._active).values()
        wanted = [job for job in known if job.model is None and job.is_job and self._can_model(job, now)]
        self._modelling.update(wanted)
        for workload in wanted:
            if self._handle.is_offline:
                await self._find_model(workload)
            else:
                self._has_models.clear()
                self._tasks.create_task(self._find_model(workload))
        if wanted and self._modelling:
            await wait_event(self._has_models, self._clock, MODEL_SECONDS * math.ceil(len(wanted) / BATCH_SIZE))

    def _can_model(self, job: Workload, now: float) -> bool:
        if is_externally_managed(job.obj) or is_finishing(job.obj):
            return False
        is_denied = self._tracker.rules.denial(queue_name(job.obj) or "", job.obj["metadata"]["namespace"])
        return job.retry_at <= now and not (job in self._modelling or is_denied)

    async def _find_model(self, workload: Workload) -> None:
        job = workload.obj
        try:
            async with self._dry_runs:
                model = self._simulation.read(await model_of(job, self._handle))
            if job["spec"]["template"] == workload.obj["spec"]["template"]:  # else the model is outdated
                workload.model = model
                workload.attempts = 0
        except (WindlassError, OSError, ValueError) as error:
            wait = Wait(Reason.REJECTED, f"its pods cannot be created: {error}")
            workload.back_off(wait, self._clock.now().timestamp(), RETRY_SECONDS, MAX_RETRY_SECONDS)
        finally:
            self._modelling.discard(workload)
            self._tracker.mark(workload)
            if not self._modelling:
                self._has_models.set()

    def _refresh(self, workload: Workload, now: float) -> None:
        """Read a workload, and bind the pods that have nominated nodes."""
        self._read(workload, now)
        if self._bind(workload, now):
            self._read(workload, now)

    def _bind(self, workload: Workload, now: float) -> bool:
        """Bind pending pods to the nominated nodes, or else end the nomination.

        Return False if there is nothing to bind.
        """
        pending = workload.reading.pending
        nominated = workload.nominated
        is_partial = workload.is_gang and not workload.reading.placed and len(pending) < len(nominated)
        if not pending or not nominated or is_partial:
            return False
        pairs = list(zip(pending, nominated, strict=False))
        workload.nominated = nominated[len(pairs) :]
        if workload.reading.keeps_pods and not all(has_same_shape(pod, planned.pod) for pod, planned in pairs):
            # The nodes were chosen for a model from which the real pods differ.
            workload.nominated = []
            self._tracker.needs_plan = True
            return True
        problem = self._simulation.bind([_placed_as(pod, planned) for pod, planned in pairs])
        if problem:
            workload.nominated = []
            self._tracker.needs_plan = True
            # Another pod may have taken the node of a model. If the pods themselves were placed, a plugin objects.
            if all(pod.uid == planned.pod.uid for pod, planned in pairs) or workload.nominated_at == now:
                workload.back_off(Wait(Reason.UNSCHEDULABLE, problem), now, RETRY_SECONDS, MAX_REQUEUE_SECONDS)
        else:
            workload.backoff = None
        return True

    def _read(self, workload: Workload, now: float) -> None:
        """Update a workload's reading and its place in the backlog. Forget one that has finished or left its Queue."""
        tracker = self._tracker
        uid = workload.uid
        stuck = workload.reading.stuck
        owned = tracker.pods.by_index(JOB_INDEX, uid) if workload.is_job else [workload.obj]
        owned = sorted((pod for pod in owned if tracker.workload_of(pod) is workload), key=_name)
        pods = list(filter(None, (self._simulation.find(pod["metadata"]["uid"]) for pod in owned)))
        has_left = not workload.is_job and tracker.rules.queue_of(workload.obj) is None
        expects_pods = workload.is_job and not is_finishing(workload.obj)
        if has_left or not (pods or expects_pods):
            workload.reading = Reading()
            workload.to_delete = {}
            if tracker.workloads.get(uid) is workload:
                del tracker.workloads[uid]
            if has_left:
                self._handle.activate([uid])
        else:
            succeeded = tracker.pods.count(SUCCEEDED_INDEX, uid)
            workload.reading = Reader(workload, pods, succeeded, tracker.rules, now).read()
        reading = workload.reading
        if reading.stuck != stuck:
            tracker.needs_plan = True
            tracker.has_new_capacity = True
        self._backlog.put(uid, reading.waiting)
        if reading.running or reading.leaving or reading.obstacle or reading.due < math.inf:
            self._active[uid] = workload
        else:
            self._active.pop(uid, None)

    # -- planning

    def _make_plan(self, now: float) -> Plan:
        tracker = self._tracker
        backlog = self._backlog
        active = self._active.values()
        is_old = abs(now - self._hosts_since) > HOSTS_SECONDS and not self._handle.is_offline
        if tracker.has_new_capacity or is_old:
            self._hosts = {}
            self._hosts_since = now
            tracker.has_new_capacity = False
        heads = backlog.all_heads()
        repairs = [workload.reading.repair for workload in active if workload.reading.repair]
        if not (heads or repairs):
            self._recheck_at = math.inf
            return Plan()
        running = [slot for workload in active for slot in workload.reading.running]
        leaving = [slot for workload in active for slot in workload.reading.leaving]
        gangs = chain(heads, (slot.gang for slot in chain(running, leaving)))
        namespaces = {gang.samples[0].namespace for gang in gangs} if tracker.rules.quotas.keys else set()
        queues = self._read_queues(now)
        limits = tracker.rules.limits(self._is_charged, namespaces)
        with self._simulation.trial():
            for workload in active:
                for placement in workload.nominated:
                    self._simulation.add(placement)
            situation = Situation(backlog, running, leaving, repairs, queues, limits, self._hosts)
            plan = plan_gangs(situation, self._simulation, now, explains=not self._handle.is_offline)
        # A victim that had only a nomination leaves without an event. A gang may have an affinity to one behind it.
        tracker.needs_plan = bool(plan.stop or (plan.start and any(head.has_rules for head in heads)))
        # The pods that a borrowing gang has just replaced can be preempted only in the next plan.
        tracker.needs_plan |= bool(repairs and plan.start and plan.wanted_nodes)
        unwatched = [head.shape for head in heads if head.has_claims]
        for shape in unwatched:
            self._hosts.pop(shape, None)
        self._recheck_at = now + RECHECK_SECONDS if unwatched else math.inf
        return plan

    def _read_queues(self, now: float) -> dict[str, Queue]:
        stored = self._tracker.rules.queues
        queues = {name: read_queue(queue, now) for name, queue in stored.items()}
        if not has_guarantees(stored.values()):
            return queues
        # Among the pods without a Queue, a higher priority preempts, as it does in the ordinary scheduler.
        return with_zero_for_other_devices(queues) | {IMPLICIT_QUEUE: Queue(preempts_own=True)}

    def _is_charged(self, pod: ObjView) -> bool:
        workload = self._tracker.workload_of(pod)
        return workload is not None and workload.charges_quota

    def _apply(self, plan: Plan, now: float) -> dict[str, Workload]:
        """Nominate nodes and stop pods as planned. Return the workloads that this changed."""
        self._plan = plan
        workloads = self._tracker.workloads
        changed = {slot.gang.uid: workloads[slot.gang.uid] for slot in (*plan.start, *plan.stop)}
        for slot in plan.start:
            changed[slot.gang.uid].nominated += slot.placements
            changed[slot.gang.uid].nominated_at = now
        for slot, cause in plan.stop.items():
            changed[slot.gang.uid].stop(slot.placements, cause)
        stopped = {slot.gang.uid for slot in plan.stop}
        for workload in changed.values():
            if workload.uid not in stopped:  # its reading still has the pending pods
                self._bind(workload, now)
            self._refresh(workload, now)
            waiting = workload.reading.waiting
            self._tracker.needs_plan |= waiting is not None and plan.wait_of(waiting) is None
        return changed

    def _find_overdue(self) -> dict[str, Workload]:
        """Note the members' pods that are slow to leave nodes for which guaranteed work waits.

        Return their workloads.
        """
        wanted = self._plan.wanted_nodes
        if not wanted:
            return {}
        found = {}
        for uid, workload in self._active.items():
            placements = (placement for slot in workload.reading.leaving for placement in slot.placements)
            leaving = [pod for pod, node_name in placements if node_name in wanted]
            if leaving and self._tracker.rules.must_give_way(leaving[0].namespace):
                current = (self._tracker.pods.get(pod.namespace, pod.name) for pod in leaving)
                uids = {pod.uid for pod in leaving} - workload.to_delete.keys()
                workload.overdue = [
                    pod for pod in current if pod and pod["metadata"]["uid"] in uids and is_lingering(pod)
                ]
                found[uid] = workload
        return found

    def _withdraw_surplus(self, workload: Workload, now: float) -> None:
        """Have the pending pods of a Job deleted that the plan did not start."""
        reading = workload.reading
        is_replacing = workload.is_gang and reading.placed
        if workload.is_job and not (reading.keeps_pods or is_replacing or workload.nominated) and reading.pending:
            workload.to_delete |= {pod.uid: StopCause() for pod in reading.pending}
            self._read(workload, now)


def _name(pod: ObjView) -> str:
    return str(pod["metadata"]["name"])


def _placed_as(pod: PodInfo, planned: Placement) -> Placement:
    """Put a real pod on the node and the device that were planned for its model."""
    if planned.pod.device is not None:
        pod = replace(pod, device=planned.pod.device)
    return Placement(pod, planned.node_name)
