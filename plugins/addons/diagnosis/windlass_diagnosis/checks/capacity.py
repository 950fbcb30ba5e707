"""Compares a pod's requests with what the nodes have free."""

from collections import Counter, defaultdict
from collections.abc import Mapping, Sequence
from contextlib import suppress

from windlass import Obj
from windlass.apis.resources import NODES, PODS
from windlass_diagnosis.checks.devices import unusable_devices
from windlass_diagnosis.problem import Problem
from windlass_diagnosis.reader import ClusterReader, UnreadableError
from windlass_kinds.objects.pods import CPU, matches_node, pod_requests, reserved_spec, resource_amount

MIB = 2**20
GIB = 2**30
WRONG_UNIT_FROM = {CPU: 50_000, "memory": 64 * GIB}
"""A request of this size that no node could ever meet probably has the wrong unit."""
RUNNING = "status.phase!=Succeeded,status.phase!=Failed,spec.nodeName!="


async def insufficient(pod: Obj, resource: str, evidence: Sequence[str], cluster: ClusterReader) -> Problem:
    """Explain a request that no node can meet. The nodes' numbers need the right to list nodes and all pods."""
    wanted = pod_requests(pod["spec"]).get(resource, 0)
    cause = f"The pod requests {amount(resource, wanted)}, more than any node has free."
    lines = []
    largest = 0
    with suppress(UnreadableError):
        nodes = [
            node for node in await cluster.find(NODES) if matches_node(pod["spec"], node) and _is_usable(node, pod)
        ]
        problem = await unusable_devices(pod, resource, nodes, evidence, cluster)
        if problem:
            return problem
        sizes = {node["metadata"]["name"]: _allocatable(node, resource) for node in nodes}
        largest = max(sizes.values(), default=0)
        requested = await cluster.once("requests by node", lambda: _requests_by_node(cluster))
        free = {name: max(size - requested[name][resource], 0) for name, size in sizes.items()}
        if free:
            best = max(free, key=lambda name: free[name])
            most = amount(resource, free[best])
            size = amount(resource, sizes[best])
            taken = amount(resource, requested[best][resource])
            cause = f"The pod requests {amount(resource, wanted)}, but no node has more than {most} free."
            lines = [f"node {best} has {size}, of which other pods request {taken}"]
    question = _unit_question(resource, wanted) if wanted > largest else ""
    fix = f"{question}Lower `resources.requests.{resource}` (it defaults to the limit), or add a node that has enough."
    return Problem("InsufficientResources", cause, fix, [*evidence, *lines])


def amount(resource: str, number: int) -> str:
    """Format an amount from `resource_amount` with its unit. Pure."""
    if resource == CPU:
        return "1 CPU" if number == 1000 else f"{number / 1000:g} CPUs"
    if resource in ("memory", "ephemeral-storage") or resource.startswith("hugepages-"):
        size = f"{round(number / GIB, 1):g}Gi" if number >= GIB else f"{round(number / MIB, 1):g}Mi"
        return f"{size} of {resource}"
    return f"{number} {resource}"


def _unit_question(resource: str, wanted: int) -> str:
    if resource not in WRONG_UNIT_FROM or wanted < WRONG_UNIT_FROM[resource]:
        return ""
    return f"Did you mean {wanted // 1000}m? " if resource == CPU else f"Did you mean {wanted // GIB}Mi? "


def _allocatable(node: Obj, resource: str) -> int:
    return resource_amount(resource, node.get("status", {}).get("allocatable", {}).get(resource, "0"))


def _is_usable(node: Obj, pod: Obj) -> bool:
    """Leave out cordoned and tainted nodes, whose free capacity would contradict the scheduler. Taints match by key."""
    tolerated = {toleration.get("key", "") for toleration in pod["spec"].get("tolerations") or ()}
    taints = {taint["key"] for taint in node["spec"].get("taints") or () if taint["effect"] != "PreferNoSchedule"}
    return not node["spec"].get("unschedulable") and ("" in tolerated or taints <= tolerated)


async def _requests_by_node(cluster: ClusterReader) -> Mapping[str, Counter[str]]:
    requested: dict[str, Counter[str]] = defaultdict(Counter)
    async for pod in cluster.scan(PODS, field_selector=RUNNING):
        requested[pod["spec"]["nodeName"]].update(pod_requests(reserved_spec(pod)))
    return requested
