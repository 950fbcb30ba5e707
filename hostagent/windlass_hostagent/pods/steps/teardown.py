"""Step: remove a pod's sandboxes and old containers. Every part is safe to repeat, even if the setup never happened."""

from collections.abc import Sequence

from windlass import Obj
from windlass.plugin.interfaces.runtime import ContainerStatus, SandboxStatus
from windlass_hostagent.failpoints import fail_point
from windlass_hostagent.metrics import runtime_call
from windlass_hostagent.pods.context import AgentContext
from windlass_hostagent.pods.observation import LABEL_UID, PodObservation
from windlass_hostagent.pods.steps.network import detach
from windlass_hostagent.pods.steps.termination_message import remove_attempt


async def stop_sandbox(context: AgentContext, sandbox: SandboxStatus) -> None:
    """Free the network and stop the sandbox, but keep its containers' records and logs."""
    await detach(context, sandbox)
    fail_point("agent.after_detach_network")
    await runtime_call("stop_podsandbox", context.runtime.stop_pod_sandbox(sandbox.id))
    fail_point("agent.after_stop_sandbox")
    if context.presence is not None:
        await context.presence.after_stop(sandbox.labels.get(LABEL_UID, ""))


async def remove_sandboxes(
    context: AgentContext, sandboxes: Sequence[SandboxStatus], deleted_pod: Obj | None = None
) -> None:
    """Remove sandboxes of one pod with their containers. All are stopped first, because they share the pod's cgroup."""
    containers: list[ContainerStatus] = []
    for sandbox in sandboxes:
        await stop_sandbox(context, sandbox)
        containers += await context.runtime.list_containers(sandbox.id) if context.watchers else ()
    if deleted_pod is None:
        await context.watchers.before_removal(containers)
    else:
        meta = deleted_pod["metadata"]
        await context.watchers.before_deletion(meta["uid"], meta["namespace"] or "", containers)
    for sandbox in sandboxes:
        await runtime_call("remove_podsandbox", context.runtime.remove_pod_sandbox(sandbox.id))
        fail_point("agent.after_remove_sandbox")


async def remove_attempts(context: AgentContext, uid: str, observed: PodObservation, ids: Sequence[str]) -> None:
    """Remove old attempts of a pod's containers, and their files."""
    for old in [c for c in observed.containers if c.id in ids]:
        await context.watchers.before_removal([old])
        await runtime_call("remove_container", context.runtime.remove_container(old.id))
        remove_attempt(context, uid, old.name, old.attempt)
