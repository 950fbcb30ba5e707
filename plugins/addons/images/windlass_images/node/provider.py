"""The image provider for `windlass.internal`."""

import asyncio
import shutil
import tempfile
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from weakref import WeakValueDictionary

from windlass import ApiError, NodeContext, NotFoundError, RuntimeDriverError
from windlass.aio import shielded
from windlass.client import Client
from windlass.logs import get_logger
from windlass.plugin.hostfs.threads import in_own_thread
from windlass.plugin.interfaces.pulls import ImageRequest, ImportedImage
from windlass.plugin.interfaces.runtime import RuntimeDriver
from windlass_images.imported.listing import list_imports
from windlass_images.imported.names import NAMESPACE, repository_of
from windlass_images.node.imports import for_this_node
from windlass_images.node.inventory import Inventory
from windlass_images.pulling import PushedContent, PushedRepository
from windlass_images.references import REGISTRY, PushedReference
from windlass_oci.content import ArchiveWriter, check_free_space
from windlass_oci.pulls import Download, RegistryError

PARALLEL_PULLS = 4
PARALLEL_LOOKUPS = 8
log = get_logger(__name__)


class _LayerDownload(Download):
    def write(self, data: bytes) -> None:
        check_free_space(self.file.fileno())
        super().write(data)


@dataclass(frozen=True, slots=True)
class _Pull:
    """One image on its way into the runtime, through files in `scratch`."""

    name: str
    image: PushedContent
    repository: PushedRepository
    runtime: RuntimeDriver
    scratch: Path

    async def load(self, skipped: int) -> None:
        """Import the image without its lowest layers."""
        layers = list(zip(self.image.layers, self.image.diff_ids, strict=True))[skipped:]
        with tempfile.NamedTemporaryFile(dir=self.scratch) as file:
            archive = ArchiveWriter(file)
            archive.skip_layers(skipped)
            for blob, diff_id in layers:
                with tempfile.TemporaryFile(dir=self.scratch) as packed:
                    download = _LayerDownload(blob, packed)
                    await self.repository.download(download)
                    await shielded(in_own_thread(archive.add_layer, packed, download.size, diff_id))
            await shielded(in_own_thread(archive.finish, self.name, self.image.configuration))
            await shielded(self.runtime.import_images(file.name))
        log.info("image_received", image=self.name, layers=len(layers), bytes=sum(blob.size for blob, _ in layers))

    async def load_onto(self, base: str, shared: int) -> bool:
        """Import only the layers that `base` lacks. Return False if the runtime needs the others too."""
        try:
            await self.load(shared)
        except RuntimeDriverError as error:
            log.warning("partial_import_failed", image=self.name, error=str(error))
            return False
        # If it was collected meanwhile, Docker's containerd store accepts the archive, but cannot run the image.
        return await self.runtime.image_status(base) is not None


class PushedImages:
    """Checks each request with the API server, and imports what the runtime lacks."""

    registry = REGISTRY

    def __init__(self, context: NodeContext) -> None:
        self._scratch = context.state_dir / "downloads"
        shutil.rmtree(self._scratch, ignore_errors=True)  # what a crash has left
        self._inventory = Inventory(context.state_dir / "layers.json")
        self._repository_locks: WeakValueDictionary[tuple[str, str], asyncio.Lock] = WeakValueDictionary()
        self._lookups = asyncio.Semaphore(PARALLEL_LOOKUPS)
        self._pulls = asyncio.Semaphore(PARALLEL_PULLS)
        self._recording = asyncio.Lock()

    async def provide(self, request: ImageRequest) -> str:
        """Return the runtime's name for the current digest of an image."""
        reference = PushedReference.parse(request.image)
        if reference is None:
            message = f'"{request.image}" is not of the form {REGISTRY}/NAMESPACE/NAME[:TAG][@sha256:HEX]'
            raise RuntimeDriverError(message, reason="InvalidImageName")
        if reference.namespace != request.namespace:
            advice = f"push it with `windlass images push -n {request.namespace}`"
            message = f"access denied: the image belongs to the namespace {reference.namespace}; {advice}"
            raise RegistryError(message)
        try:
            return await self._provide(reference, request)
        except (ApiError, OSError) as error:
            raise RegistryError(str(error)) from error

    async def imported_images(self, client: Client, name: str) -> Sequence[ImportedImage]:
        """Return the cluster's imported image of a name, or all."""
        try:
            return [for_this_node(stored) for stored in await list_imports(client.transport, name)]
        except NotFoundError:
            return []
        except ApiError as error:
            raise RegistryError(str(error)) from error

    async def load_imported(self, image: ImportedImage, client: Client, runtime: RuntimeDriver) -> None:
        """Import the cluster's copy of an image under its own name."""
        repository = PushedRepository(client.transport, NAMESPACE, repository_of(image.name))
        try:
            async with self._pulls:
                content = await repository.resolve(await repository.manifest(image.version))
                self._scratch.mkdir(parents=True, exist_ok=True, mode=0o700)
                await _Pull(image.name, content, repository, runtime, self._scratch).load(0)
        except (ApiError, OSError) as error:
            raise RegistryError(f"cannot get the cluster's copy of the imported image: {error}") from error

    async def _provide(self, reference: PushedReference, request: ImageRequest) -> str:
        repository = PushedRepository(request.client.transport, reference.namespace, reference.name)
        async with self._lookups:
            root = await repository.manifest(reference.version)
        name = reference.pinned(root.digest).local_name
        if await self._has(request.runtime, name):
            return name
        async with (
            self._repository_locks.setdefault((reference.namespace, reference.name), asyncio.Lock()),
            self._pulls,
        ):
            # Another request may have imported it while this one waited for the lock.
            if not await self._has(request.runtime, name):
                self._scratch.mkdir(parents=True, exist_ok=True, mode=0o700)
                pull = _Pull(name, await repository.resolve(root), repository, request.runtime, self._scratch)
                await self._import(pull, root.owner)
        return name

    async def _has(self, runtime: RuntimeDriver, name: str) -> bool:
        """Return whether an import has completed. containerd keeps the name of one that has failed."""
        return name in self._inventory and await runtime.image_status(name) is not None

    async def _import(self, pull: _Pull, owner: str) -> None:
        shared, base = self._inventory.best_base(owner, pull.image.diff_ids, await _names_in(pull.runtime))
        if shared:
            is_loaded = await pull.load_onto(base, shared)
        else:
            is_loaded = False
        if not is_loaded:
            await pull.load(0)
        async with self._recording:
            present = await _names_in(pull.runtime)
            await shielded(asyncio.to_thread(self._inventory.add, pull.name, owner, pull.image.diff_ids, present))


async def _names_in(runtime: RuntimeDriver) -> set[str]:
    return {name for image in await runtime.list_images() for name in image.repo_tags}
