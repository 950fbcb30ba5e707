"""The invariants of placement in `windlass.testing.simulation`.

They are checked on the store's watch, which misses no commit.
"""

import asyncio
from collections.abc import Sequence

import orjson

from windlass import Change, ChangeType, Obj, ObjView, Progress, Store
from windlass.apimachinery.meta import is_terminal
from windlass.objects import from_label_selector
from windlass_kinds.objects.pods import CPU, matches_node, pod_requests, resource_amount

PODS = "core/pods/"
NODES = "core/nodes/"
HOST = "kubernetes.io/hostname"
REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"


class InvariantChecker:
    """Checks every commit, and records the violations."""

    def __init__(self, store: Store) -> None:
        self._store = store
        self._nodes: dict[str, Obj] = {}
        self._pods: dict[str, Obj] = {}
        self.problems: list[str] = []

    async def run(self) -> None:
        """Follow the store until cancelled."""
        async for change in self._store.watch(0):
            if not isinstance(change, Progress):
                self.note(change)
            await asyncio.sleep(0)

    def note(self, change: Change) -> None:
        """Check one commit."""
        if change.key.startswith(NODES):
            self._track_node(change)
        if not change.key.startswith(PODS):
            return
        old = self._pods.pop(change.key, None)
        if change.type is ChangeType.DELETE:
            return
        pod = self._pods[change.key] = orjson.loads(change.value)
        node = pod["spec"].get("nodeName")
        before = old["spec"].get("nodeName") if old and old["metadata"]["uid"] == pod["metadata"]["uid"] else None
        if before and node != before:
            self.problems.append(f"revision {change.revision}: {change.key} was bound to {before} and then to {node}")
        if node and not before and node in self._nodes:
            colocated = [
                other for other in self._pods.values() if other["spec"].get("nodeName") == node and other is not pod
            ]
            for problem in broken_rules(
                pod, self._nodes[node], [other for other in colocated if not is_terminal(other)]
            ):
                self.problems.append(f"revision {change.revision}: {change.key} was bound to {node}: {problem}")

    def _track_node(self, change: Change) -> None:
        name = change.key.rpartition("/")[2]
        if change.type is ChangeType.DELETE:
            self._nodes.pop(name, None)
        else:
            self._nodes[name] = orjson.loads(change.value)


def broken_rules(pod: Obj, node: Obj, colocated: Sequence[Obj]) -> list[str]:
    """Return the rules that a pod violates on a node with these other pods.

    The rules are capacity, node affinity and anti-affinity.
    """
    found = []
    allocatable = resource_amount(CPU, ((node.get("status") or {}).get("allocatable") or {}).get(CPU, "0"))
    used = sum(cpu_of(other) for other in (pod, *colocated))
    if used > allocatable:
        found.append(f"pods request {used}m of cpu, but the node has {allocatable}m")
    if not matches_node(pod["spec"], node):
        found.append("the pod's node affinity excludes the node")
    found += [
        f"pod anti-affinity conflicts with {other['metadata']['name']}"
        for other in colocated
        if _avoids(pod, other) or _avoids(other, pod)
    ]
    return found


def _avoids(pod: Obj, other: Obj) -> bool:
    """Return whether a pod has anti-affinity to another pod of its namespace."""
    terms = ((pod["spec"].get("affinity") or {}).get("podAntiAffinity") or {}).get(REQUIRED) or ()
    return pod["metadata"]["namespace"] == other["metadata"]["namespace"] and any(
        term["topologyKey"] == HOST
        and from_label_selector(term.get("labelSelector")).matches(other["metadata"].get("labels"))
        for term in terms
    )


def cpu_of(pod: ObjView) -> int:
    """Return the CPU that a pod requests, or 0 if it has terminated."""
    return 0 if is_terminal(pod) else pod_requests(pod["spec"]).get(CPU, 0)
