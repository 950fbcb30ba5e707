"""Writes allocations and reservations. Each write is conditional on the claim's resource version."""

import asyncio
from weakref import WeakValueDictionary

from windlass import ApiError, ConflictError, NotFoundError, Obj, ObjView, WindlassError
from windlass.apis.resources import PODS, RESOURCECLAIMS
from windlass.client import Client, Informer
from windlass.objects import annotations_of, is_being_deleted
from windlass_devices.allocation.extended import ANNOTATION, ENTRY_NAME, ExtendedClaim, new_claim
from windlass_devices.allocation.ledger import Hold
from windlass_devices.allocation.pools import is_selected
from windlass_devices.claims import references
from windlass_devices.claims.controller import STRATEGIC_MERGE
from windlass_devices.claims.references import allocation_of, consumers_of, has_finalizer
from windlass_devices.claims.templates import claim_names
from windlass_kinds.objects.pods import extended_claim_name

MAX_CONCURRENT_WRITES = 32
CONFLICT_ATTEMPTS = 5
CONFIRMED_VERSION = "windlass.dev/confirmed-version"
"""On a ResourceClaim: its version when the scheduler last reused a reservation."""


class ClaimChangedError(WindlassError):
    """A claim has changed since its pod was placed."""


class ClaimWriter:
    """Its methods raise WindlassError, OSError and TimeoutError."""

    def __init__(self, client: Client, claims: Informer) -> None:
        self._client = client
        self._claims = claims
        self._writes = asyncio.Semaphore(MAX_CONCURRENT_WRITES)
        self._locks: WeakValueDictionary[str, asyncio.Lock] = WeakValueDictionary()

    async def reserve(self, hold: Hold, pod: ObjView, node: ObjView) -> Obj:
        """Reserve a claim for a pod, and store its allocation if it has none. Return the written claim."""
        # Pods that share a claim take turns, because concurrent writes would only conflict.
        async with self._locks.setdefault(hold.uid, asyncio.Lock()), self._writes:
            claim = self._claims.get(hold.namespace, hold.name)
            for _ in range(CONFLICT_ATTEMPTS):
                claim = claim or await self._client.get(RESOURCECLAIMS, hold.name, hold.namespace)
                try:
                    return await self._reserve(claim, hold, pod, node)
                except ConflictError:
                    claim = None
        raise ClaimChangedError("other clients keep changing it")

    async def _reserve(self, claim: ObjView, hold: Hold, pod: ObjView, node: ObjView) -> Obj:
        if claim["metadata"]["uid"] != hold.uid or is_being_deleted(claim):
            raise ClaimChangedError("it was deleted")
        allocation = allocation_of(claim)
        effective = hold.allocation if allocation is None else allocation
        if effective is None:
            raise ClaimChangedError("it was deallocated")
        if not is_selected(node, effective.get("nodeSelector")):
            raise ClaimChangedError("it was allocated for another node")
        if allocation is None:
            return await self._allocate(claim, hold, pod)
        if references.is_reserved_for(claim, pod["metadata"]["uid"]):
            return await self._confirm(claim)
        return await self._client.update(RESOURCECLAIMS, references.reserved_for(claim, pod), subresource="status")

    async def _confirm(self, claim: ObjView) -> Obj:
        """Give a claim a new version, so that a `give_up` of the pod's earlier attempt can no longer take effect."""
        annotations = {**annotations_of(claim), CONFIRMED_VERSION: claim["metadata"]["resourceVersion"]}
        return await self._client.update(
            RESOURCECLAIMS, {**claim, "metadata": {**claim["metadata"], "annotations": annotations}}
        )

    async def _allocate(self, claim: ObjView, hold: Hold, pod: ObjView) -> Obj:
        if not has_finalizer(claim):
            claim = await self._client.update(RESOURCECLAIMS, references.with_finalizer(claim, is_present=True))
        allocated = references.reserved_for({**claim, "status": {"allocation": hold.allocation}}, pod)
        previous = hold.sent_version
        hold.sent_version = max(previous, int(claim["metadata"]["resourceVersion"]))
        try:
            return await self._client.update(RESOURCECLAIMS, allocated, subresource="status")
        except ApiError as error:
            if error.code in (400, 403, 422):  # the write is known to have had no effect
                hold.sent_version = previous
            raise

    async def give_up(self, claim: ObjView, pod: ObjView) -> None:
        """Remove an unscheduled pod from a claim's consumers, and deallocate the claim if it has no other."""
        metadata = pod["metadata"]
        current = await self._client.get(PODS, metadata["name"], metadata["namespace"])
        if current["spec"].get("nodeName"):
            return  # a binding succeeded although its response was lost
        others = [consumer for consumer in consumers_of(claim) if consumer["uid"] != metadata["uid"]]
        if allocation_of(claim) is None:
            # The new version ends the hold of a write whose outcome is unknown.
            await self._client.update(RESOURCECLAIMS, references.with_finalizer(claim, is_present=False))
        else:
            changed = references.with_consumers(claim, others) if others else references.deallocated(claim)
            await self._client.update(RESOURCECLAIMS, changed, subresource="status")

    # -- the claim for a pod's extended resources

    async def create_extended(self, pod: ObjView, planned: ExtendedClaim) -> Obj:
        """Create the claim, in place of one from an earlier attempt, and record it in the pod's status."""
        async with self._writes:
            for name in claim_names(pod, ENTRY_NAME):
                # Recorded first, so that a ResourceQuota does not charge the devices to both the pod and the claim.
                await self._record_extended(pod, {"resourceClaimName": name, "requestMappings": planned.mappings})
                if await self._free_name(pod, name):
                    return await self._client.create(RESOURCECLAIMS, new_claim(name, pod, planned))
        raise ClaimChangedError("other ResourceClaims have taken all names; create the pod again")

    async def remove_extended(self, pod: ObjView) -> None:
        """Undo an earlier attempt, for a pod whose next node has the resources itself."""
        await self._record_extended(pod, None)
        await self._free_name(pod, extended_claim_name(pod))

    async def _record_extended(self, pod: ObjView, status: ObjView | None) -> None:
        name = pod["metadata"]["name"]
        namespace = pod["metadata"]["namespace"]
        current = await self._client.get(PODS, name, namespace)
        if current["spec"].get("nodeName"):  # an earlier binding succeeded, so its claim is in use
            raise ClaimChangedError("its pod is already bound")
        patch = {"metadata": {"uid": pod["metadata"]["uid"]}, "status": {"extendedResourceClaimStatus": status}}
        await self._client.patch(PODS, name, patch, namespace, patch_type=STRATEGIC_MERGE, subresource="status")

    async def _free_name(self, pod: ObjView, name: str) -> bool:
        """Delete the pod's claim of this name, if any. Return False if the name is another claim's."""
        namespace = pod["metadata"]["namespace"]
        try:
            claim = await self._client.get(RESOURCECLAIMS, name, namespace)
        except NotFoundError:
            return True
        is_shared = any(consumer["uid"] != pod["metadata"]["uid"] for consumer in consumers_of(claim))
        if is_shared or ANNOTATION not in annotations_of(claim) or not references.is_owned_by(claim, pod):
            return False
        await self._client.update(RESOURCECLAIMS, references.with_finalizer(claim, is_present=False))
        await self._client.delete(RESOURCECLAIMS, name, namespace, uid=claim["metadata"]["uid"])
        return True
