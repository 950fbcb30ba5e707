"""`local`: a directory of the node as a persistent volume, and the provisioner `windlass.dev/hostpath`.

A provisioned volume is a directory in the driver's folder, and a small file that records its reserved capacity. The
capacity is not enforced (`windlass.dev/loop` does that). But the driver reserves no more than the disk's free space, so
it is available.

A PersistentVolume's path is immutable, but the data directory can be moved or copied. A provisioned volume is therefore
found by its name, in the driver's present folder. The agent may replace it by a link to a Docker volume, which reserves
nothing.
"""

import asyncio
import hashlib
import json
import os
import shutil
from collections.abc import AsyncIterator, Callable, Mapping
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from pathlib import Path
from weakref import WeakValueDictionary

from windlass import Obj, VolumeDriverError
from windlass.apimachinery.names import HOSTPATH_PROVISIONER, RETAINED
from windlass.objects import annotations_of
from windlass.plugin.hostfs import trees
from windlass.plugin.hostfs.files import make_directories, sync_directory, write_atomically
from windlass.plugin.hostfs.threads import in_own_thread
from windlass.plugin.interfaces.volume import (
    CreatedSnapshot,
    CreatedVolume,
    CreateVolumeRequest,
    Published,
    PublishRequest,
    VolumeAccess,
    VolumeUsage,
)
from windlass_hostlib.disk_use import LocalData
from windlass_hostlib.volume_users import VolumeUsers
from windlass_storage import copies, durable, moved
from windlass_storage.binding import (
    MODE,
    UnstagedDriver,
    capacity_of,
    check_request,
    directory_usage,
    driver_errors,
    publish,
    unpublish,
)

EXHAUSTED = "ResourceExhausted"
# These names are stored in existing data directories, and must not change.
RESERVATIONS = ".promises"
SNAPSHOTS = ".snapshots"
RETAINED_NOTES = ".retained"
FOLLOWED_PARTS = 3
"""The end of a provisioned volume's path that is the same in every data directory: `volumes/local/NAME`."""


class LocalDriver(UnstagedDriver):
    """Serves `local` persistent volumes, whether an administrator or `create_volume` created their directory."""

    sources = ("local",)
    provisioner = HOSTPATH_PROVISIONER

    def __init__(self, state_dir: str, free_bytes: Callable[[str], int] | None = None) -> None:
        self._root = Path(state_dir)
        self._free_bytes = free_bytes or (lambda path: shutil.disk_usage(path).free)
        self._disk = asyncio.Lock()
        """Held while free space is counted and reserved, never while files are copied or removed."""
        self._copying: dict[Path, int] = {}
        """The bytes reserved for each copy in progress, by destination."""
        self._locks: WeakValueDictionary[str, asyncio.Lock] = WeakValueDictionary()
        self._users: VolumeUsers | None = None

    # -- node

    async def node_publish_volume(self, request: PublishRequest, access: VolumeAccess) -> Published:  # noqa: ARG002
        """Bind-mount the directory. A missing one is an error, because its disk may not be mounted."""
        if request.persistent_volume is None:
            raise VolumeDriverError("a local volume must be used through a PersistentVolumeClaim")
        recorded = str(request.persistent_volume["spec"]["local"]["path"])
        path = self._directory_of(request.persistent_volume)
        if not path.startswith("/") or ".." in path.split("/"):
            raise VolumeDriverError(f"local volume path {path!r} must be absolute and must not contain '..'")
        if not await in_own_thread(Path.is_dir, Path(path)):
            advice = "" if path == recorded else f"; the volume was created at {recorded}, so move it from there"
            raise VolumeDriverError(f"path {path!r} does not exist or is not a directory{advice}")
        if path != recorded and not await asyncio.to_thread(os.path.islink, path):
            with driver_errors():
                await in_own_thread(moved.check_copy, Path(recorded), Path(path))
        note = annotations_of(request.persistent_volume).get(RETAINED, "")
        with suppress(OSError):  # the volume works without it, also on a full disk
            await asyncio.to_thread(self._note_retained, path, note)
        return await publish(request, await in_own_thread(os.path.realpath, path))

    def _note_retained(self, path: str, note: str) -> None:
        """Record data that outlasts the cluster, so that `windlass down --purge` can name it without the API."""
        record = self._root / RETAINED_NOTES / hashlib.sha256(path.encode()).hexdigest()
        if note:
            make_directories(self._root, mode=0o711)
            write_atomically(record, f"{path}\n{note}", sync=True)
        elif Path(path).parent == self._root:
            record.unlink(missing_ok=True)

    async def node_unpublish_volume(self, target: str) -> None:
        """Unmount it from the pod."""
        await unpublish(target)

    async def node_get_volume_stats(self, path: str) -> VolumeUsage:
        """Measure the directory's files."""
        return await directory_usage(path)

    def local_data(self) -> list[LocalData]:
        """List the provisioned volumes."""
        found = []
        for reservation in (self._root / RESERVATIONS).glob("[!.]*"):
            with suppress(FileNotFoundError):  # it was deleted meanwhile
                name = reservation.name
                found.append(LocalData(name, str(self._root / name), self._reserved_bytes(reservation)))
        return found

    # -- provisioner

    def set_users(self, users: VolumeUsers) -> None:
        """Note how to pause the pods of a volume that is copied."""
        self._users = users

    async def create_volume(self, request: CreateVolumeRequest) -> CreatedVolume:
        """Create the directory, if the disk has enough unreserved space."""
        check_request(request, self.provisioner)
        return await asyncio.shield(self._create(request))  # a copy may take hours; a retry waits for its lock

    async def _create(self, request: CreateVolumeRequest) -> CreatedVolume:
        directory, reservation = self._paths(request.name)
        source = str(self._snapshot(request.snapshot)) if request.snapshot else self._source_path(request.source)
        async with self._locked(str(directory), source):
            if not await asyncio.to_thread(lambda: reservation.exists() and self._reserved_bytes(reservation)):
                async with self._reserving(directory, request.capacity_bytes):
                    await self._fill(directory, source, None if request.snapshot else request.source)
                    async with self._disk:
                        await asyncio.to_thread(_write, reservation, request.capacity_bytes)
            return CreatedVolume(self._reserved_bytes(reservation), {"local": {"path": str(directory)}})

    async def delete_volume(self, persistent_volume: Obj) -> None:
        """Remove the directory, if it is one of this driver's."""
        path = Path(self._directory_of(persistent_volume))
        if path.parent != self._root or path.name.startswith("."):
            raise VolumeDriverError(
                f"{path} was not deleted: {self.provisioner} did not provision it", reason="InvalidArgument"
            )
        directory, reservation = self._paths(path.name)
        async with self._locked(str(directory)):
            await in_own_thread(durable.remove, directory)
            await asyncio.to_thread(durable.remove, moved.mark_of(directory))
            async with self._disk:
                await asyncio.to_thread(durable.remove, reservation)

    async def get_capacity(self, parameters: Mapping[str, str]) -> int:  # noqa: ARG002 - one disk for all classes
        """Return the disk's free space, minus the unused part of all reservations."""
        async with self._disk:
            return await asyncio.to_thread(self._unreserved_bytes)

    async def expand_volume(self, persistent_volume: Obj, capacity_bytes: int) -> int:
        """Increase the reservation."""
        directory, reservation = self._paths(Path(persistent_volume["spec"]["local"]["path"]).name)
        async with self._disk:
            try:
                return await asyncio.to_thread(
                    self._expand, reservation, capacity_of(persistent_volume), capacity_bytes
                )
            except FileNotFoundError as error:
                raise VolumeDriverError(f"{directory} does not exist", reason="NotFound") from error
            except OSError as error:
                raise VolumeDriverError(str(error), reason="Internal") from error

    def _expand(self, reservation: Path, known: int, wanted: int) -> int:
        before = max(self._reserved_bytes(reservation), known)
        if wanted > before:
            self._check_free(wanted - max(before, _used(self._root / reservation.name)))
            _write(reservation, wanted)
        return max(before, wanted)

    # -- snapshots

    async def create_snapshot(self, name: str, persistent_volume: Obj) -> CreatedSnapshot:
        """Copy the directory as it is at one moment."""
        await asyncio.shield(self._copy(persistent_volume, self._snapshot(name)))
        return CreatedSnapshot(name, capacity_of(persistent_volume))

    async def _copy(self, persistent_volume: Obj, copy: Path) -> None:
        source = self._source_path(persistent_volume)
        async with self._locked(str(copy), source):
            if not await asyncio.to_thread(copy.is_dir):
                size = (await in_own_thread(_measure, source)).bytes
                async with self._reserving(copy, size):
                    await self._fill(copy, source, persistent_volume)
            await asyncio.to_thread(sync_directory, copy.parent)  # an earlier agent may have died after the rename

    async def delete_snapshot(self, handle: str) -> None:
        """Remove the copy."""
        copy = self._snapshot(handle)
        async with self._locked(str(copy)):
            await in_own_thread(durable.remove, copy)

    # -- internals

    async def _fill(self, directory: Path, source: str, persistent_volume: Obj | None) -> None:
        """Create the directory under another name and rename it, so that an incomplete copy never counts as a volume.

        `persistent_volume` is that of `source`, unless that is a snapshot or ''.
        """
        if await in_own_thread(_prepare, directory):
            return
        unfinished = _unfinished(directory)
        filled = unfinished
        try:
            followed = await in_own_thread(os.path.realpath, source) if source else ""
            if not source:
                await asyncio.to_thread(_make_empty, unfinished)
            elif persistent_volume is None or self._users is None:
                await in_own_thread(copies.copy_tree, followed, str(unfinished))
            else:
                filled = await copies.copy_volume(self._users, persistent_volume, followed, unfinished)
            await in_own_thread(durable.move_into_place, filled, directory)
        except Exception:  # after a cancellation, a thread may still be renaming it
            await in_own_thread(trees.remove, str(unfinished))
            raise
        if filled != unfinished:
            await asyncio.to_thread(unfinished.rmdir)

    @asynccontextmanager
    async def _locked(self, target: str, source: str = "") -> AsyncIterator[None]:
        """Lock a directory and the source of its copy. Turns OSError into VolumeDriverError."""
        async with AsyncExitStack() as held:
            for path in filter(None, (target, source)):
                lock = self._locks.setdefault(path, asyncio.Lock())
                await held.enter_async_context(lock)
            with driver_errors(reason="Internal"):
                yield

    @asynccontextmanager
    async def _reserving(self, directory: Path, wanted: int) -> AsyncIterator[None]:
        """Reserve space for a copy while it is in progress. Raises VolumeDriverError if there is too little."""
        async with self._disk:
            await asyncio.to_thread(self._check_free, wanted)
            self._copying[directory] = wanted
        try:
            yield
        finally:
            async with self._disk:
                del self._copying[directory]

    def _directory_of(self, persistent_volume: Obj) -> str:
        """Return where a volume is now. Only a provisioned one follows: an administrator's path may be a backup's."""
        recorded = str(persistent_volume["spec"]["local"]["path"])
        name = persistent_volume["metadata"].get("name", "")
        provisioned = self._root / name
        if name and Path(recorded).parts[-FOLLOWED_PARTS:] == provisioned.parts[-FOLLOWED_PARTS:]:
            return str(provisioned)
        return recorded

    def _source_path(self, source: Obj | None) -> str:
        """Return the directory that a clone or a snapshot is copied from, '' for an empty volume."""
        if source is None:
            return ""
        if not (source["spec"].get("local") or {}).get("path"):
            raise VolumeDriverError("a clone's source must be a local volume", reason="InvalidArgument")
        return self._directory_of(source)

    def _snapshot(self, name: str) -> Path:
        self._paths(name)
        return self._root / SNAPSHOTS / name

    def _paths(self, name: str) -> tuple[Path, Path]:
        if not name or name.startswith(".") or "/" in name:
            raise VolumeDriverError(f"{name!r} is not a valid volume name", reason="InvalidArgument")
        return self._root / name, self._root / RESERVATIONS / name

    @staticmethod
    def _reserved_bytes(reservation: Path) -> int:
        """Read a reservation. One that a full disk or a power failure left incomplete counts as 0."""
        try:
            return int(json.loads(reservation.read_text())["bytes"])
        except ValueError:
            return 0

    def _check_free(self, wanted: int) -> None:
        available_bytes = self._unreserved_bytes()
        if wanted > available_bytes:
            raise VolumeDriverError(
                f"not enough free space: {wanted} bytes requested, {available_bytes} available", reason=EXHAUSTED
            )

    def _unreserved_bytes(self) -> int:
        make_directories(self._root, mode=0o711)
        folder = self._root / RESERVATIONS
        left = self._free_bytes(str(self._root))
        reservations = folder.iterdir() if folder.is_dir() else ()
        wanted = {
            **{self._root / reservation.name: self._reserved_bytes(reservation) for reservation in reservations},
            **self._copying,
        }
        wanted = {directory: size for directory, size in wanted.items() if not directory.is_symlink()}
        return max(0, left - sum(max(0, size - _used(directory)) for directory, size in wanted.items()))


def _measure(path: str) -> trees.TreeUsage:
    return trees.measure(os.path.realpath(path))


def _used(directory: Path) -> int:
    """Return the bytes that a directory uses, even if it is still being copied."""
    for path in (directory, _unfinished(directory)):
        try:
            return trees.measure(str(path)).bytes
        except FileNotFoundError:
            continue
    return 0


def _unfinished(directory: Path) -> Path:
    return directory.with_name(f".{directory.name}")


def _prepare(directory: Path) -> bool:
    """Remove what an interrupted attempt has left, and return whether the directory is complete."""
    trees.remove(str(_unfinished(directory)))
    make_directories(directory.parent, mode=0o711)
    if not directory.is_dir():
        return False
    sync_directory(directory.parent)
    return True


def _make_empty(directory: Path) -> None:
    directory.mkdir()
    directory.chmod(MODE)


def _write(reservation: Path, size: int) -> None:
    write_atomically(reservation, json.dumps({"bytes": size}), sync=True)
