"""Writable layers that outlast their containers, for runtimes that use overlayfs. Implements `LayerKeeping`.

A layer is an upper directory, so it has deletions, owners, modes and extended attributes without any translation. It is
in one of two places, and one rename moves it between them:

- in its *holder*, the last container that was given it, where the runtime and its tools see it as usual;
- *parked* in `kept-layers/NAME`, or in Docker's own directory if the state directory is on another file system.

If the parked directory exists, it is the layer. `NAME.json` names the holder, and changes only while the layer is
parked. So a crash at any point leaves the layer whole, in a known place.
"""

import asyncio
import errno
import json
import os
import subprocess
from collections.abc import Awaitable, Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import asdict, dataclass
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
log = get_logger(__name__)


@dataclass(frozen=True, slots=True)
class _Record:
    """`outside` is the directory for parking on the file system of the holder."""

    name: str
    container_id: str
    labels: Mapping[str, str]
    outside: str


class KeptLayers:
    """The layers of one runtime. `locate` returns the upper directory of an existing container.

    Without a `state_dir` there are none, and the runtime must not report the feature.
    """

    def __init__(
        self,
        state_dir: Path | None,
        *,
        status: Callable[[str], Awaitable[ContainerStatus | None]],
        stop: Callable[[str, float], Awaitable[None]],
        locate: Callable[[str], Awaitable[Path]],
    ) -> None:
        self._directory = (state_dir or Path(os.devnull)) / DIRECTORY
        self._status = status
        self._stop = stop
        self._locate = locate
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
                upper = await self._locate(container.id)
                is_new = container.state is ContainerState.CREATED
                earlier = self._records.get(layer.name)
                if earlier is not None and earlier.container_id != container.id:
                    await self._park(earlier)
                if earlier is not None and not is_new:
                    await asyncio.to_thread(_remove_parked, self._directory, earlier)
                parked = _parked(self._directory, earlier) if earlier else None
                is_outside = parked is not None and parked.parent != self._directory
                outside = earlier.outside if earlier and is_outside else str(upper.parents[2] / OUTSIDE)
                await self._write(_Record(layer.name, container.id, dict(layer.labels), outside))
                if parked is not None and is_new:
                    await asyncio.to_thread(_move_in, parked, upper)

    async def relabel(self, name: str, labels: Mapping[str, str]) -> None:
        """Replace a layer's labels. Raises RuntimeDriverError."""
        async with self._lock:
            record = self._records.get(name)
            if record is not None:
                with _failing_to(f"label the kept layer {name}"):
                    await self._write(_Record(name, record.container_id, dict(labels), record.outside))

    async def _write(self, record: _Record) -> None:
        path = self._directory / f"{record.name}.json"
        await asyncio.to_thread(write_atomically, path, json.dumps(asdict(record)), sync=True)
        self._records[record.name] = record

    async def release(self, container_id: str) -> None:
        """Park the layer of a container that is about to be removed, if it holds one. Raises RuntimeDriverError."""
        if self._held_by(container_id) is not None:
            await shielded(self._release(container_id))

    async def _release(self, container_id: str) -> None:
        await self._stop(container_id, 0)
        async with self._lock:
            record = self._held_by(container_id)
            if record is not None:
                with _failing_to(f"keep the files of container {container_id[:12]}"):
                    await self._park(record)

    def _held_by(self, container_id: str) -> _Record | None:
        return next((record for record in self._records.values() if record.container_id == container_id), None)

    async def _park(self, record: _Record) -> None:
        upper = await self._upper_of_stopped(record)
        if upper is not None:
            await asyncio.to_thread(_move_out, upper, self._directory, record)

    async def _upper_of_stopped(self, record: _Record) -> Path | None:
        """Stop the holder and return its upper directory, or return None if the layer is not there."""
        if _parked(self._directory, record) is not None:
            return None
        holder = await self._status(record.container_id)
        if holder is None:
            return None
        await self._stop(holder.id, float(holder.labels.get(GRACE_LABEL, "0")))  # as after `docker start`
        return await self._locate(holder.id)

    async def size(self, name: str) -> int:
        """Return a layer's disk usage. Raises RuntimeDriverError."""
        record = self._records.get(name)
        if record is None:
            return 0
        path = _parked(self._directory, record)
        if path is None and await self._status(record.container_id) is not None:
            path = await self._locate(record.container_id)
        return await asyncio.to_thread(tree_bytes, path) if path else 0

    async def remove(self, name: str) -> None:
        """Delete a layer, which takes no free space. Raises RuntimeDriverError."""
        with _failing_to(f"remove the kept layer {name}"):
            async with self._lock:
                record = self._records.get(name)
                if record is None:
                    return
                upper = await self._upper_of_stopped(record)
                # From here on, no container can get what is left of it.
                (self._directory / f"{name}.json").replace(self._directory / f"{name}.gone")
                del self._records[name]
            if upper is not None:
                await asyncio.to_thread(_empty, upper)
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
            records.append(_Record(found["name"], found["container_id"], found["labels"], found["outside"]))
        except (ValueError, TypeError, KeyError) as error:  # its files stay, and other layers must still work
            log.warning("kept_layer_record_damaged", path=str(path), error=repr(error))
    return records


def _places(directory: Path, record: _Record) -> tuple[Path, Path]:
    return directory / record.name, Path(record.outside, record.name)


def _parked(directory: Path, record: _Record) -> Path | None:
    return next(filter(Path.is_dir, _places(directory, record)), None)


def _move_out(upper: Path, directory: Path, record: _Record) -> None:
    if not upper.is_dir():  # the container has never started, or its layer was in memory
        return
    parked, outside = _places(directory, record)
    try:
        upper.rename(parked)
    except OSError as error:
        if error.errno != errno.EXDEV:
            raise
        make_directories(outside.parent)
        parked = upper.rename(outside)
    sync_directory(parked.parent)
    with suppress(OSError):  # only `docker cp` and the like need it, and a full disk must not prevent the removal
        upper.mkdir()


def _move_in(parked: Path, upper: Path) -> None:
    trees.remove(str(upper))  # Docker may have created mount points in it
    make_directories(upper.parent)
    try:
        parked.rename(upper)
    except OSError as error:
        if error.errno != errno.EXDEV:
            raise
        _copy_in(parked, upper)
    sync_directory(upper.parent)
    sync_directory(parked.parent)


def _copy_in(parked: Path, upper: Path) -> None:
    """Copy a layer whose directory has moved to another disk, or into the XFS quota of a container."""
    for command in (["cp", "-a", str(parked), str(upper)], ["sync", "-f", str(upper)]):
        try:
            done = subprocess.run(command, capture_output=True, text=True, timeout=COPY_SECONDS, check=False)  # noqa: S603
        except subprocess.TimeoutExpired as error:
            raise OSError(str(error)) from error
        if done.returncode:
            raise OSError(done.stderr.strip())
    copied = _as_copied(parked)
    trees.remove(str(copied))
    parked.rename(copied)
    trees.remove(str(copied))


def _as_copied(parked: Path) -> Path:
    return parked.with_suffix(".copied")


def _empty(upper: Path) -> None:
    with suppress(FileNotFoundError):  # its container is being removed
        for name in os.listdir(upper):  # noqa: PTH208 - only the names
            trees.remove(str(upper / name))


def _remove_parked(directory: Path, record: _Record) -> None:
    for place in _places(directory, record):
        trees.remove(str(place))
        trees.remove(str(_as_copied(place)))
    with suppress(OSError):  # it has other layers, or was never needed
        Path(record.outside).rmdir()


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
