"""Fills volumes from backups.

A claim that names a backup gets a VolumeRestore, which fills a temporary claim. Only when that has succeeded is the
volume bound to the real claim, so no pod ever sees it empty or half full. A VolumeRestore that the claim does not own,
as in a move, fills the claim's own volume.
"""

from contextlib import suppress
from datetime import timedelta

from windlass import AlreadyExistsError, Obj
from windlass.apis.resources import PERSISTENTVOLUMECLAIMS, PERSISTENTVOLUMES
from windlass.client import own_key, split_key
from windlass.clock import parse_rfc3339
from windlass.errors import ForbiddenError, InvalidError
from windlass.objects import (
    annotations_of,
    from_bytes,
    get_controller_of,
    is_being_deleted,
    is_controlled_by,
    new_controller_ref,
)
from windlass_backups.controllers import placement, temporaries
from windlass_backups.controllers.cluster import BY_CLAIM, Cluster, claim_key, status_of
from windlass_backups.controllers.obstacles import FailedError, NotYetError
from windlass_backups.controllers.tasks import RECHECK_SECONDS, TEMPORARY_RESOURCES, TaskLoop, check_ready
from windlass_backups.names import (
    FINISHED,
    METADATA_LOST,
    ON_NODE,
    RESTORE_NOW,
    RESTORES,
    Phase,
    awaits_backup,
    is_incomplete,
    is_stored,
    own_selector,
    phase_of,
    temporary_name,
)
from windlass_backups.ordering import distance
from windlass_backups.wording import FREE_SPACE_ADVICE
from windlass_kinds.objects.volumes import (
    NO_PROVISIONER,
    SELECTED_NODE,
    is_bound,
    is_claimed_by,
    keep_for,
    requested,
    storage_class_of,
    storage_of,
)

IDLE_RECHECK_SECONDS = 30.0
RETRY_AFTER = timedelta(minutes=1)
FINAL_REASONS = ("BackupFailed", "ClaimTooSmall", "UnsupportedFiles", "VolumeFull", "WrongVolumeMode")
"""Another attempt would fail in the same way."""
PLACEMENT_REASONS = ("NodeFull", "NodeLost", "NodeUnsupported", "ProvisioningFailed")
"""Another attempt needs another node."""
ROUTINE_REASONS = ("WaitingForConsumer", "WaitingForVolume", "WaitingForMount", "WaitingForRepository")
LASTING_REASONS = ("WaitingForConsumer", "BackupNotFound")
"""These may last for months, and an event ends them."""
INHERITED_FIELDS = ("resources", "volumeAttributesClassName")


class Restores(TaskLoop):
    """The loop of VolumeRestores, and of the claims that need one."""

    def __init__(self, cluster: Cluster) -> None:
        super().__init__("volume-restores", cluster, cluster.restores)
        self.loop.feed(cluster.claims, lambda claim: own_key(claim) if awaits_backup(claim) else ())
        self.loop.feed(cluster.backups, self._keys_of_backup, among=cluster.restores)

    def _keys_of_backup(self, backup: Obj) -> list[str]:
        restores = self.tasks.list(backup["metadata"]["namespace"])
        name = backup["metadata"]["name"]
        return [key for restore in restores if restore["spec"]["backupName"] == name for key in claim_key(restore)]

    async def reconcile(self, key: str) -> float | None:
        """Advance the restores of a claim, and clean up after those that are over."""
        claim = self.cluster.claims.get(*split_key(key))
        restores = self.tasks.by_index(BY_CLAIM, key)
        unfinished = [restore for restore in restores if phase_of(restore) not in FINISHED]
        needed = {(resource, restore["metadata"]["uid"]) for restore in unfinished for resource in TEMPORARY_RESOURCES}
        is_waiting = claim is not None and awaits_backup(claim) and not is_being_deleted(claim)
        own = next((restore for restore in restores if _populates(restore, claim)), None)
        if is_waiting and own and phase_of(own) == Phase.SUCCEEDED:
            # The temporary claim has the restored data until its volume is reserved for the real claim.
            needed.add((PERSISTENTVOLUMECLAIMS, own["metadata"]["uid"]))
        await temporaries.remove(self.cluster, key, "VolumeRestore", needed)
        for restore in unfinished:
            await self.attempt(restore, self.supervise if phase_of(restore) in ON_NODE else self._prepare)
        if claim is not None and is_waiting:
            await self._populate(claim, own)
        if any(status_of(restore).get("reason") not in LASTING_REASONS for restore in unfinished):
            return RECHECK_SECONDS
        return IDLE_RECHECK_SECONDS if is_waiting or unfinished else None

    # -- the claim that waits

    async def _populate(self, claim: Obj, restore: Obj | None) -> None:
        if restore is None:
            await self._create_restore(claim)
        elif phase_of(restore) == Phase.SUCCEEDED:
            await self._hand_over(claim, restore)
        elif phase_of(restore) == Phase.FAILED:
            self.warn(claim, "RestoreFailed", restore)
            await self._retry(claim, restore)
        elif phase_of(restore) in ON_NODE:
            text = f"node {restore['status']['node']} is restoring VolumeBackup {restore['spec']['backupName']}"
            self.cluster.recorder.event(claim, "Normal", "Restoring", text)
        elif status_of(restore).get("reason"):
            reason = restore["status"]["reason"]
            event_type = "Normal" if reason in ROUTINE_REASONS else "Warning"
            self.cluster.recorder.event(claim, event_type, reason, restore["status"]["message"])

    async def _create_restore(self, claim: Obj) -> None:
        metadata = claim["metadata"]
        source = claim["spec"]["dataSourceRef"]
        if source["kind"] != "VolumeBackup":
            self.cluster.recorder.event(claim, "Warning", "RestoreFailed", "dataSourceRef must name a VolumeBackup")
            return
        restore = {
            "metadata": {
                "name": f"{metadata['name'][:200].rstrip('.-')}-{metadata['uid'][:8]}",
                "ownerReferences": [new_controller_ref(claim)],
            },
            "spec": {"claimName": metadata["name"], "backupName": source["name"]},
        }
        try:
            with suppress(AlreadyExistsError):
                await self.cluster.client.create(RESTORES, restore, metadata["namespace"])
        except (ForbiddenError, InvalidError) as error:
            self.cluster.recorder.event(claim, "Warning", "RestoreFailed", str(error))

    async def _retry(self, claim: Obj, restore: Obj) -> None:
        """Delete a failed restore once another attempt is due. The next reconciliation creates a new one."""
        status = restore["status"]
        failed_at = parse_rfc3339(status.get("completionTime") or restore["metadata"]["creationTimestamp"])
        if status.get("reason") in FINAL_REASONS or distance(failed_at, self.cluster.clock.now()) < RETRY_AFTER:
            return
        if status.get("reason") in PLACEMENT_REASONS:
            # This is how a provisioner asks the scheduler for another node.
            await self.cluster.annotate(PERSISTENTVOLUMECLAIMS, claim, SELECTED_NODE, None)
        await self.cluster.delete(RESTORES, restore)

    async def _hand_over(self, claim: Obj, restore: Obj) -> None:
        """Reserve the filled volume for the claim. The binder does the rest."""
        cluster = self.cluster
        namespace = claim["metadata"]["namespace"]
        name = temporary_name(restore)
        volume = cluster.volumes.get("", restore["status"]["volumeName"])
        if cluster.pods.get(namespace, name) is not None or (volume and is_claimed_by(volume, claim)):
            return  # the restore's pod still mounts the volume, or it is reserved already
        filled = cluster.claims.get(namespace, name)
        if volume is None or filled is None or not is_claimed_by(volume, filled):
            await cluster.delete(RESTORES, restore)  # the volume was deleted, so start again
            return
        if SELECTED_NODE in annotations_of(filled):
            # A node expands only the claims for which it was selected.
            await cluster.annotate(PERSISTENTVOLUMECLAIMS, claim, SELECTED_NODE, annotations_of(filled)[SELECTED_NODE])
        reserved = keep_for(volume, claim)
        if temporaries.is_provisioned_for(volume, filled):
            # While it was temporary, the volume had the policy Delete.
            storage_class = cluster.classes.get("", storage_class_of(claim)) or {}
            reserved["spec"]["persistentVolumeReclaimPolicy"] = storage_class.get("reclaimPolicy", "Retain")
        await cluster.client.update(PERSISTENTVOLUMES, reserved)
        cluster.recorder.event(claim, "Normal", "Restored", f"restored VolumeBackup {restore['spec']['backupName']}")
        if restore["status"].get("reason") == METADATA_LOST:
            self.warn(claim, METADATA_LOST, restore)

    # -- the task

    async def _prepare(self, restore: Obj) -> None:
        cluster = self.cluster
        claim = cluster.claims.get(restore["metadata"]["namespace"], restore["spec"]["claimName"])
        is_of_claim = (get_controller_of(restore) or {}).get("kind") == "PersistentVolumeClaim"
        if claim is None or is_being_deleted(claim) or (is_of_claim and not _populates(restore, claim)):
            raise FailedError("ClaimNotFound", f"claim {restore['spec']['claimName']} does not exist")
        source = self._source(restore, claim)
        repository = cluster.repositories.get("", source["repository"])
        if repository is None:
            raise NotYetError("NoRepository", f"BackupRepository {source['repository']} does not exist")
        check_ready(repository, NotYetError)
        target = await self._temporary_claim(restore, claim) if is_of_claim else claim
        pod = await temporaries.hold(cluster, restore, target, [annotations_of(target).get(SELECTED_NODE, "")])
        if source["repository"] in cluster.locks.pruning:
            raise NotYetError("RepositoryBusy", f"BackupRepository {source['repository']} is being pruned")
        fields = {key: source[key] for key in ("repository", "snapshotID", "namespaceUID")}
        with cluster.locks.starting(restore, source["repository"]):
            await self.assign(restore, pod, target, {**fields, "clusterID": cluster.id(), "startTime": cluster.now()})

    def _source(self, restore: Obj, claim: Obj) -> Obj:
        """Return the status of a restore's backup, if that fits into the claim."""
        name = restore["spec"]["backupName"]
        backup = self.cluster.backups.get(restore["metadata"]["namespace"], name)
        if backup is None:
            raise NotYetError("BackupNotFound", f"VolumeBackup {name} does not exist. See `windlass volumes list`")
        status: Obj = status_of(backup)
        if phase_of(backup) == Phase.FAILED and not is_incomplete(backup):
            raise FailedError("BackupFailed", f"VolumeBackup {name} has failed. Create the claim from another one")
        if not is_stored(backup):
            raise NotYetError("WaitingForBackup", f"VolumeBackup {name} has not finished")
        mode = status.get("claim", {}).get("volumeMode", "Filesystem")
        if claim["spec"].get("volumeMode", "Filesystem") != mode:
            raise FailedError("WrongVolumeMode", f"VolumeBackup {name} needs a claim with volumeMode {mode}")
        # The files can exceed the original claim: they may be sparse, and not every volume enforces its size.
        needed_bytes = min(status.get("sizeBytes", 0), storage_of(status.get("claim")))
        if requested(claim) < needed_bytes:
            advice = f"Create the claim again with more than {from_bytes(needed_bytes)}"
            raise FailedError("ClaimTooSmall", f"VolumeBackup {name} does not fit into the claim. {advice}")
        return status

    async def _temporary_claim(self, restore: Obj, claim: Obj) -> Obj:
        cluster = self.cluster
        if claim["spec"].get("volumeName"):
            raise FailedError("AlreadyBound", "the claim was given another volume, which is left as it is")
        node = annotations_of(claim).get(SELECTED_NODE, "")
        exists = cluster.claims.get(claim["metadata"]["namespace"], temporary_name(restore)) is not None
        if not node and not exists and self._needs_consumer(claim):
            raise NotYetError("WaitingForConsumer", "the restore starts when a pod uses the claim")
        spec = {field: claim["spec"][field] for field in INHERITED_FIELDS if field in claim["spec"]}
        selector = own_selector(claim)
        if selector:
            spec["selector"] = selector
        temporary = await temporaries.temporary_claim(cluster, restore, claim, spec, node)
        selected = annotations_of(temporary).get(SELECTED_NODE)
        if selected:
            placement.check_node(selected, cluster.nodes.get("", selected))
        elif self._needs_consumer(claim) and not is_bound(temporary):
            raise FailedError("ProvisioningFailed", f"node {node} cannot provision the volume. {FREE_SPACE_ADVICE}")
        return temporary

    def _needs_consumer(self, claim: Obj) -> bool:
        """Return whether a pod is to choose the node. Without a provisioner, the scheduler would never do that."""
        provisioner = (self.cluster.classes.get("", storage_class_of(claim)) or {}).get("provisioner")
        is_urgent = annotations_of(claim).get(RESTORE_NOW) == "true"
        return temporaries.waits_for_consumer(self.cluster, claim) and provisioner != NO_PROVISIONER and not is_urgent


def _populates(restore: Obj, claim: Obj | None) -> bool:
    """Return whether a claim owns a restore. An earlier claim of the same name has another UID."""
    return claim is not None and is_controlled_by(restore, claim["metadata"]["uid"])
