"""Expands the volumes that this node provisioned to the size their claims request, online or offline.

The volume is expanded first, and then its file system, if it has one: at once while a pod uses it, otherwise when the
next pod does. The claim's conditions show the progress, as in Kubernetes. Its capacity is updated last.
"""

import asyncio
from collections.abc import Callable, Mapping
from enum import Enum
from functools import partial
from typing import Any

from windlass import Clock, Obj, VolumeDriverError
from windlass.apimachinery.meta import set_condition
from windlass.apimachinery.quantity import from_bytes
from windlass.apis.resources import PERSISTENTVOLUMECLAIMS, PERSISTENTVOLUMES
from windlass.clock import rfc3339
from windlass.plugin.interfaces.volume import NodeVolumeExpander, VolumeExpander
from windlass_hostagent.provisioning.ownership import OwnedCalls
from windlass_kinds.rules.claimed_volumes import is_bound, is_claimed_by, storage_of
from windlass_kinds.rules.volume_matching import capacity, requested

PENDING = "FileSystemResizePending"
PENDING_MESSAGE = "Waiting for user to (re-)start a pod to finish file system resize of volume on node."


class ExpansionStep(Enum):
    """The next step for a claim whose request has grown."""

    NOTHING = "nothing"
    VOLUME = "volume"
    FILE_SYSTEM = "file system"


def plan_expansion(claim: Obj, volume: Obj) -> ExpansionStep:
    """Return the next expansion step for a claim and its bound volume. Pure."""
    if not is_bound(claim) or not is_claimed_by(volume, claim):
        return ExpansionStep.NOTHING
    if requested(claim) > capacity(volume):
        return ExpansionStep.VOLUME
    shown = storage_of((claim.get("status") or {}).get("capacity"))
    return ExpansionStep.FILE_SYSTEM if shown < capacity(volume) else ExpansionStep.NOTHING


def expanded_status(claim: Obj, volume: Obj, now: str, *, pending: bool) -> Obj:
    """Return the patch for a claim's status: the new capacity, or a condition if the resize is `pending`. Pure."""
    conditions = [c for c in (claim["status"].get("conditions") or ()) if c["type"] not in (PENDING, "Resizing")]
    if pending:
        wanted = {"type": PENDING, "status": "True", "message": PENDING_MESSAGE}
        return {"conditions": set_condition(claim["status"].get("conditions"), wanted, now)}
    return {"conditions": conditions, "capacity": {"storage": volume["spec"]["capacity"]["storage"]}}


class VolumeExpansion:
    """Expands volumes. `staging_of` returns a volume's staging path, or None if no pod uses it. It may block."""

    def __init__(self, client: Any, recorder: Any, clock: Clock, staging_of: Callable[[str], str | None]) -> None:
        self._client = client
        self._recorder = recorder
        self._clock = clock
        self._staging_of = staging_of
        self._calls = OwnedCalls(client, clock)

    async def expand(self, claim: Obj, volume: Obj, driver: Any) -> str:
        """Run the remaining steps. Return the PersistentVolume's resource version if it was written, otherwise ''.

        Safe to repeat. Raises ApiError, and VolumeDriverError after recording an Event.
        """
        plan = plan_expansion(claim, volume)
        version = ""
        if plan is ExpansionStep.NOTHING:
            return ""
        try:
            if plan is ExpansionStep.VOLUME:
                volume = await self._expand_volume(claim, volume, driver)
                version = str(volume["metadata"]["resourceVersion"])
            pending = isinstance(driver, NodeVolumeExpander) and not await self._expand_file_system(volume, driver)
        except VolumeDriverError as error:
            text = f'resize volume "{volume["metadata"]["name"]}" failed: {error}'
            self._recorder.event(claim, "Warning", "VolumeResizeFailed", text)
            if capacity(volume) >= requested(claim):
                # Not every kernel supports online expansion, so the file system may have to wait until no pod uses it.
                await self._patch_status(
                    claim, expanded_status(claim, volume, rfc3339(self._clock.now()), pending=True)
                )
            raise
        has_changed = await self._patch_status(
            claim, expanded_status(claim, volume, rfc3339(self._clock.now()), pending=pending)
        )
        if has_changed and pending:
            self._record_event(claim, "FileSystemResizeRequired", "Require file system resize of volume on node")
        elif has_changed:
            self._record_event(claim, "VolumeResizeSuccessful", "Resize volume succeeded")
        return version

    async def _expand_volume(self, claim: Obj, volume: Obj, driver: Any) -> Obj:
        name = volume["metadata"]["name"]
        if not isinstance(driver, VolumeExpander):
            raise VolumeDriverError("the volume's driver does not support expansion")
        self._record_event(claim, "Resizing", f"External resizer is resizing volume {name}")
        size = await self._calls.call(volume, partial(driver.expand_volume, volume, requested(claim)))
        grown = {**volume, "spec": {**volume["spec"], "capacity": {"storage": from_bytes(size)}}}
        written: Obj = await self._client.update(PERSISTENTVOLUMES, grown)
        return written

    async def _expand_file_system(self, volume: Obj, driver: NodeVolumeExpander) -> bool:
        """Expand the file system of a volume that is in use. Return whether it was in use."""
        staging = await asyncio.to_thread(self._staging_of, volume["metadata"]["name"])
        if staging is None:
            return False
        await self._calls.call(volume, partial(driver.node_expand_volume, volume, staging))
        return True

    async def _patch_status(self, claim: Obj, status: Obj) -> bool:
        if all((claim["status"].get(key) or None) == (value or None) for key, value in status.items()):
            return False
        metadata = claim["metadata"]
        # The patch replaces all conditions, so it must not be based on an outdated list of unsent writes.
        patch = {"metadata": {"resourceVersion": metadata["resourceVersion"]}, "status": status}
        await self._client.patch(
            PERSISTENTVOLUMECLAIMS, metadata["name"], patch, metadata["namespace"], subresource="status"
        )
        return True

    def _record_event(self, claim: Mapping[str, Any], reason: str, text: str) -> None:
        self._recorder.event(claim, "Normal", reason, text)
