"""Image archives in the format of `docker save`, which every version of Docker and containerd loads."""

import io
import json
import tarfile
import tempfile
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import IO

from windlass_runtime.archive import ArchivedImage, ImageArchive, normal_name

MAX_UNPACKED = 64 << 30
"""The maximum decompressed size of one stream in an archive."""


@contextmanager
def loadable(archive: str) -> Iterator[IO[bytes]]:
    """Open an archive in Docker's format, and convert an OCI layout to it. Blocks. Raises ArchiveError."""
    with ImageArchive.opened(Path(archive), limit=MAX_UNPACKED) as found:
        images = found.images()
        as_saved = bool(found.docker_images())
        found.file.seek(0)
        if as_saved:
            yield found.file
            return
        with tempfile.TemporaryFile() as copy, tarfile.open(fileobj=found.file) as tar:
            _write_saved(found.file, images, tar, copy)
            copy.seek(0)
            yield copy


def _write_saved(file: IO[bytes], images: Sequence[ArchivedImage], tar: tarfile.TarFile, copy: IO[bytes]) -> None:
    """Write images as `docker save` does. Configurations are copied unchanged, because their digests are the image ids."""
    rows = []
    with tarfile.open(fileobj=copy, mode="w") as out:
        for number, image in enumerate(images):
            config = tar.extractfile(f"blobs/sha256/{image.id.removeprefix('sha256:')}")
            data = config.read() if config else b""
            names = [f"{number}-{place}.layer" for place in range(len(image.layers))]
            _add(out, f"{number}.json", len(data), io.BytesIO(data))
            for name, layer in zip(names, image.layers, strict=True):
                file.seek(layer.offset)
                _add(out, name, layer.size, file)
            tags = [normal_name(name) for name in image.names]
            rows.append({"Config": f"{number}.json", "RepoTags": tags, "Layers": names})
        manifest = json.dumps(rows).encode()
        _add(out, "manifest.json", len(manifest), io.BytesIO(manifest))


def _add(out: tarfile.TarFile, name: str, size: int, content: IO[bytes]) -> None:
    info = tarfile.TarInfo(name)
    info.size = size
    out.addfile(info, content)
