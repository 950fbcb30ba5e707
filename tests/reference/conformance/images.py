"""The suite's images, from archives in the format of `docker save`."""

import json
import tarfile

from tests.support.registries import packed
from windlass_oci.registries.reference import Reference

GZIP_MAGIC = b"\x1f\x8b"


def names_in(archives):
    """Return the names of all images."""
    names = []
    for path in archives:
        with tarfile.open(path) as archive:
            for image in _images(archive):
                names += image["RepoTags"]
    return names


def hosts_of(names):
    """Return the registries from which the images would be pulled."""
    return sorted({Reference.parse(name).registry for name in names})


def push(path, registry):
    """Upload the images of an archive. Each keeps its repository and its tag."""
    with tarfile.open(path) as archive:
        for image in _images(archive):
            config = archive.extractfile(image["Config"]).read()
            layers = [_compressed(archive.extractfile(name).read()) for name in image["Layers"]]
            for reference in map(Reference.parse, image["RepoTags"]):
                registry.push(reference.repository, reference.tag, config, layers)


def _images(archive):
    images = json.load(archive.extractfile("manifest.json"))
    if not all(image.get("RepoTags") for image in images):
        raise SystemExit(f"{archive.name} has an image without a name. Run `docker save` with names, not IDs.")
    return images


def _compressed(layer):
    return layer if layer.startswith(GZIP_MAGIC) else packed(layer)
