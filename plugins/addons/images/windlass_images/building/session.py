"""The builds of one command, which share the cache and the choice of a platform."""

import asyncio
import errno
import platform
import re
import tempfile
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from pathlib import Path

import orjson

from windlass.apis.resources import NODES
from windlass.client import Client
from windlass.plugin.hostfs.files import staging_directory
from windlass_images import local_docker
from windlass_images.architectures import most_common, node_architectures
from windlass_images.building.bases import Bases
from windlass_images.building.builder import PythonBuild, build_python
from windlass_images.building.cache import Cache, default_directory
from windlass_images.building.errors import BuildError, Report
from windlass_images.image import Image
from windlass_images.references import ARCHITECTURE_LABEL, MAX_NAME_LENGTH
from windlass_oci import platforms


def image_name(text: str) -> str:
    """Return a valid name for the image of a directory or a service."""
    return re.sub(r"[^a-z0-9]+", "-", text.lower())[:MAX_NAME_LENGTH].strip("-") or "app"


@contextmanager
def _as_build_errors() -> Iterator[None]:
    try:
        yield
    except OSError as error:
        place = f"{error.filename}: " if error.filename else ""
        advice = ""
        if error.errno == errno.ENOSPC:
            advice = (
                f"; free some for {default_directory()} and {staging_directory()}, or set XDG_CACHE_HOME and TMPDIR"
            )
        raise BuildError(f"cannot build the image: {place}{error.strerror or error}{advice}") from error


class Builder:
    """Builds images for a `platform` such as `linux/arm64`, by default for the nodes of the client's cluster."""

    def __init__(self, bases: Bases, scratch: Path) -> None:
        self._bases = bases
        self._scratch = scratch
        self._default_platform = ""
        self._architectures: list[str] | None = None

    @classmethod
    @contextmanager
    def opened(cls, client: Client | None, report: Report) -> Iterator[Builder]:
        """Yield a builder, whose images are valid inside the block. An OSError in it becomes a BuildError."""
        with _as_build_errors():
            cache = Cache(default_directory())
            with tempfile.TemporaryDirectory(prefix=".", dir=cache.directory) as scratch:
                yield cls(Bases(cache, client, report), Path(scratch))

    async def from_python(self, build: PythonBuild, platform: str = "") -> Image:
        """Build a Python project. Raises WindlassError."""
        machine = await self._machine(platform)
        with _as_build_errors():
            return await build_python(build, machine, self._bases, self._scratch)

    async def from_dockerfile(
        self, arguments: Sequence[str], platform: str = "", *, text: str = "", variables: Mapping[str, str]
    ) -> Image:
        """Run `docker build` with arguments, standard input and more variables. Raises WindlassError."""
        machine = await self._machine(platform)
        if platform or platforms.native(machine) != platforms.native():
            arguments = [f"--platform={platform or platforms.native(machine)}", *arguments]

        def build() -> Image:
            with local_docker.built_image(arguments, text, variables) as name:
                return self._copy_from_docker(name, machine)

        with _as_build_errors():
            return await asyncio.to_thread(build)

    async def from_docker(self, name: str, platform: str = "") -> Image:
        """Return an image that the local Docker has, and leave it unchanged there. Raises WindlassError."""
        machine = await self._machine(platform)
        with _as_build_errors():
            image = await asyncio.to_thread(self._copy_from_docker, name, machine)
            config = orjson.loads(await asyncio.to_thread(image.blobs[0].path.read_bytes))
        if platforms.preference(config, machine) is None:
            wanted = platforms.native(machine)
            raise BuildError(f"Docker's image {name} is for {platforms.describe(config)}; build it again for {wanted}")
        return image

    async def from_cluster(self, reference: str) -> Image:
        """Return an image of the cluster's registry. Raises WindlassError."""
        machine = await self._machine("")
        with _as_build_errors():
            entry = await self._bases.fetch(reference, machine, pull=False)
            return Image.of(entry.blobs[0], entry.blobs[1:])

    async def architecture_for(self, node_selector: Mapping[str, str], resource: str = "") -> str:
        """Return the architecture to build for a pod's node selector and extended resource. Raises ApiError.

        It is '' unless the nodes have several. The other methods accept it as `platform`.
        """
        client = self._bases.client
        if client is None or len(set(await self._node_architectures(client))) <= 1:
            return ""
        nodes = await client.list(NODES)
        return node_selector.get(ARCHITECTURE_LABEL) or most_common(nodes["items"], node_selector, resource)

    async def _node_architectures(self, client: Client) -> list[str]:
        if self._architectures is None:
            self._architectures = await node_architectures(client)
        return self._architectures

    def _copy_from_docker(self, name: str, machine: str) -> Image:
        entry = self._bases.from_docker(name, machine)
        return Image.of(entry.blobs[0], entry.blobs[1:])

    async def _machine(self, name: str) -> str:
        if not name and not self._default_platform:
            self._default_platform = await self._platform_of_nodes() or platform.machine()
        try:
            return platforms.machine_of(name or self._default_platform)
        except ValueError as error:
            raise BuildError(str(error)) from error

    async def _platform_of_nodes(self) -> str:
        """Return the most common architecture in the cluster, or the API server's if the user may not list Nodes."""
        if self._bases.client is None:
            return ""
        chosen = await self.architecture_for({})
        if chosen:
            self._bases.report(f"warning: the nodes have several architectures, and the image runs only on {chosen}")
        return chosen or next(iter(await self._node_architectures(self._bases.client)), "")
