"""Prepares and releases a pod's ResourceClaims, and reports failures as the pod's Events."""

from windlass import Obj, RuntimeDriverError
from windlass_hostagent.pods.context import AgentContext
from windlass_kinds.rules.extended_resources import extended_claim_name


async def prepare(context: AgentContext, pod: Obj) -> None:
    """Prepare the claims, before a sandbox is created. Raises RuntimeDriverError."""
    preparer = context.devices.brokers.claims
    if preparer is None:
        return
    try:
        await preparer.prepare_claims(pod)
    except RuntimeDriverError as error:
        context.event(pod, "Warning", "FailedPrepareDynamicResources", f"Failed to prepare dynamic resources: {error}")
        raise


async def unprepare(context: AgentContext, pod: Obj, *, is_gone: bool) -> None:
    """Release the claims of a pod whose containers have stopped. Raises RuntimeDriverError.

    A failure keeps the pod from ending, because its devices would then be allocated again. That no longer helps once
    the pod `is_gone` from the API, so the collection of orphans retries instead.
    """
    try:
        await context.devices.brokers.unprepare(pod["metadata"]["uid"])
    except RuntimeDriverError as error:
        if not (pod["spec"].get("resourceClaims") or extended_claim_name(pod)):
            return  # the driver could not list its pods, but this cannot be one of them
        message = f"Failed to unprepare dynamic resources: {error}"
        context.event(pod, "Warning", "FailedUnprepareDynamicResources", message)
        if not is_gone:
            raise
