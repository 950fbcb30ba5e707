"""Stores the images of an archive in the cluster."""

import asyncio
import json
import tempfile
from collections.abc import Callable
from contextlib import ExitStack
from dataclasses import replace
from pathlib import Path

from windlass import ConfigError
from windlass.client import Client, HttpRequest
from windlass.plugin.hostfs.files import staging_directory
from windlass_images.image import Blob, Image, canonical_json, copy_layer
from windlass_images.imported.listing import list_imports
from windlass_images.imported.names import ANY_PLATFORM, IMPORTED_NAME, NAMESPACE, repository_of, tag_of
from windlass_images.pushing import push_image
from windlass_images.references import REGISTRY
from windlass_images.remote import repository_path, send
from windlass_oci import platforms
from windlass_oci.content import MAX_UNPACKED_BYTES, ArchivedImage, ImageArchive, normal_name


async def store_archive(client: Client, path: Path, report: Callable[[str], None]) -> None:
    """Store each named image, for every platform. Raises WindlassError and OSError."""
    with ExitStack() as stack:
        scratch = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="windlass-", dir=staging_directory())))
        opening = ImageArchive.opened(path, limit=MAX_UNPACKED_BYTES, scratch=scratch)
        archive = await asyncio.to_thread(stack.enter_context, opening)
        layers: dict[str, Blob] = {}
        unnamed = []
        for archived in await asyncio.to_thread(archive.all_images):
            names = [normal_name(name) for name in archived.names if not name.startswith(f"{REGISTRY}/")]
            if not names:
                unnamed.append(archived.id)
                continue
            image = await asyncio.to_thread(_copy, archive, archived, scratch, layers)
            platform = _platform_of(archived)
            for name in dict.fromkeys(names):
                await _store(client, name, platform, image)
                report(f"the cluster keeps {name} for {'every platform' if platform == ANY_PLATFORM else platform}")
    if unnamed:
        raise ConfigError(f"the image {unnamed[0][:19]} has no name outside {REGISTRY}; save it by a name of its own")


def with_name(image: Image, name: str) -> Image:
    """Return an image whose manifest has the name that pods use."""
    manifest = json.loads(image.manifest) | {"annotations": {IMPORTED_NAME: name}}
    return replace(image, manifest=canonical_json(manifest))


async def delete_platform(client: Client, name: str, platform: str) -> None:
    """Delete the cluster's copy of an image for one platform. Raises ApiError."""
    path = f"{repository_path(NAMESPACE, repository_of(name))}/manifests/{tag_of(platform)}"
    await send(client.transport, HttpRequest("DELETE", path, [("force", "true")]))


def _copy(archive: ImageArchive, image: ArchivedImage, scratch: Path, layers: dict[str, Blob]) -> Image:
    """Write an image's blobs to a directory. `layers` has those of earlier images, by their uncompressed digests."""
    for layer in image.layers:
        if layer.diff_id not in layers:
            layers[layer.diff_id] = copy_layer(archive, layer, scratch).blob
    config = Blob.stored(archive.read_document(image.config_file), scratch)
    return Image.of(config, [layers[layer.diff_id] for layer in image.layers])


def _platform_of(image: ArchivedImage) -> str:
    """Return one name for all spellings of a platform, such as `linux/arm64/v8`, so that they replace each other."""
    if not image.platform.get("architecture"):
        return ANY_PLATFORM
    platform = platforms.native(platforms.machine_of(image.platform["architecture"]))
    variant = image.platform.get("variant")
    return f"{platform}/{variant}" if platform == "linux/arm" and variant else platform


async def _store(client: Client, name: str, platform: str, image: Image) -> None:
    await push_image(client, NAMESPACE, repository_of(name), with_name(image, name), tag=tag_of(platform))
    if platform == ANY_PLATFORM:  # nodes would prefer the earlier images, which name their platforms
        for stored in await list_imports(client.transport, name):
            for other in stored.digests.keys() - {ANY_PLATFORM}:
                await delete_platform(client, name, other)
