"""Step: find the runtime in which a container is created, on a node that has `extra_runtimes`."""

from copy import copy
from typing import TYPE_CHECKING, cast

from windlass import Clock
from windlass.plugin.interfaces.runtime import RuntimeDriver
from windlass_hostagent.pods.context import AgentContext

if TYPE_CHECKING:  # most nodes never load the router
    from windlass_hostagent.pods.extra_runtimes.router import MonitoredRouter
    from windlass_hostagent.pods.runtime_router import RuntimeRouter


def as_router(runtime: RuntimeDriver) -> RuntimeRouter | None:
    """Return the router, or None on a node without extra runtimes."""
    return cast("RuntimeRouter", runtime) if hasattr(runtime, "extra_with") else None


def monitored(runtime: RuntimeDriver, clock: Clock) -> RuntimeDriver:
    """Return the runtime for a running agent, in which a failing extra runtime affects only its own pods."""
    router = as_router(runtime)
    if router is None:
        return runtime
    from windlass_hostagent.pods.extra_runtimes.router import MonitoredRouter  # noqa: PLC0415 - as above

    return cast("RuntimeDriver", MonitoredRouter(router, clock))


def as_monitored(runtime: RuntimeDriver) -> MonitoredRouter | None:
    """Return the router that `monitored` has created, or None on a node without extra runtimes."""
    return cast("MonitoredRouter", runtime) if hasattr(runtime, "sandboxes_of") else None


def default_runtime(runtime: RuntimeDriver) -> RuntimeDriver:
    """Return the node's runtime without the extra ones."""
    router = as_router(runtime)
    return router.default if router else runtime


def extra_runtimes(runtime: RuntimeDriver) -> list[str]:
    """Return the names of the node's extra runtimes."""
    router = as_router(runtime)
    return router.names if router else []


async def with_own_runtime(context: AgentContext, sandbox_id: str) -> AgentContext:
    """Return the context with a sandbox's runtime, and its images and features. Raises RuntimeDriverError."""
    router = as_router(context.runtime)
    if router is None:
        return context
    name = await router.extra_with(sandbox_id)
    own = copy(context)
    if not name:
        own.runtime = router.default
        return own
    own.runtime = router.extras[name]
    own.runtime_name = name
    own.images = context.images.for_runtime(name, own.runtime)
    own.features = context.features.only(name)
    return own
