"""Creates the claims of a StatefulSet's pods and applies its retention policy."""

from collections.abc import Sequence

from windlass import AlreadyExistsError, ApiError, ConflictError, Obj
from windlass.aio import each
from windlass.apis.resources import PERSISTENTVOLUMECLAIMS
from windlass.controllers.batches import POD_COST
from windlass.controllers.keyed import update_existing
from windlass.objects import is_being_deleted
from windlass.plugin.interfaces.controller import ControllerContext
from windlass_controllers.pods import phase_of
from windlass_controllers.statefulset.claims import is_owned_by_former_pod, wanted_claims, wanted_owners
from windlass_controllers.statefulset.identity import claim_templates, ordinal_of, pod_name


class ClaimWriter:
    """Writes claims for the StatefulSet controller."""

    def __init__(self, context: ControllerContext) -> None:
        self._client = context.client
        self._recorder = context.recorder
        self.informer = context.informers.informer(PERSISTENTVOLUMECLAIMS)

    async def create(self, stateful_set: Obj, ordinal: int, *, pod: Obj | None = None) -> None:
        """Create the missing claims of an existing or planned pod. On failure, records an event and raises ApiError."""
        for claim in wanted_claims(stateful_set, ordinal):
            metadata = claim["metadata"]
            existing = self.informer.get(metadata["namespace"], metadata["name"])
            if existing is None:
                await self._create(stateful_set, claim, ordinal)
            elif is_being_deleted(existing) or (
                pod is None and is_owned_by_former_pod(existing, pod_name(stateful_set, ordinal))
            ):
                # A pod that used this claim now would lose it at its next restart.
                error = ConflictError(f"pvc {metadata['name']} is being deleted")
                self._record_event(
                    stateful_set, "FailedCreate", claim, ordinal, f"failed error: {error}", event_type="Warning"
                )
                raise error

    async def _create(self, stateful_set: Obj, claim: Obj, ordinal: int) -> None:
        try:
            await self._client.create(PERSISTENTVOLUMECLAIMS, claim)
        except AlreadyExistsError:
            return  # the cache is stale, and any claim of this name will do
        except ApiError as error:
            if not error.namespace_is_going:
                self._record_event(
                    stateful_set, "FailedCreate", claim, ordinal, f"failed error: {error}", event_type="Warning"
                )
            raise
        self._record_event(stateful_set, "SuccessfulCreate", claim, ordinal, "success")

    def _record_event(
        self, stateful_set: Obj, reason: str, claim: Obj, ordinal: int, how: str, *, event_type: str = "Normal"
    ) -> None:
        name = stateful_set["metadata"]["name"]
        text = f"create Claim {claim['metadata']['name']} Pod {name}-{ordinal} in StatefulSet {name} {how}"
        self._recorder.event(stateful_set, event_type, reason, text)

    async def settle(self, stateful_set: Obj, pods: Sequence[Obj]) -> None:
        """Create the missing claims of pending pods, and set each claim's owner by the policy.

        The owners are set before pods are deleted.
        """
        if not claim_templates(stateful_set):
            return
        async for pod in each(pods, POD_COST):
            ordinal = ordinal_of(stateful_set, pod)
            if ordinal is None:
                continue
            if phase_of(pod) == "Pending" and not is_being_deleted(pod):
                await self.create(stateful_set, ordinal, pod=pod)
            for wanted in wanted_claims(stateful_set, ordinal):
                await self._update_owners(stateful_set, pod, wanted["metadata"])

    async def _update_owners(self, stateful_set: Obj, pod: Obj, named: Obj) -> None:
        claim = self.informer.get(named["namespace"], named["name"])
        owners = None if claim is None else wanted_owners(stateful_set, pod, claim)
        if claim is None or owners is None:
            return
        metadata = {**claim["metadata"], "ownerReferences": list(owners)}
        await update_existing(self._client, PERSISTENTVOLUMECLAIMS, {**claim, "metadata": metadata})
