"""Reconciles Deployments by creating, scaling and deleting their ReplicaSets."""

from windlass import AlreadyExistsError, ApiError, NotFoundError, Obj, ObjView
from windlass.apis.resources import DEPLOYMENTS, PODS, REPLICASETS
from windlass.client import own_key, split_key
from windlass.controllers.keyed import KeyedController, is_same_status
from windlass.objects import annotations_of, get_controller_of
from windlass.plugin.interfaces.controller import ControllerContext
from windlass_controllers.deployment.annotations import REVISION
from windlass_controllers.deployment.plan import DeploymentPlan, Observed, plan_deployment
from windlass_controllers.deployment.replicasets import find_new, old_sets
from windlass_controllers.deployment.rolling import is_rolling
from windlass_controllers.deployment.start_queues import StartQueues
from windlass_controllers.expectations import Expectations
from windlass_controllers.ownership import (
    CONTROLLER_INDEX,
    candidates_for,
    claim_dependents,
    controller_index,
    keys_of_owner,
    matching_owners,
)
from windlass_controllers.pods import phase_of
from windlass_controllers.workloads import without_spec

RECREATING = "recreating"
TICK_SECONDS = 0.001
"""A shorter wait is a rounding error."""
FIRST_STATUS_SECONDS = 5.0
"""How long a new Deployment's first status may wait for that of its ReplicaSet.

It then takes one write instead of two.
"""


def _recreating(deployment: ObjView) -> list[str]:
    """Index the Deployments whose strategy is Recreate by their keys."""
    return own_key(deployment) if (deployment["spec"].get("strategy") or {}).get("type") == "Recreate" else []


class DeploymentController(KeyedController):
    """A key is one Deployment. Waits until its cache shows its own writes before it takes the next step."""

    def __init__(self, context: ControllerContext) -> None:
        super().__init__("deployment", context)
        self._deployments = context.informers.informer(DEPLOYMENTS)
        self._sets = context.informers.informer(REPLICASETS)
        self._pods = context.informers.informer(PODS)
        for informer in (self._sets, self._pods):
            informer.add_index(CONTROLLER_INDEX, controller_index)
        self._deployments.add_index(RECREATING, _recreating)
        self._recreating = self._deployments.index_values(RECREATING)
        self._expected_sets = Expectations(self._sets, context.clock)
        self._expected_own = Expectations(self._deployments, context.clock)
        self._first_status_due: dict[str, float] = {}
        self._queues = StartQueues(self._pods, context.clock)
        self.loop.feed(self._deployments, own_key)
        self.loop.feed(self._sets, keys_of_owner("Deployment", matching_owners(self._deployments)))
        self.loop.feed(self._pods, self._keys_of_pod, among=self._recreating)

    def _keys_of_pod(self, pod: Obj) -> list[str]:
        """Only the Recreate strategy reads pods: it waits until the old ones have terminated."""
        reference = get_controller_of(pod)
        namespace = pod["metadata"]["namespace"]
        if reference is None or reference["kind"] != "ReplicaSet":
            return []
        replica_set = self._sets.get(namespace, reference["name"])
        owner = get_controller_of(replica_set) if replica_set is not None else None
        key = f"{namespace}/{owner['name']}" if owner is not None else ""
        return [key] if key in self._recreating else []

    async def reconcile(self, key: str) -> float | None:
        """Apply the next step of one Deployment's rollout."""
        namespace, name = split_key(key)
        deployment = self._deployments.get(namespace, name)
        if deployment is None:
            self._expected_sets.forget(key)
            self._expected_own.forget(key)
            self._ages.forget(key)
            self._queues.forget(key)
            self._first_status_due.pop(key, None)
            return None
        if not (self._expected_sets.are_met(key) and self._expected_own.are_met(key)):
            return 1.0  # the awaited events enqueue the key; this is in case one is lost
        candidates = candidates_for(deployment, self._sets)
        sets = await claim_dependents(self._client, DEPLOYMENTS, REPLICASETS, deployment, candidates)
        old_pods_remain = self._old_pods_remain(deployment, sets)
        observed = Observed(deployment, sets, old_pods_remain, self._clock.now(), self._ages.of(key))
        plan = self._plan(key, observed)
        wait_seconds = self._delay_first_status(key, observed, plan)
        try:
            await self._apply(key, deployment, plan)
        except NotFoundError:
            return 1.0
        return wait_seconds or plan.again_seconds

    def _plan(self, key: str, observed: Observed) -> DeploymentPlan:
        """Return the next step, which keeps the old pods for a while if the new ones are queued on their nodes."""
        plan = plan_deployment(observed)
        queued_seconds = self._queues.seconds_left(key, observed, plan.replaced)
        if queued_seconds:
            plan = plan_deployment(observed, keeps_old_pods=True)
            plan.again_seconds = min(queued_seconds, plan.again_seconds or queued_seconds)
        return plan

    def _delay_first_status(self, key: str, observed: Observed, plan: DeploymentPlan) -> float:
        """Return how much longer the status waits for the first ReplicaSet to report, or 0."""
        now = self._clock.monotonic()
        sets = observed.replica_sets
        if plan.create is not None and not sets and not (observed.deployment.get("status") or {}).get("conditions"):
            self._first_status_due[key] = now + FIRST_STATUS_SECONDS
        left = self._first_status_due.get(key, now) - now
        if left > TICK_SECONDS and not any((rs.get("status") or {}).get("observedGeneration") for rs in sets):
            return left
        self._first_status_due.pop(key, None)
        return 0.0

    def _old_pods_remain(self, deployment: Obj, sets: list[Obj]) -> bool:
        return not is_rolling(deployment) and any(
            phase_of(pod) not in {"Succeeded", "Failed"}
            for rs in old_sets(sets, find_new(deployment, sets))
            for pod in self._pods.by_index(CONTROLLER_INDEX, rs["metadata"]["uid"])
        )

    async def _apply(self, key: str, deployment: Obj, plan: DeploymentPlan) -> None:
        created = True
        if plan.create is not None:
            created = await self._create(key, deployment, plan)
        for replica_set in plan.updates:
            self._expected_sets.wrote(key, await self._client.update(REPLICASETS, replica_set))
        for replica_set in plan.deletes:
            metadata = replica_set["metadata"]
            await self._client.delete(
                REPLICASETS,
                metadata["name"],
                metadata["namespace"],
                uid=metadata["uid"],
                resource_version=metadata["resourceVersion"],
                propagation_policy="Background",
            )
            self._expected_sets.deleted(key, replica_set)
        if created:
            for message in plan.events:
                self._recorder.event(deployment, "Normal", "ScalingReplicaSet", message)
            if key not in self._first_status_due:
                await self._report(key, deployment, plan.status, plan.revision)

    async def _report(self, key: str, deployment: Obj, status: Obj, revision: str = "") -> None:
        """Write the status and the revision annotation, in one request."""
        if revision and annotations_of(deployment).get(REVISION) != revision:
            annotations = {**annotations_of(deployment), REVISION: revision}
            deployment = {**deployment, "metadata": {**deployment["metadata"], "annotations": annotations}}
        elif is_same_status(deployment.get("status"), status):
            return
        body = {**without_spec(deployment), "status": status}
        written = await self._client.update(DEPLOYMENTS, body, subresource="status")
        self._expected_own.wrote(key, written)

    async def _create(self, key: str, deployment: Obj, plan: DeploymentPlan) -> bool:
        """Create the new ReplicaSet. Return False after a name collision; the next step then uses another hash."""
        assert plan.create is not None
        metadata = plan.create["metadata"]
        try:
            stored = await self._client.create(REPLICASETS, plan.create, metadata["namespace"])
        except AlreadyExistsError:
            found = await self._client.get(REPLICASETS, metadata["name"], metadata["namespace"])
            owner = get_controller_of(found)
            ours = owner is not None and owner["uid"] == deployment["metadata"]["uid"]
            if ours and find_new(deployment, [found]) is not None:
                self._expected_sets.wrote(key, found)
                return True
            await self._count_collision(key, deployment)
            return False
        except ApiError as error:
            message = f'Failed to create new replica set "{metadata["name"]}": {error}'
            self._recorder.event(deployment, "Warning", "ReplicaSetCreateError", message)
            raise
        self._expected_sets.wrote(key, stored)
        return True

    async def _count_collision(self, key: str, deployment: Obj) -> None:
        before = deployment.get("status") or {}
        status = {**before, "collisionCount": int(before.get("collisionCount") or 0) + 1}
        await self._report(key, deployment, status)
