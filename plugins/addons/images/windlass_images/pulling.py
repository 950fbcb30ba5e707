"""Reads images from the cluster's registry. All content is verified against its digest."""

import asyncio
from collections.abc import Sequence
from dataclasses import dataclass

from windlass.aio import shielded
from windlass.client import HttpRequest, Transport
from windlass_images.image import digest_of
from windlass_images.references import DIGEST
from windlass_images.remote import OWNER_HEADER, repository_path, responding, send
from windlass_oci.content import Descriptor
from windlass_oci.pulls import Download, RegistryError, resolve_image


@dataclass(frozen=True, slots=True)
class PushedManifest:
    """A manifest or an index. `owner` is the UID of its namespace."""

    data: bytes
    digest: str
    owner: str


@dataclass(frozen=True, slots=True)
class PushedContent:
    """The image for one platform. `diff_ids` are what its configuration claims for the uncompressed layers."""

    configuration: bytes
    layers: Sequence[Descriptor]
    diff_ids: Sequence[str]


class PushedRepository:
    """The images of one name. Every method raises ApiError and RegistryError."""

    def __init__(self, transport: Transport, namespace: str, name: str) -> None:
        self._transport = transport
        self._path = repository_path(namespace, name)

    async def manifest(self, version: str) -> PushedManifest:
        """Return what a tag or a digest refers to."""
        response = await send(self._transport, HttpRequest("GET", f"{self._path}/manifests/{version}"))
        digest = digest_of(response.body)
        if DIGEST.fullmatch(version) and digest != version:
            raise RegistryError(f"manifest {version} is corrupt: digest mismatch, received {digest}")
        return PushedManifest(response.body, digest, response.headers[OWNER_HEADER])

    async def resolve(self, root: PushedManifest, machine: str = "") -> PushedContent:
        """Return the image for a kind of machine, by default this one."""

        async def read_manifest(digest: str) -> bytes:
            return (await self.manifest(digest)).data

        image = await resolve_image(root.data, root.digest, read_manifest, self.download, machine)
        return PushedContent(image.config_data, image.manifest.layers, image.configuration.diff_ids)

    async def download(self, download: Download) -> None:
        """Download a blob. Raises OSError if its file cannot be written."""
        request = HttpRequest("GET", f"{self._path}/blobs/{download.blob.digest}")
        async with responding(self._transport, request) as response:
            async for chunk in response.chunks:
                await shielded(asyncio.to_thread(download.write, chunk))
        download.verify()
