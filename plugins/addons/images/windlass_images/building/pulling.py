"""Downloads a base image into the cache, from a registry or from the cluster. Only missing blobs are requested."""

import asyncio
import os
import re
from collections.abc import Awaitable, Callable, Sequence
from pathlib import Path

from windlass.client import Client
from windlass.clock import SystemClock
from windlass.files import atomic_file
from windlass.plugin.hostfs.threads import in_own_thread
from windlass_images.building.cache import Cache, Entry
from windlass_images.building.errors import BuildError
from windlass_images.image import Blob, blob_path
from windlass_images.pulling import PushedRepository
from windlass_images.references import PushedReference
from windlass_oci.archive import MAX_UNPACKED_BYTES
from windlass_oci.registries.checks import DOCKER_CERTS
from windlass_oci.registries.credentials import node_credentials
from windlass_oci.registries.errors import RegistryError
from windlass_oci.registries.manifests import Descriptor
from windlass_oci.registries.reference import Reference
from windlass_oci.registries.repository import Download, Repository
from windlass_oci.registries.settings import CONFIG_KEY, RegistrySettings
from windlass_oci.registries.transport import Network

Receive = Callable[[Download], Awaitable[None]]
NODE_ADVICE = {
    "`registries.ca_files`": f"{DOCKER_CERTS}/HOST/ca.crt or $SSL_CERT_FILE",
    "a registry without TLS belongs in `registries.plain_http`": "without TLS, use `docker pull` or an archive",
}
"""The client's errors refer to a node's settings, which a build does not read."""


async def pull_from_registry(name: str, machine: str, cache: Cache) -> Entry:
    """Pull with the user's `docker login`, Docker's CA for the registry and the proxy variables. Raises WindlassError."""
    reference = Reference.parse(name)
    settings = await asyncio.to_thread(_settings_for, reference.registry)
    (endpoint,) = settings.endpoints(reference.registry)
    login = await in_own_thread(node_credentials, endpoint.host)
    try:
        async with Repository.opened(Network(settings, SystemClock()), endpoint, reference, login) as repository:
            manifest = (await repository.resolve(machine)).manifest
            return Entry(await _store([manifest.config, *manifest.layers], repository.download, cache))
    except RegistryError as error:
        raise BuildError(re.sub("|".join(NODE_ADVICE), lambda found: NODE_ADVICE[found[0]], str(error))) from error


def _settings_for(registry: str) -> RegistrySettings:
    ca_file = Path(DOCKER_CERTS, registry, "ca.crt")
    ca_files = {registry: str(ca_file)} if os.access(ca_file, os.R_OK) else {}
    return RegistrySettings.from_config({CONFIG_KEY: {"ca_files": ca_files}}, os.environ)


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
