"""The scheduler: takes batches of equal pods off the queue, places them in the node table, binds them concurrently.

Placement is synchronous and in memory, so it sees one consistent state of the cluster. Writes to the API server are
asynchronous: bindings are batched, and a fixed number of workers write pod conditions. A failed bind removes its pod
from the table.
"""

import asyncio
from collections.abc import AsyncIterator, Callable, Iterator, Mapping, Sequence
from contextlib import asynccontextmanager, suppress
from dataclasses import replace
from functools import partial
from itertools import islice
from typing import TYPE_CHECKING, Any, NamedTuple

from windlass import ControllerContext
from windlass.aio import each
from windlass.apis.resources import NAMESPACES, NODES, PODDISRUPTIONBUDGETS, PODS
from windlass.clock import Clock, housekeeping
from windlass.errors import NotFoundError, WindlassError
from windlass.logs import get_logger
from windlass.plugin.interfaces.cluster_view import PodInfo, PodRequirements
from windlass.plugin.interfaces.scheduler import (
    SUCCESS,
    Code,
    PluginStatus,
    PostFilterResult,
    SchedulerHandle,
    SchedulerPluginRegistration,
)
from windlass_scheduler.default_preemption import UNFINISHED
from windlass_scheduler.framework import metrics
from windlass_scheduler.framework.batch import BatchPlanner
from windlass_scheduler.framework.binding import Binder
from windlass_scheduler.framework.binding_writer import MAX_BATCH_SIZE, Assumed, BindingWriter
from windlass_scheduler.framework.cache.columns import NodeTable
from windlass_scheduler.framework.cache.podinfo import PodParser
from windlass_scheduler.framework.diagnosis import Diagnosis
from windlass_scheduler.framework.nominations import Nominations
from windlass_scheduler.framework.plugin_events import follow_events
from windlass_scheduler.framework.preview import TablePreview
from windlass_scheduler.framework.profiles import Profile, Profiles, load_frameworks
from windlass_scheduler.framework.queue import Place, QueuedPod, SchedulingQueue
from windlass_scheduler.framework.reporting import SCHEDULER_ERROR, UNSCHEDULABLE, WAITING_FOR_BINDING, Job, Reporter
from windlass_scheduler.framework.runtime import PluginFailureError
from windlass_scheduler.framework.simulation import Simulations
from windlass_scheduler.framework.tracking import ClusterEvents, ClusterTracker

if TYPE_CHECKING:
    from windlass.client import Client, EventRecorder, InformerFactory

logger = get_logger(__name__)

BATCH_SIZE = 256
MIN_BATCH_LIMIT = 32
"""Slow turns reduce the batch to no less than this, so that its pods still share a look-ahead."""
REPORT_CONCURRENCY = 64
FLUSH_SECONDS = 1.0
WAITING_REPORT_SECONDS = 3.0
"""How long a binding may wait before the reason is written to the pod."""
TURN_SECONDS = 0.004
"""How long scheduling may run before it yields to the event loop. The current pod is always finished."""
BATCHES_PER_TURN = 16
POD_COST = 25
"""The cost of ending one pod's binding cycle, for `slices`."""
WAKE_STEPS_PER_TURN = 32
"""How many steps of `SchedulingQueue.wake` run before yielding to the event loop."""


class CachedDiagnosis(NamedTuple):
    """The diagnosis for a class of unschedulable pods, valid for one version of the table."""

    version: int
    requirements: PodRequirements
    diagnosis: Diagnosis


class _Reserved(NamedTuple):
    """A pod at the start of its binding cycle, and the plugins that skip it."""

    queued: QueuedPod
    node_name: str
    skipped: frozenset[str]
    device: int | None

    @property
    def pod(self) -> PodInfo:
        """The newest version of the pod, with the device that was chosen for its share."""
        return self.queued.pod if self.device is None else replace(self.queued.pod, device=self.device)


class Scheduler:
    """Chooses a node for every pending pod and binds it.

    `config` has `seed`, `batch_size`, `bind_concurrency`, `plugins` (a section per plugin with `enabled`, `weight` and
    the plugin's own options) and `profiles` (overrides of `plugins`, by profile name). Raises PluginError if the
    plugins conflict.
    """

    queue_class: type[SchedulingQueue] = SchedulingQueue
    is_offline = False

    def __init__(
        self,
        client: Client,
        informers: InformerFactory,
        recorder: EventRecorder,
        *,
        clock: Clock,
        registrations: Sequence[SchedulerPluginRegistration],
        config: Mapping[str, Any] | None = None,
    ) -> None:
        options = dict(config or {})
        self._client = client
        self._informers = informers
        self._clock = clock
        self._batch_size = int(options.get("batch_size", BATCH_SIZE))
        self._batch_limit = self._batch_size
        self._bind_concurrency = int(options.get("bind_concurrency", REPORT_CONCURRENCY))
        self._jobs: asyncio.Queue[Job] = asyncio.Queue()
        self._few_jobs = asyncio.Event()
        self._reporter = Reporter(client, recorder, clock, submit=self._jobs.put_nowait)
        self._plain: list[_Reserved] = []
        """The pods of this batch whose binding cycle involves no plugin."""
        self._must_yield = False
        self._waking: Iterator[int] | None = None
        """The rest of a pass over the unschedulable pods. New events accumulate until it ends."""
        self.table = NodeTable()
        self._writer = BindingWriter(client)
        seed = int(options.get("seed", 0))
        self.profiles = Profiles(
            {
                name: Profile(
                    framework,
                    BatchPlanner(framework, self.table, seed),
                    Binder(framework, self.table, client, self._writer, clock),
                )
                for name, framework in load_frameworks(registrations, options).items()
            }
        )
        self.table.followers += [profile.framework for profile in self.profiles.all()]
        self.queue = self.queue_class(clock, self.profiles.queue_sort, self.profiles.pre_enqueue)
        parser = PodParser(self.profiles.equivalence_keys, self.profiles.shares_devices)
        self._simulations = Simulations(self.table, self.queue, self.profiles, parser, self._start_binding)
        self._budgets = self._informers.informer(PODDISRUPTIONBUDGETS)
        self._announced: set[str] = set()
        """The pods in a binding cycle whose status names their node."""
        self._nominations = Nominations(self.table, lambda uid: self.queue.get(uid) is not None)
        self._tracker = ClusterTracker(
            self.table,
            self.queue,
            parser,
            scheduler_names=self.profiles.names(),
            on_gated=self._reporter.gated,
            on_unreadable=self._reporter.unreadable,
        )

    async def run(self) -> None:
        """Schedule until cancelled. An instance can run only once."""
        async with self.following():
            self._resume_nominations()
            logger.info("scheduler runs", nodes=self.table.node_count, profiles=self.profiles.names())
            async with asyncio.TaskGroup() as self._group:
                for _ in range(self._bind_concurrency):
                    self._group.create_task(self._work())
                for task in (self._tick, self._wake, self._schedule, self._writer.run, self._writer.run):
                    self._group.create_task(task())
                self._simulations.is_running.set()

    @asynccontextmanager
    async def following(self, *, is_read_only: bool = False) -> AsyncIterator[None]:
        """Start the plugins and keep the table and the queue up to date, without scheduling any pod."""
        handlers = (
            (NAMESPACES, self._tracker.on_namespace),
            (NODES, self._tracker.on_node),
            (PODS, self._tracker.on_pod),
        )
        followed = [(self._informers.informer(resource), handler) for resource, handler in handlers]
        await self._budgets.wait_settled()
        for informer, _ in followed:
            await informer.wait_synced()
        stops: list[Callable[[], None]] = []
        services = self._client, self._informers, self._clock, self._tracker.activate
        handle = SchedulerHandle(*services, is_read_only, self._simulations.open, self.is_offline)
        try:
            for profile in self.profiles.all():
                stops.append(profile.framework.stop)
                await profile.framework.start(handle)
                stops += follow_events(profile, self._tracker, self._informers)
            for informer, handler in followed:
                stops.append(await informer.subscribe(handler))
            yield
        finally:
            for stop in stops:
                stop()

    def _resume_nominations(self) -> None:
        """Restore the previous leader's nominations before any pod is placed."""
        for queued in self.queue.pods():
            node_name = (queued.pod.obj.get("status") or {}).get("nominatedNodeName")
            if node_name and queued.place is not Place.GATED:
                self._nominations.nominate(queued.pod, node_name)

    def statistics(self) -> dict[str, int]:
        """Return the length of each queue and the number of nodes."""
        waiting = {**self.queue.statistics(), "unserved": self._tracker.unserved()}
        return {**waiting, "nodes": self.table.node_count, "jobs": self._jobs.qsize()}

    # -- tasks

    async def _schedule(self) -> None:
        while True:
            await self.queue.wait()
            deadline = self._clock.monotonic() + TURN_SECONDS
            for _ in range(BATCHES_PER_TURN):
                with metrics.BATCH_SECONDS.time():
                    taken = self.schedule_batch()
                is_due = self._must_yield or self._clock.monotonic() > deadline
                if is_due or taken >= self._batch_size // BATCHES_PER_TURN or not self.queue.has_active:
                    break
            await asyncio.sleep(0)  # let informers and workers run
            # Backpressure: pause while the API server is behind. The wake-up threshold in `_run_job` is lower, so that
            # the loop does not resume after every single write.
            while self._in_flight() > 4 * self._batch_size:
                self._few_jobs.clear()
                await self._few_jobs.wait()

    async def _work(self) -> None:
        while True:
            await self._run_job(await self._jobs.get())

    async def _run_job(self, job: Job) -> None:
        try:
            await job()
        except Exception:
            logger.exception("scheduler job failed")
        if self._in_flight() <= 2 * self._batch_size:
            self._few_jobs.set()

    def _in_flight(self) -> int:
        """Return the number of pending writes, excluding those that wait for a plugin."""
        return self._jobs.qsize() + self._writer.waiting

    async def _tick(self) -> None:
        clock = self._clock
        while True:
            await clock.sleep(FLUSH_SECONDS)
            pending = await self.queue.flush()
            clock = self._clock if any(pending.values()) else housekeeping(self._clock)
            self._prune_nominations()
            self._report_waiting()
            for place, count in pending.items():
                metrics.PENDING_PODS.labels(place).set(count)
            metrics.PENDING_PODS.labels("unserved").set(self._tracker.unserved())

    def _prune_nominations(self) -> None:
        for row in self._nominations.prune():
            self._tracker.record_row_change(row)

    async def _wake(self) -> None:
        while True:
            await self._tracker.wait_for_events()
            self._wake_pods()
            while self._waking is not None:
                await asyncio.sleep(0)
                self._wake_pods()

    def _wake_pods(self) -> None:
        if self._waking is None:
            events = self._tracker.take_events()
            if events is not None:
                self._waking = self._start_waking(events)
        if self._waking is not None and len(list(islice(self._waking, WAKE_STEPS_PER_TURN))) < WAKE_STEPS_PER_TURN:
            self._waking = None

    def _start_waking(self, events: ClusterEvents) -> Iterator[int]:
        for uid in events.activated:
            activated = self.queue.activate(uid)
            if activated is not None:
                self._reporter.gated(activated)
        for pod in self._fitting_nominated(self._nominations.on(events.rows)):
            self.queue.activate(pod.uid)
        only_placements = not (events.rows or events.changes)
        return self.queue.wake(lambda queued: self._should_requeue(queued, events), only_placements=only_placements)

    def _fitting_nominated(self, nominated: Sequence[PodInfo]) -> Sequence[PodInfo]:
        try:
            return [pod for pod, _ in self._nominations.fitting(nominated, self.profiles)]
        except PluginFailureError:
            return nominated  # the scheduling cycle will hit the same failure and report it

    def _should_requeue(self, queued: QueuedPod, events: ClusterEvents) -> bool:
        pod = queued.pod
        profile = self.profiles.of(queued.pod)
        if any(change.concerns(pod) for change in events.changes):
            return True
        if queued.place is Place.IN_FLIGHT or queued.rejected_by:
            # It passed the filters, so only the plugin that rejected it, or still may, knows which events help.
            silent = bool(queued.rejected_by) and not profile.framework.registers_events(queued.rejected_by)
            return silent or any(change.hint is None for change in events.changes)
        return self._may_fit(pod, profile.planner, events)

    def _may_fit(self, pod: PodInfo, planner: BatchPlanner, events: ClusterEvents) -> bool:
        try:
            if any(change.hint is None for change in events.changes):
                return planner.fits_any(pod, None)
            return planner.fits_any(pod, events.row_array(self.table.size), neighbours=events.pods_placed)
        except PluginFailureError:
            return True  # the scheduling cycle will hit the same failure and report it

    # -- the scheduling cycle

    def schedule_batch(self) -> int:
        """Schedule the next batch of equal pods. Return how many were taken off the queue."""
        self._prune_nominations()
        if self._waking is None:
            self._wake_pods()  # first, so that a newer pod does not overtake a waiting one of higher priority
        batch = self.queue.pop_batch(self._batch_limit)
        self._must_yield = False
        deadline = self._clock.monotonic() + TURN_SECONDS
        known: CachedDiagnosis | None = None
        others = self._place_nominated(batch)
        decided = len(batch)
        for index, queued in enumerate(others):
            if self._must_yield or (index and self._clock.monotonic() > deadline):
                self.queue.put_back(queued)
                decided -= 1
                continue
            try:
                with self._nominations.released_for(queued.pod):
                    known = self._decide(queued, len(others) - index - 1, known)
            except PluginFailureError as error:
                self._failed(queued, str(error))
        self._adapt_batch_limit(len(batch), decided)
        plain = self._plain
        self._plain = []
        for start in range(0, len(plain), MAX_BATCH_SIZE):
            self._start(partial(self._bind_all, plain[start : start + MAX_BATCH_SIZE]))
        return len(batch)

    def _adapt_batch_limit(self, taken: int, decided: int) -> None:
        """Take about as many pods as fit into a turn.

        Putting the others back costs time too. With a fixed size, a slow machine or plugin would multiply that cost.
        """
        wanted = decided if decided < taken else 2 * self._batch_limit
        self._batch_limit = min(max(wanted, MIN_BATCH_LIMIT), self._batch_size)

    def _place_nominated(self, batch: Sequence[QueuedPod]) -> list[QueuedPod]:
        """Place pods on their nominated nodes if they now fit there. Return the other pods."""
        waiting = {queued.pod: queued for queued in batch}
        with suppress(PluginFailureError):  # the normal path hits the same error and reports it
            for pod, row in self._nominations.fitting(list(waiting), self.profiles):
                with self._nominations.released_for(pod):
                    found = self.profiles.of(pod).planner.place_on(pod, row)
                    if not found.rejected_by:
                        self._reserve(waiting.pop(pod), row, found.skipped)
        return list(waiting.values())

    def _decide(self, queued: QueuedPod, more: int, known: CachedDiagnosis | None) -> CachedDiagnosis | None:
        """Place a pod, or report why not. `known` is the previous pod's diagnosis."""
        requirements = queued.pod.requirements
        planner = self.profiles.of(queued.pod).planner
        if known is not None and known[:2] == (self.table.version, requirements):
            result: int | Diagnosis = known.diagnosis
        else:
            result = planner.place(queued.pod, more)
        if isinstance(result, Diagnosis):
            self._unschedulable(queued, result)
            return CachedDiagnosis(self.table.version, requirements, result)
        self._reserve(queued, result, planner.skipped(queued.pod))
        return known

    def _reserve(self, queued: QueuedPod, row: int, skipped: frozenset[str]) -> None:
        node_name = self.table.names[row]
        profile = self.profiles.of(queued.pod)
        pod = self.table.placements.get(queued.pod.uid) or queued.pod  # with its device
        status = profile.framework.reserve(pod, node_name, skipped)
        if status.code is not Code.SUCCESS:
            self.table.forget(queued.pod.uid)
            self._reject(queued, status)
        elif profile.binder.is_plain(skipped):
            self._plain.append(_Reserved(queued, node_name, skipped, pod.device))
        else:
            self._start_binding(queued, node_name, skipped, pod.device)

    def _start_binding(self, queued: QueuedPod, node_name: str, skipped: frozenset[str], device: int | None) -> None:
        if self.profiles.of(queued.pod).binder.waits(skipped):
            self.queue.hold(queued)
        self._start(partial(self._bind, _Reserved(queued, node_name, skipped, device)))

    def _reject(self, queued: QueuedPod, status: PluginStatus) -> None:
        if status.code is Code.ERROR:
            self._failed(queued, status.message)
            return
        metrics.SCHEDULE_ATTEMPTS.labels("unschedulable").inc()
        self.queue.park(queued, status.plugin)
        freed = self._nominations.release(queued.pod.uid)  # otherwise it would retry only that node forever
        self._tracker.record_row_change(freed)
        self._reporter.pending(queued, UNSCHEDULABLE, status.message, None if freed is None else "")

    def _failed(self, queued: QueuedPod, message: str) -> None:
        metrics.SCHEDULE_ATTEMPTS.labels("error").inc()
        self.queue.retry(queued)
        self._reporter.pending(queued, SCHEDULER_ERROR, message)

    def _unschedulable(self, queued: QueuedPod, diagnosis: Diagnosis) -> None:
        alone = self.profiles.of(queued.pod).planner.is_alone(queued.pod)
        may_preempt = self._may_preempt(queued.pod, diagnosis)
        post_filter_result = self._post_filter(queued.pod, diagnosis) if may_preempt else PostFilterResult()
        if post_filter_result is UNFINISHED:
            self.queue.put_back(queued)
            self._must_yield = True
            return
        metrics.SCHEDULE_ATTEMPTS.labels("unschedulable").inc()
        self.queue.park(queued, alone=alone)
        nominated = post_filter_result.node_name or None
        if nominated:
            self._nominations.nominate(queued.pod, nominated)
            queued.backoff_until = 0.0  # it must be scheduled before its victims' replacements
        elif post_filter_result.message or not diagnosis.candidates:
            freed = self._nominations.reconsider(queued.pod)
            self._tracker.record_row_change(freed)
            nominated = None if freed is None else ""  # or the next leader would restore the nomination
        self._reporter.pending(queued, UNSCHEDULABLE, diagnosis.message, nominated)
        for victim in post_filter_result.victims:
            self._jobs.put_nowait(partial(self._evict, victim, queued.pod))

    def _may_preempt(self, pod: PodInfo, diagnosis: Diagnosis) -> bool:
        if self._budgets.lacks_objects:
            return False  # any victim may have a PodDisruptionBudget
        no_victims = diagnosis.no_victims_priority is not None and pod.priority <= diagnosis.no_victims_priority
        return bool(diagnosis.total) and not no_victims and self.profiles.of(pod).framework.has("post_filter")

    def _post_filter(self, pod: PodInfo, diagnosis: Diagnosis) -> PostFilterResult:
        """Run the PostFilter plugins, which may preempt other pods."""
        profile = self.profiles.of(pod)
        preview = TablePreview(profile.planner, self.table, pod, diagnosis, budgets=self._budgets.list)
        result = profile.framework.post_filter(pod, preview)
        if result is UNFINISHED:
            return result
        metrics.PREEMPTION_ATTEMPTS.inc()
        diagnosis.post_filter_message = result.message
        if not result.node_name:
            diagnosis.no_victims_priority = pod.priority
        return result

    # -- writes to the API server

    def _start(self, job: Job) -> None:
        """Run a job in its own task, because all workers might be blocked on later jobs."""
        self._group.create_task(self._run_job(job))

    async def _bind(self, reserved: _Reserved) -> None:
        binder = self.profiles.of(reserved.pod).binder
        self._end_cycle(reserved, await binder.bind(reserved.pod, reserved.node_name, reserved.skipped))

    async def _bind_all(self, reserved: Sequence[_Reserved]) -> None:
        binder = self.profiles.of(reserved[0].queued.pod).binder
        errors = await binder.post([Assumed(reservation.pod, reservation.node_name) for reservation in reserved])
        async for reservation, error in each(list(zip(reserved, errors, strict=True)), POD_COST):
            if error is None:
                self._end_cycle(reservation, SUCCESS)
            else:
                self._start(partial(self._resolve_binding_error, reservation, error))

    async def _resolve_binding_error(self, reserved: _Reserved, error: Exception) -> None:
        binder = self.profiles.of(reserved.pod).binder
        self._end_cycle(reserved, await binder.settle(reserved.pod, reserved.node_name, error))

    def _end_cycle(self, reserved: _Reserved, status: PluginStatus) -> None:
        queued, node_name, skipped, _ = reserved
        pod = reserved.pod
        framework = self.profiles.of(queued.pod).framework
        was_announced = pod.uid in self._announced
        self._announced.discard(pod.uid)
        if status.code is Code.SUCCESS:
            metrics.SCHEDULED.inc()
            metrics.POD_SECONDS.observe(self._clock.monotonic() - queued.admitted_at)
            metrics.POD_ATTEMPTS.observe(queued.attempts)
            self.queue.done(queued)
            self._reporter.scheduled(pod, node_name)
            framework.post_bind(pod, node_name)
            return
        if self.table.is_assumed(pod.uid):
            row = self.table.placements.row_of(pod.uid)
            self.table.forget(pod.uid)
            if self._nominations.reserve(pod.uid) != row:
                self._tracker.record_row_change(row)
                if was_announced:
                    self._reporter.nominated(pod, None)
        framework.unreserve(pod, node_name, skipped)
        if self.queue.get(pod.uid) is queued:
            self._reject(queued, status)

    async def _evict(self, victim: PodInfo, preemptor: PodInfo) -> None:
        await self._reporter.mark_victim(victim)
        try:
            await self._client.delete(PODS, victim.name, victim.namespace, uid=victim.uid)
            self._reporter.preempted(victim, preemptor)
        except NotFoundError:
            logger.debug("victim has gone", pod=victim.key)
        except (WindlassError, OSError, TimeoutError) as error:
            logger.warning("victim was not deleted", pod=victim.key, problem=repr(error))

    def _report_waiting(self) -> None:
        for queued in self.queue.held(WAITING_REPORT_SECONDS):
            message = self.profiles.of(queued.pod).framework.waits_for(queued.pod)
            node_name = self._announce_node(queued.pod)
            if message:
                self._reporter.pending(queued, WAITING_FOR_BINDING, message, node_name)
            elif node_name:
                self._reporter.nominated(queued.pod, node_name)

    def _announce_node(self, pod: PodInfo) -> str | None:
        """Return a waiting pod's node once, as its nomination. Autoscalers and the next leader then respect it."""
        row = self.table.placements.row_of(pod.uid)
        if row is None or pod.uid in self._announced:
            return None
        self._announced.add(pod.uid)
        return self.table.names[row]


def scheduler_factory(
    registrations: Sequence[SchedulerPluginRegistration], config: Mapping[str, Any]
) -> Callable[[ControllerContext], Scheduler]:
    """Return a function that builds a scheduler for each leadership term. Raises PluginError for an invalid profile."""
    load_frameworks(registrations, config)
    return lambda context: Scheduler(
        context.client,
        context.informers,
        context.recorder,
        clock=context.clock,
        registrations=registrations,
        config=config,
    )
