"""Matches Services and pods by selector."""

from windlass import Obj, ObjView
from windlass.aio import each
from windlass.client import Informer, own_key
from windlass.objects import Selection, from_labels
from windlass_controllers.nodelifecycle.controller import NODE_INDEX, node_index

SELECTING = "selecting"
NODE_COST = 4
"""The cost of looking up a pod's Node, for `each`."""


def selects_pods(service: ObjView) -> bool:
    """Return whether a Service's endpoints are computed from its selector."""
    spec = service.get("spec") or {}
    return bool(spec.get("selector")) and spec.get("type") != "ExternalName"


def _selections(service: ObjView) -> list[Selection]:
    if not selects_pods(service):
        return []
    return [Selection(from_labels(service["spec"]["selector"]), (service["metadata"]["namespace"],))]


class ServiceSelection:
    """Reads the caches of Services, pods and Nodes."""

    def __init__(self, services: Informer, pods: Informer, nodes: Informer) -> None:
        self._services = services
        self._pods = pods
        self._nodes = nodes
        self._missing_nodes: set[str] = set()
        """Nodes whose pods were left out. The cache may only have been late."""
        pods.add_index(NODE_INDEX, node_index)
        services.add_selector_index(SELECTING, _selections)
        services.add_index(SELECTING, lambda service: [SELECTING] if selects_pods(service) else [])
        self.selecting_services = services.index_values(SELECTING)
        """A live view that is empty while no Service selects pods."""

    def services_of(self, pod: Obj) -> list[str]:
        """Return the keys of the Services that select a pod."""
        found = self._services.selecting(SELECTING, pod["metadata"]["namespace"], pod["metadata"].get("labels"))
        return [key for service in found for key in own_key(service)]

    def services_on(self, node: Obj) -> list[str]:
        """Return the keys of the Services with pods on a Node, if that Node was deleted or is no longer missing."""
        name = node["metadata"]["name"]
        if self._nodes.get("", name) is not None and name not in self._missing_nodes:
            return []
        self._missing_nodes = {node for node in self._missing_nodes - {name} if self._pods.count(NODE_INDEX, node)}
        return self.services_with_pods_on(node)

    def services_with_pods_on(self, node: Obj) -> list[str]:
        """Return the keys of the Services with pods on a Node."""
        pods = self._pods.by_index(NODE_INDEX, node["metadata"]["name"])
        return [key for pod in pods for key in self.services_of(pod)]

    async def pods_of(self, service: ObjView) -> list[Obj]:
        """Return the pods of a Service that `selects_pods`, except those of a deleted Node.

        Those still look ready, because nothing reports their status, until they are collected 40 seconds later.
        """
        selected = await self._pods.select_in_slices(_selections(service)[0])
        pods = []
        async for pod in each(selected, NODE_COST):
            node_name = pod["spec"].get("nodeName")
            if node_name and self._nodes.get("", node_name) is None:
                self._missing_nodes.add(node_name)
            else:
                pods.append(pod)
        return pods
