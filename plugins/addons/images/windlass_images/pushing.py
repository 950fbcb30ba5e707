"""Pushes an image to the cluster. Only the blobs that its namespace lacks are sent."""

import asyncio
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass

from windlass import AlreadyExistsError, ConfigError, ForbiddenError, NotFoundError
from windlass.aio import every
from windlass.apis.resources import NAMESPACES
from windlass.client import Client, HttpRequest, Transport
from windlass_images.image import INDEX_TYPE, MANIFEST_TYPE, Blob, Image, canonical_json, digest_of
from windlass_images.references import MAX_NAME_LENGTH, PushedReference
from windlass_images.remote import REPLICATION_SECONDS, repository_path, send

CHUNK_BYTES = 1 << 20
"""aiohttp warns about a larger body."""
PARALLEL_BLOBS = 6
BINARY = {"Content-Type": "application/octet-stream"}


@dataclass(frozen=True, slots=True)
class Pushed:
    """`reference` names the image by its digest. `sent_bytes` counts the manifest and the blobs that were missing."""

    reference: str
    sent_bytes: int


async def push_image(
    client: Client, namespace: str, name: str, image: Image, *, tag: str = "", create_namespace: bool = False
) -> Pushed:
    """Push an image, and return once it is on enough control planes to survive the loss of a minority.

    With `create_namespace`, a missing namespace is created. Raises ConfigError for an invalid name, and ApiError.
    """
    reference = parse_reference(namespace, f"{name}:{tag}" if tag else f"{name}@{image.digest}")
    if create_namespace:
        await ensure_namespace(client, namespace)
    path = repository_path(namespace, name)
    slots = asyncio.Semaphore(PARALLEL_BLOBS)
    sent = [len(image.manifest)]

    async def push_blob(blob: Blob) -> None:
        async with slots:
            if not await _exists(client.transport, path, blob):
                await _upload(client.transport, path, blob)
                sent.append(blob.size)

    await every(*map(push_blob, {blob.digest: blob for blob in image.blobs}.values()))
    headers = {"Content-Type": MANIFEST_TYPE}
    request = HttpRequest("PUT", f"{path}/manifests/{reference.version}", (), headers, image.manifest)
    await send(client.transport, request, REPLICATION_SECONDS)
    return Pushed(str(reference.pinned(image.digest)), sum(sent))


async def push_platforms(client: Client, reference: PushedReference, images: Sequence[Image]) -> Pushed:
    """Push an image under a tag, or several for different platforms with an index. Raises ApiError."""
    if len(images) == 1:
        return await push_image(client, reference.namespace, reference.name, images[0], tag=reference.tag)
    entries = []
    sent_bytes = 0
    for image in images:
        sent_bytes += (await push_image(client, reference.namespace, reference.name, image)).sent_bytes
        entry = {"mediaType": MANIFEST_TYPE, "digest": image.digest, "size": len(image.manifest)}
        entries.append(entry | {"platform": {"os": "linux", **await asyncio.to_thread(image.read_platform)}})
    index = canonical_json({"schemaVersion": 2, "mediaType": INDEX_TYPE, "manifests": entries})
    path = f"{repository_path(reference.namespace, reference.name)}/manifests/{reference.tag}"
    await send(client.transport, HttpRequest("PUT", path, (), {"Content-Type": INDEX_TYPE}, index), REPLICATION_SECONDS)
    return Pushed(str(reference.pinned(digest_of(index))), sent_bytes)


def parse_reference(namespace: str, name: str) -> PushedReference:
    """Return the reference for `NAME[:TAG][@DIGEST]` in a namespace. Raises ConfigError."""
    reference = PushedReference.parse(str(PushedReference(namespace, name)))
    if reference is None or reference.namespace != namespace:
        raise ConfigError(
            f"{name!r} in the namespace {namespace!r} is not a valid image name: use NAME or NAME:TAG, "
            f"with up to {MAX_NAME_LENGTH} lower-case letters, digits and the separators . _ - / in NAME"
        )
    return reference


async def ensure_namespace(client: Client, namespace: str) -> None:
    """Create a namespace if it is missing and the user may. Raises ApiError."""
    # A tenant may be allowed to push without being allowed to read its namespace.
    with suppress(ForbiddenError, AlreadyExistsError):
        try:
            await client.get(NAMESPACES, namespace)
        except NotFoundError:
            await client.create(NAMESPACES, {"metadata": {"name": namespace}})


async def _exists(transport: Transport, path: str, blob: Blob) -> bool:
    try:
        await send(transport, HttpRequest("HEAD", f"{path}/blobs/{blob.digest}"))
    except NotFoundError, ForbiddenError:  # a response to HEAD has no message, so the upload reports the cause
        return False
    return True


async def _upload(transport: Transport, path: str, blob: Blob) -> None:
    """Send a blob in chunks. The first request opens the upload and the last completes it; one may do both."""
    method = "POST"
    location = f"{path}/blobs/uploads/"
    with await asyncio.to_thread(blob.open) as file:
        for _ in range((blob.size - 1) // CHUNK_BYTES):
            chunk = await asyncio.to_thread(file.read, CHUNK_BYTES)
            response = await send(transport, HttpRequest(method, location, (), BINARY, chunk))
            method = "PATCH"
            location = response.headers["location"]
        chunk = await asyncio.to_thread(file.read, CHUNK_BYTES)
    method = "PUT" if method == "PATCH" else method
    last = HttpRequest(method, location, [("digest", blob.digest)], BINARY, chunk)
    await send(transport, last, REPLICATION_SECONDS)  # the server reads the whole blob to verify it
