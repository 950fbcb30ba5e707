"""The lifecycle of one pod: observe, plan, act, report, wait.

Each pod uid has one worker, which takes one step at a time.

A worker is level-triggered. Whatever wakes it (an API change, a runtime event, a probe, a timer), it observes the
containers and follows the plan. Its other state (addresses, back-offs, failures) can be rebuilt, so a new agent
continues where a killed one stopped. Times are from the monotonic clock.
"""

import asyncio
from collections.abc import Awaitable, Callable, Coroutine, Mapping, Sequence
from typing import Any

from windlass import ApiError, NetworkDriverError, Obj, RuntimeDriverError, VolumeDriverError
from windlass.aio import Deadline, Interrupt, every, first, wait_event, yield_to_loop
from windlass.apimachinery.meta import is_terminal
from windlass.backoff import Backoff, jittered
from windlass.clock import Ages, rfc3339
from windlass.logs import get_logger
from windlass.plugin.interfaces.runtime import SandboxStatus
from windlass_hostagent.devices.health import with_device_health
from windlass_hostagent.failpoints import fail_point
from windlass_hostagent.fetch import next_moment, reads_since
from windlass_hostagent.metrics import POD_STARTS, POD_SYNCS, runtime_call
from windlass_hostagent.pod_fields import declared_containers, pod_ips, restart_policy
from windlass_hostagent.pods.context import AgentContext
from windlass_hostagent.pods.extra_runtimes.errors import RuntimeUnavailableError
from windlass_hostagent.pods.halt import PodHalt
from windlass_hostagent.pods.history import PodHistory, history_path
from windlass_hostagent.pods.observation import PodObservation, Waiting
from windlass_hostagent.pods.observer import Observer
from windlass_hostagent.pods.plan import ContainerKill, ContainerStart, PodPlan, active_seconds_left, status_entries
from windlass_hostagent.pods.probes.table import ProbeTable
from windlass_hostagent.pods.resize.resizer import Resizer
from windlass_hostagent.pods.starter import Starter
from windlass_hostagent.pods.status.announcer import Announcer
from windlass_hostagent.pods.status.pod import PodTermination, build_status, with_awaited_uploads
from windlass_hostagent.pods.status.reporter import StatusReporter
from windlass_hostagent.pods.steps import claims, network, sandbox, teardown, volumes
from windlass_hostagent.pods.steps.containers import CONFIG_ERROR
from windlass_hostagent.pods.steps.node_files import SIMULATED
from windlass_hostagent.pods.steps.termination import (
    MIN_GRACE_SECONDS,
    Terminator,
    deletion_grace,
    halt_grace,
    pod_grace,
)
from windlass_hostagent.pods.steps.termination_message import remove_attempt, remove_pod_files
from windlass_hostagent.pods.termination_reason import DEADLINE_EXCEEDED, TerminationReason
from windlass_hostagent.pods.termination_record import write_record
from windlass_hostagent.pods.volumes.unsent.pod_end import Uploads
from windlass_hostagent.static.manifest import is_static
from windlass_kinds.core.v1.containers.restart_rules import has_own_policies
from windlass_kinds.core.v1.volumes.unsent_writes import WRITES_SET_ASIDE, awaited_uploads
from windlass_kinds.objects.pods import restart_limits
from windlass_kinds.rules.extended_resources import extended_claim_name
from windlass_kinds.rules.restart_limits import single_runs

RETRY_SECONDS = 1.0
MAX_RETRY_SECONDS = 30.0
ABANDON_SECONDS = 2.0
"""How long a pod that must terminate waits for a network or volume driver.

A call that does not hang finishes undisturbed.
"""
UPLOAD_SECONDS = 60.0
"""How often a pod that waits for an upload is synced while nothing changes."""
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
        self.done = False
        self.ended = asyncio.Event()
        """Set when all containers have exited for good, and the API server has accepted or failed to accept that
        status.
        """
        self._uid: str = pod["metadata"]["uid"]
        self._context = context
        self._probes = probes
        self._reporter = StatusReporter(context, pod, announcer, build=self._build_status, on_change=self._on_change)
        is_simulated = context.runtime_name == SIMULATED
        self._history = PodHistory(None if is_simulated else history_path(context.data_dir, self._uid))
        self._history.add_reported(pod)
        self._observer = Observer(context, probes, self._history, sandboxes)
        self._observed = PodObservation(sandboxes=sandboxes)
        self._terminator = Terminator(context, self._until_drained if context.layers else None)
        self._starter = Starter(context, self._history, self._terminator)
        self._resizer = Resizer(context, pod, self._request_sync)
        self._generation: int = pod["metadata"].get("generation", 0)
        self._config_error = ""
        self._mounted = volumes.READY
        self._cause = self._history.cause
        self._stopping: Deadline | None = None
        self._gone_grace = MIN_GRACE_SECONDS
        self._halt: PodHalt | None = None
        self._recorded_ip: str | None = None
        """The address in the pod's termination record."""
        self._ending: PodTermination | None = None
        self._awaited_uploads = ""
        """Describes the files for which the pod's end waits."""
        self._is_uploaded = False
        self._is_recovered = self._is_complete = self._is_retired = False
        self._wake = asyncio.Event()
        self._needs_sync = False
        """Whether the worker was woken for a change outside the runtime."""
        self._interrupt = Interrupt()
        self._must_terminate = asyncio.Event()
        self._began = rfc3339(context.clock.now())
        self._arrived = None if sandboxes else context.clock.monotonic()
        """When the pod came to this agent. None once it has started, and for one that an earlier agent started."""
        self._ages = Ages(context.clock)
        self._backoff = Backoff(RETRY_SECONDS, MAX_RETRY_SECONDS)
        self._is_queued = False
        """Whether the last sync ended with a wait for a start slot.

        The next one keeps the pod's place, or uses its slot.
        """

    @property
    def pod(self) -> Obj:
        """The newest known version of the pod, with its allocated resources."""
        return self._resizer.allocated(self._reporter.pod)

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
        is_removed = self._deleted() if is_static(self.pod) else self.is_gone
        is_rejected = self._cause is not None and self._cause.is_rejection
        return not (is_removed or is_rejected or is_terminal(self.pod))

    def _deleted(self) -> bool:
        return self.is_gone or bool(self.pod["metadata"].get("deletionTimestamp"))

    def add_sandbox(self, sandbox: SandboxStatus) -> None:
        """Take over a sandbox of an earlier agent. Call it before `run`."""
        self._arrived = None
        self._observer.track(sandbox.id, sandbox.attempt)
        self._observed = self._observed._replace(sandboxes=[*self._observed.sandboxes, sandbox])

    def update(self, pod: Obj) -> None:
        """Accept a newer version of the pod. The worker's own status updates do not trigger a sync."""
        self._reporter.update(pod)

    def _on_change(self) -> None:
        if self._context.volumes is not None:
            self._context.volumes.note(self.pod)
        if self._deleted():
            self._terminate_within(deletion_grace(self.pod))
        self._request_sync()

    def gone(self, grace_seconds: float = MIN_GRACE_SECONDS) -> None:
        """Note that the pod was deleted from the API. The worker stops it in this time, and reports no status."""
        self._reporter.is_gone = True
        self._gone_grace = grace_seconds
        self._terminate_within(grace_seconds)

    def halt(self, longest_seconds: float) -> PodHalt:
        """Stop the containers within the grace period and `longest_seconds`, and start none until `resume`."""
        if self._halt is None:
            self._halt = PodHalt(self._context.clock, self._terminator)
        self._halt.request(halt_grace(self.pod, longest_seconds))
        self._terminate_within(longest_seconds)
        if self._stopping is not None and not self._observed.running():
            self._halt.finish()
        return self._halt

    def resume(self) -> None:
        """End a halt. Containers that are stopping finish that first."""
        if self._halt is None or not self._halt.is_requested:
            return
        self._halt.is_requested = False
        if self._cause is None and not self._deleted():
            self._interrupt = Interrupt()
            self._must_terminate.clear()
        self._request_sync()

    def fail(self, cause: TerminationReason) -> None:
        """Terminate the pod because of a rejection, an eviction or a node shutdown."""
        if self._cause is None and not (self._is_complete or self._ending):
            self._cause = cause
            if not is_static(self.pod):  # a static pod runs again after a shutdown
                self._history.cause = cause
            self._context.event(self.pod, "Warning", cause.reason, cause.message)
        self._terminate_within(pod_grace(self.pod) if cause.grace_seconds is None else cause.grace_seconds)

    def _terminate_within(self, grace_seconds: float) -> None:
        """Interrupt what starts the pod, and shorten a termination that is in progress."""
        self._interrupt.set()
        self._must_terminate.set()
        if self._stopping is not None:
            self._stopping.shorten(max(grace_seconds, MIN_GRACE_SECONDS))
        self._request_sync()

    def _request_sync(self) -> None:
        self._needs_sync = True
        self._wake.set()

    def poke(self) -> None:
        """Wake the worker, because a container or a probe result may have changed."""
        self._wake.set()

    async def run(self) -> None:
        """Sync until the pod has been removed."""
        due_since = next_moment()
        while not self.done:
            if not self._is_queued or self._observed.running():
                due_since = next_moment()  # a container may have written what the next one reads
            self._is_queued = False
            self._wake.clear()
            self._needs_sync = False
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
                self._context.resizes.leave(self._uid)
            if not (self.done or self._needs_sync or self._wake.is_set()):
                await wait_event(self._wake, self._context.clock, wait)
        self._context.starts.forget(self.pod)
        self._context.status_writes.forget(self.pod)

    def _count_sync(self, began: float) -> None:
        now = self._context.clock.monotonic()
        # A termination lasts as long as its grace period allows, and would raise the alert for slow starts.
        if self._stopping is None:
            POD_SYNCS.labels("sync" if self._arrived is None else "create").observe(now - began)
        if self._arrived is not None and self._observed.containers:
            POD_STARTS.observe(now - self._arrived)
            self._arrived = None

    def _back_off(self, error: Exception) -> float:
        meta = self.pod["metadata"]
        if self._halt is not None and isinstance(error, RuntimeDriverError):
            self._halt.give_up(self.pod, error)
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
        return min(wait, self._active_seconds_left() or wait)

    async def _unless_interrupted(self, work: Coroutine[Any, Any, Any]) -> bool:
        """Run the work until it finishes or the pod must terminate. Return whether it finished."""
        return bool(await self._interrupt.run(self._while_active(work)))

    async def _while_active(self, work: Coroutine[Any, Any, Any]) -> bool:
        left = self._active_seconds_left()
        if left is not None:
            return 0 in await first(work, self._context.clock.sleep(left))
        await work
        return True

    async def _unless_hung(self, work: Coroutine[Any, Any, Any]) -> bool:
        """Like `_unless_interrupted`, but give the work `ABANDON_SECONDS` more."""

        async def abandon() -> None:
            await wait_event(self._must_terminate, self._context.clock, self._active_seconds_left())
            await self._context.clock.sleep(ABANDON_SECONDS)

        return 0 in await first(work, abandon())

    def _active_seconds_left(self) -> float | None:
        if self.pod["spec"].get("activeDeadlineSeconds") is None:
            return None
        started = (self.pod.get("status") or {}).get("startTime") or self._began
        return active_seconds_left(self.pod, self._ages.of("startTime")(started))

    async def _sync(self) -> float | None:
        """Sync the pod once. Return the seconds until the next sync, or None to wait for an event."""
        if self._deleted():
            return await self._delete()
        if self._halt is not None and self._halt.is_requested and self._cause is None and not self._is_complete:
            return await self._stay_halted(self._halt)
        if self._must_adopt() and not self._context.starts.request(self.pod):
            return await self._wait_for_start_slot()
        await self._observe()
        self._forget_aborted_halt()
        await self._resize()
        plan = self._plan()
        if self._must_finish(plan):
            return await self._finish(plan)
        if plan.reset:
            await self._begin_restart_of_all(plan.reset)
            return 0.0
        if plan.needs_sandbox and network.must_wait(self._context, self.pod):
            self._context.starts.leave(self.pod)
            self._reporter.announce()
            await self._unless_interrupted(network.wait_until_ready(self._context, self.pod))
            return 0.0
        if plan.needs_sandbox and (writers := volumes.earlier_writers(self._context, self.pod)):
            self._context.starts.leave(self.pod)
            message = "A deleted pod of this namespace is still stopping, and may use the same volumes"
            self._context.event(self.pod, "Warning", "WaitingForDeletedPod", message)
            await self._unless_interrupted(asyncio.wait(writers))
            return 0.0
        if self._needs_start_slot(plan) and not self._context.starts.request(self.pod):
            with self._reporter.queued():
                return await self._wait_for_start_slot()
        return await self._follow(plan)

    async def _stay_halted(self, halt: PodHalt) -> float | None:
        """Stop what runs. The pod keeps its sandbox and its volumes, and is no longer ready."""
        self._context.starts.leave(self.pod)
        await self._observe()
        if running := self._observed.running():
            self._history.add_halt([container.id for container in running])
            self._save_history()
            self._probes.mark_terminating(self._uid)
            await self._reporting_readiness(halt.stop(self.pod, running, self._ip))
            await self._observe()
            if self._observed.running():
                raise RuntimeDriverError("containers are still running after the runtime reported them stopped")
            self._probes.forget(self._uid)
            self._reporter.announce()
        halt.finish()
        return None

    async def _until_drained(self, pod: Obj) -> None:
        """Return when a Compose service need not wait for its requests any longer. A halted pod keeps getting them."""
        assert self._context.layers is not None
        if self._halt is None or not self._halt.is_requested:
            await self._context.layers.until_awaited(pod)

    def _forget_aborted_halt(self) -> None:
        """Let the exits count of containers that have outlived a halt, because its agent was killed."""
        if self._history.halted:
            survivors = self._history.halted & {container.id for container in self._observed.running()}
            self._history.halted -= survivors
            self._history.interrupted -= survivors

    async def _begin_restart_of_all(self, container_ids: Sequence[str]) -> None:
        """Record that all containers restart before any is killed, so that a new agent completes it."""
        self._history.forced.update(container_ids)
        self._history.reset.update(container_ids)
        await self._observe()
        self._context.event(self.pod, "Normal", "RestartingAllContainers", "A container's exit matched a restart rule")
        await self._report_in_turn(RETRY_SECONDS)

    def _must_adopt(self) -> bool:
        """Return whether the pod runs since before this agent.

        Its network and volumes are set up again, as in a start.
        """
        return not self._is_recovered and self._observed.sandbox is not None and self._cause is None

    def _needs_start_slot(self, plan: PodPlan) -> bool:
        """Return whether the plan begins with a start. Stopping a container never waits for a slot."""
        return plan.needs_sandbox or bool(self._mounted.ready and not plan.kill and self._starter.due(plan.start))

    async def _wait_for_start_slot(self) -> float:
        """Wait for the slot or for a change. Either way the plan may be outdated, so the next sync follows at once."""
        self._is_queued = True
        changed = wait_event(self._wake, self._context.clock, self._active_seconds_left() or None)
        await first(self._context.starts.acquire(self.pod), changed)
        self._needs_sync = True
        return 0.0

    async def _follow(self, plan: PodPlan) -> float | None:
        """Carry out the plan of a pod that keeps running, and report the result."""
        if plan.needs_sandbox:
            if not await self._ensure_claims():
                return 0.0
            plan = await self._replace_sandbox(plan)
        if not (await self._ensure_network() and await self._kill(plan.kill) and await self._ensure_volumes()):
            return 0.0
        if await self._repeat_hooks():
            return 0.0
        has_started = self._mounted.ready and await self._start(plan.start)
        await self._remove(plan.remove)
        if has_started:
            await yield_to_loop()
            if not self._needs_sync:
                self._wake.clear()  # the next observation covers the events of these starts
            await self._observe()
            plan = self._plan()
        if self._has_due_steps(plan):
            self._reporter.announce()  # the next sync is about to change the status
            return 0.0
        self._context.starts.leave(self.pod)
        if has_started and self._may_be_ready_soon():
            self._reporter.announce()
        elif not await self._report_in_turn(self._next_sync_seconds(plan)):
            return 0.0
        return self._next_sync_seconds(plan)

    def _may_be_ready_soon(self) -> bool:
        """Return whether a pod of a burst awaits its first probe, so that one update can report both results."""
        is_probing = any(not health.ready for health in self._observed.health.values())
        return is_probing and self._context.starts.waiting > 0 and not self._reporter.shows_ready

    async def _report_in_turn(self, seconds: float | None) -> bool:
        """Report the status. Return False if the next sync is due first, whose status then replaces this one."""
        writes = self._context.status_writes
        try:
            if not is_static(self.pod) and not writes.request(self.pod):
                self._reporter.cancel_announcement()
                if 0 not in await first(writes.acquire(self.pod), wait_event(self._wake, self._context.clock, seconds)):
                    self._reporter.announce()  # the next sync may take long
                    return False
            await self._interrupt.run(self._reporter.report())
        finally:
            writes.leave(self.pod)
        return True

    async def _resize(self) -> None:
        """Accept the newest spec, and apply new resources as far as that takes no restart."""
        desired = self._reporter.pod
        self._generation = desired["metadata"].get("generation", 0)
        if not self.is_active or self._stopping is not None:
            return
        if self._resizer.admit(desired, self._observed):
            self._reporter.announce()
        await self._resizer.apply(desired, self._observed)

    def _must_finish(self, plan: PodPlan) -> bool:
        """Return whether the pod has completed or must fail. What happened first determines its phase."""
        self._is_complete = self._is_complete or plan.finished or is_terminal(self.pod)
        if self._cause is None and not self._is_complete and self._active_seconds_left() == 0.0:
            self._cause = self._history.cause = DEADLINE_EXCEEDED
            self._context.event(self.pod, "Normal", DEADLINE_EXCEEDED.reason, DEADLINE_EXCEEDED.message)
        return self._is_complete or self._cause is not None

    def _has_due_steps(self, plan: PodPlan) -> bool:
        can_start = self._mounted.ready and self._starter.due(plan.start)
        return bool(can_start or plan.kill or plan.reset or plan.finished or plan.needs_sandbox)

    def _next_sync_seconds(self, plan: PodPlan) -> float | None:
        """Return the seconds until a back-off, a retry or the active deadline is due."""
        retry = self._starter.retry_seconds() if self._mounted.ready else self._mounted.retry_seconds
        times = plan.wake_seconds, retry, self._resizer.retry_seconds, self._active_seconds_left()
        return min((t for t in times if t is not None), default=None)

    def _plan(self) -> PodPlan:
        return self._starter.plan(self.pod, self._resizer.observe(self._reporter.pod, self._observed))

    async def _observe(self) -> None:
        """Read the pod's sandboxes and containers from the runtime."""
        try:
            observed = self._observed = await self._observer.observe(self.pod)
        except RuntimeUnavailableError as error:
            self._context.event(self.pod, "Warning", error.reason, f"The pod's state is unknown, because {error}")
            raise
        if not self._is_recovered:
            self._is_recovered = True
            started_at = {c.id: self._observer.to_monotonic(c.started_at) for c in observed.containers}
            self._starter.recover(self.pod, observed, started_at)
        self._save_history()
        self._record_termination()

    def _record_termination(self) -> None:
        """Let a cleanup stop the pod gracefully, should this agent be down by then."""
        if self._context.runtime_name == SIMULATED or not self._observed.running():
            return
        if self._ip != self._recorded_ip and write_record(self._context.data_dir, self.pod, self._ip):
            self._recorded_ip = self._ip

    def _save_history(self) -> None:
        """Store the history while the pod might still start a container. A full disk must not keep it from stopping."""
        if self._deleted() or is_terminal(self.pod):
            return
        policy = "OnFailure" if restart_limits(self.pod) else restart_policy(self.pod)
        try:
            self._history.save("Never" if single_runs(self.pod) or has_own_policies(self.pod["spec"]) else policy)
        except OSError as error:
            log.warning("pod_history_not_saved", pod_uid=self._uid, error=str(error))

    async def _ensure_claims(self) -> bool:
        """Prepare the pod's ResourceClaims. Return False if the pod must terminate instead."""
        if not self.pod["spec"].get("resourceClaims") and not extended_claim_name(self.pod):
            return True
        self._reporter.announce()
        self._context.starts.leave(self.pod)
        if not await self._unless_hung(claims.prepare(self._context, self.pod)):
            return False
        return await self._unless_interrupted(self._context.starts.acquire(self.pod))

    async def _replace_sandbox(self, plan: PodPlan) -> PodPlan:
        """Release the stopped sandboxes, and run a new one."""
        self._reporter.announce()
        if old := self._observed.sandboxes:
            message = "Pod sandbox changed, it will be killed and re-created."
            self._context.event(self.pod, "Normal", "SandboxChanged", message)
        for kept in (s for s in old if s.id not in plan.stale_sandboxes):
            await teardown.stop_sandbox(self._context, kept)
        await teardown.remove_sandboxes(self._context, [s for s in old if s.id in plan.stale_sandboxes])
        for sandbox_id in plan.stale_sandboxes:
            self._observer.forget(sandbox_id)
        fail_point("agent.before_run_sandbox")
        try:
            self._config_error = ""
            sandbox_id = await sandbox.run_sandbox(self._context, self.pod, plan.sandbox_attempt)
        except sandbox.UnsupportedError as error:
            self._config_error = str(error)
            raise
        self._observer.track(sandbox_id, plan.sandbox_attempt)
        fail_point("agent.after_run_sandbox")
        self._context.starts.note_progress(self.pod)
        await self._observe()
        return self._plan()

    async def _ensure_network(self) -> bool:
        """Attach the sandbox unless this worker has done so. Return False if the pod must terminate instead."""
        current = self._observed.sandbox
        return current is None or current.id in self._observer.ips or await self._unless_hung(self._attach(current))

    async def _attach(self, current: SandboxStatus) -> None:
        self._context.on_sandbox(current.id, self._uid)
        ips = self._observer.ips[current.id] = await network.connect(self._context, self.pod, current)
        fail_point("agent.after_attach_network")
        self._context.starts.note_progress(self.pod)
        self._observed = self._observed._replace(ips=ips)
        if self._observed.running():
            await self._observe()  # an earlier agent started them, and their probes need the address

    async def _ensure_volumes(self) -> bool:
        """Try to mount the missing volumes. Return False if the pod must terminate instead."""
        if not self.pod["spec"].get("volumes"):
            await volumes.announce(self._context, self.pod)
        elif not await self._unless_hung(self._mount()):
            return False
        fail_point("agent.after_mount_volumes")
        return True

    async def _mount(self) -> None:
        if volumes.may_wait(self.pod):
            self._context.starts.leave(self.pod)
        self._mounted = volumes.NOT_READY
        self._mounted = await volumes.mount(self._context, self.pod, self._observed.ips, self._request_sync)

    @property
    def _ip(self) -> str:
        ips = self._observed.ips or pod_ips(self.pod)  # a new agent has yet to attach the sandbox
        return str(ips[0]) if ips else ""

    async def _kill(self, kills: Sequence[ContainerKill]) -> bool:
        """Stop the containers that the plan replaces. Return False if the pod must terminate instead."""
        if not kills:
            return True
        self._context.starts.leave(self.pod)
        for kill in kills:
            if kill.forced:
                self._history.forced.add(kill.container.id)
            else:
                self._history.interrupted.add(kill.container.id)
        self._save_history()
        return await self._unless_interrupted(self._reporting_readiness(every(*map(self._kill_one, kills))))

    async def _kill_one(self, kill: ContainerKill) -> None:
        if kill.container.id in self._history.reset:  # as in the kubelet: no grace period and no preStop hook
            self._context.event(self.pod, "Normal", "Killing", kill.message, kill.container.name)
            await self._context.runtime.stop_container(kill.container.id, 0)
            return
        grace = pod_grace(self.pod) if kill.grace_seconds is None else float(kill.grace_seconds)
        deadline = Deadline(self._context.clock, grace)
        await self._terminator.stop(self.pod, kill.container, deadline, ip=self._ip, message=kill.message)

    async def _repeat_hooks(self) -> bool:
        """Run the postStart hooks that an earlier agent has not finished, and return whether there were any."""
        containers = self._starter.unfinished_hooks(self.pod, self._observed)
        if containers:
            self._reporter.cancel_announcement()  # it would show these containers as ready
            await self._unless_interrupted(self._starter.repeat_hooks(self.pod, containers, self._ip))
        return bool(containers)

    async def _start(self, wanted: Sequence[ContainerStart]) -> bool:
        """Start the planned containers that are due, and return whether there were any."""
        current = self._observed.sandbox
        starts = self._starter.due(wanted)
        if current is None or not starts or self._must_terminate.is_set():
            return False
        await self._unless_interrupted(self._starter.start(self.pod, starts, current.id, self._observed.ips))
        return True

    async def _remove(self, container_ids: Sequence[str]) -> None:
        """Remove old attempts and their files."""
        for old in [c for c in self._observed.containers if c.id in container_ids]:
            await self._context.watchers.before_removal([old])
            await runtime_call("remove_container", self._context.runtime.remove_container(old.id))
            remove_attempt(self._context, self._uid, old.name, old.attempt)

    def _build_status(self, pod: Obj) -> Obj:
        observed = self._resizer.observe(pod, self._observed)
        observed = observed._replace(health=self._probes.health(self._uid), generation=self._generation)
        if not self._deleted():
            names = [container["name"] for container in declared_containers(pod["spec"])] if self._config_error else ()
            rejected = dict.fromkeys(names, Waiting(CONFIG_ERROR, self._config_error))
            observed = observed._replace(waiting=rejected or self._starter.waiting)
            observed = observed._replace(is_queued=self._context.starts.is_waiting(pod))
        if not (observed.containers or self._starter.waiting):
            observed = observed._replace(ips=())  # the kubelet reports them after it has tried to start a container
        now = rfc3339(self._context.clock.now())
        pod = self._resizer.allocated(pod)
        status = build_status(pod, observed, self._context.facts, now, began=self._began, ending=self._ending)
        status = with_awaited_uploads(status, pod, self._awaited_uploads, now)
        return with_device_health(status, pod, self._context.devices)

    async def _reporting_readiness(self, stopping: Coroutine[Any, Any, object]) -> None:
        """Await the stop of containers, which can take long.

        A pod that fails its probe meanwhile must get no more traffic.
        """

        async def follow() -> None:
            reported = self._observed.health
            while True:
                health = self._probes.health(self._uid)
                if health != reported:
                    reported = health
                    try:
                        await self._reporter.report()
                    except ApiError:
                        self._reporter.announce()
                await self._wake.wait()
                self._wake.clear()

        await (first(stopping, follow()) if self._observed.health else stopping)

    async def _stop_all(self, grace_seconds: float) -> None:
        """Stop every container for good. A deletion or a shutdown meanwhile may shorten the grace period."""
        if self._cause is not None and self._cause.grace_seconds is not None:
            grace_seconds = min(grace_seconds, self._cause.grace_seconds)
        grace_seconds = max(grace_seconds, MIN_GRACE_SECONDS)
        if self._stopping is None:
            self._stopping = Deadline(self._context.clock, grace_seconds)
        self._stopping.shorten(grace_seconds)
        self._probes.mark_terminating(self._uid)
        self._resizer.withdraw()
        while running := self._observed.running():
            await self._reporting_readiness(self._terminator.stop_all(self.pod, running, self._stopping, ip=self._ip))
            await self._observe()
            if {c.id for c in running} & {c.id for c in self._observed.running()}:
                raise RuntimeDriverError("containers are still running after the runtime reported them stopped")
        if self._halt is not None:
            self._halt.finish()
        self._probes.forget(self._uid)
        self._context.watchers.finish(self._uid)
        self._context.devices.release(self._uid)  # before the scheduler sees them as free
        await claims.unprepare(self._context, self.pod, is_gone=self.is_gone)

    async def _end_unless_uploading(self) -> bool:
        """Let a stopped pod get its final phase. Return False while the server of a volume lacks its files.

        A pod that has failed claims no success, so its phase waits only until the claims show the files. That does not
        apply to a deleted pod, which any further deletion would remove at once if its phase were final. Without a Pod
        in the API there is nothing to hold back, and the volume's driver does not unstage it.
        """
        uploads = Uploads()
        if not (self._is_uploaded or self.is_gone):
            uploads = await volumes.uploads(self._context, self.pod, self._request_sync)
        if uploads.awaited and uploads.awaited != self._awaited_uploads:
            self._context.event(self.pod, "Warning", "WaitingForUpload", uploads.awaited)
        self._awaited_uploads = uploads.awaited
        self._is_uploaded = not uploads.awaited
        if self._ending is None:
            self._fail_without_upload(uploads)
        may_fail_now = uploads.is_published and not self._deleted()
        if self._is_uploaded or (may_fail_now and self._has_failed()):
            self._ending = PodTermination(self._cause)
        return self._is_uploaded

    def _fail_without_upload(self, uploads: Uploads) -> None:
        """Fail a pod whose files were set aside, or whose deadline has passed while they wait."""
        if is_terminal(self.pod):
            return
        if uploads.lost:
            cause = TerminationReason(
                WRITES_SET_ASIDE, uploads.lost, conditions=self._cause.conditions if self._cause else ()
            )
        elif uploads.awaited and self._active_seconds_left() == 0.0 and not self._has_failed():
            cause = DEADLINE_EXCEEDED
        else:
            return
        if cause != self._cause:
            self._cause = cause
            self._history.cause = cause
            self._save_history()
            self._context.event(self.pod, "Warning", cause.reason, cause.message)

    def _has_failed(self) -> bool:
        """Return whether the final phase of a stopped pod is Failed."""
        ending = PodTermination(self._cause)
        status = build_status(
            self.pod, self._observed, self._context.facts, self._began, began=self._began, ending=ending
        )
        return bool(status["phase"] == "Failed")

    async def _wait_for_upload(self) -> float:
        """Report why the pod waits, and return the seconds until the next sync. Its volumes stay mounted."""
        try:
            await self._write_in_turn(self._reporter.report)
        finally:
            self.ended.set()
        return min(UPLOAD_SECONDS, self._active_seconds_left() or UPLOAD_SECONDS)

    async def _report_final_status(self) -> None:
        """Report the terminal phase, unless the API has a final status already."""
        try:
            shows_running = any("running" in entry["state"] for entry in status_entries(self.pod))
            if not is_terminal(self.pod) or shows_running or awaited_uploads(self.pod):
                await self._write_in_turn(self._reporter.report)
        finally:
            self.ended.set()

    async def _write_in_turn(self, write: Callable[[], Awaitable[None]]) -> None:
        self._reporter.cancel_announcement()
        if self.is_gone or is_static(self.pod):  # these send no request, and must not wait for the API server
            await write()
            return
        async with self._context.status_writes.holding(self.pod):
            await write()

    async def _finish(self, plan: PodPlan) -> float | None:
        """Stop a pod that has completed or must fail, report its final status, and release its resources."""
        self._context.starts.leave(self.pod)
        if self._is_complete and self._observed.running():
            self._reporter.announce()  # the result is known, but sidecars may be slow to stop
        await self._stop_all(pod_grace(self.pod))
        is_adopted = is_terminal(self.pod) and not awaited_uploads(self.pod)
        if not await self._end_unless_uploading():
            return await self._wait_for_upload()
        await every(self._report_final_status(), self._retire(plan, is_adopted=is_adopted))
        return None

    async def _retire(self, plan: PodPlan, *, is_adopted: bool) -> None:
        """Release a finished pod's resources once. Its containers are kept for their logs."""
        if self._is_retired:
            return
        async with self._context.removals.holding(self.pod):
            for old in self._observed.sandboxes:
                if old.ready or not is_adopted:  # a sandbox that died still has its addresses
                    await teardown.stop_sandbox(self._context, old)
            await self._unmount()
        if not is_adopted:
            await self._remove(plan.remove)
        self._is_retired = True

    async def _unmount(self) -> None:
        if volumes.may_wait(self.pod):
            self._context.removals.leave(self.pod)
        await volumes.unmount(self._context, self.pod)

    async def _delete(self) -> float | None:
        """Stop the containers within the grace period, report the status, remove everything, and delete the Pod."""
        self._context.starts.leave(self.pod)
        self._reporter.cancel_announcement()
        self._generation = self.pod["metadata"].get("generation", 0)
        await self._observe()
        if self._observed.running():
            self._reporter.announce()  # the deletion is a new generation, and the containers may be slow to stop
        await self._stop_all(self._gone_grace if self.is_gone else deletion_grace(self.pod))
        if not await self._end_unless_uploading():
            return await self._wait_for_upload()
        await self._report_final_status()
        fail_point("agent.after_final_status")
        async with self._context.removals.holding(self.pod):
            await teardown.remove_sandboxes(self._context, self._observed.sandboxes, self.pod)
            self._context.listeners.observe(self.pod, ())
            await self._unmount()
        fail_point("agent.after_unmount_volumes")
        self._history.remove()
        self._resizer.remove()
        remove_pod_files(self._context, self._uid)
        await self._write_in_turn(self._reporter.delete_pod)
        self._reporter.detach()
        self.done = True
        return None
