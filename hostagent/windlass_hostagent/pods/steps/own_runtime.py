"""Step: find the runtime in which a container is created, on a node that has `extra_runtimes`."""

from copy import copy
from typing import TYPE_CHECKING, cast

from windlass_hostagent.pods.context import AgentContext

if TYPE_CHECKING:  # most nodes never load the router
    from windlass_hostagent.runtime_router import RuntimeRouter


async def with_own_runtime(context: AgentContext, sandbox_id: str) -> AgentContext:
    """Return the context with the runtime that has a sandbox, and its images and features. Raises RuntimeDriverError."""
    if not hasattr(context.runtime, "extra_with"):
        return context
    router = cast("RuntimeRouter", context.runtime)
    name = await router.extra_with(sandbox_id)
    if not name:
        return context
    own = copy(context)
    own.runtime = router.extras[name]
    own.runtime_name = name
    own.images = context.images.for_runtime(name, own.runtime)
    own.features = context.features.only(name)
    return own
