"""Creates and deletes the snapshots of this node's volumes."""

from collections.abc import Callable
from functools import partial
from typing import Any

from windlass import Clock, Obj, ObjView, VolumeDriverError
from windlass.apimachinery.meta import annotations_of, is_being_deleted
from windlass.apis.resources import VOLUMESNAPSHOTCONTENTS
from windlass.clock import rfc3339
from windlass.plugin.interfaces.volume import VolumeSnapshotter
from windlass_hostagent.provisioning.ownership import OwnedCalls
from windlass_kinds.rules.snapshots import BEING_DELETED, CONTENT_FINALIZER

NANOSECONDS = 1_000_000_000


class NodeSnapshots:
    """`drivers` is keyed by the driver name in snapshot classes.

    `volume_of` returns a volume of this node by handle.
    """

    def __init__(self, client: Any, clock: Clock, drivers: ObjView, volume_of: Callable[[str], Obj | None]) -> None:
        self._client = client
        self._clock = clock
        self._drivers = drivers
        self._volume_of = volume_of
        self._calls = OwnedCalls(client, clock)

    async def reconcile(self, content: Obj) -> None:
        """Create or delete a content's snapshot.

        Raises ApiError, and VolumeDriverError after writing it to the status.
        """
        driver = self._drivers.get(content["spec"]["driver"])
        handle = (content.get("status") or {}).get("snapshotHandle")
        is_deleted = is_being_deleted(content) and not _has_snapshot(content)
        try:
            if is_deleted:
                await self._remove(content, driver, handle or content["metadata"]["name"])
            elif not handle and content["spec"]["source"].get("volumeHandle"):
                await self._copy(content, driver)
        except VolumeDriverError as error:
            text = f"Failed to {'delete' if is_deleted else 'create'} snapshot: {error}"
            await self._patch_status(content, {"readyToUse": False, "error": {"message": text, "time": self._now()}})
            raise

    async def _copy(self, content: Obj, driver: Any) -> None:
        name = content["spec"]["source"]["volumeHandle"]
        volume = self._volume_of(name)
        if volume is None:
            raise VolumeDriverError(f"volume {name} is not on this node")
        began = self._clock.now().timestamp()
        snapshot = await self._calls.call(
            volume, partial(_snapshotter(driver).create_snapshot, content["metadata"]["name"], volume)
        )
        status = {
            "snapshotHandle": snapshot.handle,
            "restoreSize": snapshot.size_bytes,
            "creationTime": int(began) * NANOSECONDS,
            "readyToUse": True,
            "error": None,
        }
        await self._patch_status(content, status)

    async def _remove(self, content: Obj, driver: Any, handle: str) -> None:
        metadata = content["metadata"]
        finalizers = metadata.get("finalizers") or []
        if CONTENT_FINALIZER not in finalizers:
            return
        if content["spec"]["deletionPolicy"] == "Delete":
            await self._calls.call(content, partial(_snapshotter(driver).delete_snapshot, handle))
        kept = [finalizer for finalizer in finalizers if finalizer != CONTENT_FINALIZER]
        await self._client.update(VOLUMESNAPSHOTCONTENTS, {**content, "metadata": {**metadata, "finalizers": kept}})

    async def _patch_status(self, content: Obj, status: Obj) -> None:
        before = (content.get("status") or {}).get("error") or {}
        if status["error"] and before.get("message") == status["error"]["message"]:
            return
        name = content["metadata"]["name"]
        await self._client.patch(VOLUMESNAPSHOTCONTENTS, name, {"status": status}, subresource="status")

    def _now(self) -> str:
        return rfc3339(self._clock.now())


def _has_snapshot(content: Obj) -> bool:
    """Return whether a VolumeSnapshot still needs a content's data.

    Nodes cannot read snapshots, so an annotation tells.
    """
    return bool(content["spec"]["volumeSnapshotRef"].get("uid")) and BEING_DELETED not in annotations_of(content)


def _snapshotter(driver: Any) -> VolumeSnapshotter:
    if not isinstance(driver, VolumeSnapshotter):
        raise VolumeDriverError("the volume's driver does not support snapshots")
    return driver
