"""Creates the contents of VolumeSnapshots, mirrors their status, and deletes orphaned contents."""

from typing import Any

from windlass import AlreadyExistsError, NotFoundError, Obj
from windlass.apis.resources import (
    PERSISTENTVOLUMECLAIMS,
    PERSISTENTVOLUMES,
    VOLUMESNAPSHOTCLASSES,
    VOLUMESNAPSHOTCONTENTS,
    VOLUMESNAPSHOTS,
)
from windlass.client import own_key, split_key
from windlass.clock import rfc3339
from windlass.objects.volumes import CONTENT_FINALIZER, MADE_BY_NODE, annotations
from windlass.plugin.interfaces.controller import ControllerContext
from windlass_controllers.keyed import KeyedController
from windlass_controllers.volumesnapshot.plan import (
    NoSnapshotError,
    content_name,
    is_orphaned_content,
    mirrored_status,
    new_content,
)

CONTENT = "content:"
CLAIM_INDEX = "claim"
AGAIN_SECONDS = 900.0


def _claim_keys(snapshot: Any) -> list[str]:
    name = snapshot["spec"]["source"].get("persistentVolumeClaimName")
    return [f"{snapshot['metadata']['namespace']}/{name}"] if name else []


class VolumeSnapshotController(KeyedController):
    """A key is one snapshot or one content."""

    def __init__(self, context: ControllerContext) -> None:
        super().__init__("volumesnapshot", context)
        informer = context.informers.informer
        self._snapshots, self._contents = informer(VOLUMESNAPSHOTS), informer(VOLUMESNAPSHOTCONTENTS)
        self._classes = informer(VOLUMESNAPSHOTCLASSES)
        self._claims, self._volumes = informer(PERSISTENTVOLUMECLAIMS), informer(PERSISTENTVOLUMES)
        self._snapshots.add_index(CLAIM_INDEX, _claim_keys)
        self._lookups.append(self._volumes)
        self.loop.feed(self._snapshots, self._keys_of_snapshot)
        self.loop.feed(self._contents, self._keys_of_content)
        self.loop.feed(
            self._claims, lambda claim: self._waiting(self._snapshots.by_index(CLAIM_INDEX, own_key(claim)[0]))
        )
        self.loop.feed(self._classes, lambda _class: self._waiting(self._snapshots.list()))

    @staticmethod
    def _keys_of_snapshot(snapshot: Obj) -> list[str]:
        return [*own_key(snapshot), f"{CONTENT}{content_name(snapshot)}"]

    @staticmethod
    def _keys_of_content(content: Obj) -> list[str]:
        reference = content["spec"]["volumeSnapshotRef"]
        return [f"{CONTENT}{content['metadata']['name']}", f"{reference['namespace']}/{reference['name']}"]

    @staticmethod
    def _waiting(snapshots: Any) -> list[str]:
        """Return the keys of snapshots that have no content yet."""
        waiting = [one for one in snapshots if not (one.get("status") or {}).get("boundVolumeSnapshotContentName")]
        return [key for snapshot in waiting for key in own_key(snapshot)]

    async def reconcile(self, key: str) -> float | None:
        """Take the next step for a snapshot or a content."""
        if key.startswith(CONTENT):
            await self._reconcile_content(key.removeprefix(CONTENT))
            return None
        snapshot = self._snapshots.get(*split_key(key))
        if snapshot is None or snapshot["metadata"].get("deletionTimestamp"):
            return None
        try:
            await self._write_status(snapshot, await self._status(snapshot))
        except NoSnapshotError as error:
            await self._report_failure(snapshot, f"Failed to create snapshot content with error {error}")
            return AGAIN_SECONDS
        return None

    async def _status(self, snapshot: Obj) -> Obj:
        content = self._contents.get("", content_name(snapshot))
        if content is None:
            content = await self._create_content(snapshot)
        return mirrored_status(snapshot, content)

    async def _create_content(self, snapshot: Obj) -> Obj:
        source = snapshot["spec"]["source"]
        if source.get("volumeSnapshotContentName"):
            raise NoSnapshotError(f"VolumeSnapshotContent {source['volumeSnapshotContentName']} not found")
        claim = self._claims.get(snapshot["metadata"]["namespace"], source["persistentVolumeClaimName"])
        volume = self._volumes.get("", claim["spec"].get("volumeName") or "") if claim else None
        wanted = new_content(snapshot, claim, volume, self._classes.list())
        try:
            stored: Obj = await self._client.create(VOLUMESNAPSHOTCONTENTS, wanted)
        except AlreadyExistsError:
            return await self._client.get(VOLUMESNAPSHOTCONTENTS, wanted["metadata"]["name"])
        metadata = snapshot["metadata"]
        text = f"Waiting for a snapshot {metadata['namespace']}/{metadata['name']} to be created by the CSI driver."
        self._recorder.event(snapshot, "Normal", "CreatingSnapshot", text)
        return stored

    async def _write_status(self, snapshot: Obj, status: Obj) -> None:
        before = snapshot.get("status") or {}
        if status == before:
            return
        await self._client.update(VOLUMESNAPSHOTS, {**snapshot, "status": status}, subresource="status")
        if status["readyToUse"] and not before.get("readyToUse"):
            metadata = snapshot["metadata"]
            text = f"Snapshot {metadata['namespace']}/{metadata['name']} is ready to use."
            self._recorder.event(snapshot, "Normal", "SnapshotReady", text)

    async def _report_failure(self, snapshot: Obj, text: str) -> None:
        """Report once why there is no snapshot. It is enqueued again when the missing object appears."""
        before = (snapshot.get("status") or {}).get("error") or {}
        if before.get("message") == text:
            return
        self._recorder.event(snapshot, "Warning", "SnapshotContentCreationFailed", text)
        error = {"message": text, "time": rfc3339(self._clock.now())}
        status = {**(snapshot.get("status") or {}), "readyToUse": False, "error": error}
        await self._client.update(VOLUMESNAPSHOTS, {**snapshot, "status": status}, subresource="status")

    async def _reconcile_content(self, name: str) -> None:
        content = self._contents.get("", name)
        if content is None:
            return
        reference, metadata = content["spec"]["volumeSnapshotRef"], content["metadata"]
        snapshot = self._snapshots.get(reference["namespace"], reference["name"])
        if is_orphaned_content(content, snapshot) and await self._is_deleted(reference):
            await self._client.delete(VOLUMESNAPSHOTCONTENTS, name, uid=metadata["uid"])
        elif metadata.get("deletionTimestamp") and not annotations(content).get(MADE_BY_NODE):
            # A third-party driver stores the copy, and has its own finalizers.
            kept = [one for one in metadata.get("finalizers") or () if one != CONTENT_FINALIZER]
            if len(kept) != len(metadata.get("finalizers") or ()):
                await self._client.update(
                    VOLUMESNAPSHOTCONTENTS, {**content, "metadata": {**metadata, "finalizers": kept}}
                )

    async def _is_deleted(self, reference: Obj) -> bool:
        """Query the API server, because the cache may be older than the snapshot."""
        try:
            found = await self._client.get(VOLUMESNAPSHOTS, reference["name"], reference["namespace"])
        except NotFoundError:
            return True
        return bool(found["metadata"]["uid"] != reference["uid"])
