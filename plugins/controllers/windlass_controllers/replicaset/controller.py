"""Maintains the desired number of pods for each ReplicaSet."""

from collections.abc import Callable

from windlass import ApiError, Obj, Resource
from windlass.apis.resources import PODS, REPLICASETS
from windlass.client import split_key
from windlass.controllers.batches import compute, free, slow_start
from windlass.objects import is_being_deleted
from windlass.plugin.interfaces.controller import ControllerContext
from windlass_controllers.batch_timers import FEW_PODS, BatchTimers
from windlass_controllers.ownership import candidates_for, claim_dependents
from windlass_controllers.replicaset.plan import (
    ReplicaPlan,
    is_partial_progress,
    is_partial_termination,
    new_pod,
    plan_replicas,
    plan_status,
)
from windlass_controllers.workloads import WorkloadController


class ReplicaSetController(WorkloadController):
    """Also runs ReplicationControllers, which `view` shows with a ReplicaSet's fields."""

    def __init__(
        self,
        context: ControllerContext,
        kind: str = "ReplicaSet",
        resource: Resource = REPLICASETS,
        view: Callable[[Obj], Obj] = lambda obj: obj,
    ) -> None:
        super().__init__(context, kind, resource, view)
        self._timers = BatchTimers(context.clock)

    async def reconcile(self, key: str) -> float | None:
        """Sync one ReplicaSet."""
        if self._sets.get(*split_key(key)) is None:
            self._timers.stop(key)
        return await super().reconcile(key)

    def _status_delay(self, key: str, stored: Obj, status: Obj) -> float:
        """Return how long a status may wait. Each write makes a Deployment take a step, which costs several more."""
        before = stored.get("status") or {}
        delay = 0.0
        if status["replicas"] > FEW_PODS and is_partial_progress(before, status):
            delay = self._timers.seconds_left(key, status["replicas"])
        elif is_partial_termination(before, status):
            delay = self._timers.seconds_left(key, status["replicas"] + before["terminatingReplicas"])
        if not delay:
            self._timers.stop(key)
        return delay

    async def _sync(self, key: str, stored: Obj) -> float | None:
        replica_set = self._view(stored)
        candidates = candidates_for(replica_set, self._pods)
        owned = await claim_dependents(self._client, self._resource, PODS, replica_set, candidates)
        failure = None
        created: list[Obj] = []
        if not is_being_deleted(replica_set):
            plan = await compute(plan_replicas, replica_set, owned, self._clock.now())
            delayed = self._delayed_pods(key, replica_set, owned)
            if delayed:
                plan = ReplicaPlan(max(plan.create - len(delayed), 0), plan.delete)
            failure = await self._apply(key, replica_set, plan, created)
        problem = (failure[0], str(failure[1])) if failure is not None else None
        now = self._clock.now()
        age = self._ages.of(key)
        status, again = await compute(plan_status, replica_set, owned + created, now, problem, age)
        if self._resource != REPLICASETS:
            del status["terminatingReplicas"]  # a ReplicationController has no such field
        delay = self._status_delay(key, stored, status)
        if delay:
            again = min(delay, again or delay)
        else:
            await self._report(key, stored, status)
        await free(created)
        if failure is not None:
            raise failure[1]
        return again

    async def _apply(
        self, key: str, replica_set: Obj, plan: ReplicaPlan, created: list[Obj]
    ) -> tuple[str, ApiError] | None:
        """Create or delete pods. Created pods are added to `created`, so that one status write covers them too."""

        async def create(_number: int) -> None:
            created.append(await self._writer.create(key, replica_set, lambda suffix: new_pod(replica_set, suffix)))

        if plan.create:
            error = await slow_start(range(plan.create), create)
            return ("FailedCreate", error) if error is not None else None
        error = await self._writer.delete_all(key, replica_set, plan.delete)
        return ("FailedDelete", error) if error is not None else None
