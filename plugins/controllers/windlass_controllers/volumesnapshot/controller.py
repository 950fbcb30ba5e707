"""Creates the contents of VolumeSnapshots, mirrors their status, and deletes orphaned contents.

While Kubernetes' snapshot-controller runs, this one serves only the volumes of Windlass's own drivers, which that one
does not support.
"""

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
from windlass.objects import is_being_deleted
from windlass.objects.volumes import CONTENT_FINALIZER, MADE_BY_NODE, annotations
from windlass.plugin.interfaces.controller import ControllerContext
from windlass_controllers.keyed import KeyedController, update_existing
from windlass_controllers.volumesnapshot.other_controller import OtherController
from windlass_controllers.volumesnapshot.plan import (
    BEING_DELETED,
    NoSnapshotError,
    bound_content,
    content_name,
    has_lost_snapshot,
    is_orphaned_content,
    may_have_copy,
    mirrored_status,
    new_content,
)

CONTENT = "content:"
CLAIM_INDEX = "claim"
AGAIN_SECONDS = 900.0
TAKEOVER_SECONDS = 30.0
"""How soon an object that was left to the other controller is served, once that is gone."""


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
        self._other = OtherController(context)
        self._lookups += [self._volumes, *self._other.informers]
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
            return await self._reconcile_content(key.removeprefix(CONTENT))
        snapshot = self._snapshots.get(*split_key(key))
        if snapshot is None or snapshot["metadata"].get("deletionTimestamp"):
            return None
        if self._is_left_to_other(self._contents.get("", content_name(snapshot)) or self._source(snapshot)[1]):
            return TAKEOVER_SECONDS
        try:
            await self._write_status(snapshot, await self._status(snapshot))
        except NoSnapshotError as error:
            await self._report_failure(snapshot, f"Failed to create snapshot content with error {error}")
            return AGAIN_SECONDS
        return None

    def _is_left_to_other(self, stored: Obj | None) -> bool:
        """Return whether another controller serves a content or a volume."""
        return not (stored and annotations(stored).get(MADE_BY_NODE)) and self._other.is_running()

    def _source(self, snapshot: Obj) -> tuple[Obj | None, Obj | None]:
        """Return the claim and the volume to snapshot."""
        name = snapshot["spec"]["source"].get("persistentVolumeClaimName") or ""
        claim = self._claims.get(snapshot["metadata"]["namespace"], name)
        return claim, self._volumes.get("", claim["spec"].get("volumeName") or "") if claim else None

    async def _status(self, snapshot: Obj) -> Obj:
        content = self._contents.get("", content_name(snapshot))
        if content is None:
            content = await self._create_content(snapshot)
        status = mirrored_status(snapshot, content)
        if not (content["spec"]["volumeSnapshotRef"].get("uid") or is_being_deleted(content)):
            await self._client.update(VOLUMESNAPSHOTCONTENTS, bound_content(snapshot, content))
        return status

    async def _create_content(self, snapshot: Obj) -> Obj:
        source = snapshot["spec"]["source"]
        if source.get("volumeSnapshotContentName"):
            raise NoSnapshotError(f"VolumeSnapshotContent {source['volumeSnapshotContentName']} not found")
        wanted = new_content(snapshot, *self._source(snapshot), self._classes.list())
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

    async def _reconcile_content(self, name: str) -> float | None:
        """Take the next step for a content. The watch event of each write triggers the following step."""
        content = self._contents.get("", name)
        if content is None:
            return None
        if self._is_left_to_other(content):
            return TAKEOVER_SECONDS
        reference, metadata = content["spec"]["volumeSnapshotRef"], content["metadata"]
        snapshot = self._snapshots.get(reference["namespace"], reference["name"])
        is_lost = has_lost_snapshot(content, snapshot) and await self._is_deleted(reference)
        has_sidecar = not annotations(content).get(MADE_BY_NODE)
        finalizers = metadata.get("finalizers") or ()
        if is_lost and has_sidecar and BEING_DELETED not in annotations(content):
            await self._update_metadata(content, annotations={**annotations(content), BEING_DELETED: "yes"})
        elif is_lost and is_orphaned_content(content, snapshot):
            await self._client.delete(VOLUMESNAPSHOTCONTENTS, name, uid=metadata["uid"])
        elif (
            is_being_deleted(content) and has_sidecar and CONTENT_FINALIZER in finalizers and not may_have_copy(content)
        ):
            await self._update_metadata(content, finalizers=[one for one in finalizers if one != CONTENT_FINALIZER])
        return None

    async def _update_metadata(self, content: Obj, **fields: Any) -> None:
        await update_existing(
            self._client, VOLUMESNAPSHOTCONTENTS, {**content, "metadata": {**content["metadata"], **fields}}
        )

    async def _is_deleted(self, reference: Obj) -> bool:
        """Query the API server, because the cache may be older than the snapshot."""
        try:
            found = await self._client.get(VOLUMESNAPSHOTS, reference["name"], reference["namespace"])
        except NotFoundError:
            return True
        return bool(found["metadata"]["uid"] != reference["uid"])
