"""Gives a pod what its containers need, in this order: ResourceClaims, a sandbox, the network and volumes."""

from collections.abc import Callable

from windlass.plugin.interfaces.runtime import SandboxStatus
from windlass_hostagent.failpoints import fail_point
from windlass_hostagent.pods.context import AgentContext
from windlass_hostagent.pods.plan import PodPlan
from windlass_hostagent.pods.signals import Interruption
from windlass_hostagent.pods.state import PodState
from windlass_hostagent.pods.steps import claims, network, sandbox, teardown, volumes
from windlass_kinds.rules.extended_resources import extended_claim_name


class PodPreparation:
    """Each step is safe to repeat. `request_sync` is called when a volume that was missing may be ready."""

    def __init__(
        self, context: AgentContext, state: PodState, interruption: Interruption, request_sync: Callable[[], None]
    ) -> None:
        self.config_error = ""
        """Why the runtime cannot run the pod's sandbox, if it cannot."""
        self.mounted = volumes.READY
        """The result of the last attempt to mount the volumes."""
        self._context = context
        self._state = state
        self._interruption = interruption
        self._request_sync = request_sync

    async def ensure_claims(self) -> bool:
        """Prepare the pod's ResourceClaims. Return False if the pod must terminate instead."""
        if not self._state.pod["spec"].get("resourceClaims") and not extended_claim_name(self._state.pod):
            return True
        self._state.reporter.announce()
        self._context.starts.leave(self._state.pod)
        if not await self._interruption.unless_hung(claims.prepare(self._context, self._state.pod)):
            return False
        return await self._interruption.unless_interrupted(self._context.starts.acquire(self._state.pod))

    async def replace_sandbox(self, plan: PodPlan) -> None:
        """Release the stopped sandboxes, and run a new one."""
        self._state.reporter.announce()
        if old := self._state.observed.sandboxes:
            message = "Pod sandbox changed, it will be killed and re-created."
            self._context.event(self._state.pod, "Normal", "SandboxChanged", message)
        for kept in (s for s in old if s.id not in plan.stale_sandboxes):
            await teardown.stop_sandbox(self._context, kept)
        await teardown.remove_sandboxes(self._context, [s for s in old if s.id in plan.stale_sandboxes])
        for sandbox_id in plan.stale_sandboxes:
            self._state.observer.forget(sandbox_id)
        fail_point("agent.before_run_sandbox")
        try:
            self.config_error = ""
            sandbox_id = await sandbox.run_sandbox(self._context, self._state.pod, plan.sandbox_attempt)
        except sandbox.UnsupportedError as error:
            self.config_error = str(error)
            raise
        self._state.observer.track(sandbox_id, plan.sandbox_attempt)
        fail_point("agent.after_run_sandbox")
        self._context.starts.note_progress(self._state.pod)
        await self._state.observe()

    async def ensure_network(self) -> bool:
        """Attach the sandbox unless this worker has done so. Return False if the pod must terminate instead."""
        current = self._state.observed.sandbox
        return (
            current is None
            or current.id in self._state.observer.ips
            or await self._interruption.unless_hung(self._attach(current))
        )

    async def _attach(self, current: SandboxStatus) -> None:
        self._context.on_sandbox(current.id, self._state.uid)
        ips = self._state.observer.ips[current.id] = await network.connect(self._context, self._state.pod, current)
        fail_point("agent.after_attach_network")
        self._context.starts.note_progress(self._state.pod)
        self._state.observed = self._state.observed._replace(ips=ips)
        if self._state.observed.running():
            await self._state.observe()  # an earlier agent started them, and their probes need the address

    async def ensure_volumes(self) -> bool:
        """Try to mount the missing volumes. Return False if the pod must terminate instead."""
        if not self._state.pod["spec"].get("volumes"):
            await volumes.announce(self._context, self._state.pod)
        elif not await self._interruption.unless_hung(self._mount()):
            return False
        fail_point("agent.after_mount_volumes")
        return True

    async def _mount(self) -> None:
        if volumes.may_wait(self._state.pod):
            self._context.starts.leave(self._state.pod)
        self.mounted = volumes.NOT_READY
        self.mounted = await volumes.mount(self._context, self._state.pod, self._state.observed.ips, self._request_sync)
