"""Step: let the node workers keep a container from starting."""

from windlass import Obj, RuntimeDriverError
from windlass_hostagent.pods.context import AgentContext
from windlass_hostagent.pods.failures import START_BLOCKED


async def check_start(context: AgentContext, pod: Obj, container: Obj) -> None:
    """Raise RuntimeDriverError, whose reason is shown as waiting, if a container must not start now."""
    for check in context.start_checks:
        message = await check(pod, container)
        if message:
            context.event(pod, "Warning", START_BLOCKED, message, container["name"])
            raise RuntimeDriverError(message, reason=START_BLOCKED)
