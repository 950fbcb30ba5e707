"""Reads one pod's state from the runtime.

It adds lost containers, probe results, termination messages and monotonic times.
"""

from collections.abc import Sequence
from dataclasses import replace

from windlass import Obj
from windlass.plugin.interfaces.runtime import ContainerState, ContainerStatus, RuntimeDriver, SandboxStatus
from windlass_hostagent.pod_fields import pod_ips
from windlass_hostagent.pods.context import AgentContext
from windlass_hostagent.pods.history import PodHistory
from windlass_hostagent.pods.observation import PodObservation, has_started, newest_ready
from windlass_hostagent.pods.plan import spec_of
from windlass_hostagent.pods.probes.table import ProbeTable
from windlass_hostagent.pods.restart import SETTLE_SECONDS
from windlass_hostagent.pods.steps.termination_message import read_message
from windlass_kinds.objects.pods import restart_limits

LONGEST_AGO_SECONDS = 24 * 3600.0


async def resolve_unknown(runtime: RuntimeDriver, listed: Sequence[ContainerStatus]) -> list[ContainerStatus]:
    """Query the containers that a listing did not wait for. Raises RuntimeDriverError if one does not respond."""
    found = [await runtime.container_status(c.id) if c.state is ContainerState.UNKNOWN else c for c in listed]
    return [c for c in found if c is not None]


class Observer:
    """The state of one pod between syncs. All of it can be rebuilt."""

    def __init__(
        self, context: AgentContext, probes: ProbeTable, history: PodHistory, sandboxes: Sequence[SandboxStatus]
    ) -> None:
        self.ips: dict[str, Sequence[str]] = {}
        self._known = {s.id: s for s in sandboxes}
        self._context = context
        self._probes = probes
        self._history = history
        self._ended: dict[str, float] = {}
        self._messages: dict[str, str] = {}
        self._linked: set[tuple[str, ContainerState]] = set()

    def track(self, sandbox_id: str, attempt: int) -> None:
        """Observe a new sandbox."""
        self._known[sandbox_id] = SandboxStatus(sandbox_id, ready=False, created_at=0.0, labels={}, attempt=attempt)

    def forget(self, sandbox_id: str) -> None:
        """Stop observing a sandbox that the worker has removed."""
        self._known.pop(sandbox_id, None)
        self.ips.pop(sandbox_id, None)

    def to_monotonic(self, wall: float) -> float:
        """Convert a past wall-clock time to this process's monotonic clock."""
        ago = self._context.clock.now().timestamp() - wall
        return self._context.clock.monotonic() - min(max(ago, 0.0), LONGEST_AGO_SECONDS)

    async def observe(self, pod: Obj) -> PodObservation:
        """Return the current state. Raises RuntimeDriverError."""
        began = self._context.clock.monotonic()
        containers: list[ContainerStatus] = []
        unusable: set[str] = set()
        for sandbox_id, last in sorted(self._known.items()):
            found = await self._context.runtime.pod_sandbox_status(sandbox_id)
            if found is None:  # removed by another program, which leaves its addresses and possibly its containers
                found = replace(last, ready=False, netns_path="")
                unusable.add(sandbox_id)
            self._known[sandbox_id] = found
            containers += await self._context.runtime.list_containers(sandbox_id)
        sandboxes = list(self._known.values())
        containers = await resolve_unknown(self._context.runtime, containers)
        self._context.watchers.observe(pod, containers)
        self._sync_log_files(pod, containers)
        if self._context.layers is not None:
            await self._context.layers.note(pod, containers)
        present = {c.id for c in containers}
        unusable.update(c.sandbox_id for c in containers if not has_started(c))
        containers = self._history.complete(containers, sandboxes)
        self._forget_others(containers)
        containers = [await self._with_message(pod, c, is_lost=c.id not in present) for c in containers]
        self._history.add(containers)
        if restart_limits(pod):
            self._record_own_exits(containers, newest_ready(sandboxes), began)
        ips = self._addresses(pod, sandboxes)
        self._probes.watch(pod, containers, ips[0] if ips else "")
        self._context.listeners.observe(pod, [c for c in containers if c.id in present], ips)
        return PodObservation(
            sandboxes=sandboxes,
            containers=containers,
            ips=ips,
            health=self._probes.health(pod["metadata"]["uid"]),
            ended=dict(self._ended),
            forced=frozenset(self._history.forced),
            interrupted=frozenset(self._history.interrupted),
            own_exits=frozenset(self._history.own_exits),
            unusable=frozenset(unusable),
            reset=frozenset(self._history.reset),
        )

    def _record_own_exits(self, containers: Sequence[ContainerStatus], ready: SandboxStatus | None, now: float) -> None:
        for container in containers:
            is_settled = now - self._ended.get(container.id, now) >= SETTLE_SECONDS
            if is_settled and ready and container.sandbox_id == ready.id:
                self._history.add_own_exit(container)

    def _sync_log_files(self, pod: Obj, containers: Sequence[ContainerStatus]) -> None:
        if self._context.options.log_root is None:
            return
        states = {(c.id, c.state) for c in containers}
        if states != self._linked:
            self._linked = states
            self._context.log_files.sync(pod, containers)

    def _addresses(self, pod: Obj, sandboxes: Sequence[SandboxStatus]) -> Sequence[str]:
        """Return the addresses of the ready sandbox, or the last reported ones if all sandboxes have stopped."""
        current = newest_ready(sandboxes)
        if current is not None:
            return self.ips.get(current.id, ())
        return pod_ips(pod) if sandboxes else []

    def _forget_others(self, containers: Sequence[ContainerStatus]) -> None:
        """Drop the exit records of removed containers."""
        if self._ended:
            ids = {c.id for c in containers if c.state is ContainerState.EXITED}
            self._ended = {i: at for i, at in self._ended.items() if i in ids}
            self._messages = {i: text for i, text in self._messages.items() if i in ids}

    async def _with_message(self, pod: Obj, container: ContainerStatus, *, is_lost: bool) -> ContainerStatus:
        """Add an exited container's termination message, which is read once, and record its exit time."""
        if container.state is not ContainerState.EXITED:
            return container
        if container.id not in self._ended:
            message = container.message
            if not (is_lost and message):
                message = await read_message(self._context, pod, spec_of(pod, container.name), container)
            self._messages[container.id] = message
            self._ended[container.id] = self.to_monotonic(container.finished_at)
        return replace(container, message=self._messages[container.id])
