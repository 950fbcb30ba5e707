"""Save an image of the local Docker or of a registry as an archive, for any platform."""

import asyncio
from typing import IO

from windlass.errors import WindlassError
from windlass_images.building.bases import DOCKER_PREFIX, Bases, id_in_docker
from windlass_images.building.cache import Cache, default_directory
from windlass_images.image import Image, write_archive
from windlass_oci import platforms


def save_image(name: str, machine: str, file: IO[bytes]) -> str:
    """Write the archive of an image for a `uname -m`, and return the image's name with its tag. Blocks.

    The local Docker's image is used if it has that platform. Otherwise the registry is queried, with the user's
    `docker login`. Raises WindlassError and OSError.
    """
    bases = Bases(Cache(default_directory()), None, lambda _: None)
    source = DOCKER_PREFIX + name if id_in_docker(name, machine) else name
    config, *layers = asyncio.run(bases.fetch(source, machine, pull=True)).blobs
    image = Image.of(config, layers)
    platform = image.read_platform()
    if platforms.preference(platform, machine) is None:
        raise WindlassError(f"it is only for {'/'.join(platform.values())}")
    tagged = name.removeprefix(DOCKER_PREFIX)
    if ":" not in tagged.rpartition("/")[2]:
        tagged += ":latest"
    write_archive(image, tagged, file)
    return tagged
