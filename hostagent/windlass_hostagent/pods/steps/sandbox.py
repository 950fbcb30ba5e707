"""Step: the pod's sandbox. Safe to repeat: the same attempt gives the same sandbox."""

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace

from windlass import ApiError, NetworkDriverError, Obj, RuntimeDriverError
from windlass.apimachinery.meta import annotations_of
from windlass.plugin.interfaces.runtime import EarlyAttaching, SandboxConfig, SandboxStatus
from windlass_hostagent.metrics import runtime_call
from windlass_hostagent.pod_fields import declared_containers
from windlass_hostagent.pods.config.hostname import HostnameError, kernel_name
from windlass_hostagent.pods.config.resources import cgroup_parent, pod_resources
from windlass_hostagent.pods.config.security import selinux_of
from windlass_hostagent.pods.config.sysctls import sysctls_of
from windlass_hostagent.pods.context import AgentContext
from windlass_hostagent.pods.observation import LABEL_NAME, LABEL_NAMESPACE, LABEL_NODE, LABEL_UID
from windlass_hostagent.pods.options import PodOptions
from windlass_hostagent.pods.steps import host_ids, network
from windlass_hostagent.pods.steps.node_files import SIMULATED, remove_node_files, resolver
from windlass_hostagent.pods.steps.own_runtime import extra_runtimes
from windlass_kinds.rules.extended_resources import extended_claim_name
from windlass_kinds.rules.pod_resources import container_limits


class UnsupportedError(RuntimeDriverError):
    """A pod has a field that this node cannot obey. It stays Pending, and its containers show the message."""


def pod_labels(pod: Obj, node_name: str) -> dict[str, str]:
    """Return the labels that identify a pod's sandboxes and containers in the runtime."""
    meta = pod["metadata"]
    return {
        LABEL_NAME: meta["name"],
        LABEL_NAMESPACE: meta["namespace"],
        LABEL_UID: meta["uid"],
        LABEL_NODE: node_name,
    }


def sandbox_config(
    pod: Obj, attempt: int, node_name: str, options: PodOptions | None = None, runtime_handler: str = ""
) -> SandboxConfig:
    """Translate a pod into the sandbox that it needs. Pure. Raises HostnameError."""
    options = options or PodOptions()
    meta = pod["metadata"]
    spec = pod["spec"]
    return SandboxConfig(
        name=meta["name"],
        namespace=meta["namespace"],
        uid=meta["uid"],
        attempt=attempt,
        hostname=kernel_name(pod, options.dns.domain),
        labels=pod_labels(pod, node_name),
        host_network=bool(spec.get("hostNetwork")),
        annotations=dict(annotations_of(pod)),
        host_pid=bool(spec.get("hostPID")),
        host_ipc=bool(spec.get("hostIPC")),
        share_process_namespace=bool(spec.get("shareProcessNamespace")),
        sysctls=sysctls_of(pod),
        selinux_options=selinux_of(spec.get("securityContext") or {}),
        runtime_handler=runtime_handler,
        cgroup_parent=cgroup_parent(pod, options.cgroup_root),
        resources=pod_resources(pod, options.max_pids),
        privileged=any(
            (container.get("securityContext") or {}).get("privileged") for container in declared_containers(spec)
        ),
    )


async def runtime_handler_of(context: AgentContext, pod: Obj) -> str:
    """Return the handler of the pod's RuntimeClass, or '' for the runtime's default. Raises RuntimeDriverError."""
    name = pod["spec"].get("runtimeClassName")
    if not name:
        return ""
    try:
        found = await context.fetch("RuntimeClass", "", name)
    except ApiError as error:
        message = f"failed to get sandbox runtime: {error}"
        raise RuntimeDriverError(message, reason="CreatePodSandboxError") from error
    if found is None:
        message = f'failed to get sandbox runtime: RuntimeClass.node.k8s.io "{name}" not found'
        raise RuntimeDriverError(message, reason="CreatePodSandboxError")
    return str(found["handler"])


def _check_handler(context: AgentContext, handler: str) -> None:
    """Raise UnsupportedError if a pod would run in another runtime than the one that it selects.

    Only a new sandbox is checked, so a pod that already runs is not stopped.
    """
    if handler == context.runtime_name or not context.features.ignores(handler):
        return
    served = ", ".join([context.runtime_name, *extra_runtimes(context.runtime)])
    raise UnsupportedError(
        f"node {context.node_name} does not serve the handler {handler}, only {served}; "
        "correct the pod's RuntimeClass, or add the runtime to the node's extra_runtimes"
    )


def _check_support(context: AgentContext, pod: Obj, handler: str) -> None:
    """Raise UnsupportedError unless the node can obey a pod's spec."""
    spec = pod["spec"]
    features = context.features.of(handler)
    runtime = f"the runtime {context.runtime_name}" + (f" with the handler {handler}" if handler else "")
    if handler in extra_runtimes(context.runtime):
        runtime = f"the runtime {handler}"
    # A claim that no container uses gives it no device. Stored pods can have such claims.
    uses_claims = any((container.get("resources") or {}).get("claims") for container in declared_containers(spec))
    needs_preparer = uses_claims or extended_claim_name(pod)
    if needs_preparer and context.devices.brokers.claims is None and context.runtime_name != SIMULATED:
        raise UnsupportedError("no plugin on this node prepares resourceClaims; enable device_drivers/dra")
    if spec.get("hostUsers") is False and not features.user_namespaces:
        raise UnsupportedError(
            f"{runtime} does not support user namespaces on this node; remove hostUsers: false, or use a node "
            "whose status.runtimeHandlers has userNamespaces"
        )
    if any(container_limits(spec).values()) and not features.pod_limits:
        raise UnsupportedError(
            f"{runtime} cannot enforce pod-level limits on this node; move spec.resources.limits to the containers"
        )


def _first_host_id(context: AgentContext, pod: Obj) -> int:
    """Return where the IDs of a pod's user namespace start on the node; 0 if it has none. Raises OSError."""
    if pod["spec"].get("hostUsers") is not False:
        return 0
    uid = pod["metadata"]["uid"]
    if context.runtime_name == SIMULATED:
        return host_ids.preferred_id(uid)
    return host_ids.reserve(context.data_dir / "pods", uid)


async def _config(context: AgentContext, pod: Obj, attempt: int) -> SandboxConfig:
    """Resolve the sandbox's configuration. Raises RuntimeDriverError."""
    handler = await runtime_handler_of(context, pod)
    _check_handler(context, handler)
    _check_support(context, pod, handler)
    await context.devices.brokers.prepare_node(pod)
    try:
        config = sandbox_config(pod, attempt, context.node_name, context.options, handler)
        return replace(config, first_host_id=_first_host_id(context, pod))
    except (HostnameError, OSError) as error:
        raise RuntimeDriverError(str(error), reason="CreatePodSandboxError") from error


async def _run(context: AgentContext, pod: Obj, config: SandboxConfig) -> str:
    """Run the sandbox. If its handler needs the network first, attach it meanwhile, and detach it after a failure."""
    if not config.runtime_handler or config.host_network or not isinstance(context.runtime, EarlyAttaching):
        return await runtime_call("run_podsandbox", context.runtime.run_pod_sandbox(config))
    attached: list[SandboxStatus] = []

    async def attach(sandbox_id: str, netns_path: str) -> Sequence[str]:
        attached.append(SandboxStatus(sandbox_id, ready=False, created_at=0.0, labels={}, netns_path=netns_path))
        return await network.attach(context, pod, attached[-1])

    try:
        return await context.runtime.run_attached_pod_sandbox(config, attach)
    except RuntimeDriverError, NetworkDriverError:
        for sandbox in attached:
            with suppress(NetworkDriverError):  # the next agent frees every address that has no sandbox
                await network.detach(context, sandbox)
        raise


async def run_sandbox(context: AgentContext, pod: Obj, attempt: int) -> str:
    """Create and start the sandbox. Raises RuntimeDriverError and NetworkDriverError after recording why."""
    if context.runtime_name != SIMULATED:
        remove_node_files(context, pod["metadata"]["uid"])  # those of a previous sandbox
    try:
        sandbox_id = await _run(context, pod, await _config(context, pod, attempt))
    except RuntimeDriverError as error:
        context.event(pod, "Warning", "FailedCreatePodSandBox", f"Failed to create pod sandbox: {error}")
        raise
    context.on_sandbox(sandbox_id, pod["metadata"]["uid"])
    if context.confine:
        await context.confine(pod)
    for warning in resolver(context, pod)[1] if context.runtime_name != SIMULATED else ():
        context.event(pod, "Warning", warning.reason, warning.message)
    return sandbox_id
