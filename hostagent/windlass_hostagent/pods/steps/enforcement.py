"""Step: report the limits and security settings of a container that its runtime does not enforce."""

from contextlib import suppress

from windlass import Obj, RuntimeDriverError
from windlass.plugin.interfaces.runtime import ContainerConfig
from windlass.plugin.interfaces.runtime_features import Restriction
from windlass_hostagent.pods.config.security import UNCONFINED
from windlass_hostagent.pods.context import AgentContext
from windlass_hostagent.pods.steps.node_files import SIMULATED
from windlass_hostagent.pods.steps.sandbox import runtime_handler_of
from windlass_kinds.objects.pods import TOKEN_MOUNT_PATH


def restrictions_of(pod: Obj, container: Obj, config: ContainerConfig, max_pids: int) -> list[Restriction]:
    """Return the restrictions that a container has. The token's mount does not count, because nearly all have it."""
    mounts = [mount for mount in container.get("volumeMounts") or () if mount["mountPath"] != TOKEN_MOUNT_PATH]
    values = {
        Restriction.CPU_LIMIT: config.resources.cpu_limit_millis,
        Restriction.MEMORY_LIMIT: config.resources.memory_limit_bytes,
        Restriction.PIDS_LIMIT: max_pids > 0,
        Restriction.USER: config.user not in ("", "0", "0:0", "root") or config.supplemental_groups,
        Restriction.CAPABILITIES: config.drop_capabilities,
        Restriction.NO_NEW_PRIVILEGES: config.no_new_privileges,
        Restriction.READONLY_ROOT: config.readonly_rootfs,
        Restriction.READONLY_MOUNTS: any(mount.get("readOnly") for mount in mounts),
        Restriction.SECCOMP: config.seccomp_profile != UNCONFINED,
        Restriction.APPARMOR: config.apparmor_profile not in ("", UNCONFINED),
        Restriction.RUNTIME_HANDLER: pod["spec"].get("runtimeClassName"),
    }
    return [restriction for restriction, value in values.items() if value]


async def report_unenforced(context: AgentContext, pod: Obj, container: Obj, config: ContainerConfig) -> None:
    """Record an Event. The container still starts, as it did before runtimes declared what they enforce."""
    if context.runtime_name == SIMULATED:
        return
    handler = ""
    with suppress(RuntimeDriverError):  # a container must restart even if its RuntimeClass cannot be read
        handler = await runtime_handler_of(context, pod)
    enforced = context.features.of(handler).enforces
    wanted = restrictions_of(pod, container, config, context.options.max_pids or 0)
    if handler == context.runtime_name:  # the pod has the runtime that it selects
        wanted.remove(Restriction.RUNTIME_HANDLER)
    missing = ", ".join(restriction for restriction in wanted if restriction not in (enforced or ()))
    if not missing:
        return
    if enforced is None:
        message = f"The runtime {context.runtime_name} does not declare whether it enforces: {missing}"
        context.event(pod, "Warning", "EnforcementUnknown", message, config.name)
    else:
        message = f"The runtime {context.runtime_name} does not enforce: {missing}"
        context.event(pod, "Warning", "NotEnforced", message, config.name)
