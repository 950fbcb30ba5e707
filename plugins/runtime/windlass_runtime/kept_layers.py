"""Writable layers that outlast their containers, for runtimes that use overlayfs. Implements `LayerKeeping`.

A layer is an upper directory, so it has deletions, owners, modes and extended attributes without any translation. It is
in one of two places, and one rename moves it between them:

- in its *holder*, the last container that was given it, where the runtime and its tools see it as usual;
- *parked* in `kept-layers/NAME`, or in Docker's own directory if the state directory is on another file system.

If the parked directory exists, it is the layer. `NAME.json` names the holder, and changes only while the layer is
parked. So a crash at any point leaves the layer whole, in a known place.

Docker has an image's `VOLUME` outside the upper directory. Each such directory is another *part* of the layer, which
moves by itself under the same rules, and is parked as `NAME_DIGEST`.
"""

import asyncio
import errno
import hashlib
import json
import os
import subprocess
from collections.abc import Awaitable, Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import asdict, dataclass, field, replace
from pathlib import Path

from windlass import RuntimeDriverError
from windlass.aio import shielded
from windlass.logs import get_logger
from windlass.plugin.hostfs import trees
from windlass.plugin.hostfs.files import make_directories, sync_directory, write_atomically
from windlass.plugin.interfaces.runtime import ContainerState, ContainerStatus
from windlass.plugin.interfaces.runtime_features import KeptLayer
from windlass_runtime.usage import tree_bytes

DIRECTORY = "kept-layers"
OUTSIDE = "windlass-kept-layers"
GRACE_LABEL = "io.kubernetes.pod.terminationGracePeriod"
COPY_SECONDS = 3600.0
ROOT = "/"
"""The path in the container of the part that is the upper directory."""
log = get_logger(__name__)


@dataclass(frozen=True, slots=True)
class _Part:
    """One directory of a layer. `outside` is the directory for parking on the file system where its holder has it."""

    name: str
    outside: str


@dataclass(frozen=True, slots=True)
class _Record:
    """`outside` is that of the upper directory. `volumes` has that of each other part, by its path in the container."""

    name: str
    container_id: str
    labels: Mapping[str, str]
    outside: str
    volumes: Mapping[str, str] = field(default_factory=dict)

    @property
    def parts(self) -> dict[str, _Part]:
        """The parts, by their paths in the container."""
        parts = {ROOT: _Part(self.name, self.outside)}
        for path, outside in self.volumes.items():
            digest = hashlib.sha256(path.encode()).hexdigest()[:16]
            parts[path] = _Part(f"{self.name}_{digest}", outside)
        return parts


class KeptLayers:
    """The layers of one runtime. `locate` returns the upper directory of an existing container.

    `locate_volumes` returns the directories that are deleted with it, by their paths in the container.
    Without a `state_dir` there are no layers, and the runtime must not report the feature.
    """

    def __init__(
        self,
        state_dir: Path | None,
        *,
        status: Callable[[str], Awaitable[ContainerStatus | None]],
        stop: Callable[[str, float], Awaitable[None]],
        locate: Callable[[str], Awaitable[Path]],
        locate_volumes: Callable[[str], Awaitable[Mapping[str, Path]]] | None = None,
    ) -> None:
        self._directory = (state_dir or Path(os.devnull)) / DIRECTORY
        self._status = status
        self._stop = stop
        self._locate = locate
        self._locate_volumes = locate_volumes
        self._known: dict[str, _Record] | None = None
        self._lock = asyncio.Lock()

    @property
    def _records(self) -> dict[str, _Record]:
        if self._known is None:
            self._known = {record.name: record for record in _read_records(self._directory, "json")}
        return self._known

    def describe(self) -> Sequence[KeptLayer]:
        """Describe the layers."""
        return [KeptLayer(record.name, record.container_id, record.labels) for record in self._records.values()]

    async def keep(self, layer: KeptLayer) -> None:
        """Make a container the holder of a layer. Raises RuntimeDriverError."""
        if not layer.name.replace("-", "").isalnum():
            raise RuntimeDriverError(f"{layer.name!r} is not a valid name for a layer")
        await shielded(self._keep(layer))  # a cancellation would release the lock while a thread moves the layer

    async def _keep(self, layer: KeptLayer) -> None:
        async with self._lock:
            with _failing_to(f"keep the files of container {layer.container_id[:12]}"):
                container = await self._status(layer.container_id)
                if container is None:
                    raise RuntimeDriverError(f"container {layer.container_id[:12]} not found", reason="NotFound")
                directories = await self._directories_of(container.id)
                is_new = container.state is ContainerState.CREATED
                earlier = self._records.get(layer.name)
                if earlier is not None and earlier.container_id != container.id:
                    await self._park(earlier)
                if earlier is not None and not is_new:
                    await asyncio.to_thread(_remove_parked, self._directory, earlier)
                parked = _parked_parts(self._directory, earlier) if earlier else {}
                outside = {path: str(directory.parents[2] / OUTSIDE) for path, directory in directories.items()}
                for path, place in parked.items():
                    if place.parent != self._directory or path not in outside:
                        outside[path] = str(place.parent)
                root_outside = outside.pop(ROOT)
                await self._write(_Record(layer.name, container.id, dict(layer.labels), root_outside, outside))
                for path in sorted(parked.keys() & directories.keys()):
                    await asyncio.to_thread(_move_in, parked[path], directories[path])

    async def _directories_of(self, container_id: str) -> dict[str, Path]:
        volumes = await self._locate_volumes(container_id) if self._locate_volumes else {}
        return {**volumes, ROOT: await self._locate(container_id)}

    async def relabel(self, name: str, labels: Mapping[str, str]) -> None:
        """Replace a layer's labels. Raises RuntimeDriverError."""
        async with self._lock:
            record = self._records.get(name)
            if record is not None:
                with _failing_to(f"label the kept layer {name}"):
                    await self._write(replace(record, labels=dict(labels)))

    async def _write(self, record: _Record) -> None:
        path = self._directory / f"{record.name}.json"
        await asyncio.to_thread(write_atomically, path, json.dumps(asdict(record)), sync=True)
        self._records[record.name] = record

    async def release(self, container_id: str) -> None:
        """Park the layer of a container that is about to be removed, if it holds one. Raises RuntimeDriverError."""
        if self.is_holder(container_id):
            await shielded(self._release(container_id))

    async def _release(self, container_id: str) -> None:
        await self._stop(container_id, 0)
        async with self._lock:
            record = self._held_by(container_id)
            if record is not None:
                with _failing_to(f"keep the files of container {container_id[:12]}"):
                    await self._park(record)

    def is_holder(self, container_id: str) -> bool:
        """Return whether a container holds a layer."""
        return self._held_by(container_id) is not None

    def _held_by(self, container_id: str) -> _Record | None:
        return next((record for record in self._records.values() if record.container_id == container_id), None)

    async def _park(self, record: _Record) -> None:
        for path, directory in (await self._parts_in_stopped(record)).items():
            await asyncio.to_thread(_move_out, directory, self._directory, record.parts[path])

    async def _parts_in_holder(self, record: _Record) -> dict[str, Path]:
        """Return the directories of the parts that are not parked."""
        paths = record.parts.keys() - _parked_parts(self._directory, record).keys()
        if not paths or await self._status(record.container_id) is None:
            return {}
        directories = await self._directories_of(record.container_id)
        return {path: directories[path] for path in sorted(paths & directories.keys())}

    async def _parts_in_stopped(self, record: _Record) -> dict[str, Path]:
        """Stop the holder if it has any parts, and return their directories."""
        directories = await self._parts_in_holder(record)
        holder = await self._status(record.container_id) if directories else None
        if holder is not None:
            await self._stop(holder.id, float(holder.labels.get(GRACE_LABEL, "0")))  # as after `docker start`
        return directories

    async def size(self, name: str) -> int:
        """Return a layer's disk usage. Raises RuntimeDriverError."""
        record = self._records.get(name)
        if record is None:
            return 0
        directories = _parked_parts(self._directory, record) | await self._parts_in_holder(record)
        return await asyncio.to_thread(sum, map(tree_bytes, directories.values()))

    async def remove(self, name: str) -> None:
        """Delete a layer, which takes no free space. Raises RuntimeDriverError."""
        with _failing_to(f"remove the kept layer {name}"):
            async with self._lock:
                record = self._records.get(name)
                if record is None:
                    return
                directories = await self._parts_in_stopped(record)
                # From here on, no container can get what is left of it.
                (self._directory / f"{name}.json").replace(self._directory / f"{name}.gone")
                del self._records[name]
            for directory in directories.values():
                await asyncio.to_thread(_empty, directory)
            await asyncio.to_thread(_finish_removal, self._directory, record)

    async def finish_removals(self) -> None:
        """Complete the removals that a crash has interrupted. The next start repeats one that fails."""
        for record in _read_records(self._directory, "gone"):
            with suppress(OSError):
                await asyncio.to_thread(_finish_removal, self._directory, record)


@contextmanager
def _failing_to(action: str) -> Iterator[None]:
    try:
        yield
    except OSError as error:
        raise RuntimeDriverError(f"cannot {action}: {error}") from error


def _read_records(directory: Path, suffix: str) -> list[_Record]:
    records = []
    for path in sorted(directory.glob(f"*.{suffix}")):
        try:
            found = json.loads(path.read_bytes())
            required = (found["name"], found["container_id"], found["labels"], found["outside"])
            records.append(_Record(*required, found.get("volumes", {})))
        except (ValueError, TypeError, KeyError) as error:  # its files stay, and other layers must still work
            log.warning("kept_layer_record_damaged", path=str(path), error=repr(error))
    return records


def _places(directory: Path, part: _Part) -> tuple[Path, Path]:
    return directory / part.name, Path(part.outside, part.name)


def _parked_parts(directory: Path, record: _Record) -> dict[str, Path]:
    parked = {}
    for path, part in record.parts.items():
        place = next(filter(Path.is_dir, _places(directory, part)), None)
        if place is not None:
            parked[path] = place
    return parked


def _move_out(held: Path, directory: Path, part: _Part) -> None:
    if not held.is_dir():  # the container has never started, or its layer was in memory
        return
    parked, outside = _places(directory, part)
    if not _try_rename(held, parked):
        parked = outside
        make_directories(parked.parent)
        if not _try_rename(held, parked):
            _copy_out(held, parked)
    sync_directory(parked.parent)
    with suppress(OSError):  # only `docker cp` and the like need it, and a full disk must not prevent the removal
        held.mkdir()


def _move_in(parked: Path, held: Path) -> None:
    trees.remove(str(held))  # Docker may have created mount points in it, or filled it from the image
    make_directories(held.parent)
    if not _try_rename(parked, held):
        _copy_in(parked, held)
    sync_directory(held.parent)
    sync_directory(parked.parent)


def _try_rename(source: Path, target: Path) -> bool:
    """Return False if they are on different file systems."""
    try:
        source.rename(target)
    except OSError as error:
        if error.errno != errno.EXDEV:
            raise
        return False
    return True


def _copy(source: Path, target: Path) -> None:
    for command in (["cp", "-a", str(source), str(target)], ["sync", "-f", str(target)]):
        try:
            done = subprocess.run(command, capture_output=True, text=True, timeout=COPY_SECONDS, check=False)  # noqa: S603
        except subprocess.TimeoutExpired as error:
            raise OSError(str(error)) from error
        if done.returncode:
            raise OSError(done.stderr.strip())


def _copy_out(held: Path, parked: Path) -> None:
    """Copy a part if Docker's volumes have a disk of their own. There, Docker takes any directory for a volume."""
    copied = _as_copied(parked)
    trees.remove(str(copied))
    try:
        _copy(held, copied)
        copied.rename(parked)
    finally:
        trees.remove(str(copied))


def _copy_in(parked: Path, held: Path) -> None:
    """Copy a part whose directory has moved to another disk, or into the XFS quota of a container."""
    _copy(parked, held)
    copied = _as_copied(parked)
    trees.remove(str(copied))
    parked.rename(copied)
    trees.remove(str(copied))


def _as_copied(parked: Path) -> Path:
    return parked.with_suffix(".copied")


def _empty(held: Path) -> None:
    with suppress(FileNotFoundError):  # its container is being removed
        for name in os.listdir(held):  # noqa: PTH208 - only the names
            trees.remove(str(held / name))


def _remove_parked(directory: Path, record: _Record) -> None:
    for part in record.parts.values():
        for place in _places(directory, part):
            trees.remove(str(place))
            trees.remove(str(_as_copied(place)))
        with suppress(OSError):  # it has other layers, or was never needed
            Path(part.outside).rmdir()


def _finish_removal(directory: Path, record: _Record) -> None:
    _remove_parked(directory, record)
    (directory / f"{record.name}.gone").unlink(missing_ok=True)


class KeepsLayers:
    """The methods of `LayerKeeping`, for a driver that has `_kept`."""

    _kept: KeptLayers

    async def keep_layer(self, layer: KeptLayer) -> None:
        """Give a layer to a container."""
        await self._kept.keep(layer)

    async def label_kept_layer(self, name: str, labels: Mapping[str, str]) -> None:
        """Replace a layer's labels."""
        await self._kept.relabel(name, labels)

    async def list_kept_layers(self) -> Sequence[KeptLayer]:
        """List the layers."""
        return self._kept.describe()

    async def kept_layer_bytes(self, name: str) -> int:
        """Measure a layer."""
        return await self._kept.size(name)

    async def remove_kept_layer(self, name: str) -> None:
        """Delete a layer."""
        await self._kept.remove(name)
