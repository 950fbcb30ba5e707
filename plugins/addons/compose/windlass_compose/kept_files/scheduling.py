"""The scheduler plugin that returns a service's pod to the node with its files.

It is a preference, so that a service can still leave a node that is down, drained or full. Only while the previous pod
is still there, and may have the ports or the memory that the new one needs, does the new one wait for that node.
"""

from collections.abc import Callable, Sequence

from windlass.apis.resources import NODES
from windlass.client import Informer
from windlass.plugin.interfaces.arrays import Counts, Mask, Scores
from windlass.plugin.interfaces.cluster_view import Neighbour, NodeColumns, PodInfo
from windlass.plugin.interfaces.scheduler import MAX_SCORE, SKIP, SUCCESS, PluginStatus, Rejection, SchedulerHandle
from windlass_compose.markers import PROJECT_LABEL, SERVICE_LABEL
from windlass_kinds.objects.kept_files import group_of, layers_on

REASON = "node(s) didn't have the files of the service's previous container"
UNAVAILABLE = ("node.kubernetes.io/not-ready", "node.kubernetes.io/unreachable")


class KeptFilesPlacement:
    """Filter and score. Equivalent pods have the same owner and labels, and so the same group."""

    row_local = False
    stable_skip = True

    def __init__(self) -> None:
        self._nodes: Informer | None = None

    async def start(self, handle: SchedulerHandle) -> None:
        """Follow the nodes' reports."""
        self._nodes = handle.informers.informer(NODES)
        await self._nodes.wait_synced()

    def pre_filter(self, pod: PodInfo, nodes: NodeColumns) -> PluginStatus:  # noqa: ARG002
        """Skip all pods but those of services."""
        return SUCCESS if group_of(pod.obj) else SKIP

    def filter(self, pod: PodInfo, nodes: NodeColumns) -> Sequence[Rejection]:
        """Reject the other nodes while an earlier pod is on the one with the files."""
        home = self._home(pod, nodes)
        if home is None:
            return ()
        earlier = _count(nodes, pod, "earlier", lambda other: not _is_replica(pod, other))
        return [Rejection(REASON, ~home, unresolvable=True)] if earlier[home].any() else ()

    def score(self, pod: PodInfo, nodes: NodeColumns) -> Scores | None:
        """Prefer the node with the files."""
        home = self._home(pod, nodes)
        return None if home is None else (home * MAX_SCORE).astype(float)

    def _home(self, pod: PodInfo, nodes: NodeColumns) -> Mask | None:
        """Return the available node with the most recent layer that no other replica has got."""
        group = group_of(pod.obj)
        best = None
        newest = ""
        for node in self._nodes.list() if self._nodes else ():
            by_pod = {layer.pod_uid: layer.since for layer in layers_on(node) if layer.group == group}
            is_down = any(taint["key"] in UNAVAILABLE for taint in node["spec"].get("taints") or ())
            if not by_pod or is_down or node["spec"].get("unschedulable"):
                continue
            row = nodes.name_in([node["metadata"]["name"]])
            taken = _count(nodes, pod, "replicas", lambda other: _is_replica(pod, other))[row].sum()
            free = sorted(by_pod.values(), reverse=True)[taken:]
            if free and row.any() and free[0] > newest:
                best = row
                newest = free[0]
        return best


def _is_replica(pod: PodInfo, other: Neighbour) -> bool:
    return other.labels == pod.requirements.labels and not other.terminating


def _count(nodes: NodeColumns, pod: PodInfo, name: str, is_counted: Callable[[Neighbour], bool]) -> Counts:
    """Return how many of the service's pods that meet a condition each node has."""
    labels = pod.requirements.labels

    def weigh(other: Neighbour) -> int:
        is_of_service = all(other.labels.get(key) == labels.get(key) for key in (PROJECT_LABEL, SERVICE_LABEL))
        return int(other.namespace == pod.namespace and is_of_service and is_counted(other))

    return nodes.tally((__name__, name, pod.namespace, frozenset(labels.items())), lambda: weigh).by_node()
