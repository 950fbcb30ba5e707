"""Allocates a unique pod CIDR from the cluster's range to each Node that has none.

Allocations are read only from the Nodes, so a restarted manager or a new leader continues safely. The leader's list
includes every write of its predecessor, and the fence rejects later ones.
"""

from windlass import Obj
from windlass.apis.resources import NODES
from windlass.client import own_key
from windlass.controllers.keyed import KeyedController, update_existing
from windlass.plugin.interfaces.controller import ControllerContext
from windlass_controllers.nodeipam.plan import allocate_all, cluster_ranges, overlap

DEFAULT_CLUSTER_CIDRS = ("10.244.0.0/16",)


class NodeIpamController(KeyedController):
    """A key is one node. There is a single worker, so that allocations cannot race."""

    def __init__(self, context: ControllerContext) -> None:
        super().__init__("nodeipam", context, workers=1)
        self._nodes = context.informers.informer(NODES)
        self._ranges = cluster_ranges(context.config.get("cluster_cidrs") or DEFAULT_CLUSTER_CIDRS)
        self._allocated: dict[str, list[str]] = {}
        self._reported: dict[str, str] = {}
        """Each node's allocation problem, by name. It is reported once, and retried when a node is deleted."""
        self.loop.feed(self._nodes, own_key)

    async def run(self) -> None:
        """Allocate ranges until cancelled."""
        await self._nodes.wait_synced()
        stop = await self._nodes.subscribe(self._note)
        try:
            await super().run()
        finally:
            stop()

    def _note(self, _event_type: str, old: Obj | None, new: Obj | None) -> None:
        node = new or old
        if node is None:
            return
        name = node["metadata"]["name"]
        cidrs = pod_cidrs(node)
        for part in self._ranges:
            if new is None:
                part.release(name)
            else:
                part.hold(name, cidrs)
        if new is None or cidrs:
            self._allocated.pop(name, None)
        if new is None:
            self._reported.pop(name, None)
            for waiting in self._reported:
                self.loop.queue.add(waiting)

    async def reconcile(self, name: str) -> float | None:
        """Allocate one node's range, or record an event that explains why it has none."""
        node = self._nodes.get("", name)
        if node is None or node["metadata"].get("deletionTimestamp"):
            return None
        if pod_cidrs(node):
            self._record_event(node, self._overlap_problem(node))
            return None
        # An earlier write may have succeeded without appearing in the cache yet, so a retry must use the same range.
        cidrs = self._allocated.get(name) or allocate_all(self._ranges, name)
        if not cidrs:
            self._record_event(node, f"Node {name} status is now: CIDRNotAvailable")
            return None
        self._allocated[name] = cidrs
        spec = {**(node.get("spec") or {}), "podCIDR": cidrs[0], "podCIDRs": cidrs}
        # If the node was deleted, that event frees the range.
        await update_existing(self._client, NODES, {**node, "spec": spec})
        return None

    def _overlap_problem(self, node: Obj) -> str:
        """Return which node already uses addresses of a node's preset range, or '' if none does."""
        own = node["metadata"]["name"]
        cidrs = pod_cidrs(node)
        for name in sorted({name for part in self._ranges for name in part.neighbours(own)}):
            other = self._nodes.get("", name)
            if other is not None and overlap(cidrs, pod_cidrs(other)):
                return (
                    f"Pod CIDR {', '.join(cidrs)} overlaps that of node {name}: pods on one of the two are unreachable"
                )
        return ""

    def _record_event(self, node: Obj, problem: str) -> None:
        name = node["metadata"]["name"]
        if not problem:
            self._reported.pop(name, None)
        elif self._reported.get(name) != problem:
            self._reported[name] = problem
            self._recorder.event(node, "Warning", "CIDRNotAvailable", problem)


def pod_cidrs(node: Obj) -> list[str]:
    """Return a node's pod ranges. Pure."""
    spec = node.get("spec") or {}
    return list(spec.get("podCIDRs") or ([spec["podCIDR"]] if spec.get("podCIDR") else []))
