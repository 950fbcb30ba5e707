"""Enforces the ReadWriteOncePod access mode."""

from collections import Counter
from collections.abc import Sequence

from windlass.apis.resources import PERSISTENTVOLUMECLAIMS
from windlass.plugin.interfaces.cluster_view import NodeColumns, PodInfo
from windlass.plugin.interfaces.scheduler import SKIP, SUCCESS, PluginStatus, Rejection, SchedulerHandle
from windlass_kinds.objects.volumes import READ_WRITE_ONCE_POD
from windlass_scheduler.volumes.topology import no_nodes

IN_USE = "node has pod using PersistentVolumeClaim with the same name and ReadWriteOncePod access mode"


class VolumeRestrictions:
    """Filter: a pod is unschedulable while a pod on any node uses the same ReadWriteOncePod claim."""

    row_local = False
    stable_skip = True

    def __init__(self) -> None:
        self._users: Counter[tuple[str, str]] = Counter()

    async def start(self, handle: SchedulerHandle) -> None:
        """See `StartPlugin`."""
        self._claims = handle.informers.informer(PERSISTENTVOLUMECLAIMS)
        await self._claims.wait_settled()

    def add_pod(self, pod: PodInfo, _node_name: str) -> None:
        """See `PodTrackingPlugin`."""
        for name in pod.requirements.claims:
            self._users[pod.namespace, name] += 1

    def remove_pod(self, pod: PodInfo, _node_name: str) -> None:
        """See `PodTrackingPlugin`."""
        for name in pod.requirements.claims:
            self._users[pod.namespace, name] -= 1
            if not self._users[pod.namespace, name]:
                del self._users[pod.namespace, name]

    def pre_filter(self, pod: PodInfo, _nodes: NodeColumns) -> PluginStatus:
        """See `PreFilterPlugin`."""
        return SUCCESS if any(self._is_exclusive(pod.namespace, name) for name in pod.requirements.claims) else SKIP

    def _is_exclusive(self, namespace: str, name: str) -> bool:
        claim = self._claims.get(namespace, name)
        return claim is not None and READ_WRITE_ONCE_POD in (claim["spec"].get("accessModes") or ())

    def filter(self, pod: PodInfo, nodes: NodeColumns) -> Sequence[Rejection]:
        """See `FilterPlugin`."""
        names = pod.requirements.claims
        taken = any(self._users[pod.namespace, name] and self._is_exclusive(pod.namespace, name) for name in names)
        return [Rejection(IN_USE, ~no_nodes(nodes))] if taken else ()
