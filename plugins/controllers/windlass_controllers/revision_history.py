"""Applies a plan for ControllerRevisions."""

from collections.abc import Sequence

from windlass import AlreadyExistsError, Obj, Resource
from windlass.apis.resources import CONTROLLERREVISIONS
from windlass.controllers.batches import compute
from windlass.controllers.keyed import delete_existing
from windlass.objects import labels_of
from windlass.plugin.interfaces.controller import ControllerContext
from windlass_controllers.expectations import Expectations
from windlass_controllers.ownership import (
    CONTROLLER_INDEX,
    claim_dependents,
    controller_index,
    is_owned_by,
    orphans_for,
)
from windlass_controllers.revisions import HASH_LABEL, is_snapshot_of, plan_revisions

DEFAULT_LIMIT = 10


class RevisionHistory:
    """The ControllerRevisions of one controller's workloads. `owners` is the workloads' resource."""

    def __init__(self, context: ControllerContext, owners: Resource) -> None:
        self._client = context.client
        self._owners = owners
        self.informer = context.informers.informer(CONTROLLERREVISIONS)
        self.informer.add_index(CONTROLLER_INDEX, controller_index)
        self.expected = Expectations(self.informer, context.clock)

    def of(self, owner: Obj) -> list[Obj]:
        """Return the owner's revisions."""
        return list(self.informer.by_index(CONTROLLER_INDEX, owner["metadata"]["uid"]))

    async def settle(self, key: str, owner: Obj, pods: Sequence[Obj], keep: Sequence[str] = ()) -> Obj | None:
        """Return the current template's revision, creating it if needed. None after a name collision, which is counted.

        `keep` are the hashes in use besides those of the pods.
        """
        used = {*keep, *await compute(_hashes, pods)}
        collisions = int((owner.get("status") or {}).get("collisionCount") or 0)
        limit = owner["spec"].get("revisionHistoryLimit")
        namespace = owner["metadata"]["namespace"]
        history = self.of(owner)
        history += await self._adopt(key, owner, orphans_for(owner, self.informer))
        if limit is None:
            limit = DEFAULT_LIMIT
        kept = len(history) if limit < 0 else int(limit)
        plan = plan_revisions(owner, history, used, collisions, kept)
        current = plan.current
        if plan.create:
            try:
                current = await self._client.create(CONTROLLERREVISIONS, current, namespace)
            except AlreadyExistsError:
                found = await self._client.get(CONTROLLERREVISIONS, current["metadata"]["name"], namespace)
                found = next(iter(await self._adopt(key, owner, [found])), found)
                if not is_snapshot_of(found, owner) or not is_owned_by(found, owner):
                    await self._count_collision(owner, collisions + 1)
                    return None
                current = found
            self.expected.wrote(key, current)
        elif plan.renumber:
            current = await self._client.update(CONTROLLERREVISIONS, current)
            self.expected.wrote(key, current)
        for old in plan.delete:
            if await delete_existing(self._client, CONTROLLERREVISIONS, old):
                self.expected.deleted(key, old)
        return current

    async def _adopt(self, key: str, owner: Obj, candidates: list[Obj]) -> list[Obj]:
        """Adopt a deleted predecessor's revisions. A new name for the same template would replace every pod."""
        adopted = await claim_dependents(self._client, self._owners, CONTROLLERREVISIONS, owner, candidates)
        for revision in adopted:
            self.expected.wrote(key, revision)
        return adopted

    async def _count_collision(self, owner: Obj, count: int) -> None:
        status = {**(owner.get("status") or {}), "collisionCount": count}
        await self._client.update(self._owners, {**owner, "status": status}, subresource="status")


def _hashes(pods: Sequence[Obj]) -> set[str]:
    return {labels_of(pod).get(HASH_LABEL, "") for pod in pods}
