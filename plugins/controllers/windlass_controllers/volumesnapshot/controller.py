"""Creates the contents of VolumeSnapshots, mirrors their status, and deletes orphaned contents.

While Kubernetes' snapshot-controller runs, this one serves only the volumes of Windlass's own drivers, which that one
does not support.
"""

from functools import partial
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
from windlass.controllers.keyed import KeyedController, update_existing
from windlass.objects import annotations_of, is_being_deleted
from windlass.plugin.interfaces.controller import ControllerContext
from windlass_controllers.persistentvolume.placement import SNAPSHOT, awaited_sources, snapshot_key
from windlass_controllers.volumesnapshot.other_controller import OtherController
from windlass_controllers.volumesnapshot.plan import (
    BEING_DELETED,
    NoSnapshotError,
    bound_content,
    content_name,
    has_lost_snapshot,
    is_orphaned_content,
    is_protected,
    may_have_copy,
    mirrored_status,
    new_content,
    snapshot_finalizers,
    source_claim_keys,
)
from windlass_kinds.objects.volumes import CONTENT_FINALIZER, MADE_BY_NODE, STORAGE_PROVISIONER

CONTENT = "content:"
CLAIM_INDEX = "claim"
RESTORE_INDEX = "restored-snapshot"
SNAPSHOT_INDEX = "snapshot"
AGAIN_SECONDS = 900.0
TAKEOVER_SECONDS = 30.0
"""How soon an object that was left to the other controller is served, once that is gone."""


class VolumeSnapshotController(KeyedController):
    """A key is one snapshot or one content."""

    def __init__(self, context: ControllerContext) -> None:
        super().__init__("volumesnapshot", context)
        informer = context.informers.informer
        self._snapshots = informer(VOLUMESNAPSHOTS)
        self._contents = informer(VOLUMESNAPSHOTCONTENTS)
        self._classes = informer(VOLUMESNAPSHOTCLASSES)
        self._claims = informer(PERSISTENTVOLUMECLAIMS)
        self._volumes = informer(PERSISTENTVOLUMES)
        self._snapshots.add_index(CLAIM_INDEX, source_claim_keys)
        self._claims.add_index(RESTORE_INDEX, partial(awaited_sources, SNAPSHOT))
        self._contents.add_index(SNAPSHOT_INDEX, lambda content: [snapshot_key(content)])
        self._other = OtherController(context)
        self._lookups.append(self._volumes)
        self._optional_lookups += self._other.informers
        self.loop.feed(self._snapshots, self._keys_of_snapshot)
        self.loop.feed(self._contents, self._keys_of_content)
        self.loop.feed(self._claims, self._keys_of_claim)
        self.loop.feed(self._classes, lambda _class: self._waiting(self._snapshots.list()))

    @staticmethod
    def _keys_of_snapshot(snapshot: Obj) -> list[str]:
        return [*own_key(snapshot), f"{CONTENT}{content_name(snapshot)}"]

    @staticmethod
    def _keys_of_content(content: Obj) -> list[str]:
        return [f"{CONTENT}{content['metadata']['name']}", snapshot_key(content)]

    def _keys_of_claim(self, claim: Obj) -> list[str]:
        """Return the snapshots that wait for a claim, and the snapshot and content that it waits for."""
        keys = self._waiting(self._snapshots.by_index(CLAIM_INDEX, own_key(claim)[0]))
        for key in awaited_sources(SNAPSHOT, claim):
            contents = self._contents.by_index(SNAPSHOT_INDEX, key)
            keys += [key, *(f"{CONTENT}{content['metadata']['name']}" for content in contents)]
        return keys

    @staticmethod
    def _waiting(snapshots: Any) -> list[str]:
        """Return the keys of snapshots that have no content yet."""
        waiting = [
            snapshot
            for snapshot in snapshots
            if not (snapshot.get("status") or {}).get("boundVolumeSnapshotContentName")
        ]
        return [key for snapshot in waiting for key in own_key(snapshot)]

    async def reconcile(self, key: str) -> float | None:
        """Take the next step for a snapshot or a content."""
        if key.startswith(CONTENT):
            return await self._reconcile_content(key.removeprefix(CONTENT))
        snapshot = self._snapshots.get(*split_key(key))
        if snapshot is None:
            return None
        content = self._contents.get("", content_name(snapshot))
        if self._is_left_to_other(content or self._source(snapshot)[1]):
            return TAKEOVER_SECONDS
        if await self._protect(snapshot, content):
            return None  # the watch event follows
        if is_being_deleted(snapshot) and content is None:
            return None
        try:
            await self._write_status(snapshot, await self._status(snapshot))
        except NoSnapshotError as error:
            await self._report_failure(snapshot, f"Failed to create snapshot content with error {error}")
            return AGAIN_SECONDS
        return None

    async def _protect(self, snapshot: Obj, content: Obj | None) -> bool:
        """Keep a snapshot while claims wait for its data. Return whether its finalizers were changed."""
        metadata = snapshot["metadata"]
        is_deleted = is_being_deleted(snapshot)
        if self._other.is_running() and not is_deleted:
            return False  # it adds the same finalizer to every snapshot
        claims = self._claims.by_index(RESTORE_INDEX, own_key(snapshot)[0])
        has_data = content is not None or not is_deleted
        finalizers = snapshot_finalizers(snapshot, is_restored=bool(claims) and has_data)
        if finalizers != (metadata.get("finalizers") or []):
            updated = {**snapshot, "metadata": {**metadata, "finalizers": finalizers}}
            await update_existing(self._client, VOLUMESNAPSHOTS, updated)
            return True
        if is_deleted and claims and has_data:
            self._report_restore(snapshot, claims)
        return False

    def _report_restore(self, kept: Obj, claims: list[Obj]) -> None:
        name = min(claim["metadata"]["name"] for claim in claims)
        text = f"Snapshot is being used to restore a PVC, and is kept until claim {name} is bound or deleted"
        self._recorder.event(kept, "Warning", "SnapshotDeletePending", text)

    def _is_left_to_other(self, stored: Obj | None) -> bool:
        """Return whether another controller serves a content or a volume."""
        return not (stored and annotations_of(stored).get(MADE_BY_NODE)) and self._other.is_running()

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
        is_bound = content["spec"]["volumeSnapshotRef"].get("uid") and is_protected(content)
        if not (is_bound or is_being_deleted(content)):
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
        reference = content["spec"]["volumeSnapshotRef"]
        metadata = content["metadata"]
        snapshot = self._snapshots.get(reference["namespace"], reference["name"])
        is_lost = has_lost_snapshot(content, snapshot) and await self._is_deleted(reference)
        has_sidecar = not annotations_of(content).get(MADE_BY_NODE)
        finalizers = metadata.get("finalizers") or ()
        if is_lost and snapshot is None:
            claims = self._started_restores(content)
            if claims:
                self._report_restore(content, claims)
                return AGAIN_SECONDS
        if is_lost and BEING_DELETED not in annotations_of(content):
            await self._update_metadata(content, annotations={**annotations_of(content), BEING_DELETED: "yes"})
        elif is_lost and is_orphaned_content(content, snapshot):
            await self._client.delete(VOLUMESNAPSHOTCONTENTS, name, uid=metadata["uid"])
        elif (
            is_being_deleted(content) and has_sidecar and CONTENT_FINALIZER in finalizers and not may_have_copy(content)
        ):
            await self._update_metadata(
                content, finalizers=[finalizer for finalizer in finalizers if finalizer != CONTENT_FINALIZER]
            )
        return None

    def _started_restores(self, content: Obj) -> list[Obj]:
        """Return the claims that a provisioner may be restoring.

        This applies if their snapshot was deleted before it got its finalizer.
        """
        claims = self._claims.by_index(RESTORE_INDEX, snapshot_key(content))
        return [claim for claim in claims if STORAGE_PROVISIONER in annotations_of(claim)]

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
