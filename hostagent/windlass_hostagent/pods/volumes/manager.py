"""Publishes, refreshes and removes the volumes of this node's pods."""

import asyncio
from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextlib import AbstractContextManager, nullcontext, suppress
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from typing import Any

from windlass import ApiError, Clock, Obj, RuntimeDriverError, VolumeDriverError
from windlass.aio import every, wait_event
from windlass.aio.timeouts import clock_jump
from windlass.logs import get_logger
from windlass.objects import annotations_of
from windlass.plugin.hostfs import beneath, trees
from windlass.plugin.hostfs.threads import in_own_thread
from windlass.plugin.interfaces.runtime import Device, Mount, RuntimeDriver
from windlass.plugin.interfaces.volume import NodeVolumeDriver, Published, PublishRequest, VolumeAccess, VolumeBroker
from windlass_hostagent.claim_names import ClaimNames
from windlass_hostagent.driver_calls import MOUNT_SECONDS, call_driver, without_secret
from windlass_hostagent.fetch import Key, ObjectFetcher
from windlass_hostagent.metrics import storage_call
from windlass_hostagent.pod_fields import image_volumes, is_lost_path, spare_volumes, used_volumes
from windlass_hostagent.pods.termination_reason import TerminationReason
from windlass_hostagent.pods.volumes.attachments import AttachLimitError, LimitUpdating, NodeAttachments
from windlass_hostagent.pods.volumes.claims import ClaimError, check_claim, check_node, check_volume
from windlass_hostagent.pods.volumes.exclusive import ExclusiveVolumes
from windlass_hostagent.pods.volumes.grants import NodeGrants, NotGrantedError
from windlass_hostagent.pods.volumes.health import VolumeHealth, has_started
from windlass_hostagent.pods.volumes.kubelet_layout import KubeletLayout
from windlass_hostagent.pods.volumes.objects import WatchedObjects
from windlass_hostagent.pods.volumes.records import SUBPATHS, VOLUMES, PodVolume, PodVolumes
from windlass_hostagent.pods.volumes.selinux import relabel_mode
from windlass_hostagent.pods.volumes.spare_switch import SpareSwitch
from windlass_hostagent.pods.volumes.spares import SPARES, Spare, spares_of
from windlass_hostagent.pods.volumes.subpaths import bind_subpath
from windlass_hostagent.pods.volumes.tokens import PodTokens
from windlass_hostagent.pods.volumes.translate import (
    is_filled_from_image,
    nested_mount_points,
    plan_devices,
    plan_mounts,
)
from windlass_hostagent.pods.volumes.unpacking import Unpacker
from windlass_hostagent.pods.volumes.unsent.pod_end import PodUploads
from windlass_hostagent.pods.volumes.unsent.tracker import UnsentTracker
from windlass_hostagent.pods.volumes.uses import CLAIMS, Use, VolumeUses
from windlass_hostagent.volume_calls import Fetch
from windlass_kinds.core.v1.volumes.annotations import PROVISIONED_BY
from windlass_kinds.rules.claimed_volumes import claim_of, source_of
from windlass_kinds.rules.remote_volumes import is_remote

CSI = "csi"
IDLE_SECONDS = 3600.0
CONCURRENT_REFRESHES = 8
SLOW_REFRESH_SECONDS = 1.0
"""A refresh that takes longer does not count against `CONCURRENT_REFRESHES`."""
STATS_SECONDS = 2.0
"""How long statistics and eviction wait for all volumes together. Slower measurements appear in a later sample."""
RecordEvent = Callable[[Obj, str, str, str], None]
StatusOf = Callable[[str, str, str], Mapping[str, Any] | None]
"""Returns the latest status of a pod, given its namespace, name and UID."""
log = get_logger(__name__)


@dataclass(frozen=True, slots=True)
class VolumeNode:
    """The node's data that volumes need. `record_event(pod, type, reason, message)` records an Event.

    `current` returns the Node object, None while it is unknown.
    """

    data_dir: Path
    host_ips: Sequence[str]
    allocatable: Mapping[str, str]
    memory_bytes: int
    record_event: RecordEvent
    current: Callable[[], Obj | None] = lambda: None


@dataclass(frozen=True, slots=True)
class Mounted:
    """Whether a pod's volumes are mounted, and if not, after how many seconds to retry."""

    ready: bool
    retry_seconds: float | None = None


class VolumeManager:
    """The volumes of all pods of a node. `drivers` by the name under which they were registered."""

    def __init__(self, node: VolumeNode, drivers: Mapping[str, NodeVolumeDriver], client: Any, clock: Clock) -> None:
        self._node = node
        self._drivers = dict(drivers)
        self._by_source = {source: name for name, driver in drivers.items() for source in driver.sources}
        broker = self._drivers.get(self._by_source.get(CSI, ""))
        self.broker = broker if isinstance(broker, VolumeBroker) else None
        self._clock = clock
        self._objects = WatchedObjects(client, clock, self._object_changed)
        self._read = ObjectFetcher(client)
        self.uses = VolumeUses(node.data_dir, self._drivers, client)
        self._attachments = NodeAttachments(
            client, clock, read=self._read, current=node.current, recorded=self.uses.volumes
        )
        grants = NodeGrants(client, node.data_dir, node.current)
        self.exclusive = ExclusiveVolumes(client, clock, grants, self.uses, self._attachments.has_attacher)
        self.uses.admit = self.exclusive.admit
        self.uses.attach = self._attachments.attach
        self.uses.release = self._release
        self._health = VolumeHealth(self.uses, clock, self._users, node.record_event)
        self.unsent = UnsentTracker(node.data_dir, self.uses, client, clock, node.current)
        self.uses.before_upload = self.unsent.set_aside_if_fenced
        self.uploads = PodUploads(node.data_dir, self.uses, self.unsent)
        self._tokens = PodTokens(client, clock)
        self._unpacker = Unpacker(node.record_event)
        self._pods: dict[str, PodVolumes] = {}
        self.layout = KubeletLayout(node.data_dir, self.broker, self._pods.get, node.record_event)
        self._readers: dict[Key, set[tuple[str, str]]] = {}
        self._due = asyncio.Event()
        self._next_refresh = float("inf")
        self._with_spares: asyncio.Queue[PodVolumes] = asyncio.Queue()
        self.fail_pod: Callable[[str, TerminationReason], object] = lambda _uid, _cause: None
        self.on_claim_published: list[Callable[[], None]] = []
        self.prepare_claim: Callable[[Obj, Obj, Obj], Awaitable[Obj]] | None = None
        """Called with a claim, its PersistentVolume and a pod before the mount. Returns the PersistentVolume."""

    # -- called by the pod's worker

    async def mount(self, pod: Obj, ips: Sequence[str], wake: Callable[[], None]) -> Mounted:
        """Publish the missing volumes. A failure causes an Event, and does not delay other volumes or pods."""
        entry = self._entry(pod)
        entry.ips = ips
        entry.wake = wake
        await self.layout.add(pod)
        if entry.take(pod):
            self._due.set()
        if entry.ready:
            await self.layout.settle(entry, has_new=False)
            return Mounted(ready=True)
        async with entry.lock:
            await self._publish_due(entry, absent_only=True)
        due_at = entry.due_at()
        if due_at is not None and due_at < self._next_refresh:  # each wake-up looks at all pods
            self._due.set()
        if entry.ready:
            await self.layout.settle(entry, has_new=True)
            return Mounted(ready=True)
        waits = [v.retry_at - self._clock.monotonic() for v in entry.volumes.values() if v.published is None]
        return Mounted(ready=False, retry_seconds=max(0.0, min(waits)))

    def note(self, pod: Obj) -> None:
        """Accept a newer version of a pod. Never blocks."""
        entry = self._pods.get(pod["metadata"]["uid"])
        if entry is not None and entry.take(pod):
            self._due.set()

    async def confirm_grants(self, pod: Obj) -> None:
        """Raise RuntimeDriverError unless this node still has a pod's ReadWriteOnce volumes.

        Call it before each start.
        """
        for use in [volume.use for volume in self._entry(pod).volumes.values() if volume.use is not None]:
            try:
                await self.exclusive.confirm(use.name)
            except (ApiError, OSError, NotGrantedError) as error:
                text = f'cannot confirm that this node still has volume "{use.name}": {error}'
                raise RuntimeDriverError(text, reason="CreateContainerConfigError") from error

    async def container_mounts(self, pod: Obj, container: Obj, env: Mapping[str, str]) -> list[Mount]:
        """Return a container's mounts, after preparing each subPath. Raises RuntimeDriverError."""
        entry = self._entry(pod)
        published = {name: v.published for name, v in entry.volumes.items() if v.published is not None}
        for spare in self._spares(entry):
            published[spare.volume] = Published(str(await in_own_thread(spare.source)), readonly=True)
        images = image_volumes(pod)
        wanted = [mount for mount in container.get("volumeMounts") or () if mount["name"] not in images]
        plan = plan_mounts({**container, "volumeMounts": wanted}, published, env)
        found = []
        await self._unpack(entry)
        for volume, path in nested_mount_points(pod, plan):
            await in_own_thread(self._create_mount_point, volume, path)  # its file server may be down
        for index, planned in enumerate(plan):
            mode = await relabel_mode(pod, entry.volumes[planned.volume], planned.mount.host_path)
            mount = replace(planned.mount, selinux_relabel=mode)
            if planned.subpath:
                where = (
                    self._pod_dir(pod["metadata"]["uid"]) / SUBPATHS / planned.volume / container["name"] / str(index)
                )
                await self._bind(entry, mount.host_path, planned.subpath, where)
                mount = replace(mount, host_path=str(where))
            if is_filled_from_image(pod, planned, published[planned.volume]):
                mount = replace(mount, fill_from_image=True)
            found.append(mount)
        return found

    def container_devices(self, pod: Obj, container: Obj) -> list[Device]:
        """Return a container's block volumes. Raises RuntimeDriverError."""
        volumes = self._entry(pod).volumes
        return plan_devices(container, {name: v.published for name, v in volumes.items() if v.published is not None})

    async def unmount(self, uid: str) -> None:
        """Remove a pod's volumes, even if none was mounted.

        Safe to repeat. Raises VolumeDriverError that lists the failures.
        """
        entry = self._pods.pop(uid, None)
        self._forget(uid)
        if entry is None:
            await self._remove(uid)
            return
        async with entry.lock:
            self._forget(uid)  # again, because a publication in progress may have fetched objects
            try:
                await self._remove(uid)
            except VolumeDriverError as error:
                self._node.record_event(
                    entry.pod, "Warning", "FailedUnMount", f"UnmountVolume.TearDown failed: {error}"
                )
                self._pods.setdefault(uid, entry)
                raise

    def _forget(self, uid: str) -> None:
        """Stop watching the objects and renewing the tokens of a pod's volumes."""
        self._objects.drop(uid)
        self._tokens.forget(uid)
        for key, readers in list(self._readers.items()):
            self._readers[key] = {reader for reader in readers if reader[0] != uid}
            if not self._readers[key]:
                del self._readers[key]

    # -- called by the agent

    async def run(self) -> None:
        """Watch the objects that volumes project, and refresh the volumes, until cancelled."""
        async with asyncio.TaskGroup() as group:
            group.create_task(self._attachments.run())
            group.create_task(self._objects.run())
            group.create_task(self._health.run())
            group.create_task(self.unsent.run())
            group.create_task(self._refresh())
            group.create_task(self._follow_clock())

    async def switch_spares(self, runtime: RuntimeDriver, status_of: StatusOf) -> None:
        """Keep the mounts of the volumes that have spare copies current, until cancelled."""

        def current(entry: PodVolumes) -> tuple[Obj, list[Spare]] | None:
            metadata = entry.pod["metadata"]
            if self._pods.get(metadata["uid"]) is not entry:
                return None
            status = status_of(metadata["namespace"], metadata["name"], metadata["uid"])
            return {**entry.pod, "status": status}, self._spares(entry)

        async with asyncio.TaskGroup() as group:
            while True:
                switch = SpareSwitch(partial(current, await self._with_spares.get()), runtime, self._node.record_event)
                group.create_task(switch.run(self._clock))

    def published(self, uid: str, name: str) -> Published | None:
        """Return a pod's volume, or None if it is not published."""
        volume = self._pods[uid].volumes.get(name) if uid in self._pods else None
        return volume.published if volume else None

    def renew_tokens(self) -> None:
        """Request the tokens of all pods again."""
        self._tokens.discard_all()
        for entry in self._pods.values():
            for volume in entry.volumes.values():
                if volume.refresh_at is not None:
                    volume.changed()
        self._due.set()

    def retry_failed(self) -> None:
        """End the back-off of the volumes that are not published, because their driver may have arrived."""
        for entry in self._pods.values():
            for volume in entry.volumes.values():
                if volume.stale:
                    volume.changed()
            if not entry.ready:
                entry.wake()
        self._due.set()

    async def collect(self, is_known: Callable[[str], bool]) -> None:
        """Remove the volumes of pods that are no longer on this node.

        A failure is logged, and retried at the next call.
        """

        async def collect(uid: str) -> None:
            try:
                await self._remove(uid)
                await in_own_thread(trees.remove, str(self._pod_dir(uid)))
                log.info("orphan_volumes_removed", pod_uid=uid)
            except (VolumeDriverError, OSError) as error:
                log.warning("orphan_volumes_kept", pod_uid=uid, error=str(error))

        uids = await asyncio.to_thread(_names, self._node.data_dir / "pods")
        await every(*(collect(uid) for uid in uids if uid not in self._pods and not is_known(uid)))

    async def usage(self) -> dict[str, list[Obj]]:
        """Return the volumes' usage by pod uid for `/stats/summary`.

        Volumes that share a file system of the node are omitted.
        """
        found: dict[str, list[Obj]] = {}
        deadline = self._clock.monotonic() + STATS_SECONDS
        for uid, entry in list(self._pods.items()):
            for name, volume in list(entry.volumes.items()):
                try:
                    with self._calling(volume):
                        used = await volume.usage(max(0.0, deadline - self._clock.monotonic()))
                except Exception as error:  # noqa: BLE001 - one volume that cannot be measured must not hide the others
                    log.warning("volume_not_measured", pod_uid=uid, volume=name, error=repr(error))
                    continue
                if used.shared or used.used_bytes < 0:
                    continue
                shown: Obj = {"name": name, "usedBytes": used.used_bytes}
                claim = claim_of(entry.pod, volume.spec)
                if claim:
                    shown["pvcRef"] = {"name": claim, "namespace": entry.pod["metadata"]["namespace"]}
                numbers = {
                    "capacityBytes": used.capacity_bytes,
                    "availableBytes": used.available_bytes,
                    "inodesUsed": used.used_inodes,
                    "inodes": used.capacity_inodes,
                    "inodesFree": used.available_inodes,
                }
                shown.update({key: value for key, value in numbers.items() if value >= 0})
                found.setdefault(uid, []).append(shown)
        return found

    def all_drivers(self) -> list[NodeVolumeDriver]:
        """Return the node's volume drivers."""
        return list(self._drivers.values())

    def all_volumes(self) -> list[PodVolume]:
        """Return the volumes of all pods."""
        return [volume for entry in list(self._pods.values()) for volume in list(entry.volumes.values())]

    def statistics(self) -> dict[str, int]:
        """Return the number of pods, volumes and watched objects."""
        return {
            "pods": len(self._pods),
            "volumes": sum(len(e.volumes) for e in self._pods.values()),
            "watched": self._objects.watched(),
        }

    # -- internals

    def _pod_dir(self, uid: str) -> Path:
        return self._node.data_dir / "pods" / uid

    def _calling(self, volume: PodVolume) -> AbstractContextManager[None]:
        return self.uses.calls.as_before(volume.use.persistent_volume) if volume.use else nullcontext()

    def _users(self, volume_name: str) -> list[tuple[Obj, str]]:
        """Return the pods for which a PersistentVolume is published, with their names for it."""
        return [
            (entry.pod, name)
            for entry in self._pods.values()
            for name, volume in entry.volumes.items()
            if volume.use and volume.use.name == volume_name and (volume.published or has_started(entry.pod))
        ]

    async def _release(self, persistent_volume: Obj) -> None:
        # First, because unstaging may have set files aside, and a drain ends with the pod's deletion.
        await self.unsent.forget_if_done(persistent_volume["metadata"]["name"])
        await self._attachments.release(persistent_volume)
        await self.exclusive.release(persistent_volume["metadata"]["name"])

    def _spares(self, entry: PodVolumes) -> list[Spare]:
        return spares_of(entry, self._pod_dir(entry.pod["metadata"]["uid"]))

    def _entry(self, pod: Obj) -> PodVolumes:
        uid = pod["metadata"]["uid"]
        entry = self._pods.get(uid)
        if entry is None:
            entry = self._pods[uid] = PodVolumes(pod, {})
            if spare_volumes(pod):
                self._with_spares.put_nowait(entry)
        for spec in used_volumes(pod):  # an ephemeral container may be the first to use one
            if spec["name"] not in entry.volumes:
                entry.volumes[spec["name"]] = self._volume(uid, spec)
        return entry

    def _volume(self, uid: str, spec: Obj) -> PodVolume:
        source = next((key for key, value in spec.items() if key != "name" and value is not None), "emptyDir")
        name = self._driver_of(source, spec)
        target = self._pod_dir(uid) / VOLUMES / (name or "none") / spec["name"]
        return PodVolume(spec, source, self._drivers.get(name), target)

    def _driver_of(self, source: str, spec: Obj) -> str:
        """Return the name of the driver for an entry of a pod's volumes or a PersistentVolume's spec, or ''."""
        wanted = (spec[CSI].get("driver", ""), CSI) if spec.get(CSI) else (source,)
        return next((self._by_source[candidate] for candidate in wanted if candidate in self._by_source), "")

    async def _publish_due(self, entry: PodVolumes, *, absent_only: bool = False) -> None:
        now = self._clock.monotonic()
        times = ((volume, volume.due_at()) for volume in entry.volumes.values())
        due = [volume for volume, due_at in times if due_at is not None and due_at <= now]
        if absent_only:
            due = [v for v in due if v.published is None]
        async with asyncio.TaskGroup() as group:
            for volume in due:
                group.create_task(self._publish(entry, volume))

    async def _publish(self, entry: PodVolumes, volume: PodVolume) -> None:
        """Publish one volume. A failure causes an Event and a back-off, and keeps the existing content."""
        name = volume.spec["name"]
        plugin = self._driver_of(volume.source, volume.spec) or volume.source
        volume.stale = False
        try:
            async with asyncio.timeout(MOUNT_SECONDS):
                published = await storage_call("volume_mount", plugin, self._call_publish(entry, volume))
        except AttachLimitError as error:
            volume.failed(str(error), self._clock.monotonic())
            if isinstance(self.broker, LimitUpdating):  # first, so that the pod's replacement goes elsewhere
                await self.broker.update_limit(error.driver)
            self.fail_pod(entry.pod["metadata"]["uid"], TerminationReason("VolumeAttachmentLimitExceeded", str(error)))
            return
        except NotGrantedError as error:
            if volume.not_granted(str(error), self._clock.monotonic()):
                self._node.record_event(entry.pod, "Warning", "FailedAttachVolume", str(error))
            return
        except Exception as error:
            if not isinstance(error, VolumeDriverError | ApiError | OSError):
                log.exception("volume_driver_failed", volume=name, source=volume.source)
            text = str(error) or ("timed out" if isinstance(error, TimeoutError) else type(error).__name__)
            volume.failed(text, self._clock.monotonic())
            self._node.record_event(entry.pod, "Warning", "FailedMount", _failure_message(name, error, text))
            return
        # An object that changed during the call has marked the volume as stale, which `succeeded` would clear.
        stale = volume.stale
        volume.succeeded(published, self._clock.monotonic())
        volume.stale = stale
        if volume.use is not None:
            self._health.follow(volume.use)
            for notify in self.on_claim_published:
                notify()

    async def _call_publish(self, entry: PodVolumes, volume: PodVolume) -> Published:
        pod = entry.pod
        fetch = partial(self._fetch, pod["metadata"]["uid"], volume.spec["name"])
        claim = claim_of(pod, volume.spec)
        persistent_volume, staging = await self._stage_claim(pod, volume, claim, fetch) if claim else (None, "")
        volume.is_provisioned = persistent_volume is not None and PROVISIONED_BY in annotations_of(persistent_volume)
        volume.backing = persistent_volume["spec"] if persistent_volume else volume.spec
        if volume.driver is None:
            raise VolumeDriverError(
                f"no volume plugin matched: no driver on this node supports {volume.source} volumes"
            )
        if volume.spec["name"] in spare_volumes(pod):  # the driver would create a missing path
            return Published(volume.spec["hostPath"]["path"], readonly=True)
        await _check_not_lost(pod, volume.spec)
        if self.broker is not None and volume.source == "hostPath":
            await self.broker.prepare_pod(pod)
        self.layout.place_volume(entry, volume)
        volume.target.parent.mkdir(parents=True, exist_ok=True, mode=0o750)
        request = PublishRequest(
            pod=pod,
            volume=volume.spec,
            target=str(volume.target),
            readonly=bool((volume.spec.get("persistentVolumeClaim") or {}).get("readOnly")),
            persistent_volume=persistent_volume,
            staging=staging,
            fs_group=(pod["spec"].get("securityContext") or {}).get("fsGroup"),
            ips=entry.ips,
            host_ips=self._node.host_ips,
            allocatable=self._node.allocatable,
        )
        access = VolumeAccess(fetch, self._tokens.get, self._node.memory_bytes)
        with self._calling(volume):
            return await without_secret(volume.driver.node_publish_volume(request, access))

    async def _stage_claim(self, pod: Obj, volume: PodVolume, claim: str, fetch: Fetch) -> tuple[Obj, str]:
        """Resolve and stage a claim's volume. Return the PersistentVolume and its staging path."""
        uid = pod["metadata"]["uid"]
        name = volume.spec["name"]
        use = await self.uses.recorded(uid, name) or await self._find(pod, volume.spec, claim, fetch)
        volume.driver = self._drivers.get(use.driver)
        volume.target = self._pod_dir(uid) / VOLUMES / use.driver / name
        volume.use = use
        if has_started(pod):  # its mount is from an earlier agent, and staging it again may hang
            self._health.follow(use)
        if is_remote(use.persistent_volume):
            await asyncio.to_thread(ClaimNames(self._node.data_dir).note, use.persistent_volume)
        staged = await self.uses.begin(uid, name, use, fetch)
        await self.unsent.follow(use)
        if volume.published is None and not has_started(pod):
            await self.uploads.before_start(pod, use)
        return staged

    async def _find(self, pod: Obj, volume: Obj, claim_name: str, fetch: Fetch) -> Use:
        """Resolve a claim to its volume and driver. The claim is watched, because it may be bound later."""
        claim = await fetch("PersistentVolumeClaim", pod["metadata"]["namespace"], claim_name)
        name = check_claim(pod, volume, claim_name, claim)
        found = check_volume(pod, volume, claim or {}, await self._read("PersistentVolume", "", name))
        source = source_of(found)
        driver = self._driver_of(source, found["spec"])
        if self.broker is not None and self._drivers.get(driver) is self.broker:
            await self.broker.check_driver(source)  # first, because its registration labels the Node
        check_node(found, self._node.current())
        if not driver:
            raise VolumeDriverError(f"no volume plugin matched: no driver on this node supports {source} volumes")
        if claim is not None and self.prepare_claim is not None:
            found = await self.prepare_claim(claim, found, pod)
        return Use(driver, found)

    async def _fetch(self, uid: str, volume: str, kind: str, namespace: str, name: str) -> Obj | None:
        self._readers.setdefault((kind, namespace, name), set()).add((uid, volume))
        return await self._objects.fetch(uid, kind, namespace, name)

    def _object_changed(self, key: Key) -> None:
        for uid, name in self._readers.get(key, ()):
            entry = self._pods.get(uid)
            volume = entry.volumes.get(name) if entry else None
            if entry is None or volume is None:
                continue
            volume.changed()
            if volume.published is None:
                entry.wake()
        self._due.set()

    async def _follow_clock(self) -> None:
        """Replace the tokens after each jump of the clock, by which they have expired or are not valid yet."""
        while True:
            await clock_jump(self._clock)
            self.renew_tokens()

    async def _refresh(self) -> None:
        """Refresh the volumes that are due, a few pods at a time, until cancelled.

        A hung refresh delays only its own pod.
        """
        slots = asyncio.Semaphore(CONCURRENT_REFRESHES)
        async with asyncio.TaskGroup() as group:
            while True:
                self._due.clear()
                now = self._clock.monotonic()
                wait = IDLE_SECONDS
                for entry in list(self._pods.values()):
                    at = entry.due_at()
                    # Pods that have never been mounted are left to their workers.
                    if at is None or entry.refreshing or not entry.ready:
                        continue
                    if at <= now:
                        entry.refreshing = True
                        group.create_task(self._refresh_in_turn(entry, slots, group))
                    else:
                        wait = min(wait, at - now)
                self._next_refresh = now + wait
                await wait_event(self._due, self._clock, wait)

    async def _refresh_in_turn(self, entry: PodVolumes, slots: asyncio.Semaphore, group: asyncio.TaskGroup) -> None:
        async with slots:
            await asyncio.wait({group.create_task(self._refresh_one(entry))}, timeout=SLOW_REFRESH_SECONDS)

    async def _refresh_one(self, entry: PodVolumes) -> None:
        try:
            async with entry.lock:
                if self._pods.get(entry.pod["metadata"]["uid"]) is entry:
                    await self._publish_due(entry)
        finally:
            entry.refreshing = False
            self._due.set()

    async def _unpack(self, entry: PodVolumes) -> None:
        await self._unpacker.fill(entry)

    def _create_mount_point(self, volume: str, path: str) -> None:
        with suppress(OSError):  # a file is mounted on one of the volume's own, or the start reports the conflict
            beneath.make_directories(volume, path)

    async def _bind(self, entry: PodVolumes, volume: str, subpath: str, where: Path) -> None:
        async with entry.subpaths:
            try:
                self.layout.place_subpaths(entry.pod["metadata"]["uid"])
                async with asyncio.timeout(MOUNT_SECONDS):
                    await in_own_thread(bind_subpath, volume, subpath, where)
            except (VolumeDriverError, OSError) as error:
                raise RuntimeDriverError(
                    f"failed to prepare subPath for volumeMount: {str(error) or 'timed out'}",
                    reason="CreateContainerConfigError",
                ) from error

    async def _remove(self, uid: str) -> None:
        """Remove all volumes of a pod, using only the records on disk."""
        folder = self._pod_dir(uid)
        await self.layout.forget(uid)
        if not any((folder / part).exists() for part in (VOLUMES, SUBPATHS, CLAIMS)):
            await self.layout.remove(uid)
            return
        problems: list[str] = []
        try:
            await self.exclusive.before_unmount(uid)
            await self.layout.hide(uid)
            await in_own_thread(trees.remove, str(folder / SUBPATHS))
        except (ApiError, OSError) as error:
            raise VolumeDriverError(str(error), reason="FailedUnMount") from error
        for driver_name in await asyncio.to_thread(_names, folder / VOLUMES):
            for name in await asyncio.to_thread(_names, folder / VOLUMES / driver_name):
                target = folder / VOLUMES / driver_name / name
                use = await self.uses.recorded(uid, name) if (folder / CLAIMS / name).exists() else None
                try:
                    if use:
                        await self.unsent.before_unpublish(use.name)
                    with await self.uses.calls.for_teardown(use.persistent_volume) if use else nullcontext():
                        await self._unpublish(driver_name, str(target))
                except VolumeDriverError as error:
                    problems.append(f'volume "{name}": {error}')
        if problems:
            raise VolumeDriverError("; ".join(problems), reason="FailedUnMount")
        await self.uses.end(uid)
        await self.layout.remove(uid)
        try:
            await asyncio.to_thread(trees.remove, str(folder / VOLUMES))
            await asyncio.to_thread(trees.remove, str(folder / CLAIMS))
            await asyncio.to_thread(trees.remove, str(folder / SPARES))
        except OSError as error:
            raise VolumeDriverError(str(error), reason="FailedUnMount") from error

    async def _unpublish(self, driver_name: str, target: str) -> None:
        driver = self._drivers.get(driver_name)
        if driver is None:
            raise VolumeDriverError(f"driver {driver_name} is no longer installed", reason="FailedUnMount")
        unpublishing = call_driver(driver.node_unpublish_volume(target), MOUNT_SECONDS)
        await storage_call("volume_unmount", driver_name, unpublishing)


async def _check_not_lost(pod: Obj, volume: Obj) -> None:
    """Raise VolumeDriverError if an empty directory would take the place of lost files."""
    path = (volume.get("hostPath") or {}).get("path")
    if path and is_lost_path(pod, path) and not await in_own_thread(Path(path).exists):
        raise VolumeDriverError(f"{path} was lost with its machine; put it back, or create it to start empty")


def _failure_message(name: str, error: Exception, text: str) -> str:
    """Return the kubelet's Event message for a volume that could not be published. Pure."""
    if isinstance(error, ClaimError):
        return (
            f"Unable to attach or mount volumes: unmounted volumes=[{name}], unattached volumes=[], "
            f"failed to process volumes=[{name}]: {text}"
        )
    return f'MountVolume.SetUp failed for volume "{name}" : {text}'


def _names(path: Path) -> list[str]:
    """List a directory. A missing one is empty."""
    try:
        return sorted(entry.name for entry in path.iterdir())
    except FileNotFoundError, NotADirectoryError:
        return []
