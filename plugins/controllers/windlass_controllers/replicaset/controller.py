"""Keeps as many pods alive as each ReplicaSet wants."""

from collections.abc import Callable
from dataclasses import dataclass

from windlass import ApiError, NotFoundError, Obj, Resource
from windlass.apis.resources import PODS, REPLICASETS
from windlass.objects import is_being_deleted
from windlass.plugin.interfaces.controller import ControllerContext
from windlass_controllers.batches import compute, slow_start
from windlass_controllers.expectations import Expectations
from windlass_controllers.keyed import KeyedLoop, own_key, split_key
from windlass_controllers.ownership import (
    CONTROLLER_INDEX,
    candidates_for,
    claim_dependents,
    controller_index,
    gathering,
    keys_of_owner,
    matching_owners,
)
from windlass_controllers.pod_writer import PodWriter
from windlass_controllers.replicaset.plan import ReplicaPlan, is_same_status, new_pod, plan_replicas, plan_status


def _as_it_is(obj: Obj) -> Obj:
    return obj


@dataclass(frozen=True, slots=True)
class ReplicaKind:
    """A kind that keeps a number of pods; `as_replica_set` shows one of its objects with a ReplicaSet's fields."""

    controller: str
    kind: str
    resource: Resource
    as_replica_set: Callable[[Obj], Obj] = _as_it_is


REPLICA_SET = ReplicaKind("replicaset", "ReplicaSet", REPLICASETS)


class ReplicaSetController:
    """One key is one ReplicaSet. Counts only in a cache that shows all its own writes, so it never overshoots."""

    def __init__(self, context: ControllerContext, replica_kind: ReplicaKind = REPLICA_SET) -> None:
        self._client, self._clock = context.client, context.clock
        self._resource, self._view = replica_kind.resource, replica_kind.as_replica_set
        self._sets = context.informers.informer(self._resource)
        self._pods = context.informers.informer(PODS)
        self._pods.add_index(CONTROLLER_INDEX, controller_index)
        self._expected = Expectations(self._pods, context.clock)
        self._written = Expectations(self._sets, context.clock)
        self._writer = PodWriter(context, self._expected)
        self.loop = KeyedLoop(replica_kind.controller, context.clock, gather_seconds=gathering(self._sets, self._pods))
        self.loop.feed(self._sets, own_key)
        self.loop.feed(
            self._pods, keys_of_owner(replica_kind.kind, matching_owners(self._sets, self._view)), among=self._sets
        )

    async def run(self) -> None:
        """Work until cancelled."""
        await self.loop.run(self.reconcile)

    async def reconcile(self, key: str) -> float | None:
        """Create or delete what one ReplicaSet lacks or has too much, and report."""
        namespace, name = split_key(key)
        stored = self._sets.get(namespace, name)
        if stored is None:
            self._expected.forget(key)
            self._written.forget(key)
            return None
        if not (self._expected.are_met(key) and self._written.are_met(key)):
            return 1.0  # the events that are awaited bring the key back; this is for one that gets lost
        replica_set = self._view(stored)
        candidates = candidates_for(replica_set, self._pods)
        owned = await claim_dependents(self._client, self._resource, PODS, replica_set, candidates)
        failure = None
        if not is_being_deleted(replica_set):
            plan = await compute(plan_replicas, replica_set, owned, self._clock.now())
            failure = await self._apply(key, replica_set, plan, owned)
        again = await self._report(key, stored, owned, failure)
        if failure is not None:
            raise failure[1]
        return again

    async def _apply(
        self, key: str, replica_set: Obj, plan: ReplicaPlan, owned: list[Obj]
    ) -> tuple[str, ApiError] | None:
        """Create or delete. What is created joins `owned`, so that one status tells of it and of what changed before."""

        async def create(_number: int) -> None:
            owned.append(await self._writer.create(key, replica_set, lambda suffix: new_pod(replica_set, suffix)))

        if plan.create:
            error = await slow_start(range(plan.create), create)
            return ("FailedCreate", error) if error is not None else None
        error = await slow_start(
            plan.delete, lambda pod: self._writer.delete(key, replica_set, pod), first=len(plan.delete)
        )
        return ("FailedDelete", error) if error is not None else None

    async def _report(
        self, key: str, stored: Obj, owned: list[Obj], failure: tuple[str, ApiError] | None
    ) -> float | None:
        told = (failure[0], str(failure[1])) if failure is not None else None
        status, again = await compute(plan_status, self._view(stored), owned, self._clock.now(), told)
        if not is_same_status(stored.get("status"), status):
            try:
                written = await self._client.update(self._resource, {**stored, "status": status}, subresource="status")
            except NotFoundError:
                return None
            self._written.wrote(key, written)
        return again
