"""Deletes orphaned pods, terminating pods that were never scheduled, and terminated pods above the limit.

Terminating pods are also deleted if their node is unreachable and has the taint `node.kubernetes.io/out-of-service`,
with which an operator confirms that it is shut down. Without the taint they are kept, so that no volume has two
writers.
"""

from contextlib import suppress
from dataclasses import replace

from windlass import ConflictError, NotFoundError, Obj, ObjView
from windlass.apis.resources import NODES, PODS
from windlass.client import own_key, split_key
from windlass.clock import housekeeping, rfc3339
from windlass.controllers.batches import compute
from windlass.controllers.keyed import KeyedController, delete_existing
from windlass.objects import is_being_deleted
from windlass.plugin.interfaces.controller import ControllerContext
from windlass_controllers.nodelifecycle.controller import NODE_INDEX, node_index
from windlass_controllers.podgc.plan import (
    DEFAULT_MAX_TERMINATED_PODS,
    QUARANTINE_SECONDS,
    beyond,
    failed_status,
    is_half_collected,
    is_orphaned,
    is_stuck_unscheduled,
)
from windlass_controllers.pods import observed_generation, phase_of
from windlass_controllers.taints import is_out_of_service

ENDED = "ended"
ENDED_INDEX = "ended"
COUNT_SECONDS = 20.0


def _ended(pod: ObjView) -> list[str]:
    return [ENDED] if phase_of(pod) in {"Succeeded", "Failed"} and not is_being_deleted(pod) else []


class PodGcController(KeyedController):
    """A key is a pod. The key `ended` represents all terminated pods."""

    def __init__(self, context: ControllerContext) -> None:
        super().__init__("podgc", replace(context, clock=housekeeping(context.clock)))
        self._nodes = context.informers.informer(NODES)
        self._pods = context.informers.informer(PODS)
        self._pods.add_index(NODE_INDEX, node_index)
        self._pods.add_index(ENDED_INDEX, _ended)
        self._max_ended = int(context.config.get("max_terminated_pods") or DEFAULT_MAX_TERMINATED_PODS)
        self._missing: dict[str, float] = {}
        self.loop.feed(self._nodes, self._pods_of)
        self.loop.feed(self._pods, self._on_pod)

    async def run(self) -> None:
        """Collect pods until cancelled."""
        self.loop.queue.add(ENDED)
        await super().run()

    def _pods_of(self, node: Obj) -> list[str]:
        name = node["metadata"]["name"]
        existing = self._nodes.get("", name)
        if existing is not None:
            self._missing.pop(name, None)
            if not is_out_of_service(existing):
                return []
        return [key for pod in self._pods.by_index(NODE_INDEX, name) for key in own_key(pod)]

    def _on_pod(self, pod: Obj) -> list[str]:
        """Enqueue the rare pod that is terminating or whose node is missing. Forget a node with its last pod."""
        name = pod["spec"].get("nodeName")
        if name in self._missing and not self._pods.count(NODE_INDEX, name):
            del self._missing[name]
        is_node_missing = bool(name) and self._nodes.get("", name) is None
        return own_key(pod) if is_node_missing or is_being_deleted(pod) or is_half_collected(pod) else []

    async def reconcile(self, key: str) -> float | None:
        """Delete one abandoned pod, or the oldest terminated pods."""
        if key == ENDED:
            for old in await compute(beyond, self._pods.by_index(ENDED_INDEX, ENDED), self._max_ended):
                await self._delete(old)
            return COUNT_SECONDS
        pod = self._pods.get(*split_key(key))
        if pod is None:
            return None
        if is_stuck_unscheduled(pod) or is_half_collected(pod):
            await self._end(pod)
            await self._delete(pod)
            return None
        if self._is_abandoned(pod):
            await self._fail(pod, "node is out of service")
            await self._delete(pod)
            return None
        missing = self._missing_seconds(str(pod["spec"].get("nodeName") or ""))
        if missing is None:
            return None
        if not is_orphaned(pod, missing):
            return QUARANTINE_SECONDS - missing
        await self._fail_and_delete(pod)
        return None

    def _is_abandoned(self, pod: Obj) -> bool:
        node = self._nodes.get("", pod["spec"].get("nodeName") or "")
        return node is not None and bool(pod["metadata"].get("deletionTimestamp")) and is_out_of_service(node)

    def _missing_seconds(self, node_name: str) -> float | None:
        if not node_name or self._nodes.get("", node_name) is not None:
            return None
        now = self._clock.monotonic()
        return now - self._missing.setdefault(node_name, now)

    async def _fail_and_delete(self, pod: Obj) -> None:
        """Confirm with the API server that the node was deleted, then delete the pod."""
        try:
            await self._client.get(NODES, pod["spec"]["nodeName"])
        except NotFoundError:
            await self._fail(pod, "node no longer exists")
            await self._delete(pod)

    async def _fail(self, pod: Obj, why: str) -> None:
        """Record why the pod is deleted. This is informational: the deletion has its own precondition."""
        status = failed_status(pod, rfc3339(self._clock.now()), why)
        with suppress(ConflictError):
            await self._update_status(PODS, pod, status)

    async def _end(self, pod: Obj) -> None:
        """Set the phase Failed. A Job may keep its finalizer until then, which would block a namespace's deletion."""
        if phase_of(pod) not in {"Succeeded", "Failed"}:
            await self._update_status(PODS, pod, {**pod["status"], "phase": "Failed", **observed_generation(pod)})

    async def _delete(self, pod: Obj) -> None:
        await delete_existing(self._client, PODS, pod, grace_period_seconds=0)
