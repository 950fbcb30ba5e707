"""Resource requests and limits as cgroup values. Pure."""

from collections.abc import Iterable
from dataclasses import replace

from windlass import Obj
from windlass.apimachinery.memoize import memoize_by_value
from windlass.apimachinery.meta import is_sidecar, is_terminal
from windlass.plugin.interfaces.runtime import ContainerResources
from windlass_hostagent.pod_fields import declared_containers
from windlass_kinds.core.v1.pods.qos import pod_qos_class
from windlass_kinds.rules.pod_resources import container_limits, container_requests, pod_limits, pod_requests

OOM_GUARANTEED = -997
"""The kubelet's value: just above the sandbox's -998, so that the sandbox is killed last."""
OOM_BEST_EFFORT = 1000
OOM_ABOVE_SERVERS = 500
"""With this lead, even a tiny process is killed before a server that has less than half of the memory."""
MIN_CPU_MILLIS = 2
"""Gives the lowest CPU weight. A cgroup without one would weigh as much as a request for a whole core or more."""


def oom_score_adj(pod: Obj, memory_request: int, memory_capacity: int) -> int:
    """Return the kernel's oom_score_adj as kubelet sets it."""
    if pod["spec"].get("priorityClassName") == "system-node-critical":
        return OOM_GUARANTEED
    qos = pod_qos_class(pod)
    if qos == "Guaranteed":
        return OOM_GUARANTEED
    if qos == "BestEffort":
        return OOM_BEST_EFFORT
    adj = 1000 - (1000 * memory_request) // max(memory_capacity, 1)
    # A Burstable container must rank above Guaranteed ones and below BestEffort ones, whatever its request.
    if adj < 1000 + OOM_GUARANTEED:
        return 1000 + OOM_GUARANTEED
    return adj - 1 if adj == OOM_BEST_EFFORT else adj


def container_resources(pod: Obj, container: Obj, memory_capacity: int) -> ContainerResources:
    """Translate one container's resources for the runtime. Where it has no limit, it gets the pod-level one."""
    own = container_limits(container)
    shared = container_limits(pod["spec"])
    cpu_limit, memory_limit = (own.get(name) or shared.get(name, 0) for name in ("cpu", "memory"))
    return ContainerResources(
        cpu_request_millis=container_requests(container).get("cpu", cpu_limit) or MIN_CPU_MILLIS,
        cpu_limit_millis=cpu_limit,
        memory_limit_bytes=memory_limit,
        pids_limit=0,
        oom_score_adj=oom_score_adj(pod, _protected_memory(pod["spec"], container), memory_capacity),
    )


def _protected_memory(spec: Obj, container: Obj) -> int:
    """Return the memory request by which a container is ranked for the OOM killer.

    It includes an equal share of what only the pod requests. A sidecar is not killed before every regular container.
    """

    def requested(declared: Obj) -> int:
        return (container_limits(declared) | container_requests(declared)).get("memory", 0)

    memory = requested(container)
    if is_sidecar(container):  # for a regular container that always restarts, this changes nothing
        memory = max(memory, min(map(requested, spec["containers"])))
    if total := container_requests(spec).get("memory"):
        claimed = pod_requests({**spec, "resources": None, "overhead": None}).get("memory", 0)
        memory += (total - claimed) // len(declared_containers(spec))
    return memory


def above_servers(resources: ContainerResources, agent_score: int | None) -> ContainerResources:
    """Raise a container's `oom_score_adj` so far that the kernel kills it before one of Windlass's servers."""
    if agent_score is None:
        return resources
    lowest = min(agent_score + OOM_ABOVE_SERVERS, OOM_BEST_EFFORT)
    return replace(resources, oom_score_adj=max(resources.oom_score_adj, lowest))


def pod_resources(pod: Obj, max_pids: int | None = None) -> ContainerResources:
    """Return the limits of a pod's cgroup.

    Without a pod-level limit, a resource is limited only if it is in every container.
    """
    return _pod_resources(pod["spec"], max_pids or 0)


@memoize_by_value
def _pod_resources(spec: Obj, max_pids: int) -> ContainerResources:
    requests = pod_requests(spec)
    limits = pod_limits(spec)
    bounded = {
        name: container_limits(spec).get(name) or all(container_limits(c).get(name) for c in declared_containers(spec))
        for name in ("cpu", "memory")
    }
    return ContainerResources(
        cpu_request_millis=requests.get("cpu", 0) or MIN_CPU_MILLIS,
        cpu_limit_millis=limits.get("cpu", 0) if bounded["cpu"] else 0,
        memory_limit_bytes=limits.get("memory", 0) if bounded["memory"] else 0,
        pids_limit=max_pids,
    )


def cgroup_parent(pod: Obj, root: str) -> str:
    """Return the path of a pod's cgroup, or '' without a root. Guaranteed pods have no parent for their QoS class."""
    if not root:
        return ""
    quality = pod_qos_class(pod)
    middle = "" if quality == "Guaranteed" else f"/{quality.lower()}"
    return f"/{root}{middle}/pod{pod['metadata']['uid']}"


def parent_cpu_millis(pods: Iterable[Obj], root: str, allocatable_millis: int) -> dict[str, int]:
    """Return the CPU requests that give the cgroups above the pods' cgroups their weights, by path."""
    if not root:
        return {}
    burstable = [pod for pod in pods if not is_terminal(pod) and pod_qos_class(pod) == "Burstable"]
    requested = sum(pod_requests(pod["spec"]).get("cpu", 0) for pod in burstable)
    return {
        f"/{root}": max(allocatable_millis, MIN_CPU_MILLIS),
        f"/{root}/burstable": max(requested, MIN_CPU_MILLIS),
        f"/{root}/besteffort": MIN_CPU_MILLIS,
    }
