"""The images that were imported. No registry may have them, so garbage collection must not remove them.

An image arrives in an archive that is sent to the node, or from the cluster's copy, which an image provider serves. The
node notes which version the cluster had at that time, and loads the cluster's copy only if that version changes or the
name is lost. So an archive for this node alone, or a tag that a user has moved in Docker, stays until the next import.

Only a deletion releases an image. A cluster that was restored from a backup may not know an image whose last copy is
on this node.
"""

import asyncio
import json
from collections.abc import Container, Iterable, Sequence
from contextlib import suppress
from dataclasses import asdict, dataclass, replace
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING
from weakref import WeakValueDictionary

from windlass import Clock, RuntimeDriverError
from windlass.aio import offload, shielded, within
from windlass.clock import housekeeping
from windlass.logs import get_logger
from windlass.plugin.hostfs.files import write_atomically
from windlass.plugin.interfaces.pulls import ImageInspecting, ImportedImage
from windlass.plugin.interfaces.runtime import Image, RuntimeDriver
from windlass_hostagent.pods.providers import ImageProviders
from windlass_oci.archive import normal_name

if TYPE_CHECKING:
    from windlass.client import Client

FILE = "imported-images.json"
SYNC_SECONDS = 300.0
LOOKUP_SECONDS = 5.0
"""A pod waits this long for an API server that does not respond."""
log = get_logger(__name__)


@dataclass(frozen=True, slots=True)
class _Entry:
    """`version` is what the cluster had when the image arrived, or None if unknown. `ids` has its ID by runtime.

    `released` has the image's other imported names that were deleted. The runtime keeps them until this one is too.
    """

    version: str | None
    ids: Sequence[str]
    released: Sequence[str] = ()


@dataclass(frozen=True, slots=True)
class Deletion:
    """`kept_because` is empty if the runtime no longer has the image. `other_names` are those that it waits for."""

    kept_because: str
    other_names: Sequence[str]


@dataclass(frozen=True, slots=True)
class ImportParts:
    """`runtime` stands for all runtimes of the node, and `default_runtime` for one."""

    runtime: RuntimeDriver
    default_runtime: RuntimeDriver
    providers: ImageProviders
    client: Client
    clock: Clock


class ImportedImages:
    """The record of one node. All methods but `run` raise RuntimeDriverError."""

    def __init__(self, parts: ImportParts, data_dir: Path) -> None:
        self._parts = parts
        self._path = data_dir / FILE
        self._entries: dict[str, _Entry] | None = None
        self._changing = asyncio.Lock()
        self._loading: WeakValueDictionary[str, asyncio.Lock] = WeakValueDictionary()

    async def run(self) -> None:
        """Follow the cluster's imports until cancelled."""
        while True:
            await self.sync()
            await housekeeping(self._parts.clock).sleep(SYNC_SECONDS)

    async def sync(self) -> None:
        """Load what the cluster has imported, and release what it has deleted."""
        listed = await self._offered()
        if listed is None:
            return
        for offered in listed:
            try:
                await self._follow(offered, self._parts.default_runtime)
            except RuntimeDriverError as error:
                log.warning("imported_image_not_loaded", image=offered.name, error=str(error))
        with suppress(RuntimeDriverError):
            await self._settle({offered.name for offered in listed if offered.version})

    async def _settle(self, offered: Container[str]) -> None:
        """Note that the cluster had no copy of the other images, so that a later one replaces them."""
        for name, entry in list((await self._read()).items()):
            if entry.version is None and name not in offered:
                await self._write(name, replace(entry, version=""))

    async def names(self) -> set[str]:
        """Return the normalized names of the imported images. One without a name is called by its ID."""
        return set(await self._read())

    async def ids_among(self, images: Iterable[Image]) -> set[str]:
        """Return the IDs of those images that must stay."""
        names = await self.names()
        return {image.id for image in images if not names.isdisjoint(_names_of(image))}

    async def add(self, names: Iterable[str]) -> None:
        """Record the images of an archive that the runtime has imported."""
        listed = await self._offered()
        versions = {offered.name: offered.version for offered in listed or ()}
        for name in map(normal_name, names):
            await self._record(name, None if listed is None else versions.get(name, ""))

    async def delete(self, name: str) -> Deletion | None:
        """Release an image, and remove it unless something else needs it. Return None if it was not imported."""
        name = normal_name(name)
        entry = (await self._read()).get(name)
        if entry is None:
            return None
        await self._write(name, None)
        runtime = self._parts.runtime
        images = [image for image in await runtime.list_images() if image.id in entry.ids]
        names = {own_name for image in images for own_name in _names_of(image) - {image.id}}
        released = {name, *entry.released} - await self.names()
        other_names = sorted(names - released)
        await self._note_released(other_names, released)
        reason = await self._reason_to_keep(images, other_names)
        if not reason:
            for own_name in {own_name for image in images for own_name in image.repo_tags or (image.id,)}:
                await runtime.remove_image(own_name)
        log.info("imported_image_deleted", image=name, kept_because=reason)
        return Deletion(reason, other_names)

    async def _note_released(self, other_names: Iterable[str], released: Iterable[str]) -> None:
        """Let the deletion of an image's last imported name remove the earlier ones too."""
        for name in other_names:
            entry = (await self._read()).get(name)
            if entry is not None:
                await self._write(name, replace(entry, released=sorted({*entry.released, *released})))

    async def _reason_to_keep(self, images: Sequence[Image], other_names: Sequence[str]) -> str:
        """Return why a released image must stay in the runtime, or ''."""
        if other_names:  # a CRI runtime would remove all names of an image
            return f"the image is also called {', '.join(other_names)}"
        if any(image.pinned for image in images):
            return "the runtime had it before the import"
        containers = await self._parts.runtime.list_containers()
        in_use = {used for found in containers for used in (found.image, found.image_id)}
        if any(in_use & {image.id, *image.repo_tags} for image in images):
            return "a container uses it"
        return ""

    async def needs_cluster(self, image: str, runtime: RuntimeDriver, *, is_restart: bool) -> bool:
        """Return whether a pod's image is missing, or may have been imported again."""
        if not self._parts.providers.serves_imports:
            return False
        if not is_restart and normal_name(image) in await self._read():  # a restart must not wait for the API server
            return True
        return await runtime.image_status(image) is None

    async def prepare(self, image: str, runtime: RuntimeDriver) -> ImportedImage | None:
        """Give a pod's runtime the cluster's copy of an image, if it lacks it. Return what the cluster has."""
        for offered in await self._offered(normal_name(image)) or ():
            try:
                await self._follow(offered, runtime)
            except RuntimeDriverError as error:
                if await runtime.image_status(image) is None:
                    raise
                log.warning("imported_image_not_loaded", image=offered.name, error=str(error))
            return offered
        return None

    async def original(self, image: str, runtime: RuntimeDriver) -> Image | None:
        """Return the imported image of a name, and never one that a pull has put in its place."""
        name = normal_name(image)
        entry = (await self._read()).get(name)
        if entry is None:
            return None
        found = await runtime.image_status(image)
        if found is not None and found.id in entry.ids:
            return found
        for offered in await self._offered(name) or ():
            if offered.version and not offered.is_deleted:
                async with self._loading.setdefault(name, asyncio.Lock()):
                    await self._load(offered)
                return await runtime.image_status(image)
        return None

    async def _offered(self, name: str = "") -> Sequence[ImportedImage] | None:
        """Return the cluster's images, or None if it cannot be queried."""
        parts = self._parts
        if not parts.providers.serves_imports:
            return ()
        try:
            return await within(parts.clock, LOOKUP_SECONDS, parts.providers.imported_images(parts.client, name))
        except (RuntimeDriverError, TimeoutError) as error:
            log.info("imported_images_not_listed", error=str(error) or "no response")
            return None

    async def _follow(self, offered: ImportedImage, runtime: RuntimeDriver) -> None:
        if not offered.version:
            return
        async with self._loading.setdefault(offered.name, asyncio.Lock()):
            entry = (await self._read()).get(offered.name)
            if entry is not None and entry.version is None:  # an older copy or deletion must not undo the import
                entry = replace(entry, version=offered.version)
                await self._write(offered.name, entry)
            is_changed = entry is None or entry.version != offered.version
            if offered.is_deleted:
                if is_changed:
                    await self.delete(offered.name)
            elif is_changed or await runtime.image_status(offered.name) is None:
                await self._load(offered)

    async def _load(self, offered: ImportedImage) -> None:
        await self._parts.providers.load_imported(offered, self._parts.client, self._parts.runtime)
        await self._record(offered.name, offered.version)

    async def _record(self, name: str, version: str | None) -> None:
        ids = [image.id for image in await self._parts.runtime.list_images() if name in _names_of(image)]
        await self._write(name, _Entry(version, ids))

    async def _read(self) -> dict[str, _Entry]:
        async with self._changing:
            if self._entries is None:
                self._entries = await offload(partial(_stored_entries, self._path))
            if self._entries is None:
                self._entries = await self._recognize()
                try:
                    await self._save()
                except RuntimeDriverError as error:  # a full disk must not stop the collection that frees it
                    log.warning("imported_images_not_recorded", error=str(error))
            return self._entries

    async def _recognize(self) -> dict[str, _Entry]:
        """Find the imports that have no record: they have no digest from a registry."""
        runtime = self._parts.default_runtime
        entries: dict[str, _Entry] = {}
        if not isinstance(runtime, ImageInspecting):
            return entries
        for image in await runtime.list_images():
            if image.pinned or any(map(self._parts.providers.handles, image.repo_tags)):
                continue
            for name in image.repo_tags:
                described = await runtime.inspect_image(name) or {}
                if "RepoDigests" in described and not described["RepoDigests"]:
                    entries[normal_name(name)] = _Entry("", [image.id])
        return entries

    async def _write(self, name: str, entry: _Entry | None) -> None:
        entries = await self._read()
        async with self._changing:
            if entry is None:
                entries.pop(name, None)
            else:
                entries[name] = entry
            await self._save()

    async def _save(self) -> None:
        text = json.dumps({name: asdict(entry) for name, entry in (self._entries or {}).items()})
        try:
            await shielded(offload(partial(write_atomically, self._path, text, sync=True)))
        except OSError as error:
            raise RuntimeDriverError(f"cannot record the imported images in {self._path}: {error}") from error


def _names_of(image: Image) -> set[str]:
    return {image.id, *map(normal_name, image.repo_tags)}


def _stored_entries(path: Path) -> dict[str, _Entry] | None:
    try:
        return {name: _Entry(**fields) for name, fields in json.loads(path.read_bytes()).items()}
    except FileNotFoundError:
        return None
    except (OSError, ValueError, TypeError, AttributeError) as error:
        log.warning("imported_images_unreadable", path=str(path), error=str(error))
        return None
