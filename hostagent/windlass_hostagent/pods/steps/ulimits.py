"""Step: add the resource limits of a pod's annotation to a container's configuration.

Kubernetes has no field for them.
"""

import re
from dataclasses import replace

from windlass import Obj, RuntimeDriverError
from windlass.apimachinery.meta import annotations_of
from windlass.plugin.interfaces.runtime import ContainerConfig
from windlass_hostagent.pods.context import AgentContext
from windlass_hostagent.pods.steps.sandbox import runtime_handler_of

ULIMITS = "windlass.dev/ulimits"
NAMES = ("as", "core", "cpu", "data", "fsize", "memlock", "nofile", "nproc", "stack")
"""Pod Security does not check the annotation, so a limit that is a privilege, such as `rtprio`, must not be here."""
_LIMIT = re.compile(rf"({'|'.join(NAMES)}):(-1|[0-9]{{1,18}}):(-1|[0-9]{{1,18}})")


def ulimits_of(pod: Obj, container: str) -> dict[str, tuple[int, int]]:
    """Return a container's soft and hard limits by name. Raises RuntimeDriverError."""
    limits = {}
    for entry in annotations_of(pod).get(ULIMITS, "").split():
        name, _, text = entry.partition("=")
        limit = _LIMIT.fullmatch(text)
        if not limit:
            message = f"{ULIMITS}: {entry!r} is not CONTAINER=NAME:SOFT:HARD, with one of the names {', '.join(NAMES)}"
            raise RuntimeDriverError(message, reason="CreateContainerConfigError")
        if name == container:
            limits[limit[1]] = (int(limit[2]), int(limit[3]))
    return limits


async def with_ulimits(context: AgentContext, pod: Obj, config: ContainerConfig) -> ContainerConfig:
    """Add the limits, or record an Event if the runtime cannot set them. Raises RuntimeDriverError."""
    limits = ulimits_of(pod, config.name)
    if not limits:
        return config
    if context.features.of(await runtime_handler_of(context, pod)).ulimits:
        return replace(config, ulimits=limits)
    message = f"The runtime {context.runtime_name} cannot set {', '.join(limits)}; the container has the node's limits"
    context.event(pod, "Warning", "UlimitsNotSet", message, config.name)
    return config
