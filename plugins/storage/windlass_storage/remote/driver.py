"""The volume driver and provisioner. It has no task of its own, and creates nothing until a volume is used."""

import asyncio
import base64
import json
import time
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass, field, replace
from pathlib import Path

from windlass import Obj, VolumeDriverError
from windlass.plugin.hostfs import mounts
from windlass.plugin.hostfs.files import write_atomically
from windlass.plugin.hostfs.threads import in_own_thread
from windlass.plugin.interfaces.degradation import Degradation, DegradedCondition
from windlass.plugin.interfaces.unsent_writes import UnsentWrites
from windlass.plugin.interfaces.volume import (
    CreatedVolume,
    CreateVolumeRequest,
    Published,
    PublishRequest,
    VolumeAccess,
    VolumeUsage,
)
from windlass.plugin.interfaces.volume_secrets import class_secret
from windlass_hostlib.disk_use import LocalData
from windlass_storage.binding import driver_errors, only_on_mismatch, unpublish
from windlass_storage.remote.calls import Calls, unresponsive
from windlass_storage.remote.filesystem.space import FLOORS
from windlass_storage.remote.kernel_mounts import KernelService
from windlass_storage.remote.programs import in_worker
from windlass_storage.remote.rclone.mounts import UNSENT, RcloneService
from windlass_storage.remote.service import Service, Staging
from windlass_storage.remote.share import DRIVER, PROVISIONER, SYSTEM, Share, checked_name, invalid, locate
from windlass_storage.remote.worker.layout import ShareError

CHECK_STEPS = ("try_writing", "mark", "verify", "unmark")
CONDITION_SECONDS = 8.0
"""Below the agent's limit, whose message could not name the server."""
HEALTHY_SECONDS = 25.0
"""How long one successful probe through rclone counts for all volumes of a share."""
USAGE_SECONDS = 60.0
USAGE_SECONDS_PER_FILE = 0.02
"""A measurement lists every directory on the server, so a large volume is measured less often."""


@dataclass(slots=True)
class _Target:
    """A pod's mount. A new agent publishes every volume again, so none of this is stored."""

    staging: str
    pod: str
    is_outdated: bool = False


@dataclass(slots=True)
class _Measurement:
    """A volume's last usage, which its pods share."""

    usage: VolumeUsage = field(default_factory=VolumeUsage)
    due: float = 0.0


class RemoteDriver:
    """Serves the volumes of the classes that `windlass storage add` creates."""

    sources = (DRIVER,)
    provisioner = PROVISIONER
    stages = True

    def __init__(self, state_dir: Path, node_name: str) -> None:
        self._state_dir = state_dir
        self._node_name = node_name
        self._calls = Calls()
        self._staged: dict[str, tuple[Share, str]] = {}
        self._replaced: set[str] = set()
        self._targets: dict[str, _Target] = {}
        self._healthy_until: dict[Service, float] = {}
        self._measurements: dict[str, _Measurement] = {}
        self._measuring: dict[str, asyncio.Lock] = {}
        self._may_have_unsent = True
        self._floors: tuple[int, int] | None = None

    # -- provisioner

    async def create_volume(self, request: CreateVolumeRequest) -> CreatedVolume:
        """Create the volume's directory."""
        if request.volume_mode == "Block":
            raise invalid(f"{PROVISIONER} does not support volumeMode Block")
        if request.snapshot:
            raise invalid(f"{PROVISIONER} does not support snapshots")
        name = checked_name(request.name)
        share = Share.of(request.parameters).according_to(class_secret())
        source = ""
        if request.source is not None:
            source_share, source_name = locate(request.source)
            source_share = source_share.according_to(class_secret())
            if (source_share.id, source_share.url) != (share.id, share.url):
                raise invalid("a clone must have the StorageClass of its source")
            source = await self._calls.on_share(self._service(source_share), "data_of", source_name)
        size = await self._calls.on_share(self._service(share), "create", name, request.capacity_bytes, source)
        csi = {"driver": DRIVER, "volumeHandle": name, "volumeAttributes": share.parameters()}
        return CreatedVolume(size, {"csi": csi}, node_local=False)

    async def delete_volume(self, persistent_volume: Obj) -> None:
        """Remove the volume's directory, if this class created it."""
        share, name = locate(persistent_volume)
        in_use = {(staged.id, staged.owner, volume) for staged, volume in self._staged.values()}
        if (share.id, share.owner, name) in in_use:
            raise VolumeDriverError(f"volume {name} is in use on this node", reason="FailedPrecondition")
        await self._calls.on_share(self._service(share), "delete", name)

    async def expand_volume(self, persistent_volume: Obj, capacity_bytes: int) -> int:
        """Record the new size, which is not enforced."""
        share, name = locate(persistent_volume)
        return int(await self._calls.on_share(self._service(share), "expand", name, capacity_bytes))

    async def get_capacity(self, parameters: Mapping[str, str]) -> int:
        """Return the share's free space."""
        return int(await self._calls.on_share(self._service(Share.of(parameters)), "capacity"))

    # -- node

    async def node_stage_volume(self, persistent_volume: Obj, staging: str) -> None:
        """Mount the volume, or replace a mount that is broken."""
        service, mount = await self._mount_of(persistent_volume, staging)
        self._calls.require_responsive(service)
        await self._stage(service, mount)
        self._staged[staging] = (service.share, mount.name)

    async def _stage(self, service: Service, mount: Staging) -> None:
        is_replaced = await self._calls.on_mount(service, "stage", mount)
        with suppress(OSError):  # the disk is full, and the spools keep the floors that they have
            await asyncio.to_thread(self._write_floors)
        self._may_have_unsent = True
        if not is_replaced:
            return
        self._replaced.add(mount.path)
        for path, target in list(self._targets.items()):
            if target.staging == mount.path and path in self._targets:
                await self._rebind(service, mount, path)

    async def _rebind(self, service: Service, mount: Staging, path: str) -> None:
        """Replace a pod's stale mount, so that a container that restarts gets the new one."""
        self._targets[path].is_outdated = True
        await self._calls.on_mount(service, "publish", mount, path, None, False)

    async def node_unstage_volume(self, persistent_volume: Obj, staging: str) -> None:
        """Unmount the volume. Raises VolumeDriverError while writes wait in rclone's cache."""
        try:
            service, mount = await self._mount_of(persistent_volume, staging)
        except VolumeDriverError:
            return  # an invalid volume was never mounted
        self._staged.pop(staging, None)
        self._replaced.discard(staging)
        self._measurements.pop(staging, None)
        try:
            await self._calls.on_mount(service, "unstage", mount)
        except VolumeDriverError as error:
            unsent = (
                await asyncio.to_thread(service.describe_unsent, mount) if isinstance(service, RcloneService) else ""
            )
            raise VolumeDriverError(f"{unsent}: {error}" if unsent else str(error), reason="FailedUnMount") from error
        finally:
            self._may_have_unsent = True

    async def node_fence_volume(self, persistent_volume: Obj, staging: str) -> None:
        """Stop writing to a volume that another node has taken over."""
        service, mount = await self._mount_of(persistent_volume, staging)
        self._staged.pop(staging, None)
        await self._calls.at_once(service, "fence", mount)

    async def node_interrupt_volume(self, persistent_volume: Obj, staging: str) -> None:
        """Abort the mount if its server hangs."""
        service, mount = await self._mount_of(persistent_volume, staging)
        try:
            if not service.share.address.uses_rclone:
                # A new mount can fail at once while the existing one waits.
                await asyncio.wait_for(self._calls.at_once(service, "fault", mount), CONDITION_SECONDS)
            else:
                await self._calls.probe(service)
        except TimeoutError, VolumeDriverError:
            await self._calls.at_once(service, "abort", mount)

    async def node_publish_volume(self, request: PublishRequest, access: VolumeAccess) -> Published:
        """Bind the staged volume to the pod's directory."""
        if request.persistent_volume is None:
            return await self._check(request, access)
        service, mount = await self._mount_of(request.persistent_volume, request.staging)
        readonly = request.readonly or bool(request.persistent_volume["spec"]["csi"].get("readOnly"))
        was_mounted = await in_own_thread(mounts.mounted_kind, request.target)
        if not was_mounted:
            group = None if readonly else request.fs_group
            await self._calls.on_mount(service, "publish", mount, request.target, group, only_on_mismatch(request.pod))
        if request.target not in self._targets:
            self._targets[request.target] = _Target(request.staging, request.pod["metadata"]["name"])
            if was_mounted and request.staging in self._replaced:  # an earlier agent has published it
                await self._rebind(service, mount, request.target)
        return Published(request.target, readonly=readonly)

    async def node_unpublish_volume(self, target: str) -> None:
        """Unmount it from the pod."""
        self._targets.pop(target, None)
        await unpublish(target)

    async def node_get_volume_stats(self, path: str) -> VolumeUsage:
        """Return what the volume's files use, and the share's capacity."""
        target = self._targets.get(path)
        if target is None or target.staging not in self._staged:
            return VolumeUsage()
        share, name = self._staged[target.staging]
        measurement = self._measurements.setdefault(target.staging, _Measurement())
        if time.monotonic() < measurement.due:
            return measurement.usage
        async with self._measuring.setdefault(share.url, asyncio.Lock()):
            if time.monotonic() >= measurement.due:  # another pod's call may have measured it meanwhile
                usage = await in_own_thread(self._measure, share, Staging(name, target.staging), path)
                measurement.usage = usage
                measurement.due = time.monotonic() + USAGE_SECONDS + usage.used_inodes * USAGE_SECONDS_PER_FILE
        return measurement.usage

    def _measure(self, share: Share, mount: Staging, path: str) -> VolumeUsage:
        try:
            service = self._service(share, {})
            if not isinstance(service, RcloneService):
                return VolumeUsage(**in_worker("usage", path=path))
            saved = service.with_saved_secret(mount)
            return replace(saved, share=share.according_to(dict(saved.secret))).usage(mount)
        except ShareError, OSError:
            return VolumeUsage()  # the volume's condition reports the cause

    async def node_get_volume_condition(self, persistent_volume: Obj, staging: str) -> str:
        """Return why the volume does not work, after an attempt to repair its mount."""
        service, mount = await self._mount_of(persistent_volume, staging)
        try:
            async with asyncio.timeout(CONDITION_SECONDS):
                return await self._server_fault(service) or await self._mount_fault(service, mount)
        except TimeoutError:
            return unresponsive(service)
        except VolumeDriverError as error:
            return str(error)

    async def node_get_unsent_writes(self, persistent_volume: Obj, staging: str) -> UnsentWrites:
        """Return the files that only this node has. The kernel's mounts have none that outlive their `close`."""
        service, mount = await self._mount_of(persistent_volume, staging)
        if not isinstance(service, RcloneService):
            return UnsentWrites()
        with driver_errors():
            unsent = await asyncio.to_thread(service.unsent_writes, mount)
        if unsent.set_aside:
            self._may_have_unsent = True
        return unsent

    async def degradations(self) -> list[Degradation]:
        """Report the writes that were set aside, until an administrator has removed them."""
        directory = self._state_dir / UNSENT
        if self._may_have_unsent:
            self._may_have_unsent = any(directory.glob("*"))
        if not self._may_have_unsent:
            return []
        message = (
            "Files were not uploaded, because they were given up, another node had taken over their volume "
            "or changed them, or they were open during a power failure. "
            f"Copy what you need from {directory}, and delete that directory."
        )
        return [Degradation(DegradedCondition.STORAGE, "UnsentWrites", message)]

    def keep_free(self, free_bytes: int, free_inodes: int) -> None:
        """Have the spools leave that much of the disk."""
        self._floors = (free_bytes, free_inodes)
        self._write_floors()

    def local_data(self) -> list[LocalData]:
        """List the spools. A mount's directory is named after its volume's handle and its PersistentVolume."""
        spools = self._state_dir.glob("rclone/*/spool")
        return [LocalData(spool.parent.name.rpartition("_")[2], str(spool.parent), is_spool=True) for spool in spools]

    # -- internals

    def _write_floors(self) -> None:
        if self._floors is not None and (self._state_dir / "rclone").exists():
            write_atomically(self._state_dir / FLOORS, json.dumps(self._floors))

    async def _server_fault(self, service: Service) -> str:
        """Probe a server behind rclone, whose cache would hide a failure."""
        if not service.share.address.uses_rclone or time.monotonic() < self._healthy_until.get(service, 0.0):
            return ""
        error = await self._calls.probe(service)
        if error is not None:
            return str(error)
        self._healthy_until[service] = time.monotonic() + HEALTHY_SECONDS
        return ""

    async def _mount_fault(self, service: Service, mount: Staging) -> str:
        fault = await self._calls.at_once(service, "fault", mount)
        if fault and mount.path in self._staged:
            await self._stage(service, mount)
            fault = await self._calls.at_once(service, "fault", mount)
        if not fault and isinstance(service, KernelService):
            await self._rebind_stale(service, mount)
        if not fault and isinstance(service, RcloneService):
            await self._forget_reconnected(service, mount)
        outdated = sorted(
            target.pod for target in self._targets.values() if target.staging == mount.path and target.is_outdated
        )
        if outdated and not fault:
            fault = f"a stale mount was replaced, which running containers keep; recreate the pod {', '.join(outdated)}"
        return f"{service.share.url}: {fault}" if fault else ""

    async def _forget_reconnected(self, service: RcloneService, mount: Staging) -> None:
        """Stop reporting pods once their containers have the current mount, as they do after a restart."""
        outdated = [target for target in self._targets.values() if target.staging == mount.path and target.is_outdated]
        if outdated and await self._calls.at_once(service, "reconnect", mount):
            self._replaced.discard(mount.path)
            for target in outdated:
                target.is_outdated = False

    async def _rebind_stale(self, service: KernelService, mount: Staging) -> None:
        paths = [path for path, target in self._targets.items() if target.staging == mount.path]
        if not paths:
            return
        for path in await self._calls.at_once(service, "stale_targets", mount, tuple(paths)):
            if path in self._targets:
                await self._rebind(service, mount, path)

    async def _check(self, request: PublishRequest, access: VolumeAccess) -> Published:
        """Perform a step of `windlass storage add`. Its pod gets an empty directory."""
        source = request.volume["csi"]
        attributes = source.get("volumeAttributes") or {}
        step = attributes.get("check", "")
        # A tenant must not make the node write to a directory or a server of its choice.
        if request.pod["metadata"]["namespace"] != SYSTEM or step not in CHECK_STEPS:
            raise invalid(f"a volume of {DRIVER} must be used through a PersistentVolumeClaim")
        if await asyncio.to_thread(Path(request.target).exists):
            return Published(request.target, readonly=True)
        service = self._service(Share.of(attributes), await _secret_of_check(source, access))
        if step == "try_writing":
            await self._calls.at_once(service, "check_node")
        if attributes.get("trial") == "true":
            await self._calls.try_operations(service)
        await self._calls.on_share(service, step)
        with driver_errors():
            await asyncio.to_thread(Path(request.target).mkdir, exist_ok=True)
        return Published(request.target, readonly=True)

    def _service(self, share: Share, secret: Mapping[str, str] | None = None) -> Service:
        credentials = class_secret() if secret is None else secret
        share = share.according_to(credentials)
        if not share.address.uses_rclone:
            return KernelService(share, self._state_dir)
        return RcloneService(share, self._state_dir, self._node_name, frozenset(credentials.items()))

    async def _mount_of(self, persistent_volume: Obj, staging: str) -> tuple[Service, Staging]:
        share, name = locate(persistent_volume)
        spec = persistent_volume["spec"]
        is_exclusive = {"ReadWriteMany", "ReadOnlyMany"}.isdisjoint(spec.get("accessModes") or ())
        mount = Staging(name, staging, is_exclusive, tuple(spec.get("mountOptions") or ()))
        service = self._service(share)
        if class_secret():
            return service, mount
        # `windlass down` has no API server, and a new agent checks a volume before it has read the Secret.
        if isinstance(service, RcloneService):
            saved = await asyncio.to_thread(service.with_saved_secret, mount)
            service = self._service(share, dict(saved.secret))
        elif isinstance(service, KernelService):
            service = await asyncio.to_thread(service.with_saved_address, mount)
        return service, mount


async def _secret_of_check(source: Obj, access: VolumeAccess) -> dict[str, str]:
    name = (source.get("nodePublishSecretRef") or {}).get("name")
    if not name:
        return {}
    secret = await access.fetch("Secret", SYSTEM, name)
    if secret is None:
        raise VolumeDriverError(f'secret "{name}" not found')
    return {key: base64.b64decode(value).decode() for key, value in (secret.get("data") or {}).items()}
