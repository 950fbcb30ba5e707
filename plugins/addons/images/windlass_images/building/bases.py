"""Finds a base image in an archive, in the local Docker, in the cluster or in a registry, and puts it in the cache."""

import asyncio
import re
from dataclasses import dataclass
from pathlib import Path

from windlass.client import Client
from windlass_images import local_docker
from windlass_images.building.cache import Cache, Entry
from windlass_images.building.errors import BuildError, Report
from windlass_images.image import Blob, copy_layer
from windlass_images.references import PushedReference
from windlass_oci import platforms
from windlass_oci.content import MAX_UNPACKED_BYTES, ArchivedImage, ImageArchive, LayerBlob

DOCKER_PREFIX = "docker-daemon:"
ARCHIVE = re.compile(r"(?:oci|docker)-archive:(.+)|([./].*|.*\.(?:tar|tgz|tar\.\w+))")


def archive_path(base: str, directory: Path) -> Path | None:
    """Return the file that names a base image, or None if it is no archive. A relative path starts at `directory`."""
    found = ARCHIVE.fullmatch(base)
    return (directory / (found[1] or found[2])).resolve() if found else None


@dataclass(frozen=True, slots=True)
class Bases:
    """The sources of base images. An entry's blobs are the configuration and then the layers."""

    cache: Cache
    client: Client | None
    report: Report

    async def fetch(self, base: str | Path, machine: str, *, pull: bool) -> Entry:
        """Return a base image. As in Docker, a registry is asked only for an image that is not here, or with `pull`."""
        if isinstance(base, Path):
            return await asyncio.to_thread(self._from_archive, base, machine)
        return await self._by_name(base, machine, pull=pull)

    async def _by_name(self, base: str, machine: str, *, pull: bool) -> Entry:
        if base.startswith(DOCKER_PREFIX):
            return await asyncio.to_thread(self.from_docker, base.removeprefix(DOCKER_PREFIX), machine)
        pushed = PushedReference.parse(base)
        if pushed:
            return await self._from_cluster(pushed, machine)
        key = ["pulled", base, machine]
        entry = None if pull else self.cache.load(key)
        if entry:
            return entry
        image_id = "" if pull else await asyncio.to_thread(id_in_docker, base, machine)
        if image_id:
            return await asyncio.to_thread(self._from_docker_id, image_id, machine)
        from windlass_images.building.pulling import pull_from_registry  # noqa: PLC0415 - most builds pull nothing

        self.report(f"pulling {base}")
        return self.cache.save(key, await pull_from_registry(base, machine, self.cache))

    async def _from_cluster(self, reference: PushedReference, machine: str) -> Entry:
        if self.client is None:
            raise BuildError("it is in a cluster, and this command does not connect to one")
        from windlass_images.building.pulling import pull_from_cluster  # noqa: PLC0415 - as above

        return await pull_from_cluster(self.client, reference, machine, self.cache)

    def from_docker(self, name: str, machine: str) -> Entry:
        """Return an image of the local Docker. Blocks."""
        return self._from_docker_id(local_docker.inspect_image(name)["Id"], machine)

    def _from_docker_id(self, image_id: str, machine: str) -> Entry:
        key = ["docker", image_id, machine]
        entry = self.cache.load(key)
        if entry:
            return entry
        with local_docker.saved_image(image_id, machine=machine) as (archive, image):
            return self.cache.save(key, self.copy(archive, image))

    def _from_archive(self, path: Path, machine: str) -> Entry:
        status = path.stat()
        key = ["archive", str(path), status.st_size, status.st_ctime_ns, machine]
        entry = self.cache.load(key)
        if entry:
            return entry
        with ImageArchive.opened(
            path, limit=MAX_UNPACKED_BYTES, machine=machine, scratch=self.cache.directory
        ) as archive:
            images = archive.images()
            if len(images) > 1:
                raise BuildError(f"the archive has {len(images)} images; save only the base image")
            return self.cache.save(key, self.copy(archive, images[0]))

    def copy(self, archive: ImageArchive, image: ArchivedImage) -> Entry:
        """Return an archive's image. Only the layers that the cache lacks are compressed. Blocks."""
        config = Blob.stored(archive.read_document(image.config_file), self.cache.directory)
        return Entry([config, *(self._copy_layer(archive, layer) for layer in image.layers)])

    def _copy_layer(self, archive: ImageArchive, layer: LayerBlob) -> Blob:
        key = ["layer", layer.diff_id]
        entry = self.cache.load(key)
        if entry is None:
            copied = copy_layer(archive, layer, self.cache.directory)
            entry = self.cache.save(key, Entry([copied.blob]))
        return entry.blobs[0]


def id_in_docker(name: str, machine: str) -> str:
    """Return the ID of the local Docker's image if it runs on a `uname -m`, or ''. Blocks."""
    try:
        inspected = local_docker.inspect_image(name)
    except local_docker.DockerError:
        return ""
    platform = {"os": inspected.get("Os"), "architecture": inspected.get("Architecture")}
    return "" if platforms.preference(platform, machine) is None else str(inspected["Id"])
