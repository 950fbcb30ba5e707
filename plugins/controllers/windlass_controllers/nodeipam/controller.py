"""Gives each Node without one a range for its pods, out of the cluster's, never one twice.

What is taken is read from the Nodes alone, so a restart or another leader goes on where this one stopped: the leader's
list is newer than any write of its predecessor, whose later writes the fence refuses.
"""

from windlass import Obj
from windlass.apis.resources import NODES
from windlass.client import own_key
from windlass.plugin.interfaces.controller import ControllerContext
from windlass_controllers.keyed import KeyedController, update_existing
from windlass_controllers.nodeipam.plan import allocate_all, cluster_ranges, overlap

DEFAULT_CLUSTER_CIDRS = ("10.244.0.0/16",)


class NodeIpamController(KeyedController):
    """One key is one node; one worker, so that ranges are given out one after the other."""

    def __init__(self, context: ControllerContext) -> None:
        super().__init__("nodeipam", context, workers=1)
        self._nodes = context.informers.informer(NODES)
        self._ranges = cluster_ranges(context.config.get("cluster_cidrs") or DEFAULT_CLUSTER_CIDRS)
        self._given: dict[str, list[str]] = {}
        self._told: dict[str, str] = {}
        """What nodes lack, by name: told once, and looked at again when a node has gone."""
        self.loop.feed(self._nodes, own_key)

    async def run(self) -> None:
        """Work until cancelled."""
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
        name, cidrs = node["metadata"]["name"], pod_cidrs(node)
        for part in self._ranges:
            if new is None:
                part.release(name)
            else:
                part.hold(name, cidrs)
        if new is None or cidrs:
            self._given.pop(name, None)
        if new is None:
            self._told.pop(name, None)
            for waiting in self._told:
                self.loop.queue.add(waiting)

    async def reconcile(self, name: str) -> float | None:
        """Give one node its range, or tell on the node why it has none of its own."""
        node = self._nodes.get("", name)
        if node is None or node["metadata"].get("deletionTimestamp"):
            return None
        if pod_cidrs(node):
            self._tell(node, self._clash(node))
            return None
        # An earlier write may have counted though we have not seen it: the same range again, never another one.
        cidrs = self._given.get(name) or allocate_all(self._ranges, name)
        if not cidrs:
            self._tell(node, f"Node {name} status is now: CIDRNotAvailable")
            return None
        self._given[name] = cidrs
        spec = {**(node.get("spec") or {}), "podCIDR": cidrs[0], "podCIDRs": cidrs}
        await update_existing(
            self._client, NODES, {**node, "spec": spec}
        )  # if it was deleted, that event frees the range
        return None

    def _clash(self, node: Obj) -> str:
        """Say whose pods have the addresses that a node brought for its own; '' for nobody's."""
        own, cidrs = node["metadata"]["name"], pod_cidrs(node)
        for name in sorted({name for part in self._ranges for name in part.neighbours(own)}):
            other = self._nodes.get("", name)
            if other is not None and overlap(cidrs, pod_cidrs(other)):
                return (
                    f"Pod CIDR {', '.join(cidrs)} overlaps that of node {name}: pods on one of the two are unreachable"
                )
        return ""

    def _tell(self, node: Obj, problem: str) -> None:
        name = node["metadata"]["name"]
        if not problem:
            self._told.pop(name, None)
        elif self._told.get(name) != problem:
            self._told[name] = problem
            self._recorder.event(node, "Warning", "CIDRNotAvailable", problem)


def pod_cidrs(node: Obj) -> list[str]:
    """Return a node's pod ranges. Pure."""
    spec = node.get("spec") or {}
    return list(spec.get("podCIDRs") or ([spec["podCIDR"]] if spec.get("podCIDR") else []))
