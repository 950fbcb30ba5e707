"""Creates the claims of pods, reserves them for pods that bypass the scheduler, and releases them.

Every write of a claim is conditional on its resource version, so none can undo a concurrent one of the scheduler.

Unlike in Kubernetes, a terminated pod's share of a claim is released at once, and a generated claim that was deleted is
replaced at once.
"""

from collections.abc import Iterator
from contextlib import suppress

from windlass import AlreadyExistsError, ApiError, NotFoundError, Obj, ObjView
from windlass.apis.resources import PODS, RESOURCECLAIMS, RESOURCECLAIMTEMPLATES
from windlass.client import KeyedLoop
from windlass.objects import annotations_of, get_controller_of, is_being_deleted
from windlass.plugin.interfaces.controller import ControllerContext
from windlass_devices.claims import references
from windlass_devices.claims.references import (
    MAX_CONSUMERS,
    POD_INDEX,
    allocation_of,
    claim_name_of,
    consumers_of,
    entries_of,
    has_finalizer,
    index_value,
    is_done,
    is_owned_by,
)
from windlass_devices.claims.templates import ENTRY_ANNOTATION, claim_names, new_claim

CLAIM_INDEX = "pod UIDs"
CLAIM = "ResourceClaim"
ABANDONED_SECONDS = 10.0
STRATEGIC_MERGE = "application/strategic-merge-patch+json"


def _key(obj: ObjView) -> str:
    return index_value(obj["kind"], obj["metadata"]["namespace"], obj["metadata"]["name"])


def _pod_uids(claim: ObjView) -> list[str]:
    """Return the UIDs of a claim's owner and consumers."""
    owner = get_controller_of(claim)
    related = [*consumers_of(claim), owner] if owner else consumers_of(claim)
    return list(dict.fromkeys(reference["uid"] for reference in related))


class ClaimController:
    """A key is `KIND/NAMESPACE/NAME`, of a Pod or a ResourceClaim."""

    def __init__(self, context: ControllerContext) -> None:
        self._client = context.client
        self._recorder = context.recorder
        self._clock = context.clock
        self._unallocated: dict[str, tuple[str, float]] = {}
        """For claims with the finalizer and no allocation: their version, and when it was first seen."""
        self._pods = context.informers.informer(PODS)
        self._claims = context.informers.informer(RESOURCECLAIMS)
        self._templates = context.informers.informer(RESOURCECLAIMTEMPLATES)
        self._pods.add_index(POD_INDEX, references.index_pod)
        self._claims.add_index(CLAIM_INDEX, _pod_uids)
        self._loop = KeyedLoop("resourceclaim", context.clock)
        used = self._pods.index_values(POD_INDEX)
        self._loop.feed(self._pods, lambda pod: [_key(pod)] if entries_of(pod) else (), among=used)
        self._loop.feed(self._pods, self._claims_of, among=self._claims)
        self._loop.feed(self._claims, lambda claim: [_key(claim), *self._pods_of(claim)])
        self._loop.feed(self._templates, self._pods_of)

    async def run(self) -> None:
        """Reconcile until cancelled."""
        await self._loop.run(self._reconcile)

    def _pods_of(self, obj: ObjView) -> list[str]:
        return [_key(pod) for pod in self._pods.by_index(POD_INDEX, _key(obj))]

    def _claims_of(self, pod: ObjView) -> Iterator[str]:
        yield from map(_key, self._claims.by_index(CLAIM_INDEX, pod["metadata"]["uid"]))
        for entry in entries_of(pod):
            name = entry.get("resourceClaimName")
            if name:
                yield index_value(CLAIM, pod["metadata"]["namespace"], name)

    async def _reconcile(self, key: str) -> None:
        kind, namespace, name = key.split("/", 2)
        if kind == CLAIM:
            claim = self._claims.get(namespace, name)
            if claim is None or not has_finalizer(claim):
                self._unallocated.pop(key, None)
            if claim is not None:
                with suppress(NotFoundError):
                    await self._release(claim)
            return
        pod = self._pods.get(namespace, name)
        if pod is None or is_done(pod) or is_being_deleted(pod):
            return
        await self._create_claims(pod)
        if pod["spec"].get("nodeName"):
            await self._reserve_claims(pod)

    # -- pods

    def _cached_claim(self, pod: ObjView, entry: ObjView) -> Obj | None:
        claim = self._claims.get(pod["metadata"]["namespace"], claim_name_of(pod, entry) or "")
        if claim is None or "resourceClaimName" in entry or is_owned_by(claim, pod):
            return claim
        return None

    async def _create_claims(self, pod: ObjView) -> None:
        """Create the missing claims from templates, and record their names in the pod's status."""
        statuses = []
        for entry in entries_of(pod):
            recorded = claim_name_of(pod, entry)
            if "resourceClaimTemplateName" not in entry or recorded is None or self._cached_claim(pod, entry):
                continue
            name = self._unrecorded_claim(pod, entry) or await self._create_claim(pod, entry)
            if name and name != recorded:
                statuses.append({"name": entry["name"], "resourceClaimName": name})
        if not statuses:
            return
        metadata = pod["metadata"]
        patch = {"metadata": {"uid": metadata["uid"]}, "status": {"resourceClaimStatuses": statuses}}
        with suppress(NotFoundError):
            await self._client.patch(
                PODS, metadata["name"], patch, metadata["namespace"], patch_type=STRATEGIC_MERGE, subresource="status"
            )

    def _unrecorded_claim(self, pod: ObjView, entry: ObjView) -> str:
        """Return the name of a claim that was created for an entry before its pod's status could be written, or ''."""
        for claim in self._claims.by_index(CLAIM_INDEX, pod["metadata"]["uid"]):
            is_for_entry = annotations_of(claim).get(ENTRY_ANNOTATION) == entry["name"]
            if (
                is_for_entry
                and is_owned_by(claim, pod)
                and claim["metadata"]["namespace"] == pod["metadata"]["namespace"]
            ):
                return str(claim["metadata"]["name"])
        return ""

    async def _create_claim(self, pod: ObjView, entry: ObjView) -> str:
        """Create the claim of an entry and return its name, or record an event and return ''."""
        namespace = pod["metadata"]["namespace"]
        template = self._templates.get(namespace, entry["resourceClaimTemplateName"])
        if template is None:
            self._report(pod, entry, f'ResourceClaimTemplate "{entry["resourceClaimTemplateName"]}" not found')
            return ""
        for name in claim_names(pod, entry["name"]):
            try:
                claim = await self._client.create(RESOURCECLAIMS, new_claim(name, pod, entry["name"], template))
            except AlreadyExistsError:
                claim = await self._client.get(RESOURCECLAIMS, name, namespace)
            except ApiError as error:
                if not error.namespace_is_going:
                    self._report(pod, entry, f"create ResourceClaim: {error}")
                raise
            if is_owned_by(claim, pod):
                return name
        self._report(pod, entry, "other ResourceClaims have taken all names; create the pod again")
        return ""

    def _report(self, pod: ObjView, entry: ObjView, problem: str) -> None:
        self._recorder.event(
            pod, "Warning", "FailedResourceClaimCreation", f"PodResourceClaim {entry['name']}: {problem}"
        )

    async def _reserve_claims(self, pod: ObjView) -> None:
        """Reserve the allocated claims of a pod that has a node. Only the scheduler allocates."""
        for entry in entries_of(pod):
            claim = self._cached_claim(pod, entry)
            if claim is None or allocation_of(claim) is None or is_being_deleted(claim):
                continue
            has_space = len(consumers_of(claim)) < MAX_CONSUMERS
            if has_space and not references.is_reserved_for(claim, pod["metadata"]["uid"]):
                await self._write_status(references.reserved_for(claim, pod))

    # -- claims

    async def _release(self, claim: Obj) -> None:
        """Remove the consumers that are done. Without any, deallocate the claim, and delete it if its pod is done."""
        namespace = claim["metadata"]["namespace"]
        consumers = consumers_of(claim)
        remaining = [consumer for consumer in consumers if await self._is_active(namespace, consumer)]
        is_reduced = len(remaining) < len(consumers)
        # A claim that was allocated in advance and never used keeps its devices, as does one of another allocator.
        is_released = not remaining and has_finalizer(claim) and (is_reduced or is_being_deleted(claim))
        if is_released and allocation_of(claim) is not None:
            claim = await self._write_status(references.deallocated(claim))
        elif is_reduced:
            claim = await self._write_status(references.with_consumers(claim, remaining))
        if remaining:
            return
        if has_finalizer(claim) and allocation_of(claim) is None and (is_released or self._is_abandoned(claim)):
            claim = await self._client.update(RESOURCECLAIMS, references.with_finalizer(claim, is_present=False))
        if self._has_done_owner(claim) and not is_being_deleted(claim):
            await self._client.delete(
                RESOURCECLAIMS, claim["metadata"]["name"], namespace, uid=claim["metadata"]["uid"]
            )

    def _is_abandoned(self, claim: ObjView) -> bool:
        """Return whether an allocation has not followed the finalizer, which an allocator sets first.

        Removing the finalizer gives the claim a new version, which ends the scheduler's hold on the devices.
        """
        key = _key(claim)
        if self._pods.count(POD_INDEX, key):
            return False
        now = self._clock.monotonic()
        version, since = self._unallocated.get(key, ("", now))
        if version != claim["metadata"]["resourceVersion"]:
            since = now
            self._unallocated[key] = claim["metadata"]["resourceVersion"], since
        remaining_seconds = since + ABANDONED_SECONDS - now
        if remaining_seconds > 0:
            self._loop.queue.add_after(key, remaining_seconds + 1)
        return remaining_seconds <= 0

    async def _is_active(self, namespace: str, consumer: ObjView) -> bool:
        if consumer.get("apiGroup") or consumer["resource"] != "pods":
            return True
        pod = self._pods.get(namespace, consumer["name"])
        if pod is None or pod["metadata"]["uid"] != consumer["uid"]:
            # The cache of pods may lag behind that of claims, and a wrong release would allocate a device twice.
            try:
                pod = await self._client.get(PODS, consumer["name"], namespace)
            except NotFoundError:
                return False
        return pod["metadata"]["uid"] == consumer["uid"] and not is_done(pod)

    def _has_done_owner(self, claim: ObjView) -> bool:
        """Return whether the claim's pod is done and still exists.

        Otherwise the garbage collector deletes the claim.
        """
        owner = get_controller_of(claim)
        pod = self._pods.get(claim["metadata"]["namespace"], owner["name"]) if owner else None
        return pod is not None and is_owned_by(claim, pod) and is_done(pod)

    async def _write_status(self, claim: ObjView) -> Obj:
        return await self._client.update(RESOURCECLAIMS, claim, subresource="status")
