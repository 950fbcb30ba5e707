"""Polls the volumes whose driver has a write cache, and publishes what their servers lack.

The file `uploading/PV` records such a volume. It is on disk before a container can write to the volume. The file
`unsent-claims/PV` has its current report, if any, for `windlass down --purge`, which has no API server.
"""

import asyncio
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

from windlass import ApiError, Clock, Obj, VolumeDriverError
from windlass.aio import first, within
from windlass.logs import get_logger
from windlass.plugin.hostfs.files import write_atomically
from windlass.plugin.interfaces.unsent_writes import UnsentWrites, VolumeUploader
from windlass.plugin.interfaces.volume import VolumeFencer
from windlass.plugin.isolation.volume_errors import redact
from windlass_hostagent.driver_calls import MOUNT_SECONDS, call_driver
from windlass_hostagent.pods.termination_reason import TerminationReason, disruption_target
from windlass_hostagent.pods.volumes.unsent.condition import Report, describe, describe_failure
from windlass_hostagent.pods.volumes.unsent.publisher import ClaimPublisher
from windlass_hostagent.pods.volumes.uses import Use, VolumeUses, read_use, write_use
from windlass_kinds.core.v1.volumes.unsent_writes import UNKNOWN, WAITING
from windlass_kinds.rules.remote_volumes import is_fenced
from windlass_kinds.rules.volume_matching import claim_ref

FOLDER = "uploading"
NOTES = "unsent-claims"
POLL_SECONDS = 2.0
CALL_SECONDS = 10.0
"""For the driver, which reads only local state, and again for the API server."""
RESUME_SECONDS = 30.0
log = get_logger(__name__)


@dataclass(slots=True)
class TrackedVolume:
    """The last known state of a volume. `waiters` are called once, at its next change."""

    use: Use
    publisher: ClaimPublisher
    unsent: UnsentWrites = field(default_factory=UnsentWrites)
    report: Report | None = None
    waiters: dict[str, Callable[[], None]] = field(default_factory=dict)
    lock: asyncio.Lock = field(default_factory=asyncio.Lock)
    checked: asyncio.Event = field(default_factory=asyncio.Event)

    @property
    def is_waiting(self) -> bool:
        """Whether files wait for an upload. A driver that does not respond may have some."""
        return self.report is not None and self.report.reason in (WAITING, UNKNOWN)

    @property
    def is_published(self) -> bool:
        """Whether the claim shows the report."""
        return self.publisher.shows(self.report)


class UnsentTracker:
    """The tracked volumes of a node. `current` returns the Node, or None while it is unknown."""

    def __init__(
        self, data_dir: Path, uses: VolumeUses, client: Any, clock: Clock, current: Callable[[], Obj | None]
    ) -> None:
        self.fail_pod: Callable[[str, TerminationReason], object] = lambda _uid, _cause: None
        self._folder = data_dir / FOLDER
        self._notes = data_dir / NOTES
        self._uses = uses
        self._client = client
        self._clock = clock
        self._current = current
        self._volumes: dict[str, TrackedVolume] = {}
        self._new: asyncio.Queue[TrackedVolume] = asyncio.Queue()
        self._records = asyncio.Lock()
        self._is_loaded = False

    async def follow(self, use: Use) -> None:
        """Track a volume that was staged for a pod, if its driver has a write cache. Raises OSError."""
        if not isinstance(self._uses.driver(use), VolumeUploader):
            return
        await self._load()
        async with self._records:
            known = self._volumes.get(use.name)
            if known is not None and known.publisher.claim.get("uid") == claim_ref(use.persistent_volume).get("uid"):
                return
            await asyncio.to_thread(write_use, self._folder / use.name, use, sync=True)
            self._add(use, is_new=known is None)

    async def is_idle(self) -> bool:
        """Return whether no volume is tracked. Raises OSError."""
        await self._load()
        return not self._volumes

    async def check(self, name: str) -> TrackedVolume | None:
        """Query a PersistentVolume's driver now, and try to publish the result. Return None if it is not tracked."""
        await self._load()
        volume = self._volumes.get(name)
        if volume is not None:
            await self._check(volume)
        return volume

    async def set_aside_if_fenced(self, name: str) -> None:
        """Keep a fenced node from uploading the files that its pods' replacements have done without.

        The caller has the volume's lock. Raises VolumeDriverError.
        """
        await self._load()
        volume = self._volumes.get(name)
        node = self._current()
        if volume is None or (node is not None and not is_fenced(node)):
            return
        await self._check(volume)
        if not volume.unsent.waiting or not isinstance(self._uses.driver(volume.use), VolumeFencer):
            return
        if node is None:
            raise VolumeDriverError(f"the uploads of volume {name} wait until the agent has read its Node")
        await self._set_aside(volume)

    async def before_unpublish(self, name: str) -> None:
        """On a fenced node, set a volume's files aside first, as `VolumeFencer` requires. Raises VolumeDriverError."""
        node = self._current()
        if node is None or is_fenced(node):
            async with self._uses.lock(name):
                await self.set_aside_if_fenced(name)

    async def run(self) -> None:
        """Poll until cancelled."""
        await self._load()
        async with asyncio.TaskGroup() as group:
            while True:
                group.create_task(self._track(await self._new.get()))

    async def _load(self) -> None:
        if self._is_loaded:
            return
        async with self._records:
            if not self._is_loaded:
                for use in await asyncio.to_thread(self._read_records):
                    self._add(use, is_new=False)
                self._is_loaded = True

    def _read_records(self) -> list[Use]:
        found = {use.name: use for use in map(read_use, self._folder.glob("[!.]*")) if use is not None}
        for use in self._uses.staged():  # a staged volume may have no record
            if use.name not in found and self._has_write_cache(use):
                found[use.name] = use
                try:
                    write_use(self._folder / use.name, use, sync=True)
                except OSError as error:  # a full disk must not stop the agent
                    log.warning("uploading_volume_not_recorded", volume=use.name, error=str(error))
        return list(found.values())

    def _has_write_cache(self, use: Use) -> bool:
        try:
            return isinstance(self._uses.driver(use), VolumeUploader)
        except VolumeDriverError:
            return False

    def _add(self, use: Use, *, is_new: bool) -> None:
        publisher = ClaimPublisher(self._client, self._clock, claim_ref(use.persistent_volume), is_new=is_new)
        volume = TrackedVolume(use, publisher)
        self._volumes[use.name] = volume
        self._new.put_nowait(volume)

    async def _track(self, volume: TrackedVolume) -> None:
        # Two tasks, because staging may hang on the server while the report must stay current.
        await first(self._poll(volume), self._keep_uploading(volume))

    async def _poll(self, volume: TrackedVolume) -> None:
        while self._volumes.get(volume.use.name) is volume:
            try:
                await self._poll_once(volume)
            except (OSError, VolumeDriverError) as error:
                log.warning("unsent_writes_not_handled", volume=volume.use.name, error=str(error))
            await self._clock.sleep(POLL_SECONDS)

    async def _poll_once(self, volume: TrackedVolume) -> None:
        await self._check(volume)
        if volume.unsent.waiting and volume.publisher.is_abandoned:
            await self._abandon(volume)

    async def forget_if_done(self, name: str) -> None:
        """Stop tracking a volume that no pod uses and that has nothing to report. The caller has the volume's lock."""
        volume = await self.check(name)
        if volume is None or volume.report is not None or not volume.is_published:
            return
        async with self._records:
            if self._volumes.get(name) is volume:
                await asyncio.to_thread((self._folder / name).unlink, missing_ok=True)
                del self._volumes[name]

    async def _keep_uploading(self, volume: TrackedVolume) -> None:
        """Restart the uploads that a crash has ended, and forget the volume when it is done."""
        await volume.checked.wait()
        while True:
            try:
                await self._resume_or_forget(volume)
            except (ApiError, OSError, VolumeDriverError) as error:
                log.warning("uploads_not_resumed", volume=volume.use.name, error=str(error))
            await self._clock.sleep(RESUME_SECONDS)

    async def _resume_or_forget(self, volume: TrackedVolume) -> None:
        name = volume.use.name
        if volume.is_waiting:
            await self._uses.resume_uploads(volume.use)
        elif volume.report is None:
            async with self._uses.lock(name):
                if not await self._uses.users(name):
                    await self.forget_if_done(name)

    async def _check(self, volume: TrackedVolume) -> None:
        async with volume.lock:
            before = (volume.report, volume.is_published)
            previous = volume.report
            node = (self._current() or {}).get("metadata", {}).get("name", "")
            await self._query(volume, node)
            if volume.report != previous or not volume.checked.is_set():
                await asyncio.to_thread(self._write_note, volume)
            if node:
                await self._publish(volume, node)
            volume.checked.set()
            if before != (volume.report, volume.is_published):
                while volume.waiters:
                    _, wake = volume.waiters.popitem()
                    wake()

    def _write_note(self, volume: TrackedVolume) -> None:
        path = self._notes / volume.use.name
        claim = volume.publisher.claim
        try:
            if volume.report is None:
                path.unlink(missing_ok=True)
            else:
                write_atomically(path, f"{claim['namespace']}/{claim['name']}: {volume.report.message}")
        except OSError as error:  # a full disk must not keep the report from the claim
            log.warning("unsent_writes_not_noted", volume=path.name, error=str(error))

    async def _query(self, volume: TrackedVolume, node: str) -> None:
        use = volume.use
        with self._uses.calls.as_before(use.persistent_volume):
            try:
                volume.unsent = await within(self._clock, CALL_SECONDS, self._call_driver(use))
                report = describe(
                    replace(volume.unsent, error=redact(volume.unsent.error)), node, volume.publisher.claim
                )
            except Exception as error:  # noqa: BLE001 - isolation: a driver may raise anything
                text = "no response" if isinstance(error, TimeoutError) else str(error) or type(error).__name__
                report = describe_failure(redact(text), node)
        volume.report = report

    async def _call_driver(self, use: Use) -> UnsentWrites:
        driver = self._uses.driver(use)
        if not isinstance(driver, VolumeUploader):
            return UnsentWrites()  # it was replaced by a version without a write cache
        return await driver.node_get_unsent_writes(use.persistent_volume, self._uses.staging_path(use.name))

    async def _publish(self, volume: TrackedVolume, node: str) -> None:
        try:
            await within(self._clock, CALL_SECONDS, volume.publisher.publish(node, volume.report))
        except (ApiError, OSError) as error:
            log.warning("unsent_writes_not_published", volume=volume.use.name, error=str(error) or "timed out")

    async def _abandon(self, volume: TrackedVolume) -> None:
        """Set the waiting files aside. That ends the mount, so the volume's pods on this node must stop."""
        use = volume.use
        if not isinstance(self._uses.driver(use), VolumeFencer):
            raise VolumeDriverError(f"driver {use.driver} cannot set files aside")
        message = f'The unsent writes of claim "{volume.publisher.claim["name"]}" on this node were abandoned.'
        for uid in await self._uses.users(use.name):
            self.fail_pod(uid, TerminationReason("WritesAbandoned", message, 0.0, [disruption_target(message)]))
        async with self._uses.lock(use.name):
            await self._set_aside(volume)

    async def _set_aside(self, volume: TrackedVolume) -> None:
        use = volume.use
        driver = self._uses.driver(use)
        if isinstance(driver, VolumeFencer):
            with self._uses.calls.as_before(use.persistent_volume):
                fencing = driver.node_fence_volume(use.persistent_volume, self._uses.staging_path(use.name))
                await call_driver(fencing, MOUNT_SECONDS)
        await self._check(volume)
