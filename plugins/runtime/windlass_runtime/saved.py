"""Image archives in the format of `docker save`, which every version of Docker and containerd loads."""

import io
import json
import tarfile
import tempfile
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import IO

from windlass.plugin.hostfs.files import staging_directory
from windlass_oci.archive import MAX_UNPACKED_BYTES, ArchivedImage, ImageArchive, add_file, normal_name


@contextmanager
def loadable(archive: str) -> Iterator[IO[bytes]]:
    """Open an archive in Docker's format, and convert an OCI layout to it. Blocks. Raises ArchiveError."""
    with ImageArchive.opened(Path(archive), limit=MAX_UNPACKED_BYTES) as found:
        images = found.images()
        found.file.seek(0)
        if found.is_saved_format:
            yield found.file
            return
        with tempfile.TemporaryFile(dir=staging_directory()) as copy:
            _write_saved(found, images, copy)
            copy.seek(0)
            yield copy


def _write_saved(archive: ImageArchive, images: Sequence[ArchivedImage], copy: IO[bytes]) -> None:
    """Write images as `docker save` does.

    Configurations are copied unchanged, because their digests are the image ids.
    """
    rows = []
    with tarfile.open(fileobj=copy, mode="w") as out:
        # Each layer is written once, so that the copy is no larger than the archive.
        for offset, size in sorted({(layer.offset, layer.size) for image in images for layer in image.layers}):
            archive.file.seek(offset)
            add_file(out, f"{offset}.layer", size, archive.file)
        for number, image in enumerate(images):
            config = archive.read_document(image.config_file)
            add_file(out, f"{number}.json", len(config), io.BytesIO(config))
            layers = [f"{layer.offset}.layer" for layer in image.layers]
            tags = [normal_name(name) for name in image.names]
            rows.append({"Config": f"{number}.json", "RepoTags": tags, "Layers": layers})
        manifest = json.dumps(rows).encode()
        add_file(out, "manifest.json", len(manifest), io.BytesIO(manifest))
