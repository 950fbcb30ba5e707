"""Detects nodes that stop sending heartbeats, and keeps node taints in sync with conditions and cordons.

A node is alive while its Lease changes. The time since the last observed change is measured with the controller's own
clock, so neither clock skew on a node nor a pause of the controller makes a node look dead. Each node declares its
grace period as the duration of its Lease, so the period cannot disagree with the node's heartbeat interval.

The caches may lag in a busy or disconnected manager. So the Lease is read from the API server before a node is marked,
and the Node before its pods are.
"""

import math
from dataclasses import replace

from windlass import NotFoundError, Obj, ObjView
from windlass.apimachinery.names import NODE_LEASE_NAMESPACE
from windlass.apis.resources import LEASES, NODES, PODS
from windlass.clock import housekeeping, rfc3339
from windlass.controllers.keyed import KeyedController
from windlass.plugin.interfaces.controller import ControllerContext
from windlass_controllers.nodelifecycle.plan import (
    EvictionLimiter,
    eviction_rate,
    grace_period,
    needs_eviction,
    not_ready_pod,
    plan_taints,
    plan_unknown_conditions,
    ready_status,
)

CHECK_SECONDS = 5.0
CONFIRMED_SECONDS = 1.0
"""How long a read of a Node justifies marking its pods. On a slow API server, it may recover before the last one."""
NODE_INDEX = "node"
READY_INDEX = "ready"


def node_index(pod: ObjView) -> list[str]:
    """Index pods by their node."""
    return [pod["spec"]["nodeName"]] if pod["spec"].get("nodeName") else []


def _renew_time(lease: Obj | None) -> str:
    return str(((lease or {}).get("spec") or {}).get("renewTime") or "")


class NodeLifecycleController(KeyedController):
    """A key is a node, reconciled when it changes and every five seconds."""

    def __init__(self, context: ControllerContext) -> None:
        super().__init__("nodelifecycle", replace(context, clock=housekeeping(context.clock)))
        self._nodes = context.informers.informer(NODES)
        self._leases = context.informers.informer(LEASES)  # unfiltered, to share the garbage collector's informer
        self._pods = context.informers.informer(PODS)
        self._pods.add_index(NODE_INDEX, node_index)
        self._heartbeats: dict[str, tuple[str, float]] = {}
        self._read: dict[str, tuple[str, float]] = {}
        """Like `_heartbeats`, for renewals that the API server had and the cache did not."""
        self._nodes.add_index(READY_INDEX, lambda node: [ready_status(node)])
        self._limiter = EvictionLimiter()
        self._lookups.append(self._pods)
        self.loop.feed(self._nodes, lambda node: [node["metadata"]["name"]])
        self.loop.feed(self._leases, self._on_lease)

    def _on_lease(self, lease: Obj) -> list[str]:
        name = lease["metadata"]["name"]
        node = self._nodes.get("", name) if lease["metadata"]["namespace"] == NODE_LEASE_NAMESPACE else None
        if node is None:
            return []
        renewed = _renew_time(lease)
        if self._heartbeats.get(name, ("", 0.0))[0] != renewed:
            self._heartbeats[name] = (renewed, self._clock.monotonic())
        return [name] if ready_status(node) == "Unknown" else []

    async def reconcile(self, name: str) -> float | None:
        """Reconcile one node."""
        node = self._nodes.get("", name)
        if node is None:
            self._heartbeats.pop(name, None)
            self._read.pop(name, None)
            return None
        node = await self._check_heartbeat(node)
        if ready_status(node) != "True":
            await self._mark_pods(name)
        await self._set_taints(node)
        return CHECK_SECONDS

    def _heartbeat_age_seconds(self, node: Obj) -> float:
        """Return the seconds since the Lease last changed, or the node's status if it has no Lease."""
        name = node["metadata"]["name"]
        now = self._clock.monotonic()
        lease = self._leases.get(NODE_LEASE_NAMESPACE, name)
        beat = _renew_time(lease)
        if lease is None:
            conditions = (node.get("status") or {}).get("conditions") or ()
            beat = max((str(c.get("lastHeartbeatTime") or "") for c in conditions), default="")
        known, since = self._heartbeats.get(name, (None, now))
        if known != beat:
            self._heartbeats[name] = (beat, now)
            return 0.0
        return now - since

    async def _is_renewed(self, name: str) -> bool:
        """Return whether the API server has a recent renewal that the cache lacks. Raises ApiError."""
        cached = _renew_time(self._leases.get(NODE_LEASE_NAMESPACE, name))
        try:
            lease = await self._client.get(LEASES, name, NODE_LEASE_NAMESPACE)
        except NotFoundError:
            return False
        renewed = _renew_time(lease)
        now = self._clock.monotonic()
        if renewed == cached:
            return False
        if self._read.get(name, ("", 0.0))[0] != renewed:
            self._read[name] = (renewed, now)
        return now - self._read.get(name, ("", -math.inf))[1] <= grace_period(lease)

    async def _check_heartbeat(self, node: Obj) -> Obj:
        grace_seconds = grace_period(self._leases.get(NODE_LEASE_NAMESPACE, node["metadata"]["name"]))
        conditions = plan_unknown_conditions(
            node, self._heartbeat_age_seconds(node), rfc3339(self._clock.now()), grace_seconds
        )
        if conditions is None or await self._is_renewed(node["metadata"]["name"]):
            return node
        was_ready = ready_status(node) == "True"
        status = {**(node.get("status") or {}), "conditions": conditions}
        node = await self._client.update(NODES, {**node, "status": status}, subresource="status")
        if was_ready:
            name = node["metadata"]["name"]
            self._recorder.event(node, "Normal", "NodeNotReady", f"Node {name} status is now: NodeNotReady")
        return node

    async def _mark_pods(self, name: str) -> None:
        """Take the pods of a node that is not ready out of Services. The next sync retries what fails now."""
        confirmed_until = -math.inf
        for pod in self._pods.by_index(NODE_INDEX, name):
            conditions = not_ready_pod(pod, rfc3339(self._clock.now()))
            if conditions is None:
                continue
            if self._clock.monotonic() >= confirmed_until:
                if await self._has_recovered(name):
                    return
                confirmed_until = self._clock.monotonic() + CONFIRMED_SECONDS
            status = {**(pod.get("status") or {}), "conditions": conditions}
            if await self._update_status(PODS, pod, status):
                self._recorder.event(pod, "Warning", "NodeNotReady", "Node is not ready")

    async def _has_recovered(self, name: str) -> bool:
        """Return whether the API server shows the node as ready. Raises ApiError."""
        try:
            return ready_status(await self._client.get(NODES, name)) == "True"
        except NotFoundError:
            return False

    async def _set_taints(self, node: Obj) -> None:
        may_evict = False
        ready = self._nodes.count(READY_INDEX, "True")
        if needs_eviction(node):
            may_evict = self._limiter.may_evict(eviction_rate(len(self._nodes.keys), ready), self._clock.monotonic())
        all_nodes_down = ready_status(node) != "True" and not ready
        taints = plan_taints(node, rfc3339(self._clock.now()), may_evict=may_evict, all_nodes_down=all_nodes_down)
        if taints is None:
            return
        spec = {**(node.get("spec") or {}), "taints": taints}
        await self._client.update(NODES, {**node, "spec": spec})
