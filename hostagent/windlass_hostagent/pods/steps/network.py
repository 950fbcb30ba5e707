"""Step: attach the sandbox to the pod network, and detach it. Both are safe to repeat."""

import asyncio
from collections.abc import Iterator, Sequence
from contextlib import contextmanager

from windlass import NetworkDriverError, Obj
from windlass.apimachinery.meta import annotations_of, is_sidecar, labels_of
from windlass.plugin.interfaces.network import Attachment, NetworkDriver, NetworkPod, PodAttaching, PortMapping
from windlass.plugin.interfaces.runtime import SandboxStatus
from windlass_hostagent.driver_calls import call_network
from windlass_hostagent.pod_fields import is_loopback_only
from windlass_hostagent.pods.context import AgentContext
from windlass_hostagent.pods.steps.dns_address import add_dns_address
from windlass_hostagent.pods.steps.loopback import leave_only_loopback
from windlass_hostagent.pods.steps.node_files import SIMULATED
from windlass_hostagent.static.manifest import is_static


def network_pod(pod: Obj) -> NetworkPod:
    """Return what a network driver receives of a pod. Pure."""
    meta = pod["metadata"]
    spec = pod["spec"]
    ports = [
        PortMapping(port["hostPort"], port["containerPort"], port.get("protocol") or "TCP", port.get("hostIP") or "")
        for container in (*filter(is_sidecar, spec.get("initContainers") or ()), *spec["containers"])
        for port in container.get("ports") or ()
        if port.get("hostPort")
    ]
    return NetworkPod(meta["name"], meta["namespace"], meta["uid"], dict(annotations_of(pod)), ports)


def must_wait(context: AgentContext, pod: Obj) -> bool:
    """Return whether a pod cannot get a sandbox yet. A host-network pod can, because it may install the network."""
    return bool(context.node_network and context.node_network.problem and not pod["spec"].get("hostNetwork"))


async def wait_until_ready(context: AgentContext, pod: Obj) -> None:
    """Record why the pod waits, and return when the node's network is ready."""
    state = context.node_network
    if state is not None:
        context.event(pod, "Warning", "NetworkNotReady", f"network is not ready: {state.problem}")
        await state.ready.wait()


async def connect(context: AgentContext, pod: Obj, sandbox: SandboxStatus) -> Sequence[str]:
    """Give a running sandbox the network that its pod asks for, and return its addresses. Raises NetworkDriverError."""
    if context.runtime_name == SIMULATED:
        return await attach(context, pod, sandbox)
    if is_loopback_only(pod):
        own_namespace = "" if pod["spec"].get("hostNetwork") else sandbox.netns_path
        with _reporting(context, pod):
            await detach(context, sandbox)  # some handlers cannot start a sandbox without an interface
            await asyncio.to_thread(leave_only_loopback, own_namespace)
        return ()
    ips = await attach(context, pod, sandbox)
    if context.egress is not None and not is_static(pod):
        with _reporting(context, pod):
            await context.egress.admit(pod, [ip for ip in ips if ip not in context.host_ips])
    return ips


@contextmanager
def _reporting(context: AgentContext, pod: Obj) -> Iterator[None]:
    try:
        yield
    except NetworkDriverError as error:
        context.event(pod, "Warning", "FailedCreatePodSandBox", f"Failed to set up pod network: {error}")
        raise


async def attach(context: AgentContext, pod: Obj, sandbox: SandboxStatus) -> Sequence[str]:
    """Return the pod's addresses, attaching the sandbox where that is needed. Raises NetworkDriverError."""
    if pod["spec"].get("hostNetwork"):
        return tuple(context.host_ips)
    if not sandbox.netns_path or context.network is None:
        return tuple(sandbox.ips or context.host_ips)
    with _reporting(context, pod):
        ips = sandbox.ips or (await _add(context.network, pod, sandbox)).ips
        if context.host_access is not None:
            await context.host_access.admit(pod, ips)
        if context.policies is not None:
            if not is_static(pod):
                await context.policies.is_informed.wait()
            await context.policies.admit(pod, ips)
    # A container may query at once, before any EndpointSlice has its address.
    context.attached |= dict.fromkeys(ips, (pod["metadata"]["namespace"], list(labels_of(pod))))
    await add_dns_address(context, pod, sandbox.netns_path, ips)
    return tuple(ips)


async def _add(driver: NetworkDriver, pod: Obj, sandbox: SandboxStatus) -> Attachment:
    if isinstance(driver, PodAttaching):
        return await call_network(driver.add_for_pod(sandbox.id, sandbox.netns_path, network_pod(pod)))
    return await call_network(driver.add(sandbox.id, sandbox.netns_path))


async def detach(context: AgentContext, sandbox: SandboxStatus) -> None:
    """Free the sandbox's addresses, whether it was attached or not."""
    if context.network is not None and (sandbox.netns_path or not sandbox.ips):
        await call_network(context.network.delete(sandbox.id, sandbox.netns_path))
