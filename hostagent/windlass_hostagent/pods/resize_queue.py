"""Decides which resizes fit on the node. Those that must wait get freed capacity in the kubelet's order."""

from collections import Counter
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from typing import NamedTuple

from windlass import Obj
from windlass_kinds.core.v1.pods.qos import pod_qos_class
from windlass_kinds.rules.pod_resources import pod_requests, resource_amount

RESIZABLE = ("cpu", "memory")
DEFERRED = "Deferred"
INFEASIBLE = "Infeasible"


class Pending(NamedTuple):
    """Why a resize is not allocated. The reason is DEFERRED if that may change, and otherwise INFEASIBLE."""

    reason: str
    message: str


@dataclass(frozen=True, slots=True)
class _Resize:
    allocated: Mapping[str, int]
    desired: Mapping[str, int]
    rank: tuple[int, bool]
    wake: Callable[[], None]

    def growth(self) -> Counter[str]:
        return +Counter({name: self.desired.get(name, 0) - self.allocated.get(name, 0) for name in RESIZABLE})

    def obstacle(self, used: Counter[str], capacity: Mapping[str, int]) -> Pending | None:
        """Return why the resize does not fit. `used` includes what the pod has now."""
        growth = self.growth()
        for name in growth:
            if self.desired[name] > capacity[name]:
                amounts = f"requested: {self.desired[name]}, capacity: {capacity[name]}"
                return Pending(INFEASIBLE, f"Node didn't have enough capacity: {name}, {amounts}")
        for name, more in growth.items():
            if used[name] + more > capacity[name]:
                others = used[name] - self.allocated.get(name, 0)
                amounts = f"requested: {self.desired[name]}, used: {others}, capacity: {capacity[name]}"
                return Pending(DEFERRED, f"Node didn't have enough resource: {name}, {amounts}")
        return None


class ResizeQueue:
    """The pending resizes of one node."""

    def __init__(self) -> None:
        self.in_use: Callable[[], Iterable[Mapping[str, int]]] = tuple
        """Returns the allocated requests of each active pod."""
        self._waiting: dict[str, _Resize] = {}

    def request(
        self, pod: Obj, allocated: Mapping[str, int], allocatable: Mapping[str, str], wake: Callable[[], None]
    ) -> Pending | None:
        """Queue a pod's resize, and return why it cannot be allocated now. `wake` is called when that may have changed.

        Resizes that fit take their capacity by the pod's priority, then Guaranteed pods first, then the oldest first.
        """
        rank = -int(pod["spec"].get("priority") or 0), pod_qos_class(pod) != "Guaranteed"
        own = self._waiting[pod["metadata"]["uid"]] = _Resize(allocated, pod_requests(pod["spec"]), rank, wake)
        capacity = {name: resource_amount(name, allocatable.get(name, "0")) for name in RESIZABLE}
        used = Counter[str]()
        for requests in self.in_use():
            used += Counter(requests)
        for other in sorted(self._waiting.values(), key=lambda resize: resize.rank):
            if other is own:
                break
            if other.obstacle(used, capacity) is None:
                used += other.growth()
        return own.obstacle(used, capacity)

    def leave(self, uid: str) -> None:
        """Drop a pod's resize, if it has one, and let the others try again. Call this whenever a pod frees capacity."""
        self._waiting.pop(uid, None)
        for other in self._waiting.values():
            other.wake()
