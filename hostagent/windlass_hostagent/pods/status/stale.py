"""Withdraws the readiness of pods whose containers stopped while no agent ran, as after `windlass down` or a reboot.

A worker reports only after the node's network is set up. Until then, the API would show the pod as Ready.
"""

from windlass import ApiError, Obj, RuntimeDriverError
from windlass.aio import every, within
from windlass.apimachinery.meta import namespaced_name
from windlass.apis.resources import PODS
from windlass.clock import rfc3339
from windlass.logs import get_logger
from windlass.plugin.interfaces.runtime import SandboxStatus
from windlass_hostagent.pods.context import AgentContext
from windlass_hostagent.pods.observation import LABEL_NAME, LABEL_NAMESPACE
from windlass_hostagent.pods.status import conditions
from windlass_hostagent.pods.steps.own_runtime import as_monitored

WITHDRAW_SECONDS = 10.0
"""The node's heartbeat waits for this step."""
EXTRA_RUNTIME_SECONDS = 2.0
log = get_logger(__name__)


def unready_patch(pod: Obj, now: str) -> Obj:
    """Return the patch for a pod without running containers; empty if none of them is reported as ready. Pure.

    The containers' states are kept, because the worker learns from them what ran.
    """
    status = pod.get("status") or {}
    entries = status.get("containerStatuses") or ()
    if not any(entry.get("ready") for entry in entries):
        return {}
    stopped = [{**entry, "ready": False, "started": False} for entry in entries]
    containers_ready = conditions.containers_ready_condition("Running", stopped)
    unready = [containers_ready, {**containers_ready, "type": "Ready"}]
    return {
        "metadata": {"resourceVersion": pod["metadata"]["resourceVersion"]},
        "status": {
            "containerStatuses": stopped,
            "conditions": conditions.merge(unready, status.get("conditions") or (), now),
        },
    }


async def withdraw_stale_readiness(context: AgentContext) -> None:
    """Mark the node's pods that have no running sandbox as not ready. A failure is logged, and left to the workers."""
    try:
        await within(context.clock, WITHDRAW_SECONDS, _withdraw(context))
    except (ApiError, RuntimeDriverError, OSError) as error:
        log.warning("stale_readiness_kept", error=str(error))


async def _withdraw(context: AgentContext) -> None:
    # A mirror pod has another uid than its sandbox, so pods are matched by name.
    sandboxes, is_complete = await _sandboxes(context)
    running = {(box.labels.get(LABEL_NAMESPACE), box.labels.get(LABEL_NAME)) for box in sandboxes if box.ready}
    pods = await context.client.list(PODS, field_selector=f"spec.nodeName={context.node_name}")
    stopped = [pod for pod in pods["items"] if namespaced_name(pod) not in running]
    if not is_complete:
        stopped = [pod for pod in stopped if not pod["spec"].get("runtimeClassName")]
    await every(*(_mark_unready(context, pod) for pod in stopped))


async def _sandboxes(context: AgentContext) -> tuple[list[SandboxStatus], bool]:
    """Return the sandboxes, and whether all extra runtimes have listed theirs."""
    router = as_monitored(context.runtime)
    if router is None:
        return list(await context.runtime.list_pod_sandboxes()), True
    found = list(await router.sandboxes_of(""))
    try:
        for name in router.names:
            found += await within(context.clock, EXTRA_RUNTIME_SECONDS, router.sandboxes_of(name))
    except RuntimeDriverError, TimeoutError:
        return found, False
    return found, True


async def _mark_unready(context: AgentContext, pod: Obj) -> None:
    if patch := unready_patch(pod, rfc3339(context.clock.now())):
        namespace, name = namespaced_name(pod)
        async with context.status_writes.holding(pod):
            await context.client.patch(PODS, name, patch, namespace, subresource="status")
