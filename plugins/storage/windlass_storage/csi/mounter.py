"""Stages and publishes volumes through their drivers, and reverses both. The caller holds the volume's lock."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from dataclasses import replace
from functools import partial
from pathlib import Path

from windlass import Obj
from windlass.plugin.hostfs import mounts
from windlass.plugin.hostfs.threads import in_own_thread
from windlass.plugin.interfaces.volume import VolumeAccess
from windlass_hostlib.kubelet import KubeletDirectory
from windlass_storage.csi import mount_points, ownership
from windlass_storage.csi.arguments import read_secrets, read_tokens
from windlass_storage.csi.endpoint import CallError, Capability, Endpoint
from windlass_storage.csi.records import Record, Records
from windlass_storage.csi.volume import CsiVolume


class Mounter:
    """Pods share a staging path, and two volumes of one pod may share a target path. The last user unmounts it."""

    def __init__(self, directory: KubeletDirectory, records: Records) -> None:
        self._directory = directory
        self._records = records
        self._staged: dict[str, bool] = {}
        """The staging paths that this process has handled, and whether the driver staged each."""
        self._published: set[str] = set()

    async def stage(self, volume: CsiVolume, endpoint: Endpoint, access: VolumeAccess) -> None:
        """Stage a volume, unless that is done or its driver does not stage.

        Raises VolumeDriverError, ApiError and OSError.
        """
        path = str(volume.staging_path)
        before = await self._record(volume, endpoint)
        is_new = path not in self._staged
        is_staged = await endpoint.supports(Capability.STAGE_UNSTAGE_VOLUME) if is_new else self._staged[path]
        after = replace(before, staging_path=path, is_staged=is_staged)
        if is_new and is_staged:
            secrets = await read_secrets(volume, "nodeStageSecretRef", access)
            capability = await _negotiate(volume, endpoint)
            async with self._attempt(before, after, path):
                await in_own_thread(partial(mount_points.prepare_staging, volume))
                await endpoint.call(
                    "NodeStageVolume",
                    volume_id=volume.handle,
                    publish_context=volume.publish_context,
                    staging_target_path=path,
                    volume_capability=capability,
                    secrets=secrets,
                    volume_context=volume.attributes,
                )
        await self._records.save(after)
        self._staged[path] = is_staged

    async def publish(self, volume: CsiVolume, endpoint: Endpoint, access: VolumeAccess) -> None:
        """Publish a volume, unless that is done and its driver does not want it repeated. Raises as `stage` does."""
        path = str(volume.target_path)
        before = await self._record(volume, endpoint)
        after = replace(before, target_path=path, device_path=volume.device_path)
        if path in self._published and not volume.settings.get("requiresRepublish"):
            await self._records.save(after)
            return
        # The kubelet passes a block volume's staging path even to a driver that does not stage.
        is_staged = volume.is_block or (
            not volume.is_inline and await endpoint.supports(Capability.STAGE_UNSTAGE_VOLUME)
        )
        secrets = await read_secrets(volume, "nodePublishSecretRef", access)
        tokens = {} if volume.is_block else await read_tokens(volume, access)
        if volume.settings.get("serviceAccountTokenInSecrets"):  # drivers log the context, but not the secrets
            secrets = {**secrets, **tokens}
            tokens = {}
        capability = await _negotiate(volume, endpoint)
        group = volume.group_to_apply()
        if group is not None and capability["mount"]["volume_mount_group"]:
            group = None  # the driver applies it
        if group is not None:
            await in_own_thread(partial(ownership.note_if_due, volume))
        async with self._attempt(before, after, path):
            await in_own_thread(partial(mount_points.prepare_target, volume, self._directory.node_name))
            await endpoint.call(
                "NodePublishVolume",
                volume_id=volume.handle,
                publish_context=volume.publish_context,
                staging_target_path=str(volume.staging_path) if is_staged else "",
                target_path=path,
                volume_capability=capability,
                readonly=volume.readonly,
                secrets=secrets,
                volume_context={**volume.attributes, **volume.pod_info(), **tokens},
            )
        if volume.is_block:
            await in_own_thread(partial(mount_points.bind_device, volume))
        if group is not None:
            await in_own_thread(partial(ownership.apply_if_due, volume, group))
        self._published.add(path)

    async def unmount(self, record: Record, endpoint: Endpoint) -> None:
        """Unpublish and unstage a pod's volume, and delete its record. Raises VolumeDriverError and OSError."""
        others = [other for other in (await self._records.all()).values() if other.target != record.target]
        path = record.target_path
        if path and all(other.target_path != path for other in others):
            self._published.discard(path)
            if record.device_path:
                await in_own_thread(mounts.unmount_all, record.device_path)
                await self._remove(record.device_path)
            await endpoint.call("NodeUnpublishVolume", volume_id=record.handle, target_path=path)
            await self._remove(path)
        record = replace(record, target_path="", device_path="")
        await self._records.save(record)
        path = record.staging_path
        if path and all(other.staging_path != path for other in others):
            self._staged.pop(path, None)
            if record.is_staged and await endpoint.supports(Capability.STAGE_UNSTAGE_VOLUME):
                await endpoint.call("NodeUnstageVolume", volume_id=record.handle, staging_target_path=path)
            await self._remove(path)
        await self._records.save(replace(record, staging_path=""))

    async def unmount_without_drivers(self) -> None:
        """Remove every recorded mount. The records stay, so that the drivers get their calls later. Raises OSError."""
        records = (await self._records.all()).values()
        published = (path for record in records for path in (record.device_path, record.target_path))
        for path in filter(None, [*published, *(record.staging_path for record in records)]):
            await in_own_thread(mounts.unmount_all, path)
            with suppress(OSError):  # the driver has left files there
                await self._remove(path)

    async def _record(self, volume: CsiVolume, endpoint: Endpoint) -> Record:
        target = volume.request.target
        known = await self._records.find(target)
        return replace(known or Record(target, volume.driver, volume.handle, ""), endpoint=endpoint.path)

    @asynccontextmanager
    async def _attempt(self, before: Record, after: Record, path: str) -> AsyncIterator[None]:
        """Record a call that mounts `path`, and take that back if the driver rejects it.

        A driver that rejects a volume, such as an unknown one, may reject the reverse call too. The pod could then
        never be deleted.
        """
        await self._records.save(after)
        try:
            yield
        except CallError as error:
            if error.is_final and before != after:
                await self._records.save(before)
                with suppress(OSError):
                    await self._remove(path)
            raise

    async def _remove(self, path: str) -> None:
        await in_own_thread(mount_points.remove, Path(path), self._directory.root)


async def _negotiate(volume: CsiVolume, endpoint: Endpoint) -> Obj:
    """Return the VolumeCapability in the form that the driver supports."""
    with_group = not volume.is_block and await endpoint.supports(Capability.VOLUME_MOUNT_GROUP)
    precise_modes = await endpoint.supports(Capability.SINGLE_NODE_MULTI_WRITER)
    return volume.capability(precise_modes=precise_modes, with_group=with_group)
