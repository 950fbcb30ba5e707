"""Explains why work that the scheduler has rejected gets no machine. Nothing here decides on a machine. Pure."""

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from windlass import ObjView
from windlass.objects import annotations_of, is_extended, labels_of
from windlass_kinds.objects.pods import matches_node, pod_requests, resource_amount
from windlass_pools import nodes
from windlass_pools.names import POOL_LABEL

MAX_NAMED_POOLS = 3
PASSING_TAINTS = "node.kubernetes.io/"
UNTOLERATED = "has the untolerated taint"
SHARE_ANNOTATION = "windlass.dev/device-share"
MIB = 2**20


@dataclass(frozen=True, slots=True)
class Prospect:
    """A new machine of a pool: its Node, and the pods of the DaemonSets that would run there."""

    pool: str
    maximum: int
    node: ObjView
    daemons: Sequence[ObjView]


class Mismatch:
    """Compares one pod with the pools' machines, and with the `present` nodes."""

    def __init__(self, pod: ObjView, prospects: Sequence[Prospect], present: Sequence[ObjView]) -> None:
        self._pod = pod
        self._requests = {name: amount for name, amount in _requests_of(pod).items() if amount}
        self._devices = [name for name in self._requests if is_extended(name)]
        self._prospects = [prospect for prospect in prospects if self._is_meant(prospect.node)]
        others = [node for node in present if POOL_LABEL not in labels_of(node)] if self._prospects else []
        self._others = [node for node in others if self._is_meant(node) and not self._untolerated(node)]

    @property
    def needs_pool(self) -> bool:
        """Whether the pod's selectors, devices and tolerations rule out every node that is in no pool."""
        return not self._others

    def describe(self) -> str:
        """Return what the pools lack for the pod, or '' if it concerns none of them or another rule rejects it."""
        parts = []
        for prospect in self._prospects:
            taints = self._untolerated(prospect.node)
            if taints and not (self.needs_pool or self._devices):
                continue  # the taint is there to keep such pods away
            lacks = [f"{UNTOLERATED} {taint}" for taint in taints]
            lacks += self._shortages(prospect)
            if not lacks:
                return ""
            parts.append(f"a machine of pool {prospect.pool} {' and '.join(lacks)}")
        return "; ".join(parts[:MAX_NAMED_POOLS])

    def most_pods(self) -> int:
        """Return how many such pods could run at most, if no other work did and each pool had its maximum."""
        most = sum(self._slots(node, ()) for node in self._others)
        for prospect in self._prospects:
            if not self._untolerated(prospect.node):
                most += prospect.maximum * self._slots(prospect.node, prospect.daemons)
        return most

    def _is_meant(self, node: ObjView) -> bool:
        return matches_node(self._pod["spec"], node) and all(_allocatable(node, name) for name in self._devices)

    def _untolerated(self, node: ObjView) -> list[str]:
        lasting = [taint for taint in nodes.barring_taints(node) if not taint["key"].startswith(PASSING_TAINTS)]
        return [nodes.taint_text(taint) for taint in lasting if not nodes.is_tolerated(taint, self._pod)]

    def _shortages(self, prospect: Prospect) -> Iterator[str]:
        for name, wanted in self._requests.items():
            free = _free(prospect.node, prospect.daemons, name)
            if free < wanted:
                after = " after its DaemonSets" if free < _allocatable(prospect.node, name) else ""
                yield f"has {name} {_quantity(name, free)}{after}, but a pod requests {_quantity(name, wanted)}"

    def _slots(self, node: ObjView, daemons: Sequence[ObjView]) -> int:
        # Several pods may share one device.
        is_shared = SHARE_ANNOTATION in annotations_of(self._pod)
        counted = [name for name in self._requests if not (is_shared and name in self._devices)]
        return min(_free(node, daemons, name) // self._requests[name] for name in counted)


def difference(node: ObjView, spec: ObjView) -> str:
    """Return in what a pool's Node falls short of the pool's spec, or ''."""
    found = []
    for name, quantity in (nodes.USUAL_RESOURCES | spec["resources"]).items():
        promised = resource_amount(name, quantity)
        real = _allocatable(node, name)
        if real < promised and (real or name in spec["resources"]):
            found.append(f"{name} {_quantity(name, real)} instead of {_quantity(name, promised)}")
    for key, value in (spec.get("labels") or {}).items():
        if labels_of(node).get(key) != value:
            found.append(f"no label {key}={value}")
    return f"it has {', '.join(found)}" if found else ""


def _requests_of(pod: ObjView) -> Counter[str]:
    return Counter({**pod_requests(pod["spec"]), "pods": 1})


def _allocatable(node: ObjView, name: str) -> int:
    return resource_amount(name, ((node.get("status") or {}).get("allocatable") or {}).get(name, "0"))


def _free(node: ObjView, daemons: Sequence[ObjView], name: str) -> int:
    return max(0, _allocatable(node, name) - sum(_requests_of(daemon)[name] for daemon in daemons))


def _quantity(name: str, amount: int) -> str:
    if name == "cpu":
        return f"{amount / 1000:g}"
    if name == "pods" or is_extended(name) or not amount:
        return str(amount)
    return f"{amount // (1024 * MIB)}Gi" if amount % (1024 * MIB) == 0 else f"{amount / MIB:.0f}Mi"
