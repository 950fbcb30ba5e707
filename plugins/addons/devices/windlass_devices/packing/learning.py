"""The part of a policy that learns the mix of shapes from the pods that the scheduler has seen on nodes."""

from abc import ABC, abstractmethod
from collections import Counter, OrderedDict

from windlass.plugin.interfaces.cluster_view import NodeColumns, PodInfo
from windlass.plugin.interfaces.scheduler import SKIP, SUCCESS, PluginStatus
from windlass_devices.packing.shapes import Mix, Shape, device_resource

RECENT_PODS = 4096
FIRST_RESOURCE = "nvidia.com/gpu"
"""Until a pod has requested devices, these are kept usable."""
MAX_DEVICES = 64
"""A resource of which a node has more is a quantity, such as memory or connections, rather than devices."""
MIN_UPDATE_INTERVAL_PODS = 16


class LearningPolicy(ABC):
    """Keeps the shapes of recent pods, and a `Mix` for each resource that changes only with `score_version`.

    After a change, the scheduler scores every node again. So the mix is updated when the number of pods seen has
    doubled, and later once in as many pods as there are nodes.
    """

    row_local = True
    per_shape = True
    replaces_default_scores = True

    def __init__(self) -> None:
        self.score_version = 0
        self._recent: OrderedDict[str, Shape] = OrderedDict()
        self._pods_until_update = 1
        self._mixes: dict[str, Mix] = {}
        self._mixes_version = 0
        self._last_resource = FIRST_RESOURCE
        self.usual_resource = FIRST_RESOURCE
        """The resource that counts for a pod without devices."""

    @abstractmethod
    def build_mix(self, resource: str, counts: Counter[Shape], nodes: NodeColumns) -> Mix:
        """Return the mix for a resource, from the number of recent pods of each shape. `nodes` has all nodes."""

    def learn(self, pod: PodInfo) -> None:
        """Count a pod, once even if it is placed several times."""
        if pod.uid in self._recent:
            return
        shape = Shape.of(pod.requirements)
        self._recent[pod.uid] = shape
        if len(self._recent) > RECENT_PODS:
            self._recent.popitem(last=False)
        self._last_resource = shape.resource or self._last_resource
        self._pods_until_update -= 1
        if self._pods_until_update == 0:
            self.score_version += 1
        if self._pods_until_update <= 0:
            self.usual_resource = self._last_resource

    def pre_filter(self, pod: PodInfo, nodes: NodeColumns) -> PluginStatus:
        """Update the pod's mix if that is due. Skip the pod if there are no devices to pack."""
        if self._mixes_version != self.score_version:
            self._mixes_version = self.score_version
            self._mixes.clear()
            self._pods_until_update = min(len(self._recent), max(nodes.size, MIN_UPDATE_INTERVAL_PODS))
        resource = self._resource_for(pod)
        if not 0 < nodes.allocatable(resource).max(initial=0) <= MAX_DEVICES:
            return SKIP
        if resource not in self._mixes:
            self._mixes[resource] = self.build_mix(resource, Counter(self._recent.values()), nodes)
        return SUCCESS

    def mix_for(self, pod: PodInfo) -> Mix:
        """Return the mix for a pod that `pre_filter` did not skip."""
        return self._mixes[self._resource_for(pod)]

    def _resource_for(self, pod: PodInfo) -> str:
        return device_resource(pod.requirements) or self.usual_resource
