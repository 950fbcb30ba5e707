"""Starts one pod's containers, and tracks why some must wait: failed starts and restart back-offs."""

from collections.abc import Mapping, Sequence

from windlass import Obj, RuntimeDriverError
from windlass.aio import Deadline, every, yield_to_loop
from windlass.plugin.interfaces.runtime import ContainerState, ContainerStatus
from windlass_hostagent.pod_fields import log_name, restart_policy
from windlass_hostagent.pods.config.start_order import WAITING_FOR_CONTAINER
from windlass_hostagent.pods.context import AgentContext
from windlass_hostagent.pods.failures import Failures
from windlass_hostagent.pods.history import PodHistory
from windlass_hostagent.pods.observation import PodObservation, Waiting
from windlass_hostagent.pods.plan import ContainerStart, PodPlan, plan_pod, spec_containers, spec_of, start_batches
from windlass_hostagent.pods.restart import BackOff, capped, next_back_off, recovered_back_off
from windlass_hostagent.pods.steps.containers import create_container, start_container
from windlass_hostagent.pods.steps.hooks import post_start
from windlass_hostagent.pods.steps.image_volumes import VolumePullError
from windlass_hostagent.pods.steps.pending_hooks import PendingHook
from windlass_hostagent.pods.steps.start_checks import check_start
from windlass_hostagent.pods.steps.termination import Terminator, pod_grace
from windlass_kinds.core.v1.containers.restart_rules import policy_of
from windlass_kinds.objects.pods import restart_limits
from windlass_kinds.rules.restart_limits import single_runs


class Starter:
    """Its state is rebuilt by a new agent. Times are from the monotonic clock."""

    def __init__(self, context: AgentContext, history: PodHistory, terminator: Terminator) -> None:
        self.waiting: Mapping[str, Waiting] = {}
        """Why containers are waiting, as of the last plan."""
        self._context = context
        self._history = history
        self._terminator = terminator
        self._failures = Failures()
        self._back_offs: dict[str, BackOff] = {}

    def _now(self) -> float:
        return self._context.clock.monotonic()

    def recover(self, pod: Obj, observed: PodObservation, started_at: Mapping[str, float]) -> None:
        """Rebuild the back-offs from the containers that an earlier agent left. `started_at` is by container id."""
        for container in spec_containers(pod):
            last = observed.latest(container["name"])
            if last:
                entry = recovered_back_off(last.attempt, started_at[last.id])
                if entry:
                    self._back_offs[last.name] = entry

    def plan(self, pod: Obj, observed: PodObservation) -> PodPlan:
        """Plan the pod's next steps, and record why containers are waiting."""
        now = self._now()
        self._forget_failures(observed)
        longest = self._context.options.max_restart_seconds
        back_offs = {name: capped(entry, longest) for name, entry in self._back_offs.items()}
        plan = plan_pod(pod, observed, back_offs, now)
        for name, image in self._failures.newly_backing_off(now):
            self._context.event(pod, "Normal", "BackOff", f'Back-off pulling image "{image}"', name)
            self._context.event(pod, "Warning", "Failed", "Error: ImagePullBackOff", name)
        for name in plan.waiting.keys() - self.waiting.keys():
            self._record_waiting(pod, name, plan.waiting[name])
        self.waiting = {**plan.waiting, **self._failures.waiting(now)}
        return plan

    def _forget_failures(self, observed: PodObservation) -> None:
        for container in filter(observed.is_current, observed.containers):
            name = container.name
            if container.state is ContainerState.RUNNING:
                self._failures.forget(name)
            elif container.state is ContainerState.EXITED and self._failures.is_about(name, container.attempt):
                # A StartError is an exit like any other: the restart policy decides what follows.
                self._failures.forget(name)
                if container.attempt:
                    self._back_offs[name] = next_back_off(self._back_offs.get(name), self._now())

    def _record_waiting(self, pod: Obj, name: str, waiting: Waiting) -> None:
        if waiting.reason == "CrashLoopBackOff":
            message = f"Back-off restarting failed container {name} in pod {log_name(pod)}"
            self._context.event(pod, "Warning", "BackOff", message, name)
        elif waiting.reason != WAITING_FOR_CONTAINER:
            self._context.event(pod, "Warning", "Failed", f"Error: {waiting.message}", name)

    def due(self, starts: Sequence[ContainerStart]) -> list[ContainerStart]:
        """Return the starts that do not wait for the retry of a failed one."""
        for start in starts:
            self._failures.forget_if_changed(start.spec["name"], start.spec["image"])
        return [start for start in starts if not self._failures.is_blocked(start.spec["name"], self._now())]

    def retry_seconds(self) -> float | None:
        """Return the seconds until a failed start needs attention, or None if none has failed."""
        return self._failures.wake_seconds(self._now())

    async def start(self, pod: Obj, starts: Sequence[ContainerStart], sandbox_id: str, ips: Sequence[str]) -> None:
        """Start containers, concurrently as far as their hooks allow."""
        for batch in start_batches(starts):
            await yield_to_loop()
            await every(*(self._start_in_turn(pod, start, sandbox_id, ips) for start in batch))

    async def _start_in_turn(self, pod: Obj, start: ContainerStart, sandbox_id: str, ips: Sequence[str]) -> None:
        await self._context.starts.acquire(pod)
        await self._start_one(pod, start, sandbox_id, ips)
        self._context.starts.finish_container(pod)

    async def _start_one(self, pod: Obj, start: ContainerStart, sandbox_id: str, ips: Sequence[str]) -> None:
        context = self._context
        name = start.spec["name"]
        ip = str(ips[0]) if ips else ""
        hook = PendingHook(context, pod, start.spec, start.attempt)
        try:
            if start.existing_id:
                await check_start(context, pod, start.spec)
            container_id = start.existing_id or await create_container(context, pod, start, sandbox_id, ips)
            context.starts.note_progress(pod)
            if context.layers is not None:
                await context.layers.before_start(pod, name, container_id, sandbox_id)
            if context.presence is not None:
                await context.presence.before_start(pod)
            async with context.held.until_attached(pod, name, container_id, context.clock):
                hook.record()
                await self._record_start(pod, start, container_id, sandbox_id)
                await start_container(context, pod, name, container_id)
        except RuntimeDriverError as error:
            waiting = Waiting(error.reason, str(error))
            volume_image = error.image if isinstance(error, VolumePullError) else ""
            self._failures.add(
                name, start.spec["image"], waiting, now=self._now(), attempt=start.attempt, volume_image=volume_image
            )
            return
        self._failures.forget(name)
        if start.restart:
            self._back_offs[name] = next_back_off(self._back_offs.get(name), self._now())
        elif not start.existing_id:
            self._back_offs.pop(name, None)
        await self._run_hook(pod, start.spec, container_id, start.attempt, ip)

    def unfinished_hooks(self, pod: Obj, observed: PodObservation) -> list[ContainerStatus]:
        """Return the running containers whose postStart hook was interrupted."""
        return [
            container
            for container in observed.running()
            if PendingHook(self._context, pod, spec_of(pod, container.name), container.attempt).is_recorded()
        ]

    async def repeat_hooks(self, pod: Obj, containers: Sequence[ContainerStatus], ip: str) -> None:
        """Run those hooks again. As in Kubernetes, a hook is delivered at least once."""
        for container in containers:
            await self._run_hook(pod, spec_of(pod, container.name), container.id, container.attempt, ip)

    async def _run_hook(self, pod: Obj, container: Obj, container_id: str, attempt: int, ip: str) -> None:
        if not await post_start(self._context, pod, container, container_id, ip):
            await self._discard(pod, container_id, ip)
        PendingHook(self._context, pod, container, attempt).clear()

    async def _record_start(self, pod: Obj, start: ContainerStart, container_id: str, sandbox_id: str) -> None:
        """Make a start durable before it happens, if it must not be repeated. Raises RuntimeDriverError."""
        policies = restart_policy(pod), policy_of(pod["spec"], start.spec)
        if "Never" not in policies and start.spec["name"] not in single_runs(pod):
            return
        self._history.add_start(container_id, sandbox_id, start.spec, start.attempt)
        try:
            self._history.save("Never")
            await self._history.sync()
        except OSError as error:
            message = f"cannot record the start of the container: {error}"
            self._context.event(pod, "Warning", "Failed", f"Error: {message}", start.spec["name"])
            raise RuntimeDriverError(message, reason="RunContainerError") from error

    async def _discard(self, pod: Obj, container_id: str, ip: str) -> None:
        """Stop a container whose postStart hook failed."""
        found = await self._context.runtime.container_status(container_id)
        if found is not None and found.state is ContainerState.RUNNING:
            if restart_limits(pod):
                self._history.interrupted.add(container_id)
            deadline = Deadline(self._context.clock, pod_grace(pod))
            await self._terminator.stop(pod, found, deadline, ip=ip, message="FailedPostStartHook")
