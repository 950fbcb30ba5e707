"""Evicts pods from nodes with NoExecute taints, once their tolerations expire.

No eviction is scheduled ahead, so none has to be cancelled. The controller decides again from the current state
whenever a pod or its node changes, and when a toleration expires.
"""

from contextlib import suppress

from windlass import ConflictError, Obj
from windlass.apis.resources import NODES, PODS
from windlass.client import own_key, split_key
from windlass.clock import rfc3339_micro
from windlass.controllers.keyed import KeyedController, delete_existing
from windlass.plugin.interfaces.controller import ControllerContext
from windlass_controllers.nodelifecycle.controller import NODE_INDEX, node_index
from windlass_controllers.tainteviction.plan import disruption_status, plan_eviction, taint_id
from windlass_controllers.taints import no_execute


class TaintEvictionController(KeyedController):
    """A key is one pod."""

    def __init__(self, context: ControllerContext) -> None:
        super().__init__("tainteviction", context)
        self._nodes = context.informers.informer(NODES)
        self._pods = context.informers.informer(PODS)
        self._pods.add_index(NODE_INDEX, node_index)
        self._seen: dict[str, dict[tuple[str, str], str]] = {}
        self._waiting: set[str] = set()
        self.loop.feed(self._nodes, self._on_node)
        self.loop.feed(self._pods, self._on_pod)

    def _on_node(self, node: Obj) -> list[str]:
        """Record when the node's taints appeared, and enqueue its pods if it has or had any."""
        name = node["metadata"]["name"]
        current = self._nodes.get("", name)
        taints = no_execute(((current or {}).get("spec") or {}).get("taints") or ())
        before = self._seen.get(name, {})
        now = rfc3339_micro(self._clock.now())
        ids = [taint_id(taint) for taint in taints]
        if not ids and not before:
            return []
        self._seen[name] = {identity: before.get(identity, now) for identity in ids}
        if not ids:
            del self._seen[name]
        return [key for pod in self._pods.by_index(NODE_INDEX, name) for key in own_key(pod)]

    def _on_pod(self, pod: Obj) -> list[str]:
        """Enqueue a pod whose node has such taints, or whose eviction was scheduled."""
        if pod["spec"].get("nodeName") in self._seen:
            return own_key(pod)
        return [key for key in own_key(pod) if key in self._waiting] if self._waiting else []

    async def reconcile(self, key: str) -> float | None:
        """Evict one pod if its toleration has expired, or else requeue it for that time."""
        namespace, name = split_key(key)
        pod = self._pods.get(namespace, name)
        node_name = pod["spec"].get("nodeName") if pod is not None else None
        if pod is None or not node_name:
            self._ages.forget(key)
            self._waiting.discard(key)
            return None
        seen = self._seen.get(node_name, {})
        seconds = plan_eviction(pod, self._nodes.get("", node_name), seen, self._ages.of(key))
        if seconds is None:
            if key in self._waiting:
                self._waiting.discard(key)
                self._record_event(pod, f"Cancelling deletion of Pod {key}")
            return None
        self._waiting.add(key)
        if seconds > 0:
            return seconds
        self._waiting.discard(key)
        await self._evict(key, pod)
        return None

    async def _evict(self, key: str, pod: Obj) -> None:
        self._record_event(pod, f"Marking for deletion Pod {key}")
        with suppress(ConflictError):  # the condition is for information; the deletion has its own precondition
            await self._update_status(PODS, pod, disruption_status(pod, self._clock.now()))
        await delete_existing(self._client, PODS, pod)

    def _record_event(self, pod: Obj, message: str) -> None:
        self._recorder.event(pod, "Normal", "TaintManagerEviction", message)
