"""Deletes the pods whose devices have a NoExecute taint that their claims do not tolerate, or no longer do."""

import math
from collections.abc import Iterator
from contextlib import suppress

from windlass import NotFoundError, ObjView
from windlass.apis.resources import PODS, RESOURCECLAIMS, RESOURCESLICES
from windlass.client import KeyedLoop, own_key, split_key
from windlass.clock import Ages, rfc3339
from windlass.objects import is_being_deleted
from windlass.plugin.interfaces.controller import ControllerContext
from windlass_devices.claims import references
from windlass_devices.claims.controller import STRATEGIC_MERGE
from windlass_devices.claims.references import allocation_of, consumers_of, device_key, pool_key, results_of
from windlass_devices.claims.taints import NO_EXECUTE, tolerated_seconds, tolerations_of

TAINT_INDEX = "devices with NoExecute taints"
POOL_INDEX = "pool"


def _evicting_taints(resource_slice: ObjView) -> dict[str, list[ObjView]]:
    """Return a slice's NoExecute taints by the key of their device."""
    found: dict[str, list[ObjView]] = {}
    for device in resource_slice["spec"].get("devices") or ():
        for taint in device.get("taints") or ():
            if taint["effect"] == NO_EXECUTE:
                found.setdefault(f"{pool_key(resource_slice)}/{device['name']}", []).append(taint)
    return found


def _consumer_keys(claim: ObjView) -> list[str]:
    return [f"{claim['metadata']['namespace']}/{consumer['name']}" for consumer in consumers_of(claim)]


def _generation(resource_slice: ObjView) -> int:
    return int(resource_slice["spec"]["pool"].get("generation", 0))


class TaintEviction:
    """A key is a pod's. While no device has a NoExecute taint, changes of pods and claims are ignored."""

    def __init__(self, context: ControllerContext) -> None:
        self._context = context
        self._ages = Ages(context.clock)
        self._pods = context.informers.informer(PODS)
        self._claims = context.informers.informer(RESOURCECLAIMS)
        self._slices = context.informers.informer(RESOURCESLICES)
        self._slices.add_index(TAINT_INDEX, lambda obj: list(_evicting_taints(obj)))
        self._slices.add_index(POOL_INDEX, lambda obj: [pool_key(obj)])
        tainted = self._slices.index_values(TAINT_INDEX)
        self._loop = KeyedLoop("device-taint-eviction", context.clock)
        self._loop.feed(self._slices, self._affected_pods)
        self._loop.feed(self._claims, _consumer_keys, among=tainted)
        self._loop.feed(self._pods, lambda pod: own_key(pod) if references.claim_names_of(pod) else (), among=tainted)

    async def run(self) -> None:
        """Reconcile until cancelled."""
        await self._loop.run(self._reconcile)

    def _affected_pods(self, resource_slice: ObjView) -> Iterator[str]:
        tainted = _evicting_taints(resource_slice)
        if not tainted:
            return
        for claim in self._claims.list():
            if any(device_key(result) in tainted for result in results_of(allocation_of(claim))):
                yield from _consumer_keys(claim)

    async def _reconcile(self, key: str) -> float | None:
        pod = self._pods.get(*split_key(key))
        if pod is None or not pod["spec"].get("nodeName") or is_being_deleted(pod) or references.is_done(pod):
            self._ages.forget(key)
            return None
        age = self._ages.of(key)
        soonest = math.inf
        for result in self._devices_of(pod):
            for taint in self._taints_of(device_key(result)):
                remaining = tolerated_seconds(taint, tolerations_of(result)) - max(age(taint["timeAdded"]), 0)
                if remaining <= 0:
                    await self._evict(pod, f"The device {device_key(result)} has the NoExecute taint {taint['key']}")
                    return None
                soonest = min(soonest, remaining)
        return None if soonest == math.inf else soonest

    def _devices_of(self, pod: ObjView) -> Iterator[ObjView]:
        for name in references.claim_names_of(pod):
            claim = self._claims.get(pod["metadata"]["namespace"], name)
            if claim is None or not references.is_reserved_for(claim, pod["metadata"]["uid"]):
                continue
            for result in results_of(allocation_of(claim)):
                # A stored result may lack its request's tolerations.
                yield {"tolerations": references.request_of(claim, result["request"]).get("tolerations"), **result}

    def _taints_of(self, key: str) -> Iterator[ObjView]:
        """Yield a device's NoExecute taints. Those in an outdated generation of its pool no longer apply."""
        for resource_slice in self._slices.by_index(TAINT_INDEX, key):
            pool = self._slices.by_index(POOL_INDEX, pool_key(resource_slice))
            if _generation(resource_slice) == max(map(_generation, pool)):
                yield from _evicting_taints(resource_slice)[key]

    async def _evict(self, pod: ObjView, message: str) -> None:
        client = self._context.client
        metadata = pod["metadata"]
        condition = {
            "type": "DisruptionTarget",
            "status": "True",
            "reason": "DeletionByDeviceTaintManager",
            "message": message,
            "lastTransitionTime": rfc3339(self._context.clock.now()),
        }
        patch = {"metadata": {"uid": metadata["uid"]}, "status": {"conditions": [condition]}}
        with suppress(NotFoundError):
            await client.patch(
                PODS, metadata["name"], patch, metadata["namespace"], patch_type=STRATEGIC_MERGE, subresource="status"
            )
            await client.delete(PODS, metadata["name"], metadata["namespace"], uid=metadata["uid"])
            self._context.recorder.event(pod, "Normal", "DeviceTaintManagerEviction", message)
