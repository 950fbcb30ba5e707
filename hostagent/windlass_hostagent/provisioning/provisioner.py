"""Provisions volumes for the pending claims of this node, and deletes released volumes.

The scheduler selects the node with Kubernetes' annotation, and the binder names the provisioner. The node watches only
those claims and the volumes that it created or took over. Creation and deletion are idempotent, so a new agent finishes
interrupted work.
"""

import asyncio
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from functools import partial
from typing import Any, NoReturn
from weakref import WeakValueDictionary

from windlass import AlreadyExistsError, ForbiddenError, NotFoundError, Obj, VolumeDriverError
from windlass.apimachinery.meta import annotations_of, key_of
from windlass.apis.resources import PERSISTENTVOLUMECLAIMS, PERSISTENTVOLUMES, STORAGECLASSES, VOLUMESNAPSHOTCONTENTS
from windlass.client import Informer, WorkQueue, split_key
from windlass.logs import get_logger
from windlass.plugin.interfaces.volume import CreatedVolume, CreateVolumeRequest, VolumeProvisioner
from windlass.plugin.interfaces.volume_secrets import using_secret
from windlass.plugin.isolation.volume_errors import UnknownOutcomeError
from windlass_hostagent.claim_names import ClaimNames
from windlass_hostagent.dispatch import reconcile_concurrently
from windlass_hostagent.driver_calls import PROVISION_SECONDS, call_driver
from windlass_hostagent.driver_threads import own_threads
from windlass_hostagent.pods.context import AgentContext
from windlass_hostagent.pods.volumes.grants import describe_writer, find_writer
from windlass_hostagent.provisioning.docker_volumes import DockerVolumes
from windlass_hostagent.provisioning.expansion import VolumeExpansion
from windlass_hostagent.provisioning.intents import Intents
from windlass_hostagent.provisioning.ownership import OwnedCalls
from windlass_hostagent.provisioning.plan import (
    Reclaim,
    can_reschedule,
    finalizers,
    find_content,
    is_shared,
    persistent_volume,
    plan_reclaim,
    requested_provisioner,
    volume_name,
    volume_request,
)
from windlass_hostagent.provisioning.snapshots import NodeSnapshots
from windlass_kinds.core.v1.volumes.access_modes import storage_class_of
from windlass_kinds.core.v1.volumes.annotations import MADE_BY_NODE, PROVISIONED_BY, SELECTED_NODE, STORAGE_PROVISIONER
from windlass_kinds.rules.claimed_volumes import PROVISIONER_FINALIZER, PROVISIONER_NODE, is_claimed_by
from windlass_kinds.rules.remote_volumes import is_remote, remote_class_of
from windlass_kinds.rules.volume_matching import claim_ref

CLAIM = "claim:"
VOLUME = "volume:"
SNAPSHOT = "snapshot:"
MAKING = "making"
FIRST_RETRY_SECONDS = 1.0
IN_USE_SECONDS = 5.0
STALE_CACHE_SECONDS = 0.2
EXHAUSTED = "ResourceExhausted"
NOT_SELECTED = "was not selected for the claim"
"""Tells NodeRestriction's denial from that of an admission policy."""
WORKERS = 16
"""For each StorageClass: enough to provision small volumes while most of them wait for long copies."""
log = get_logger(__name__)


def provisioners_of(drivers: Iterable[Any]) -> dict[str, VolumeProvisioner]:
    """Return the drivers that provision volumes, by their name in StorageClasses."""
    return {driver.provisioner: driver for driver in drivers if isinstance(driver, VolumeProvisioner)}


def node_labels(provisioners: Iterable[str]) -> dict[str, str]:
    """Return the labels from which the scheduler learns this node's provisioners."""
    return dict.fromkeys(provisioners, PROVISIONER_NODE)


class Provisioner:
    """Reconciles claims, volumes and snapshot contents, each under its own key.

    `staging_of` returns a volume's staging path: '' if it has none, and None if no pod uses it. It may block.
    """

    def __init__(
        self,
        node: AgentContext,
        provisioners: Mapping[str, VolumeProvisioner],
        staging_of: Callable[[str], str | None] = lambda _name: None,
        docker_volumes: DockerVolumes | None = None,
    ) -> None:
        self._name = node.node_name
        self._client = node.client
        self._recorder = node.recorder
        self._provisioners = provisioners
        self._staging_of = staging_of
        self._docker_volumes = docker_volumes
        self._expansion = VolumeExpansion(node.client, node.recorder, node.clock, staging_of)
        self._intents = Intents(node.data_dir / MAKING)
        self._claim_names = ClaimNames(node.data_dir)
        self._calls = OwnedCalls(node.client, node.clock)
        self._slots: WeakValueDictionary[str, asyncio.Semaphore] = WeakValueDictionary()
        self._written = "0"
        self._doubtful: set[str] = set()
        """The volumes whose source may have had a writer during the copy, until that copy is deleted."""
        self._queue = WorkQueue(node.clock, base_delay_seconds=FIRST_RETRY_SECONDS)
        self._claims = Informer(
            node.client, PERSISTENTVOLUMECLAIMS, clock=node.clock, field_selector=f"{SELECTED_NODE}={self._name}"
        )
        self._volumes = Informer(
            node.client, PERSISTENTVOLUMES, clock=node.clock, field_selector=f"{MADE_BY_NODE}={self._name}"
        )
        self._contents = Informer(
            node.client, VOLUMESNAPSHOTCONTENTS, clock=node.clock, field_selector=f"{MADE_BY_NODE}={self._name}"
        )
        self._snapshots = NodeSnapshots(node.client, node.clock, provisioners, self._volume_with_handle)
        self._contents.on_event(lambda _type, old, new: self._queue.add(SNAPSHOT + key_of(new or old or {})))
        self._claims.on_event(self._note_withdrawal)
        self._claims.on_event(lambda _type, old, new: self._queue.add(CLAIM + key_of(new or old or {})))
        self._volumes.on_event(lambda _type, old, new: self._queue.add(VOLUME + key_of(new or old or {})))

    async def run(self) -> None:
        """Reconcile until cancelled."""
        for claim, _ in await asyncio.to_thread(self._intents.left):
            self._doubtful.add(volume_name(claim))  # a withdrawal that an earlier agent saw or missed left no trace
        async with asyncio.TaskGroup() as group:
            group.create_task(self._volumes.run())
            await self._volumes.wait_synced()
            group.create_task(self._contents.run())
            await self._contents.wait_settled()
            group.create_task(self._claims.run())
            await self._claims.wait_synced()
            self._queue.add(MAKING)
            await reconcile_concurrently(self._queue, self._reconcile_in_turn, controller="node-provisioner")

    def _note_withdrawal(self, _type: object, old: Obj | None, new: Obj | None) -> None:
        if old is None:
            return
        if new is None:
            self._doubtful.discard(volume_name(old))
        elif STORAGE_PROVISIONER in annotations_of(old) and STORAGE_PROVISIONER not in annotations_of(new):
            self._doubtful.add(volume_name(old))

    async def _reconcile_in_turn(self, key: str) -> float | None:
        """Limit the work for each class separately, so that a server that hangs delays no other class."""
        async with self._slots.setdefault(self._class_of(key), asyncio.Semaphore(WORKERS)):
            return await self.reconcile(key)

    def _class_of(self, key: str) -> str:
        informer = self._volumes if key.startswith(VOLUME) else self._claims
        name = split_key(key.partition(":")[2])
        if key.startswith(SNAPSHOT):
            content = self._contents.get(*name)
            return remote_class_of(content) if content else ""
        obj = informer.get(*name)
        return storage_class_of(obj) if obj else MAKING

    def _volume_with_handle(self, handle: str) -> Obj | None:
        matching = (
            volume for volume in self._volumes.list() if (volume["spec"].get("csi") or {}).get("volumeHandle") == handle
        )
        return self._volumes.get("", handle) or next(matching, None)

    async def reconcile(self, key: str) -> float | None:
        """Reconcile a claim, volume or snapshot.

        Raises VolumeDriverError and ApiError, and is then retried with back-off.
        """
        if key.startswith(VOLUME):
            volume = self._volumes.get("", key.removeprefix(VOLUME))
            return await self._reclaim(volume) if volume else None
        if key.startswith(SNAPSHOT):
            content = self._contents.get("", key.removeprefix(SNAPSHOT))
            if content:
                await self._snapshots.reconcile(content)
            return None
        namespace, _, name = key.removeprefix(CLAIM).rpartition("/")
        claim = self._claims.get(namespace, name)
        if claim is None:
            if key == MAKING:
                await self._finish()
            else:
                self._queue.add(MAKING)  # another claim's driver may hang, and this name may be used again
            return None
        # Until the cache has our last write, a volume that was just provisioned or expanded would be handled again.
        if not self._volumes.has_seen(self._written):
            return STALE_CACHE_SECONDS
        await self._serve(claim)
        return None

    async def _serve(self, claim: Obj) -> None:
        """Provision or expand a claim's volume."""
        volume = self._volumes.get("", claim["spec"].get("volumeName") or volume_name(claim))
        if volume is not None:
            driver = self._provisioners.get(annotations_of(volume).get(PROVISIONED_BY, ""))
            self._written = await self._expansion.expand(claim, volume, driver) or self._written
            await self._attach(claim, volume)
            return
        provisioner = self._provisioners.get(requested_provisioner(claim, self._name))
        if provisioner is not None:
            await self._provision(claim, provisioner)

    async def _attach(self, claim: Obj | None, volume: Obj) -> None:
        """Give Docker a claim's data without waiting for a pod, since a project can be restored while it is down."""
        if self._docker_volumes is None or claim is None:
            return
        if is_claimed_by(volume, claim) and claim["spec"].get("volumeName") == volume["metadata"]["name"]:
            await self._docker_volumes.attach(claim, volume)

    def note_use(self, volume_name: str) -> None:
        """Note that a pod has started to use a volume, whose file system may need expansion."""
        volume = self._volumes.get("", volume_name)
        if volume is not None and claim_ref(volume):
            reference = claim_ref(volume)
            self._queue.add(f"{CLAIM}{reference['namespace']}/{reference['name']}")

    async def _provision(self, claim: Obj, provisioner: VolumeProvisioner) -> None:
        class_name = storage_class_of(claim)
        key = key_of(claim)
        storage_class: Obj = {}
        text = f'External provisioner is provisioning volume for claim "{key}"'
        self._recorder.event(claim, "Normal", "Provisioning", text)
        try:
            storage_class = await self._client.get(STORAGECLASSES, class_name)
            content = find_content(claim, self._volumes.list(), self._contents.list())
            secret = await self._calls.contexts.secret_of(storage_class)
            await asyncio.to_thread(self._intents.begin, volume_name(claim), claim, storage_class)
            request = volume_request(claim, storage_class, content)
            with using_secret(secret):
                created = await self._create(provisioner, claim, request, content.origin)
                if request.source is not None and is_remote(request.source) and request.name in self._doubtful:
                    await self._discard_clone(provisioner, claim, storage_class, created)
        except (VolumeDriverError, NotFoundError) as error:
            text = f'failed to provision volume with StorageClass "{class_name}": {error}'
            self._recorder.event(claim, "Warning", "ProvisioningFailed", text)
            if can_reschedule(claim, storage_class) and getattr(error, "reason", "") == EXHAUSTED:
                await self._reschedule(claim)
                return
            raise
        if await self._create_persistent_volume(claim, storage_class, created):
            text = f"Successfully provisioned volume {volume_name(claim)}"
            self._recorder.event(claim, "Normal", "ProvisioningSucceeded", text)

    async def _create(
        self, provisioner: VolumeProvisioner, claim: Obj, request: CreateVolumeRequest, origin: Obj | None = None
    ) -> CreatedVolume:
        """Create a volume whose intent is recorded. If the driver rejects it, the intent is removed."""
        try:
            with own_threads(request.name):
                return await self._calls.while_owning(origin, partial(provisioner.create_volume, request))
        except UnknownOutcomeError:
            raise
        except VolumeDriverError:
            if request.source is None or request.name not in self._doubtful:  # the next agent must doubt it too
                await asyncio.to_thread(self._intents.end, volume_name(claim))
            raise

    async def _discard_clone(
        self, provisioner: VolumeProvisioner, claim: Obj, storage_class: Obj, created: CreatedVolume
    ) -> NoReturn:
        """Delete a copy that may mix files of different moments, and raise VolumeDriverError."""
        volume = persistent_volume(claim, storage_class, created, self._name)
        await call_driver(provisioner.delete_volume(volume), PROVISION_SECONDS)
        self._doubtful.discard(volume_name(claim))
        await asyncio.to_thread(self._intents.end, volume_name(claim))
        raise VolumeDriverError("the source may have changed during the copy, which is discarded", reason="Aborted")

    async def _create_persistent_volume(self, claim: Obj, storage_class: Obj, created: CreatedVolume) -> bool:
        """Create the PersistentVolume of a provisioned volume. Return whether it is new."""
        wanted = persistent_volume(claim, storage_class, created, self._name)
        try:
            written = await self._client.create(PERSISTENTVOLUMES, wanted)
            self._written = written["metadata"]["resourceVersion"]
            is_new = True
        except AlreadyExistsError:
            is_new = False  # an earlier agent created it, and died before it removed the intent
        await asyncio.to_thread(self._intents.end, volume_name(claim))
        return is_new

    async def _finish(self) -> None:
        """Create PersistentVolumes for claims that were deleted during provisioning.

        They are then released and deleted as usual.

        Raises UnknownOutcomeError if a driver did not respond, after the other intents were handled.
        """
        unknown_outcome: UnknownOutcomeError | None = None
        for claim, storage_class in await asyncio.to_thread(self._intents.left):
            metadata = claim["metadata"]
            current = self._claims.get(metadata["namespace"], metadata["name"])
            provisioner = self._provisioners.get(storage_class["provisioner"])
            if provisioner is None or (current is not None and current["metadata"]["uid"] == metadata["uid"]):
                continue
            try:
                if await self._is_taken_over(claim, storage_class):
                    log.warning("provisioning_taken_over", volume=volume_name(claim))
                    await asyncio.to_thread(self._intents.end, volume_name(claim))
                    continue
                with using_secret(await self._calls.contexts.secret_of(storage_class)):
                    created = await self._create(provisioner, claim, volume_request(claim, storage_class))
            except UnknownOutcomeError as error:
                unknown_outcome = error
                continue
            except VolumeDriverError as error:
                log.info("volume_never_made", volume=volume_name(claim), reason=str(error))
                continue
            await self._create_persistent_volume(claim, storage_class, created)
        if unknown_outcome is not None:
            raise unknown_outcome

    async def _is_taken_over(self, claim: Obj, storage_class: Obj) -> bool:
        """Return whether a claim went to another node.

        Finishing here could then put an empty volume in a clone's place.

        This node may no longer read the claim, but a dry run shows whether it may still provision it.
        """
        trial = persistent_volume(claim, storage_class, CreatedVolume(1, {"local": {"path": "/unused"}}), self._name)
        try:
            await self._client.raw("POST", "/api/v1/persistentvolumes", params={"dryRun": "All"}, body=trial)
        except AlreadyExistsError:
            return True
        except ForbiddenError as error:
            return NOT_SELECTED in str(error)
        return False

    async def _reschedule(self, claim: Obj) -> None:
        """Let the scheduler choose another node, as Kubernetes' provisioners do."""
        metadata = claim["metadata"]
        patch = {"metadata": {"resourceVersion": metadata["resourceVersion"], "annotations": {SELECTED_NODE: None}}}
        await self._client.patch(PERSISTENTVOLUMECLAIMS, metadata["name"], patch, metadata["namespace"])

    async def _reclaim(self, volume: Obj) -> float | None:
        plan = plan_reclaim(volume)
        name = volume["metadata"]["name"]
        if plan is Reclaim.KEEP:
            # A crash can leave the intent. After a restore without the claim, `_finish` would have the data deleted.
            await asyncio.to_thread(self._intents.end, name)
            await asyncio.to_thread(self._claim_names.note, volume)
            reference = claim_ref(volume)
            if is_remote(volume):
                self.note_use(name)  # after a takeover, its claim may have arrived first
            await self._attach(self._claims.get(reference.get("namespace", ""), reference.get("name", "")), volume)
            return None
        if plan is Reclaim.DELETE:
            if await asyncio.to_thread(self._staging_of, name) is not None:
                return IN_USE_SECONDS  # a force-deleted pod is still terminating
            if is_shared(volume, self._volumes.list()):
                return IN_USE_SECONDS
            writer = await find_writer(self._client, volume)
            if writer is not None:
                self._recorder.event(volume, "Warning", "VolumeFailedDelete", describe_writer(writer))
                return IN_USE_SECONDS
            await self._delete(volume)
            await asyncio.to_thread(self._claim_names.forget, name)
        # The update queues the volume again, and the cache may not have the deletion by then.
        with suppress(NotFoundError):
            if PROVISIONER_FINALIZER in finalizers(volume):
                kept = [finalizer for finalizer in finalizers(volume) if finalizer != PROVISIONER_FINALIZER]
                volume = await self._client.update(
                    PERSISTENTVOLUMES, {**volume, "metadata": {**volume["metadata"], "finalizers": kept}}
                )
            if plan is Reclaim.DELETE and not volume["metadata"].get("deletionTimestamp"):
                await self._client.delete(PERSISTENTVOLUMES, name, uid=volume["metadata"]["uid"])
        return None

    async def _delete(self, volume: Obj) -> None:
        """Delete a volume's data. Records an Event and raises VolumeDriverError if that fails."""
        name = annotations_of(volume).get(PROVISIONED_BY, "")
        provisioner = self._provisioners.get(name)
        problem = "" if provisioner else f"node {self._name} no longer has the provisioner {name}"
        if provisioner:
            try:
                if self._docker_volumes is not None:
                    await self._docker_volumes.release(volume)
                await self._calls.call(volume, partial(provisioner.delete_volume, volume))
            except VolumeDriverError as error:
                problem = str(error)
        if problem:
            self._recorder.event(volume, "Warning", "VolumeFailedDelete", problem)
            raise VolumeDriverError(problem)
