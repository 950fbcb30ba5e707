"""A CRI runtime's images. CRI cannot import an archive, so that needs containerd and its program `ctr`."""

import asyncio
import platform
import subprocess
import tempfile
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import IO, Any

from windlass import RuntimeDriverError
from windlass.logs import get_logger
from windlass.plugin.hostfs.threads import in_own_thread
from windlass.plugin.interfaces.runtime import Image, RegistryAuth
from windlass_oci.archive import MAX_UNPACKED_BYTES, ArchiveError, ImageArchive, LayerBlob, normal_name
from windlass_oci.disk import sync_daemon
from windlass_oci.formats import documents
from windlass_oci.formats.streams import as_archive_errors
from windlass_oci.registries.credentials import node_credentials
from windlass_oci.registries.reference import Reference
from windlass_oci.registries.settings import RegistrySettings
from windlass_runtime import pause
from windlass_runtime.cri.client import CHANGE_SECONDS, CriClient, CriError
from windlass_runtime.cri.containerd import SANDBOX_IMAGE
from windlass_runtime.owned_images import OwnedImages, Tags, is_new
from windlass_runtime.saved import loadable

TRANSFER_SECONDS = 3600.0
"""The limit of a pull or an import. CRI reports no progress, and containerd 1.6 has no limit of its own."""
VISIBLE_SECONDS = 30.0
POLL_SECONDS = 0.01
log = get_logger(__name__)


class Images:
    """The images of one runtime. All but those in `owned` are pinned. Every method raises RuntimeDriverError."""

    def __init__(self, client: CriClient, owned: OwnedImages, registries: RegistrySettings) -> None:
        self._client = client
        self._owned = owned
        self._registries = registries
        self._building = asyncio.Lock()

    def _image(self, found: Any) -> Image:
        tags = tuple(found.repo_tags)
        pinned = found.pinned or not self._owned.is_collectable(found.id, tags)
        user = str(found.uid.value) if found.HasField("uid") else found.username
        return Image(found.id, tags, found.size, pinned=pinned, user=user)

    async def status(self, image: str) -> Image | None:
        """Describe a local image; None if there is none."""
        try:
            response = await self._client.call("ImageStatus", image={"image": image})
        except CriError as error:
            raise RuntimeDriverError(f'cannot inspect image "{image}": {error}', reason="ErrImageInspect") from error
        return self._image(response.image) if response.HasField("image") else None

    async def inspect(self, image: str) -> dict[str, Any] | None:
        """Read an image's configuration from containerd's content store, where its digest is the image's id."""
        found = (await self._client.call("ImageStatus", image={"image": image})).image
        blob = await self._client.call_if_exists("Read", digest=found.id) if found.id else None
        with suppress(ValueError):
            return blob and {"Config": documents.defaults_of(blob.data), "RepoDigests": list(found.repo_digests)}
        return None

    async def list_all(self) -> Sequence[Image]:
        """List local images."""
        recorded = self._owned.ids()  # first: a pull may finish while the runtime lists
        images = (await self._client.call("ListImages")).images
        self._owned.forget(recorded - {image.id for image in images})
        return [self._image(image) for image in images]

    async def _all_tags(self) -> Tags:
        return {image.id: image.repo_tags for image in await self.list_all()}

    async def pull(self, image: str, auth: RegistryAuth | None) -> str:
        """Pull an image and return its id. The error's reason is ErrImagePull."""
        try:
            before = await self._all_tags()
            found = await self.status(await self._pull(image, auth))
        except RuntimeDriverError as error:
            raise RuntimeDriverError(str(error), reason="ErrImagePull") from error
        if found is None:
            raise RuntimeDriverError(f'image "{image}" is missing after its pull', reason="ErrImagePull")
        self._owned.add(before, {found.id: _tags_for([image], found)})
        if is_new(before, found):
            await self._sync("ErrImagePull")
        return found.id

    async def _sync(self, reason: str) -> None:
        filesystems = (await self._client.call("ImageFsInfo")).image_filesystems
        await sync_daemon((filesystem.fs_id.mountpoint for filesystem in filesystems), reason)

    async def _pull(self, image: str, auth: RegistryAuth | None) -> str:
        """Pull with the node's login for each mirror that has one, and last with the login for the registry.

        A CRI request carries one login, and containerd gives it only to the server that it names.
        """
        registry = Reference.parse(image).registry
        *mirrors, own = self._registries.endpoints(registry)
        for mirror in mirrors:
            login = await in_own_thread(node_credentials, mirror.host)
            if login is None:
                continue
            try:
                return await self._pull_with(image, login, mirror.api_url)
            except CriError as error:
                log.warning("image_mirror_failed", image=image, mirror=mirror.host, error=str(error))
        login = auth or await in_own_thread(node_credentials, registry)
        return await self._pull_with(image, login, own.api_url if mirrors else "")

    async def _pull_with(self, image: str, login: RegistryAuth | None, server: str) -> str:
        """Send one request, and return the image's id. With an empty `server`, every server gets the login."""
        config = None
        if login is not None:
            config = {
                "username": login.username,
                "password": login.password,
                "identity_token": login.identity_token,
                "server_address": server,
            }
        response = await self._client.call("PullImage", TRANSFER_SECONDS, image={"image": image}, auth=config)
        return str(response.id)

    async def load(self, archive: str) -> Sequence[str]:
        """Import an archive and return the names of its images. Raises ArchiveError for a bad archive."""
        before = await self._all_tags()
        try:
            names = await asyncio.to_thread(self._import, archive)
        except OSError as error:
            raise ArchiveError(f"cannot read {archive}: {error}") from error
        found = [await self._wait_visible(name, image_id) for name, image_id in names.items()]
        self._owned.add(before, {image.id: _tags_for(list(names), image) for image in found})
        await self._sync("ImageImportFailed")
        return list(names)

    def _import(self, archive: str) -> dict[str, str]:
        """Import an archive, and return the ids of its images by name. An image without a name is called by its id."""
        with loadable(archive) as file:
            scanned = ImageArchive(file, MAX_UNPACKED_BYTES).scan()
            images = scanned.images()
            for layer in {layer for image in images for layer in image.layers}:
                if layer.size or not scanned.is_partial:
                    _verify(scanned, layer)
            self._ctr_import(file)
        return {name: image.id for image in images for name in map(normal_name, image.names or [image.id])}

    def _ctr_import(self, file: IO[bytes]) -> None:
        # containerd keeps only images that have a name, so the others get their digest as one.
        options = ["--digests", "--skip-digest-for-named"]
        command = [
            "ctr",
            f"--address={self._client.socket_path}",
            "--namespace=k8s.io",
            "images",
            "import",
            *options,
            "-",
        ]
        try:
            # `ctr` gets an offset of its own: the buffer of `file` relies on where its descriptor is.
            with Path(f"/proc/self/fd/{file.fileno()}").open("rb") as stdin:
                subprocess.run(command, stdin=stdin, capture_output=True, timeout=TRANSFER_SECONDS, check=True)  # noqa: S603
        except subprocess.CalledProcessError as error:
            problem = error.stderr.decode(errors="replace").strip().rpartition("\n")[2].removeprefix("ctr: ")
            raise ArchiveError(f"containerd cannot import the archive: {problem}") from error
        except (OSError, subprocess.TimeoutExpired) as error:
            raise RuntimeDriverError(
                f"cannot run containerd's program ctr: {error}", reason="ImageImportFailed"
            ) from error

    async def _wait_visible(self, name: str, image_id: str) -> Image:
        """Return an imported image. containerd's CRI plugin learns of it through an event."""
        with suppress(TimeoutError):
            async with asyncio.timeout(VISIBLE_SECONDS):
                while True:
                    found = await self.status(name)
                    if found and found.id == image_id:
                        return found
                    await asyncio.sleep(POLL_SECONDS)
        raise RuntimeDriverError(f'image "{name}" is missing after its import', reason="ImageImportFailed")

    async def ensure_sandbox_image(self) -> bool:
        """Build the sandbox image of the node's own containerd, and return whether it was missing."""
        async with self._building:
            if await self.status(SANDBOX_IMAGE):
                return False
            names = await asyncio.to_thread(self._import_sandbox_image)
            await self._wait_visible(SANDBOX_IMAGE, names[SANDBOX_IMAGE])
            await self._sync("ImageImportFailed")
            return True

    def _import_sandbox_image(self) -> dict[str, str]:
        with tempfile.NamedTemporaryFile() as file:
            Path(file.name).write_bytes(pause.pause_archive(platform.machine(), SANDBOX_IMAGE))
            return self._import(file.name)

    async def remove(self, image: str) -> None:
        """Remove an image. As CRI defines it, that removes all of its names."""
        if found := await self.status(image):
            await self._client.call_if_exists("RemoveImage", CHANGE_SECONDS, image={"image": image})
            self._owned.forget([found.id])


def _verify(archive: ImageArchive, layer: LayerBlob) -> None:
    """Check a layer's digest. containerd does that only after it has moved the image's names to the broken image."""
    with as_archive_errors():
        content = archive.open_layer(layer)
        content.drain()
    found = f"sha256:{content.hash.hexdigest()}"
    if found != layer.diff_id:
        raise ArchiveError(f"digest mismatch: layer {layer.diff_id} has digest {found}")


def _tags_for(names: Sequence[str], image: Image) -> list[str]:
    """Return the tags of an image that these names stand for."""
    wanted = {normal_name(name.partition("@")[0]) for name in names}
    return [tag for tag in image.repo_tags if normal_name(tag) in wanted]
