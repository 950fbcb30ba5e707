"""The lifecycle of one pod: observe, plan, act, report, wait.

Each pod uid has one worker, which takes one step at a time.

A worker is level-triggered. Whatever wakes it (an API change, a runtime event, a probe, a timer), it observes the
containers and follows the plan. Its other state (addresses, back-offs, failures) can be rebuilt, so a new agent
continues where a killed one stopped. Times are from the monotonic clock.

The worker decides which step is next, and its parts take the steps:

- `state.py` has what is known about the pod, and `signals.py` wakes or interrupts the worker.
- `preparation.py` sets up the sandbox, `starter.py` starts containers, and `stopper.py` stops them.
- `outcome.py` decides the final phase, and `ending.py` releases what the pod had.
- `status/reporter.py` writes the status, and `pacer.py` decides when.
"""

import asyncio
from collections.abc import Mapping, Sequence

from windlass import ApiError, NetworkDriverError, Obj, RuntimeDriverError, VolumeDriverError
from windlass.aio import first, wait_event, yield_to_loop
from windlass.apimachinery.meta import is_terminal
from windlass.backoff import Backoff, jittered
from windlass.clock import rfc3339
from windlass.logs import get_logger
from windlass.plugin.interfaces.runtime import SandboxStatus
from windlass_hostagent.devices.health import with_device_health
from windlass_hostagent.fetch import next_moment, reads_since
from windlass_hostagent.metrics import POD_STARTS, POD_SYNCS
from windlass_hostagent.pod_fields import declared_containers
from windlass_hostagent.pods.context import AgentContext
from windlass_hostagent.pods.ending import PodEnding
from windlass_hostagent.pods.halt import PodHalt
from windlass_hostagent.pods.observation import PodObservation, Waiting
from windlass_hostagent.pods.observer import Observer
from windlass_hostagent.pods.outcome import PodOutcome
from windlass_hostagent.pods.pacer import StatusPacer
from windlass_hostagent.pods.plan import ContainerStart, PodPlan
from windlass_hostagent.pods.preparation import PodPreparation
from windlass_hostagent.pods.probes.table import ProbeTable
from windlass_hostagent.pods.resize.resizer import Resizer
from windlass_hostagent.pods.signals import Interruption, Wakeup
from windlass_hostagent.pods.starter import Starter
from windlass_hostagent.pods.state import PodState, load_history
from windlass_hostagent.pods.status.announcer import Announcer
from windlass_hostagent.pods.status.pod import build_status, with_awaited_uploads
from windlass_hostagent.pods.status.reporter import StatusReporter
from windlass_hostagent.pods.steps import network, teardown, volumes
from windlass_hostagent.pods.steps.containers import CONFIG_ERROR
from windlass_hostagent.pods.steps.termination import MIN_GRACE_SECONDS, Terminator, deletion_grace, pod_grace
from windlass_hostagent.pods.stopper import Stopper
from windlass_hostagent.pods.termination_reason import TerminationReason
from windlass_hostagent.static.manifest import is_static

RETRY_SECONDS = 1.0
MAX_RETRY_SECONDS = 30.0
log = get_logger(__name__)


class PodWorker:
    """Drives one pod. `sandboxes` is what an earlier agent left."""

    has_containers = True

    def __init__(
        self,
        context: AgentContext,
        pod: Obj,
        probes: ProbeTable,
        announcer: Announcer,
        sandboxes: Sequence[SandboxStatus] = (),
    ) -> None:
        self._context = context
        self._probes = probes
        self._wakeup = Wakeup()
        self._reporter = StatusReporter(context, pod, announcer, build=self._build_status, on_change=self._on_change)
        history = load_history(context, pod)
        observer = Observer(context, probes, history, sandboxes)
        terminator = Terminator(context, self._until_drained if context.layers else None)
        self._starter = Starter(context, history, terminator)
        self._resizer = Resizer(context, pod, self._wakeup.request_sync)
        self._state = PodState(
            context, self._reporter, resizer=self._resizer, history=history, observer=observer, starter=self._starter
        )
        self._state.observed = PodObservation(sandboxes=sandboxes)

        self._interruption = Interruption(context.clock, self._state.active_seconds_left)
        self._pacer = StatusPacer(context, self._state, probes, self._wakeup, self._interruption)
        self._preparation = PodPreparation(context, self._state, self._interruption, self._wakeup.request_sync)
        self._stopper = Stopper(
            context,
            self._state,
            terminator=terminator,
            probes=probes,
            pacer=self._pacer,
            interruption=self._interruption,
        )
        self._outcome = PodOutcome(context, self._state, self._wakeup.request_sync)
        self._ending = PodEnding(context, self._state, self._outcome, self._stopper, self._pacer)

        self._arrived = None if sandboxes else context.clock.monotonic()
        """When the pod came to this agent. None once it has started, and for one that an earlier agent started."""
        self._backoff = Backoff(RETRY_SECONDS, MAX_RETRY_SECONDS)
        self._is_queued = False
        """Whether the last sync ended with a wait for a start slot.

        The next one keeps the pod's place, or uses its slot.
        """

    @property
    def done(self) -> bool:
        """Whether the pod has been removed."""
        return self._ending.is_removed

    @property
    def ended(self) -> asyncio.Event:
        """Set when all containers have exited for good, and the report of that status has succeeded or failed."""
        return self._ending.ended

    @property
    def pod(self) -> Obj:
        """The newest known version of the pod, with its allocated resources."""
        return self._state.pod

    @property
    def status(self) -> Obj:
        """The pod's status, which is never older than the API's."""
        return self._reporter.status

    @property
    def is_gone(self) -> bool:
        """Whether the pod is no longer in the API."""
        return self._reporter.is_gone

    @property
    def requests(self) -> Mapping[str, int]:
        """The pod's allocated requests, which count when later pods are admitted."""
        return self._resizer.requests

    @property
    def is_active(self) -> bool:
        """Whether the pod counts when later pods are admitted.

        One that left the API has freed its place for the scheduler.
        """
        is_removed = self._state.is_deleted if is_static(self.pod) else self.is_gone
        cause = self._outcome.cause
        is_rejected = cause is not None and cause.is_rejection
        return not (is_removed or is_rejected or is_terminal(self.pod))

    def add_sandbox(self, sandbox: SandboxStatus) -> None:
        """Take over a sandbox of an earlier agent. Call it before `run`."""
        self._arrived = None
        self._state.observer.track(sandbox.id, sandbox.attempt)
        self._state.observed = self._state.observed._replace(sandboxes=[*self._state.observed.sandboxes, sandbox])

    def update(self, pod: Obj) -> None:
        """Accept a newer version of the pod. The worker's own status updates do not trigger a sync."""
        self._reporter.update(pod)

    def _on_change(self) -> None:
        if self._context.volumes is not None:
            self._context.volumes.note(self.pod)
        if self._state.is_deleted:
            self._terminate_within(deletion_grace(self.pod))
        self._wakeup.request_sync()

    def gone(self, grace_seconds: float = MIN_GRACE_SECONDS) -> None:
        """Note that the pod was deleted from the API. The worker stops it in this time, and reports no status."""
        self._reporter.is_gone = True
        self._ending.gone_grace_seconds = grace_seconds
        self._terminate_within(grace_seconds)

    def halt(self, longest_seconds: float) -> PodHalt:
        """Stop the containers within the grace period and `longest_seconds`, and start none until `resume`."""
        halt = self._stopper.request_halt(longest_seconds)
        self._terminate_within(longest_seconds)
        return halt

    def resume(self) -> None:
        """End a halt. Containers that are stopping finish that first."""
        halt = self._stopper.requested_halt
        if halt is None:
            return
        halt.is_requested = False
        if self._outcome.cause is None and not self._state.is_deleted:
            self._interruption.clear()
        self._wakeup.request_sync()

    def fail(self, cause: TerminationReason) -> None:
        """Terminate the pod because of a rejection, an eviction or a node shutdown."""
        self._outcome.fail(cause)
        self._terminate_within(pod_grace(self.pod) if cause.grace_seconds is None else cause.grace_seconds)

    def _terminate_within(self, grace_seconds: float) -> None:
        """Interrupt what starts the pod, and shorten a termination that is in progress."""
        self._interruption.set()
        self._stopper.shorten(grace_seconds)
        self._wakeup.request_sync()

    def poke(self) -> None:
        """Wake the worker, because a container or a probe result may have changed."""
        self._wakeup.event.set()

    async def run(self) -> None:
        """Sync until the pod has been removed."""
        due_since = next_moment()
        while not self.done:
            if not self._is_queued or self._state.observed.running():
                due_since = next_moment()  # a container may have written what the next one reads
            self._is_queued = False
            self._wakeup.clear()
            wait: float | None
            began = self._context.clock.monotonic()
            try:
                with reads_since(due_since):
                    wait = await self._sync()
                self._backoff.reset()
            except Exception as error:  # noqa: BLE001 - one pod's failure must not stop the agent
                wait = self._back_off(error)
            if not self._is_queued:
                self._context.starts.leave(self.pod)
                self._count_sync(began)
            if self.done or not self.is_active:
                self._context.resizes.leave(self._state.uid)
            if not (self.done or self._wakeup.is_due):
                await wait_event(self._wakeup.event, self._context.clock, wait)
        self._context.starts.forget(self.pod)
        self._context.status_writes.forget(self.pod)

    def _count_sync(self, began: float) -> None:
        now = self._context.clock.monotonic()
        # A termination lasts as long as its grace period allows, and would raise the alert for slow starts.
        if not self._stopper.is_terminating:
            POD_SYNCS.labels("sync" if self._arrived is None else "create").observe(now - began)
        if self._arrived is not None and self._state.observed.containers:
            POD_STARTS.observe(now - self._arrived)
            self._arrived = None

    def _back_off(self, error: Exception) -> float:
        meta = self.pod["metadata"]
        if self._stopper.halt is not None and isinstance(error, RuntimeDriverError):
            self._stopper.halt.give_up(self.pod, error)
        expected = isinstance(error, RuntimeDriverError | NetworkDriverError | VolumeDriverError | ApiError | OSError)
        log.warning(
            "pod_sync_failed",
            namespace=meta["namespace"],
            pod=meta["name"],
            error=str(error) or type(error).__name__,
            exc_info=None if expected else error,
        )
        wait = self._backoff.next_seconds()
        if isinstance(error, ApiError):  # all pods fail together while the API server is down
            wait = jittered(wait)
        return min(wait, self._state.active_seconds_left() or wait)

    async def _sync(self) -> float | None:
        """Sync the pod once. Return the seconds until the next sync, or None to wait for an event."""
        if self._state.is_deleted:
            return await self._ending.delete()
        halt = self._stopper.requested_halt
        if halt is not None and not self._outcome.is_decided:
            return await self._stopper.stay_halted(halt)
        if self._must_adopt() and not self._context.starts.request(self.pod):
            return await self._wait_for_start_slot()
        await self._state.observe()
        self._stopper.forget_aborted_halt()
        await self._resize()
        plan = self._plan()
        if self._outcome.must_finish(plan):
            return await self._ending.finish(plan)
        if plan.reset:
            await self._begin_restart_of_all(plan.reset)
            return 0.0
        if plan.needs_sandbox and network.must_wait(self._context, self.pod):
            self._context.starts.leave(self.pod)
            self._reporter.announce()
            await self._interruption.unless_interrupted(network.wait_until_ready(self._context, self.pod))
            return 0.0
        if plan.needs_sandbox and (writers := volumes.earlier_writers(self._context, self.pod)):
            self._context.starts.leave(self.pod)
            message = "A deleted pod of this namespace is still stopping, and may use the same volumes"
            self._context.event(self.pod, "Warning", "WaitingForDeletedPod", message)
            await self._interruption.unless_interrupted(asyncio.wait(writers))
            return 0.0
        if self._needs_start_slot(plan) and not self._context.starts.request(self.pod):
            with self._reporter.queued():
                return await self._wait_for_start_slot()
        return await self._follow(plan)

    async def _until_drained(self, pod: Obj) -> None:
        """Return when a Compose service need not wait for its requests any longer. A halted pod keeps getting them."""
        assert self._context.layers is not None
        if self._stopper.requested_halt is None:
            await self._context.layers.until_awaited(pod)

    async def _begin_restart_of_all(self, container_ids: Sequence[str]) -> None:
        """Record that all containers restart before any is killed, so that a new agent completes it."""
        self._state.history.forced.update(container_ids)
        self._state.history.reset.update(container_ids)
        await self._state.observe()
        self._context.event(self.pod, "Normal", "RestartingAllContainers", "A container's exit matched a restart rule")
        await self._pacer.report_in_turn(RETRY_SECONDS)

    def _must_adopt(self) -> bool:
        """Return whether the pod runs since before this agent.

        Its network and volumes are set up again, as in a start.
        """
        return not self._state.is_recovered and self._state.observed.sandbox is not None and self._outcome.cause is None

    def _needs_start_slot(self, plan: PodPlan) -> bool:
        """Return whether the plan begins with a start. Stopping a container never waits for a slot."""
        return plan.needs_sandbox or (not plan.kill and self._can_start(plan))

    def _can_start(self, plan: PodPlan) -> bool:
        return bool(self._preparation.mounted.ready and self._starter.due(plan.start))

    async def _wait_for_start_slot(self) -> float:
        """Wait for the slot or for a change. Either way the plan may be outdated, so the next sync follows at once."""
        self._is_queued = True
        changed = wait_event(self._wakeup.event, self._context.clock, self._state.active_seconds_left() or None)
        await first(self._context.starts.acquire(self.pod), changed)
        self._wakeup.needs_sync = True
        return 0.0

    async def _follow(self, plan: PodPlan) -> float | None:
        """Carry out the plan of a pod that keeps running, and report the result."""
        if plan.needs_sandbox:
            if not await self._preparation.ensure_claims():
                return 0.0
            await self._preparation.replace_sandbox(plan)
            plan = self._plan()
        if not (
            await self._preparation.ensure_network()
            and await self._stopper.kill(plan.kill)
            and await self._preparation.ensure_volumes()
        ):
            return 0.0
        if await self._repeat_hooks():
            return 0.0
        has_started = self._preparation.mounted.ready and await self._start(plan.start)
        await teardown.remove_attempts(self._context, self._state.uid, self._state.observed, plan.remove)
        if has_started:
            await yield_to_loop()
            self._wakeup.clear_runtime_events()  # the next observation covers the events of these starts
            await self._state.observe()
            plan = self._plan()
        if self._has_due_steps(plan):
            self._reporter.announce()  # the next sync is about to change the status
            return 0.0
        self._context.starts.leave(self.pod)
        if has_started and self._may_be_ready_soon():
            self._reporter.announce()
        elif not await self._pacer.report_in_turn(self._next_sync_seconds(plan)):
            return 0.0
        return self._next_sync_seconds(plan)

    def _may_be_ready_soon(self) -> bool:
        """Return whether a pod of a burst awaits its first probe, so that one update can report both results."""
        is_probing = any(not health.ready for health in self._state.observed.health.values())
        return is_probing and self._context.starts.waiting > 0 and not self._reporter.shows_ready

    async def _resize(self) -> None:
        """Accept the newest spec, and apply new resources as far as that takes no restart."""
        desired = self._reporter.pod
        self._state.generation = desired["metadata"].get("generation", 0)
        if not self.is_active or self._stopper.is_terminating:
            return
        if self._resizer.admit(desired, self._state.observed):
            self._reporter.announce()
        await self._resizer.apply(desired, self._state.observed)

    def _has_due_steps(self, plan: PodPlan) -> bool:
        return bool(self._can_start(plan) or plan.kill or plan.reset or plan.finished or plan.needs_sandbox)

    def _next_sync_seconds(self, plan: PodPlan) -> float | None:
        """Return the seconds until a back-off, a retry or the active deadline is due."""
        mounted = self._preparation.mounted
        retry = self._starter.retry_seconds() if mounted.ready else mounted.retry_seconds
        times = plan.wake_seconds, retry, self._resizer.retry_seconds, self._state.active_seconds_left()
        return min((t for t in times if t is not None), default=None)

    def _plan(self) -> PodPlan:
        return self._starter.plan(self.pod, self._resizer.observe(self._reporter.pod, self._state.observed))

    async def _repeat_hooks(self) -> bool:
        """Run the postStart hooks that an earlier agent has not finished, and return whether there were any."""
        containers = self._starter.unfinished_hooks(self.pod, self._state.observed)
        if containers:
            self._reporter.cancel_announcement()  # it would show these containers as ready
            repeating = self._starter.repeat_hooks(self.pod, containers, self._state.ip)
            await self._interruption.unless_interrupted(repeating)
        return bool(containers)

    async def _start(self, wanted: Sequence[ContainerStart]) -> bool:
        """Start the planned containers that are due, and return whether there were any."""
        current = self._state.observed.sandbox
        starts = self._starter.due(wanted)
        if current is None or not starts or self._interruption.is_set:
            return False
        starting = self._starter.start(self.pod, starts, current.id, self._state.observed.ips)
        await self._interruption.unless_interrupted(starting)
        return True

    def _build_status(self, pod: Obj) -> Obj:
        observed = self._resizer.observe(pod, self._state.observed)
        observed = observed._replace(health=self._probes.health(self._state.uid), generation=self._state.generation)
        if not self._state.is_deleted:
            error = self._preparation.config_error
            names = [container["name"] for container in declared_containers(pod["spec"])] if error else ()
            rejected = dict.fromkeys(names, Waiting(CONFIG_ERROR, error))
            observed = observed._replace(waiting=rejected or self._starter.waiting)
            observed = observed._replace(is_queued=self._context.starts.is_waiting(pod))
        if not (observed.containers or self._starter.waiting):
            observed = observed._replace(ips=())  # the kubelet reports them after it has tried to start a container
        now = rfc3339(self._context.clock.now())
        pod = self._resizer.allocated(pod)
        ending = self._outcome.termination
        status = build_status(pod, observed, self._context.facts, now, began=self._state.began, ending=ending)
        status = with_awaited_uploads(status, pod, self._outcome.awaited_uploads, now)
        return with_device_health(status, pod, self._context.devices)
