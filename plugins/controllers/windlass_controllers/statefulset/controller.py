"""Maintains the ordered pods of each StatefulSet."""

from windlass import ApiError, Obj
from windlass.aio import each
from windlass.apis.resources import PODS, STATEFULSETS
from windlass.client import own_key
from windlass.controllers.batches import POD_COST, compute, free, slow_start
from windlass.objects import is_being_deleted, labels_of
from windlass.plugin.interfaces.controller import ControllerContext
from windlass_controllers.ownership import CONTROLLER_INDEX, claim_dependents, keys_of_owner, orphans_for
from windlass_controllers.revision_history import RevisionHistory
from windlass_controllers.revisions import HASH_LABEL, hash_of
from windlass_controllers.statefulset.claim_writer import ClaimWriter
from windlass_controllers.statefulset.claims import is_claim_of
from windlass_controllers.statefulset.identity import new_pod, ordinal_of, revision_label
from windlass_controllers.statefulset.plan import Revisions, StatefulPlan, plan_pods, plan_status
from windlass_controllers.workloads import WorkloadController


class StatefulSetController(WorkloadController):
    """A key is one StatefulSet. No ordinal ever has two pods."""

    def __init__(self, context: ControllerContext) -> None:
        super().__init__(context, "StatefulSet", STATEFULSETS)
        self._claims = ClaimWriter(context)
        self._history = RevisionHistory(context, STATEFULSETS)
        self._expectations.append(self._history.expected)
        self.loop.feed(self._claims.informer, self._sets_of_claim)
        self.loop.feed(self._history.informer, keys_of_owner("StatefulSet", lambda _revision: ()))

    def _sets_of_claim(self, claim: Obj) -> list[str]:
        namespace = claim["metadata"]["namespace"]
        name = claim["metadata"]["name"]
        parts = name.split("-")[:-1]  # TEMPLATE-SET-ORDINAL, and both names may contain dashes
        named = (self._sets.get(namespace, "-".join(parts[start:])) for start in range(1, len(parts)))
        return [
            key
            for stateful_set in named
            if stateful_set is not None and is_claim_of(stateful_set, name)
            for key in own_key(stateful_set)
        ]

    async def _sync(self, key: str, stateful_set: Obj) -> float | None:
        owned = await self._claim(stateful_set)
        if is_being_deleted(stateful_set):
            return None
        revisions = await self._sync_revisions(key, stateful_set, owned)
        if revisions is None:
            return 0.0  # name collision: the updated collision count enqueues the key
        age = self._ages.of(key)
        plan = await compute(plan_pods, stateful_set, owned, revisions, age)
        delayed = self._delayed_pods(key, stateful_set, owned)
        if delayed:
            plan.delete = [pod for pod in plan.delete if pod["metadata"]["uid"] not in delayed]
        await self._claims.settle(stateful_set, owned)
        created: list[Obj] = []
        failure = await self._apply(key, stateful_set, plan, created)
        collisions = int((stateful_set.get("status") or {}).get("collisionCount") or 0)
        status = await compute(plan_status, stateful_set, owned + created, revisions, collisions, age)
        await self._report(key, stateful_set, status)
        await free(created)
        if failure is not None:
            raise failure
        await self._relabel(key, stateful_set, owned, plan.delete)
        return plan.again_seconds

    async def _claim(self, stateful_set: Obj) -> list[Obj]:
        """Claim and return the StatefulSet's pods. Orphans are adopted only if their names match."""
        owned = self._pods.by_index(CONTROLLER_INDEX, stateful_set["metadata"]["uid"])
        orphans = orphans_for(stateful_set, self._pods)
        candidates = [*owned, *(pod for pod in orphans if ordinal_of(stateful_set, pod) is not None)]
        return await claim_dependents(self._client, STATEFULSETS, PODS, stateful_set, candidates)

    async def _sync_revisions(self, key: str, stateful_set: Obj, owned: list[Obj]) -> Revisions | None:
        known = (stateful_set.get("status") or {}).get("currentRevision")
        before = {revision["metadata"]["name"]: revision for revision in self._history.of(stateful_set)}
        keep = [hash_of(before[known])] if known in before else []
        update = await self._history.settle(key, stateful_set, owned, keep)
        if update is None:
            return None
        return Revisions(before.get(known or "", update), update)

    async def _apply(self, key: str, stateful_set: Obj, plan: StatefulPlan, created: list[Obj]) -> ApiError | None:
        """Delete and create pods. Created pods are added to `created`, so that one status write covers them too."""

        async def create(step: tuple[int, Obj]) -> None:
            created.append(await self._create(key, stateful_set, *step))

        delete_error = await self._writer.delete_all(key, stateful_set, plan.delete)
        create_error = await slow_start(plan.create, create)
        return create_error or delete_error

    async def _relabel(self, key: str, stateful_set: Obj, pods: list[Obj], deleted: list[Obj]) -> None:
        """Give pods that are labelled with a hash their revision's name. They keep running."""
        names = {hash_of(revision): revision_label(revision) for revision in self._history.of(stateful_set)}
        async for pod in each(pods, POD_COST):
            metadata = pod["metadata"]
            label = labels_of(pod).get(HASH_LABEL, "")
            if names.get(label, label) != label and not is_being_deleted(pod) and pod not in deleted:
                patch = {
                    "metadata": {"resourceVersion": metadata["resourceVersion"], "labels": {HASH_LABEL: names[label]}}
                }
                self._expected.wrote(
                    key, await self._client.patch(PODS, metadata["name"], patch, metadata["namespace"])
                )

    async def _create(self, key: str, stateful_set: Obj, ordinal: int, revision: Obj) -> Obj:
        """Create a pod's claims, then the pod."""
        await self._claims.create(stateful_set, ordinal)
        return await self._writer.create(key, stateful_set, lambda _suffix: new_pod(stateful_set, ordinal, revision))
