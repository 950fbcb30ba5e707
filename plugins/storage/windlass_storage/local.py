"""local: a directory of the node as a persistent volume, and `windlass.dev/hostpath`, which makes such volumes.

A made volume is a directory in the driver's own folder on the node's disk, with a small file beside it that says how
much was promised. Nothing holds a pod to its promise (`windlass.dev/loop` does); but no more is promised than the disk
has left, so that what was promised is there.
"""

import asyncio
import json
import shutil
from collections.abc import AsyncIterator, Callable, Mapping
from contextlib import AsyncExitStack, asynccontextmanager
from pathlib import Path
from weakref import WeakValueDictionary

from windlass import Obj, VolumeDriverError
from windlass.plugin.hostfs import trees
from windlass.plugin.hostfs.files import write_atomically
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
from windlass_storage.commands import run_blocking
from windlass_storage.durable import move_into_place

HOSTPATH_PROVISIONER = "windlass.dev/hostpath"
EXHAUSTED = "ResourceExhausted"
PROMISES, SNAPSHOTS = ".promises", ".snapshots"


class LocalDriver(UnstagedDriver):
    """Serves `local` persistent volumes: whatever directory they name, made by somebody or by `create_volume`."""

    sources = ("local",)
    provisioner = HOSTPATH_PROVISIONER

    def __init__(self, state_dir: str, free_bytes: Callable[[str], int] | None = None) -> None:
        self._root = Path(state_dir)
        self._free_bytes = free_bytes or (lambda path: shutil.disk_usage(path).free)
        self._disk = asyncio.Lock()
        """Held while room is counted and promised, never while files are copied or removed."""
        self._filling: dict[Path, int] = {}
        """What is being copied to where, in bytes."""
        self._places: WeakValueDictionary[str, asyncio.Lock] = WeakValueDictionary()

    # -- node

    async def node_publish_volume(self, request: PublishRequest, access: VolumeAccess) -> Published:  # noqa: ARG002
        """Show the directory in the pod; one that is absent is an error, as somebody's disk may not be mounted."""
        if request.persistent_volume is None:
            raise VolumeDriverError("a local volume must be used through a PersistentVolumeClaim")
        path = str(request.persistent_volume["spec"]["local"]["path"])
        if not path.startswith("/") or ".." in path.split("/"):
            raise VolumeDriverError(f"local volume path {path!r} must be absolute and must not contain '..'")
        if not await asyncio.to_thread(Path(path).is_dir):
            raise VolumeDriverError(f"path {path!r} does not exist or is not a directory")
        return await publish(request, path)

    async def node_unpublish_volume(self, target: str) -> None:
        """Take it away from the pod."""
        await unpublish(target)

    async def node_get_volume_stats(self, path: str) -> VolumeUsage:
        """Count its files."""
        return await directory_usage(path)

    # -- provisioner

    async def create_volume(self, request: CreateVolumeRequest) -> CreatedVolume:
        """Make the directory, unless the disk has not that much left to promise."""
        check_request(request, self.provisioner)
        return await asyncio.shield(self._create(request))  # a copy may take hours; a retry waits for its lock

    async def _create(self, request: CreateVolumeRequest) -> CreatedVolume:
        where, promise = self._place(request.name)
        source = str(self._snapshot(request.snapshot)) if request.snapshot else _source_path(request.source)
        async with self._alone(str(where), source):
            if not await asyncio.to_thread(lambda: promise.exists() and self._promised(promise)):
                async with self._room_for(where, request.capacity_bytes):
                    await in_own_thread(_fill, where, source)
                    async with self._disk:
                        await asyncio.to_thread(_write, promise, request.capacity_bytes)
            return CreatedVolume(self._promised(promise), {"local": {"path": str(where)}})

    async def delete_volume(self, persistent_volume: Obj) -> None:
        """Remove the directory, if it is one of this driver's."""
        path = Path(persistent_volume["spec"]["local"]["path"])
        if path.parent != self._root or path.name.startswith("."):
            raise VolumeDriverError(
                f"{path} was not deleted: {self.provisioner} did not provision it", reason="InvalidArgument"
            )
        where, promise = self._place(path.name)
        async with self._alone(str(where)):
            await in_own_thread(trees.remove, str(where))
            async with self._disk:
                promise.unlink(missing_ok=True)

    async def get_capacity(self, parameters: Mapping[str, str]) -> int:  # noqa: ARG002 - one disk for all classes
        """Return what the disk has left beyond what is promised and not used yet."""
        async with self._disk:
            return await asyncio.to_thread(self._room)

    async def expand_volume(self, persistent_volume: Obj, capacity_bytes: int) -> int:
        """Promise more."""
        where, promise = self._place(Path(persistent_volume["spec"]["local"]["path"]).name)
        async with self._disk:
            try:
                return await asyncio.to_thread(self._expand, promise, capacity_of(persistent_volume), capacity_bytes)
            except FileNotFoundError as error:
                raise VolumeDriverError(f"{where} does not exist", reason="NotFound") from error
            except OSError as error:
                raise VolumeDriverError(str(error), reason="Internal") from error

    def _expand(self, promise: Path, known: int, wanted: int) -> int:
        before = max(self._promised(promise), known)
        if wanted > before:
            self._check_room(wanted - before)
            _write(promise, wanted)
        return max(before, wanted)

    # -- snapshots

    async def create_snapshot(self, name: str, persistent_volume: Obj) -> CreatedSnapshot:
        """Copy the directory, file by file: whoever writes meanwhile may see some files older than others."""
        await asyncio.shield(self._copy(_source_path(persistent_volume), self._snapshot(name)))
        return CreatedSnapshot(name, capacity_of(persistent_volume))

    async def _copy(self, source: str, copy: Path) -> None:
        async with self._alone(str(copy), source):
            if not await asyncio.to_thread(copy.is_dir):
                size = (await in_own_thread(trees.measure, source)).bytes
                async with self._room_for(copy, size):
                    await in_own_thread(_fill, copy, source)

    async def delete_snapshot(self, handle: str) -> None:
        """Remove the copy."""
        copy = str(self._snapshot(handle))
        async with self._alone(copy):
            await in_own_thread(trees.remove, copy)

    # -- inside

    @asynccontextmanager
    async def _alone(self, place: str, source: str = "") -> AsyncIterator[None]:
        """Do one thing at a time with a directory and with what it is copied from. Raises VolumeDriverError for OSError."""
        locks = [self._places.setdefault(path, asyncio.Lock()) for path in (place, source) if path]
        async with AsyncExitStack() as held:
            for lock in locks:
                await held.enter_async_context(lock)
            with driver_errors(reason="Internal"):
                yield

    @asynccontextmanager
    async def _room_for(self, where: Path, wanted: int) -> AsyncIterator[None]:
        """Keep room for a copy while it is made. Raises VolumeDriverError when there is none."""
        async with self._disk:
            await asyncio.to_thread(self._check_room, wanted)
            self._filling[where] = wanted
        try:
            yield
        finally:
            async with self._disk:
                del self._filling[where]

    def _snapshot(self, name: str) -> Path:
        self._place(name)
        return self._root / SNAPSHOTS / name

    def _place(self, name: str) -> tuple[Path, Path]:
        if not name or name.startswith(".") or "/" in name:
            raise VolumeDriverError(f"{name!r} is not a valid volume name", reason="InvalidArgument")
        return self._root / name, self._root / PROMISES / name

    @staticmethod
    def _promised(promise: Path) -> int:
        """Read a promise; one that a full disk or a power loss cut short is of nothing."""
        try:
            return int(json.loads(promise.read_text())["bytes"])
        except ValueError:
            return 0

    def _check_room(self, wanted: int) -> None:
        room = self._room()
        if wanted > room:
            raise VolumeDriverError(
                f"not enough free space: {wanted} bytes requested, {room} available", reason=EXHAUSTED
            )

    def _room(self) -> int:
        self._root.mkdir(parents=True, exist_ok=True, mode=0o711)
        folder = self._root / PROMISES
        left = self._free_bytes(str(self._root))
        promises = folder.iterdir() if folder.is_dir() else ()
        wanted = {**{self._root / promise.name: self._promised(promise) for promise in promises}, **self._filling}
        return max(0, left - sum(max(0, size - _used(where)) for where, size in wanted.items()))


def _used(where: Path) -> int:
    """Return what a directory takes already, finished or not."""
    for path in (where, _unfinished(where)):
        try:
            return trees.measure(str(path)).bytes
        except FileNotFoundError:
            continue
    return 0


def _unfinished(where: Path) -> Path:
    return where.with_name(f".{where.name}")


def _source_path(source: Obj | None) -> str:
    """Return the directory that a clone is copied from, '' for an empty volume."""
    if source is None:
        return ""
    path = (source["spec"].get("local") or {}).get("path")
    if not path:
        raise VolumeDriverError("a clone's source must be a local volume", reason="InvalidArgument")
    return str(path)


def _fill(where: Path, source: str) -> None:
    """Make the directory under another name and move it into place: a half-made copy is never taken for a volume."""
    unfinished = _unfinished(where)
    trees.remove(str(unfinished))
    where.parent.mkdir(parents=True, exist_ok=True, mode=0o711)
    if where.is_dir():
        return
    try:
        if source:
            copy_tree(source, str(unfinished))
            move_into_place(unfinished, where)
        else:
            unfinished.mkdir()
            unfinished.chmod(MODE)
            unfinished.rename(where)
    except BaseException:
        trees.remove(str(unfinished))
        raise


def copy_tree(source: str, target: str) -> None:
    """Copy a directory with owners, modes, links and holes; without copying data where the disk can share it. Blocking.

    Raises OSError with what `cp` said.
    """
    run_blocking(f"copy of {source}", "/usr/bin/cp", "-a", "--reflink=auto", "--sparse=always", "--", source, target)


def _write(promise: Path, size: int) -> None:
    write_atomically(promise, json.dumps({"bytes": size}))
