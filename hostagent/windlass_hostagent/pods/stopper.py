"""Stops one pod's containers: those that the plan replaces, all of them during a halt, or all of them for good."""

from collections.abc import Sequence

from windlass import RuntimeDriverError
from windlass.aio import Deadline, every
from windlass_hostagent.pods.context import AgentContext
from windlass_hostagent.pods.halt import PodHalt
from windlass_hostagent.pods.pacer import StatusPacer
from windlass_hostagent.pods.plan import ContainerKill
from windlass_hostagent.pods.probes.table import ProbeTable
from windlass_hostagent.pods.signals import Interruption
from windlass_hostagent.pods.state import PodState
from windlass_hostagent.pods.steps import claims
from windlass_hostagent.pods.steps.termination import (
    MIN_GRACE_SECONDS,
    Terminator,
    halt_grace,
    pod_grace,
)


class Stopper:
    """Keeps the deadlines across syncs, so that a stop that is retried does not get a new grace period."""

    def __init__(
        self,
        context: AgentContext,
        state: PodState,
        *,
        terminator: Terminator,
        probes: ProbeTable,
        pacer: StatusPacer,
        interruption: Interruption,
    ) -> None:
        self.halt: PodHalt | None = None
        """None until the first halt is requested."""
        self._context = context
        self._state = state
        self._terminator = terminator
        self._probes = probes
        self._pacer = pacer
        self._interruption = interruption
        self._deadline: Deadline | None = None

    @property
    def is_terminating(self) -> bool:
        """Whether `stop_all` has been called."""
        return self._deadline is not None

    @property
    def requested_halt(self) -> PodHalt | None:
        """The halt that is in effect, if there is one."""
        return self.halt if self.halt is not None and self.halt.is_requested else None

    def request_halt(self, longest_seconds: float) -> PodHalt:
        """Request a halt, or shorten the one in progress. It is done at once if the pod has terminated."""
        if self.halt is None:
            self.halt = PodHalt(self._context.clock, self._terminator)
        self.halt.request(halt_grace(self._state.pod, longest_seconds))
        if self.is_terminating and not self._state.observed.running():
            self.halt.finish()
        return self.halt

    def shorten(self, grace_seconds: float) -> None:
        """Shorten a termination that is in progress."""
        if self._deadline is not None:
            self._deadline.shorten(max(grace_seconds, MIN_GRACE_SECONDS))

    async def kill(self, kills: Sequence[ContainerKill]) -> bool:
        """Stop the containers that the plan replaces. Return False if the pod must terminate instead."""
        if not kills:
            return True
        self._context.starts.leave(self._state.pod)
        for kill in kills:
            if kill.forced:
                self._state.history.forced.add(kill.container.id)
            else:
                self._state.history.interrupted.add(kill.container.id)
        self._state.save_history()
        stopping = self._pacer.reporting_readiness(every(*map(self._kill_one, kills)))
        return await self._interruption.unless_interrupted(stopping)

    async def _kill_one(self, kill: ContainerKill) -> None:
        if kill.container.id in self._state.history.reset:  # as in the kubelet: no grace period and no preStop hook
            self._context.event(self._state.pod, "Normal", "Killing", kill.message, kill.container.name)
            await self._context.runtime.stop_container(kill.container.id, 0)
            return
        grace = pod_grace(self._state.pod) if kill.grace_seconds is None else float(kill.grace_seconds)
        deadline = Deadline(self._context.clock, grace)
        await self._terminator.stop(self._state.pod, kill.container, deadline, ip=self._state.ip, message=kill.message)

    async def stay_halted(self, halt: PodHalt) -> float | None:
        """Stop what runs. The pod keeps its sandbox and its volumes, and is no longer ready."""
        self._context.starts.leave(self._state.pod)
        await self._state.observe()
        if running := self._state.observed.running():
            self._state.history.add_halt([container.id for container in running])
            self._state.save_history()
            self._probes.mark_terminating(self._state.uid)
            await self._pacer.reporting_readiness(halt.stop(self._state.pod, running, self._state.ip))
            await self._state.observe()
            if self._state.observed.running():
                raise RuntimeDriverError("containers are still running after the runtime reported them stopped")
            self._probes.forget(self._state.uid)
            self._state.reporter.announce()
        halt.finish()
        return None

    def forget_aborted_halt(self) -> None:
        """Let the exits count of containers that have outlived a halt, because its agent was killed."""
        if self._state.history.halted:
            survivors = self._state.history.halted & {container.id for container in self._state.observed.running()}
            self._state.history.halted -= survivors
            self._state.history.interrupted -= survivors

    async def stop_all(self, grace_seconds: float) -> None:
        """Stop every container for good. A deletion or a shutdown meanwhile may shorten the grace period."""
        grace_seconds = max(grace_seconds, MIN_GRACE_SECONDS)
        if self._deadline is None:
            self._deadline = Deadline(self._context.clock, grace_seconds)
        self._deadline.shorten(grace_seconds)
        self._probes.mark_terminating(self._state.uid)
        self._state.resizer.withdraw()
        while running := self._state.observed.running():
            stopping = self._terminator.stop_all(self._state.pod, running, self._deadline, ip=self._state.ip)
            await self._pacer.reporting_readiness(stopping)
            await self._state.observe()
            if {c.id for c in running} & {c.id for c in self._state.observed.running()}:
                raise RuntimeDriverError("containers are still running after the runtime reported them stopped")
        if self.halt is not None:
            self.halt.finish()
        self._probes.forget(self._state.uid)
        self._context.watchers.finish(self._state.uid)
        self._context.devices.release(self._state.uid)  # before the scheduler sees them as free
        await claims.unprepare(self._context, self._state.pod, is_gone=self._state.is_gone)
