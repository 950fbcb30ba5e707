"""Records on disk which pods use which persistent volumes, and stages those volumes.

Before anything is mounted for a pod, `pods/UID/claims/VOLUME` gets the driver's name and a copy of the
PersistentVolume. So a new agent can adopt or clean up a volume without the API server, even if the claim or volume has
changed. A volume is staged at `staging/PV` from its first use until its last.
"""

import asyncio
import json
from collections.abc import Awaitable, Callable, Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any
from weakref import WeakValueDictionary

from windlass import Obj, VolumeDriverError
from windlass.plugin.hostfs.files import write_atomically
from windlass.plugin.interfaces.volume import NodeVolumeDriver
from windlass_hostagent.driver_calls import MOUNT_SECONDS, call_driver, without_secret
from windlass_hostagent.volume_calls import Fetch, VolumeCalls
from windlass_kinds.rules.claimed_volumes import READ_WRITE_ONCE_POD

CLAIMS = "claims"
STAGING = "staging"
ONE_POD_ONLY = "volume uses the ReadWriteOncePod access mode and is already in use by another pod"


@dataclass(frozen=True, slots=True)
class Use:
    """A pod's use of a persistent volume. `driver` is the name under which it was registered."""

    driver: str
    persistent_volume: Obj

    @property
    def name(self) -> str:
        """Return the PersistentVolume's name."""
        return str(self.persistent_volume["metadata"]["name"])


class VolumeUses:
    """The uses of all pods of a node. One volume is staged or unstaged by one task at a time."""

    def __init__(self, data_dir: Path, drivers: Mapping[str, NodeVolumeDriver], client: Any = None) -> None:
        self._pods = data_dir / "pods"
        self._staging = data_dir / STAGING
        self._drivers = drivers
        self._watches: dict[asyncio.Event, str] = {}
        self.calls = VolumeCalls(client)
        self.admit: Callable[[str, Use], Awaitable[None]] | None = None
        """Called with a pod's UID before its use is recorded; see `ExclusiveVolumes`."""
        self.before_upload: Callable[[str], Awaitable[None]] = _nothing
        """Called with a PersistentVolume's name before each call that may make its driver upload its cache."""
        self.on_use: Callable[[str], None] = lambda _name: None
        """Called with the name of each PersistentVolume that is staged."""
        self.attach: Callable[[Obj], Awaitable[Obj]] = _unchanged
        self.release: Callable[[Obj], Awaitable[Any]] = _unchanged
        """Called with a PersistentVolume before it is staged here, and after it was unstaged; see `NodeAttachments`."""
        self._locks: WeakValueDictionary[str, asyncio.Lock] = WeakValueDictionary()

    async def recorded(self, uid: str, volume: str) -> Use | None:
        """Return the record for one of a pod's volumes, or None."""
        return await asyncio.to_thread(read_use, self._pods / uid / CLAIMS / volume)

    async def begin(self, uid: str, volume: str, use: Use, fetch: Fetch | None = None) -> tuple[Obj, str]:
        """Record a use and stage its volume. Return the volume and its staging path, or ''. Safe to repeat.

        `fetch` reads and watches the Secret of the volume's class. Raises VolumeDriverError and ApiError.
        """
        driver = self.driver(use)
        async with self.lock(use.name):
            modes = use.persistent_volume["spec"].get("accessModes") or ()
            if READ_WRITE_ONCE_POD in modes and await self._others(uid, use):
                raise VolumeDriverError(ONE_POD_ONLY)
            if self.admit is not None:
                await self.admit(uid, use)
            await self.before_upload(use.name)
            record = self._pods / uid / CLAIMS / volume
            await asyncio.to_thread(write_use, record, use)
            for started, name in self._watches.items():
                if name == use.name:
                    started.set()
            attached = await self.attach(use.persistent_volume)
            if attached is not use.persistent_volume:
                await asyncio.to_thread(write_use, record, Use(use.driver, attached))
            context = await self.calls.current(attached, fetch)
            if not driver.stages:
                return attached, ""
            staging = self._staging / use.name
            await asyncio.to_thread(lambda: staging.parent.mkdir(parents=True, exist_ok=True, mode=0o750))
            with context:
                await without_secret(driver.node_stage_volume(attached, str(staging)))
        self.on_use(use.name)
        return attached, str(staging)

    async def end(self, uid: str) -> None:
        """Release a pod's volumes after they were unpublished. Safe to repeat. Raises VolumeDriverError."""
        for path, use in await asyncio.to_thread(lambda: list(_uses(self._pods / uid))):
            async with self.lock(use.name):
                is_last = not await self._others(uid, use)
                if is_last:
                    await self.before_upload(use.name)
                    # The record is removed last, so that the next agent unstages again after a crash here.
                    staging = str(self._staging / use.name)
                    with await self.calls.for_teardown(use.persistent_volume):
                        await call_driver(
                            self.driver(use).node_unstage_volume(use.persistent_volume, staging), MOUNT_SECONDS
                        )
                await asyncio.to_thread(path.unlink, missing_ok=True)
                if is_last:
                    await self.release(use.persistent_volume)

    async def resume_uploads(self, use: Use) -> None:
        """Stage a volume again, or unstage it if no pod uses it. After a crash, either makes its driver upload.

        Raises VolumeDriverError and ApiError.
        """
        driver = self.driver(use)
        staging = self.staging_path(use.name)
        async with self.lock(use.name):
            users = await self.users(use.name)
            if users and self.admit is not None:
                await self.admit(next(iter(users)), use)
            if users and not driver.stages:
                return
            await self.before_upload(use.name)
            resume = driver.node_stage_volume if users else driver.node_unstage_volume
            with await self.calls.for_teardown(use.persistent_volume):
                await call_driver(resume(use.persistent_volume, staging), MOUNT_SECONDS)

    def lock(self, name: str) -> asyncio.Lock:
        """Return the lock under which a PersistentVolume's uses begin and end."""
        return self._locks.setdefault(name, asyncio.Lock())

    async def of_pod(self, uid: str) -> list[Use]:
        """Return a pod's recorded uses."""
        return await asyncio.to_thread(lambda: [use for _, use in _uses(self._pods / uid)])

    async def users(self, name: str) -> dict[str, Use]:
        """Return the recorded uses of a PersistentVolume, by pod UID."""
        return await asyncio.to_thread(
            lambda: {pod.name: use for pod in self._pods.glob("*") for _, use in _uses(pod) if use.name == name}
        )

    def staging_path(self, name: str) -> str:
        """Return a PersistentVolume's staging directory, which may not exist."""
        return str(self._staging / name)

    def pods(self) -> list[str]:
        """Return the uids of pods that use persistent volumes. Blocking."""
        return sorted(path.parent.name for path in self._pods.glob(f"*/{CLAIMS}"))

    def volumes(self) -> list[Obj]:
        """Return the recorded PersistentVolumes. Blocks."""
        return [use.persistent_volume for pod in self._pods.glob("*") for _, use in _uses(pod)]

    def staged(self) -> list[Use]:
        """Return the recorded uses whose volume has a staging directory. Blocks, but not on a mount that hangs."""
        names = {path.name for path in self._staging.iterdir()} if self._staging.exists() else set()
        return [use for pod in self._pods.glob("*") for _, use in _uses(pod) if use.name in names]

    @contextmanager
    def watch_starts(self, name: str) -> Iterator[asyncio.Event]:
        """Provide an event that is set when a use of a PersistentVolume is recorded during the block."""
        started = asyncio.Event()
        self._watches[started] = name
        try:
            yield started
        finally:
            del self._watches[started]

    def staging_of(self, name: str) -> str | None:
        """Return where a PersistentVolume is staged, None when no pod uses it. Blocking."""
        return str(self._staging / name) if self._is_used_beside("", name) else None

    async def _others(self, uid: str, use: Use) -> bool:
        return await asyncio.to_thread(self._is_used_beside, uid, use.name)

    def _is_used_beside(self, uid: str, name: str) -> bool:
        pods = [pod for pod in self._pods.glob("*") if pod.name != uid]
        return any(other.name == name for pod in pods for _, other in _uses(pod))

    def driver(self, use: Use) -> NodeVolumeDriver:
        """Return a use's driver. Raises VolumeDriverError."""
        driver = self._drivers.get(use.driver)
        if driver is None:
            raise VolumeDriverError(f"driver {use.driver} is no longer installed")
        return driver


async def _nothing(_name: str) -> None:
    pass


async def _unchanged(volume: Obj) -> Obj:
    return volume


def _uses(pod: Path) -> Iterator[tuple[Path, Use]]:
    for path in sorted((pod / CLAIMS).glob("[!.]*")):
        use = read_use(path)
        if use is not None:
            yield path, use


def read_use(path: Path) -> Use | None:
    """Read a record. One that a power failure truncated is ignored, because no mount survives a reboot."""
    with suppress(FileNotFoundError, ValueError, KeyError):
        found = json.loads(path.read_text("utf-8"))
        return Use(found["driver"], found["persistentVolume"])
    return None


def write_use(path: Path, use: Use, *, sync: bool = False) -> None:
    """Write a record. With `sync`, it survives a power failure."""
    write_atomically(path, json.dumps({"driver": use.driver, "persistentVolume": use.persistent_volume}), sync=sync)
