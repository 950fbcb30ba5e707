"""Delays each pod of a gang until enough of them have a node, and releases their nodes if one is unschedulable.

A gang is the pods of a namespace with the same label `gang.example.com/name`; `gang.example.com/size` is the number
that must start together.
"""

import asyncio

import numpy as np

from windlass.plugin.interfaces.cluster_view import NodeColumns, PodInfo
from windlass.plugin.interfaces.scheduler import SKIP, SUCCESS, Code, PluginStatus, Preview, SchedulerHandle
from windlass.typed import PODS, Pod

NAME = "gang.example.com/name"
SIZE = "gang.example.com/size"


class Gang:
    """A gang's pods by UID: all members, and those that are bound or have reserved a node.

    `rejections` counts the pods that found no node. `placed` has its value at the time that each pod got its node.
    """

    def __init__(self) -> None:
        self.members: set[str] = set()
        self.placed: dict[str, int] = {}
        self.rejections = 0
        self.changed = asyncio.Event()

    def notify(self) -> None:
        """Wake all tasks that wait for a change."""
        previous = self.changed
        self.changed = asyncio.Event()
        previous.set()


class GangScheduler:
    """`pre_filter` checks the capacity for the gang, `permit` waits for it, and `post_filter` rejects it."""

    row_local = False

    def __init__(self) -> None:
        self._gangs: dict[tuple[str, str], Gang] = {}

    async def start(self, handle: SchedulerHandle) -> None:
        """Watch all pods."""
        self._handle = handle
        self._loop = asyncio.get_running_loop()
        pods = handle.informers.informer(PODS)
        await pods.wait_synced()
        self._stop = pods.on_event(self._on_pod, replay=True)

    def stop(self) -> None:
        """Stop watching pods."""
        self._stop()

    def _on_pod(self, _event: str, old: Pod | None, new: Pod | None) -> None:
        pod = new or old
        assert pod is not None
        metadata = pod["metadata"]
        labels = metadata.get("labels") or {}
        if NAME not in labels:
            return
        key = (metadata["namespace"], labels[NAME])
        uid = metadata["uid"]
        gang = self._gangs.setdefault(key, Gang())
        has_ended = new is None or new["status"].get("phase") in ("Succeeded", "Failed")
        if has_ended:
            gang.members.discard(uid)
            gang.placed.pop(uid, None)
            if not gang.members:
                del self._gangs[key]
            return
        if uid not in gang.members:
            gang.members.add(uid)
            self._handle.activate(gang.members)  # they may have waited for this one
        if new is not None and new["spec"].get("nodeName"):
            gang.placed[uid] = gang.rejections
            gang.notify()

    def _of(self, pod: PodInfo) -> tuple[str, int, Gang]:
        """Return the name, the size and the state of a pod's gang."""
        labels = pod.requirements.labels
        size = labels.get(SIZE, "")
        gang = self._gangs.get((pod.namespace, labels[NAME])) or Gang()
        return labels[NAME], int(size) if size.isdecimal() else 1, gang

    def pre_filter(self, pod: PodInfo, nodes: NodeColumns) -> PluginStatus:
        """Reject the pod while its gang is incomplete or cannot fit."""
        if NAME not in pod.requirements.labels:
            return SKIP
        name, size, gang = self._of(pod)
        if len(gang.members) < size:
            return PluginStatus(Code.UNSCHEDULABLE, f'gang "{name}" has {len(gang.members)} of {size} pods')
        missing = size - len(gang.placed)
        capacity = capacity_for(pod, nodes)
        if capacity < missing:
            return PluginStatus(
                Code.UNSCHEDULABLE, f'gang "{name}" needs capacity for {missing} pods, but only {capacity} fit'
            )
        return SUCCESS

    def reserve(self, pod: PodInfo, _node_name: str) -> PluginStatus:
        """Count the pod as placed. The first one requeues the others, which may have been rejected before."""
        _, _, gang = self._of(pod)
        if not gang.placed:
            self._handle.activate(gang.members - {pod.uid})
        gang.placed[pod.uid] = gang.rejections
        self._loop.call_soon_threadsafe(gang.notify)  # Windlass calls third-party plugins in a thread
        return SUCCESS

    def unreserve(self, pod: PodInfo, _node_name: str) -> None:
        """Stop counting the pod as placed."""
        self._of(pod)[2].placed.pop(pod.uid, None)

    async def permit(self, pod: PodInfo, _node_name: str) -> PluginStatus:
        """Wait for the rest of the gang."""
        name, size, gang = self._of(pod)
        rejections = gang.placed.get(pod.uid, -1)
        while True:
            changed = gang.changed
            if len(gang.placed) >= size:
                return SUCCESS
            if gang.rejections > rejections:
                return PluginStatus(Code.UNSCHEDULABLE, f'another pod of gang "{name}" found no node')
            await changed.wait()

    def waits_for(self, pod: PodInfo) -> str:
        """Return a message with the number of the gang's pods that have a node."""
        if NAME not in pod.requirements.labels:
            return ""
        name, size, gang = self._of(pod)
        return f'waiting for gang "{name}": {len(gang.placed)} of {size} pods have a node'

    def post_filter(self, pod: PodInfo, _cluster: Preview) -> None:
        """Reject the pods that wait for this one."""
        if NAME in pod.requirements.labels:
            _, _, gang = self._of(pod)
            gang.rejections += 1
            self._loop.call_soon_threadsafe(gang.notify)

    def events_to_register(self) -> tuple[()]:
        """Return no events: the plugin itself activates the pods that it rejected."""
        return ()


def capacity_for(pod: PodInfo, nodes: NodeColumns) -> int:
    """Return an upper limit on how many such pods fit on the nodes, by resources alone."""
    free = np.where(nodes.unschedulable(), 0, nodes.allowed_pods() - nodes.pod_counts())
    for resource, amount in pod.requirements.requests.items():
        if amount:
            free = np.minimum(free, (nodes.allocatable(resource) - nodes.requested(resource)) // amount)
    return int(np.maximum(free, 0).sum())
