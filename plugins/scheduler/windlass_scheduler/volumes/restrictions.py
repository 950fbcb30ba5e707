"""Enforces the ReadWriteOncePod access mode, and keeps the pods of a ReadWriteOnce claim on one node."""

from collections.abc import Sequence

from windlass.apis.resources import PERSISTENTVOLUMECLAIMS
from windlass.objects import annotations_of
from windlass.plugin.interfaces.arrays import Scores
from windlass.plugin.interfaces.cluster_view import NodeColumns, PodInfo
from windlass.plugin.interfaces.scheduler import MAX_SCORE, SKIP, SUCCESS, PluginStatus, Rejection, SchedulerHandle
from windlass_kinds.objects.local_storage import LOCAL_PROVISIONERS
from windlass_kinds.objects.volumes import READ_WRITE_ONCE_POD, STORAGE_PROVISIONER
from windlass_scheduler.volumes.topology import no_nodes

IN_USE = "node has pod using PersistentVolumeClaim with the same name and ReadWriteOncePod access mode"


class VolumeRestrictions:
    """Filter: a pod is unschedulable while a pod on any node uses the same ReadWriteOncePod claim.

    Score: a remote ReadWriteOnce volume has no node affinity, but only one node at a time can mount it. A pod therefore
    prefers the node of the claim's other pods.
    """

    row_local = False
    stable_skip = True

    def __init__(self) -> None:
        self._users: dict[tuple[str, str], dict[str, str]] = {}
        """By claim, the node of each pod by its UID. It is '' for a pod that is about to release the claim."""

    async def start(self, handle: SchedulerHandle) -> None:
        """See `StartPlugin`."""
        self._claims = handle.informers.informer(PERSISTENTVOLUMECLAIMS)
        await self._claims.wait_settled()

    def add_pod(self, pod: PodInfo, node_name: str) -> None:
        """See `PodTrackingPlugin`."""
        for name in pod.requirements.claims:
            users = self._users.setdefault((pod.namespace, name), {})
            users[pod.uid] = "" if pod.requirements.neighbour.terminating else node_name

    def remove_pod(self, pod: PodInfo, _node_name: str) -> None:
        """See `PodTrackingPlugin`."""
        for name in pod.requirements.claims:
            users = self._users.get((pod.namespace, name), {})
            users.pop(pod.uid, None)
            if not users:
                self._users.pop((pod.namespace, name), None)

    def pre_filter(self, pod: PodInfo, _nodes: NodeColumns) -> PluginStatus:
        """See `PreFilterPlugin`."""
        for name in pod.requirements.claims:
            if self._is_exclusive(pod.namespace, name) or self._follows_its_pods(pod.namespace, name):
                return SUCCESS
        return SKIP

    def _follows_its_pods(self, namespace: str, name: str) -> bool:
        claim = self._claims.get(namespace, name)
        if claim is None or annotations_of(claim).get(STORAGE_PROVISIONER) in LOCAL_PROVISIONERS:
            return False
        return set(claim["spec"].get("accessModes") or ()) == {"ReadWriteOnce"}

    def _is_exclusive(self, namespace: str, name: str) -> bool:
        claim = self._claims.get(namespace, name)
        return claim is not None and READ_WRITE_ONCE_POD in (claim["spec"].get("accessModes") or ())

    def filter(self, pod: PodInfo, nodes: NodeColumns) -> Sequence[Rejection]:
        """See `FilterPlugin`."""
        names = pod.requirements.claims
        taken = any((pod.namespace, name) in self._users and self._is_exclusive(pod.namespace, name) for name in names)
        return [Rejection(IN_USE, ~no_nodes(nodes))] if taken else ()

    def score(self, pod: PodInfo, nodes: NodeColumns) -> Scores | None:
        """See `ScorePlugin`."""
        preferred: set[str] = set()
        for name in pod.requirements.claims:
            if self._follows_its_pods(pod.namespace, name):
                preferred.update(self._users.get((pod.namespace, name), {}).values())
        preferred.discard("")
        return nodes.name_in(preferred).astype(float) * MAX_SCORE if preferred else None
