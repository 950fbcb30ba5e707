"""Downloads a base image into the cache, from a registry or from the cluster. Only missing blobs are requested."""

import asyncio
from collections.abc import Awaitable, Callable, Sequence

from windlass.client import Client
from windlass.plugin.hostfs.files import atomic_file
from windlass_images.building.cache import Cache, Entry
from windlass_images.building.errors import BuildError
from windlass_images.image import Blob, blob_path
from windlass_images.pulling import PushedRepository
from windlass_images.references import PushedReference
from windlass_oci.content import (
    MAX_UNPACKED_BYTES,
    Descriptor,
)
from windlass_oci.pulls import Download, RegistryError, open_repository

Receive = Callable[[Download], Awaitable[None]]


async def pull_from_registry(name: str, machine: str, cache: Cache) -> Entry:
    """Pull an image with the user's settings. Raises WindlassError."""
    try:
        async with open_repository(name) as repository:
            # Reading a manifest counts against a registry's limit of pulls, but asking for its digest does not.
            unchanged = cache.load(["manifest", name, await repository.current_digest(), machine])
            if unchanged is not None:
                return unchanged
            image = await repository.resolve(machine)
            blobs = await _store([image.manifest.config, *image.manifest.layers], repository.download, cache)
            return cache.save(["manifest", name, image.digest, machine], Entry(blobs))
    except RegistryError as error:
        raise BuildError(str(error)) from error


async def pull_from_cluster(client: Client, reference: PushedReference, machine: str, cache: Cache) -> Entry:
    """Pull an image that was pushed to the client's cluster. Raises WindlassError."""
    repository = PushedRepository(client.transport, reference.namespace, reference.name)
    image = await repository.resolve(await repository.manifest(reference.version), machine)
    config = await asyncio.to_thread(Blob.stored, image.configuration, cache.directory)
    return Entry([config, *await _store(image.layers, repository.download, cache)])


async def _store(blobs: Sequence[Descriptor], receive: Receive, cache: Cache) -> list[Blob]:
    if sum(blob.size for blob in blobs) > MAX_UNPACKED_BYTES:
        raise BuildError(f"it exceeds the limit of {MAX_UNPACKED_BYTES >> 30} GiB")
    return [await _store_blob(blob, receive, cache) for blob in blobs]


async def _store_blob(descriptor: Descriptor, receive: Receive, cache: Cache) -> Blob:
    key = ["blob", descriptor.digest]
    blob = Blob(descriptor.digest, descriptor.size, blob_path(cache.directory, descriptor.digest))
    if cache.load(key) is None:
        with atomic_file(blob.path) as file:
            await receive(Download(descriptor, file))
        cache.save(key, Entry([blob]))
    return blob
