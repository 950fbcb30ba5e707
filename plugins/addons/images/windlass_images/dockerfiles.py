"""Builds the Dockerfile that a plugin ships, and pushes the image to the cluster."""

import asyncio
from pathlib import Path

from windlass.client import Client
from windlass_images import local_docker
from windlass_images.architectures import node_architectures
from windlass_images.building.bases import Bases
from windlass_images.building.cache import Cache, default_directory
from windlass_images.image import Image
from windlass_images.pushing import parse_reference, push_platforms
from windlass_oci import platforms


async def push_dockerfile(
    client: Client, namespace: str, name: str, directory: Path, *, uses_cache: bool = True
) -> str:
    """Build a directory with the local Docker for each of the nodes' architectures, and push it as `NAME[:TAG]`.

    Return the reference by digest, for the pods of that namespace. Docker prints its progress. Raises WindlassError.
    Without `uses_cache`, every step runs again, and so installs the latest packages.
    """
    reference = parse_reference(namespace, name)
    options = [] if uses_cache else ["--no-cache"]
    architectures = sorted(set(await node_architectures(client))) or [""]
    images = [await asyncio.to_thread(_build, directory, architecture, options) for architecture in architectures]
    return (await push_platforms(client, reference, images)).reference


def _build(directory: Path, architecture: str, options: list[str]) -> Image:
    platform = [f"--platform=linux/{architecture}"] if architecture else []
    machine = platforms.machine_of(architecture) if architecture else ""
    with local_docker.built_image([*platform, *options, str(directory)], "", {}) as built:
        config, *layers = Bases(Cache(default_directory()), None, lambda _line: None).from_docker(built, machine).blobs
    return Image.of(config, layers)
