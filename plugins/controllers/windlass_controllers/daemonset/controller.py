"""Keeps one pod of each DaemonSet on every node that should have one."""

from windlass import ApiError, Obj
from windlass.apis.resources import DAEMONSETS, NODES, PODS
from windlass.client import own_key
from windlass.controllers.batches import compute, slow_start
from windlass.objects import is_being_deleted
from windlass.plugin.interfaces.controller import ControllerContext
from windlass_controllers.daemonset.nodes import new_pod
from windlass_controllers.daemonset.plan import DaemonPlan, plan_daemons, plan_status, view_nodes
from windlass_controllers.ownership import candidates_for, claim_dependents, keys_of_owner
from windlass_controllers.revision_history import RevisionHistory
from windlass_controllers.revisions import hash_of
from windlass_controllers.workloads import WorkloadController


class DaemonSetController(WorkloadController):
    """A key is one DaemonSet."""

    def __init__(self, context: ControllerContext) -> None:
        super().__init__(context, "DaemonSet", DAEMONSETS)
        self._nodes = context.informers.informer(NODES)
        self._history = RevisionHistory(context, DAEMONSETS)
        self._expectations.append(self._history.expected)
        self._node_facts: dict[str, tuple[object, object]] = {}
        self.loop.feed(self._nodes, self._sets_of_node)
        self.loop.feed(self._history.informer, keys_of_owner("DaemonSet", lambda _revision: ()))

    def _sets_of_node(self, changed: Obj) -> list[str]:
        """Return all DaemonSets if a node was added or deleted, or its labels or taints changed.

        Return none for a heartbeat.
        """
        name = changed["metadata"]["name"]
        node = self._nodes.get("", name)
        before = self._node_facts.pop(name, None)
        if node is not None:
            self._node_facts[name] = node["metadata"].get("labels"), (node.get("spec") or {}).get("taints")
        return (
            []
            if self._node_facts.get(name) == before
            else [key for daemon_set in self._sets.list() for key in own_key(daemon_set)]
        )

    async def _sync(self, key: str, daemon_set: Obj) -> float | None:
        candidates = candidates_for(daemon_set, self._pods)
        owned = await claim_dependents(self._client, DAEMONSETS, PODS, daemon_set, candidates)
        if is_being_deleted(daemon_set):
            return None
        revision = await self._history.settle(key, daemon_set, owned)
        if revision is None:
            return 0.0  # name collision: the updated collision count enqueues the key
        views = await compute(view_nodes, daemon_set, self._nodes.list(), owned)
        age = self._ages.of(key)
        plan = await compute(plan_daemons, daemon_set, views, hash_of(revision), age)
        delayed = self._delayed_pods(key, daemon_set, owned)
        if delayed:
            plan.delete = [pod for pod in plan.delete if pod["metadata"]["uid"] not in delayed]
            plan.failed = [pod for pod in plan.failed if pod["metadata"]["uid"] not in delayed]
        failure = await self._apply(key, daemon_set, plan, hash_of(revision))
        status, again = await compute(plan_status, daemon_set, views, hash_of(revision), age)
        await self._report(key, daemon_set, status)
        if failure is not None:
            raise failure
        return again

    async def _apply(self, key: str, daemon_set: Obj, plan: DaemonPlan, revision_hash: str) -> ApiError | None:
        for pod in plan.failed:
            where = f"{pod['metadata']['name']} on node {pod['spec'].get('nodeName', '')}"
            self._recorder.event(
                daemon_set, "Warning", "FailedDaemonPod", f"Found failed daemon pod {where}, will try to kill it"
            )
        delete_error = await self._writer.delete_all(key, daemon_set, plan.delete)
        create_error = await slow_start(
            plan.create,
            lambda node: self._writer.create(
                key, daemon_set, lambda suffix: new_pod(daemon_set, node, revision_hash, suffix)
            ),
        )
        return create_error or delete_error
