"""Step: report SELinux options that the runtime does not apply."""

from windlass import Obj
from windlass.plugin.interfaces.runtime import ContainerConfig
from windlass_hostagent.pods.context import AgentContext
from windlass_hostagent.pods.steps.sandbox import runtime_handler_of


async def report_ignored_options(context: AgentContext, pod: Obj, config: ContainerConfig) -> None:
    """Record an Event if the node has SELinux, but its runtime does not use it. Raises RuntimeDriverError."""
    if not (context.options.selinux and config.selinux_options):
        return
    if not context.features.of(await runtime_handler_of(context, pod)).selinux:
        message = f"seLinuxOptions have no effect, because the runtime {context.runtime_name} does not use SELinux"
        context.event(pod, "Warning", "SELinuxOptionsIgnored", message, config.name)
