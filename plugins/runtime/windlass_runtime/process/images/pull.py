"""Pulls images into the store.

Layers are downloaded in parallel, into files without a name, so that not even a crash leaves one behind. A layer is
unpacked as soon as its digest is verified and the layer below it is in place. Pulls that share a layer download it
once.

With `imagePullPolicy: Always`, an unchanged image costs one `HEAD` request. When a tag moves, the previous image stays
as `NAME@DIGEST` until it is collected.
"""

import asyncio
import tempfile
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from functools import partial
from weakref import WeakValueDictionary

from windlass import RuntimeDriverError
from windlass.aio import shielded
from windlass.logs import get_logger
from windlass.plugin.hostfs.threads import in_own_thread
from windlass.plugin.interfaces.pulls import PullProgress
from windlass.plugin.interfaces.runtime import RegistryAuth
from windlass_oci.archive import normal_name
from windlass_oci.disk import check_free_space
from windlass_oci.formats.streams import ArchiveError, BoundedReader, decompressed
from windlass_oci.registries.credentials import node_credentials
from windlass_oci.registries.errors import REASON, RegistryError, UnreachableError, quoted
from windlass_oci.registries.reference import Reference
from windlass_oci.registries.repository import Download, RemoteImage, Repository
from windlass_oci.registries.transport import Network
from windlass_runtime.process.images.budget import Budget
from windlass_runtime.process.images.layers import chain_ids
from windlass_runtime.process.images.store import ImageStore, LocalImage, NewImage, describe_os_error

PARALLEL_DOWNLOADS = 3
"""For each pull, as in Docker and containerd."""
OFFLINE = "without a registry, use `windlass images import FILE.tar`"
OFFLINE_BY_DIGEST = "without a registry, import the image and name it without its digest"
log = get_logger(__name__)


class _LayerDownload(Download):
    """A download that stops before the disk is full."""

    def write(self, data: bytes) -> None:
        check_free_space(self.file.fileno())
        super().write(data)


@dataclass(eq=False)
class _Transfer:
    """The layers of one pull. `ready` has an event for each, which is set once it is in the store."""

    repository: Repository
    image: RemoteImage
    ids: list[str]
    ready: list[asyncio.Event]
    budget: Budget
    downloads: dict[int, Download] = field(default_factory=dict)
    slots: asyncio.Semaphore = field(default_factory=lambda: asyncio.Semaphore(PARALLEL_DOWNLOADS))

    def progress(self) -> PullProgress:
        sizes = [layer.size for layer in self.image.manifest.layers]
        arrived = {index: download.size for index, download in self.downloads.items()}
        done = sum(size if self.ready[index].is_set() else arrived.get(index, 0) for index, size in enumerate(sizes))
        return PullProgress(done, sum(sizes), sum(ready.is_set() for ready in self.ready), len(sizes))


class Puller:
    """Pulls images. It keeps no connection and no task between pulls."""

    def __init__(self, store: ImageStore, network: Network) -> None:
        self._store = store
        self._network = network
        self._transfers: dict[_Transfer, str] = {}
        self._layer_locks: WeakValueDictionary[str, asyncio.Lock] = WeakValueDictionary()

    def progress(self, image: str) -> PullProgress | None:
        """Return the progress of an image's layers, or None if none are being pulled."""
        return next(
            (transfer.progress() for transfer, name in self._transfers.items() if name == _stored_name(image)), None
        )

    async def pull(self, image: str, auth: RegistryAuth | None, local: LocalImage | None) -> str:
        """Pull an image from the first server that has it, unless `local` is current. Return its id."""
        reference = Reference.parse(image)
        failures: list[str] = []
        for endpoint in self._network.settings.endpoints(reference.registry):
            # A pod's credentials are for the registry, and a mirror must not see them.
            login = (None if endpoint.is_mirror else auth) or await in_own_thread(node_credentials, endpoint.host)
            try:
                async with Repository.opened(self._network, endpoint, reference, login) as repository:
                    if local is not None and await repository.current_digest() == local.digest:
                        return local.id
                    return await self._pull_from(repository, _stored_name(image))
            except RegistryError as error:
                if endpoint.is_mirror:
                    log.warning("image_mirror_failed", image=image, mirror=endpoint.host, error=str(error))
                    failures.append(f"mirror {endpoint.host}: {error}")
                else:
                    advice = OFFLINE_BY_DIGEST if "@" in image else OFFLINE
                    failures.insert(0, f"{error}; {advice}" if isinstance(error, UnreachableError) else str(error))
            except OSError as error:
                raise RuntimeDriverError(
                    f"cannot store the image: {describe_os_error(error)}", reason=REASON
                ) from error
        raise RegistryError("; ".join(failures))

    async def _pull_from(self, repository: Repository, name: str) -> str:
        image = await repository.resolve()
        size = sum(layer.size for layer in image.manifest.layers)
        if size > self._store.max_bytes:
            raise RegistryError(f"the image has {size} bytes, and `max_image_bytes` is {self._store.max_bytes}")
        ids = chain_ids(image.configuration.diff_ids)
        transfer = _Transfer(repository, image, ids, [asyncio.Event() for _ in ids], self._store.budget())
        async with self._running(transfer, name):
            try:
                async with asyncio.TaskGroup() as group:
                    for index in range(len(ids)):
                        group.create_task(self._ensure_layer(transfer, index))
            except* (RegistryError, OSError) as errors:
                failure = errors.exceptions[0]
            else:
                new = NewImage(image.id, image.configuration.defaults, ids, image.configuration.platform, image.digest)
                await shielded(in_own_thread(partial(self._store.record, [(name, new)])))  # it waits for the disk
                return image.id
            raise failure

    @asynccontextmanager
    async def _running(self, transfer: _Transfer, name: str) -> AsyncIterator[None]:
        self._transfers[transfer] = name
        try:
            await shielded(asyncio.to_thread(self._store.layers.hold, transfer.ids))
            yield
        finally:
            del self._transfers[transfer]
            await shielded(asyncio.to_thread(self._store.layers.release, transfer.ids))

    async def _ensure_layer(self, transfer: _Transfer, index: int) -> None:
        identifier = transfer.ids[index]
        # The holder of a lock waits only for lower layers, so pulls cannot deadlock.
        async with self._layer_locks.setdefault(identifier, asyncio.Lock()):
            if self._store.layers.size_of(identifier) is None:
                with tempfile.TemporaryFile(prefix=".", dir=self._store.layers_dir) as file:
                    download = _LayerDownload(transfer.image.manifest.layers[index], file)
                    transfer.downloads[index] = download
                    async with transfer.slots:
                        await transfer.repository.download(download)
                    for below in transfer.ready[:index]:
                        await below.wait()
                    await self._unpack(transfer, index, download)
            else:
                await self._count(transfer, index)
        transfer.ready[index].set()

    async def _count(self, transfer: _Transfer, index: int) -> None:
        for below in transfer.ready[:index]:  # a thread may be using the budget
            await below.wait()
        try:
            self._store.layers.count(transfer.ids[index], transfer.budget)
        except ArchiveError as error:
            raise RegistryError(str(error)) from error

    async def _unpack(self, transfer: _Transfer, index: int, download: Download) -> None:
        limit = self._store.max_bytes
        diff_id = transfer.image.configuration.diff_ids[index]
        tar = await shielded(asyncio.to_thread(decompressed, download.file, 0, download.size, limit))
        try:
            add = partial(self._store.layers.add, transfer.ids[: index + 1], diff_id, tar, transfer.budget)
            await _read_in_thread(add, tar)
        except ArchiveError as error:
            why = quoted(error.__cause__ or error)
            raise RegistryError(f"cannot unpack layer {download.blob.digest}: {why}") from error


async def _read_in_thread(work: Callable[[], None], source: BoundedReader) -> None:
    """Run work that reads a stream. A cancellation closes the stream, and waits until the work has cleaned up."""
    task = asyncio.ensure_future(in_own_thread(work))  # it may take minutes, and the loop's pool has few threads
    try:
        await asyncio.shield(task)
    except asyncio.CancelledError:
        source.close()
        await shielded(asyncio.wait([task]))
        task.exception()  # mark it as retrieved
        raise


def _stored_name(image: str) -> str:
    """Return an image's short name, unless that means another image, as it would for `docker.io/localhost/app`."""
    name = normal_name(image)
    return name if Reference.parse(name) == Reference.parse(image) else image
