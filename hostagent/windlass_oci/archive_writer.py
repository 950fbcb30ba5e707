"""Writes the archive that a runtime imports, in the format of `docker save`. The calls block."""

import json
import tarfile
from collections.abc import Iterable
from typing import IO

from windlass_oci.archive import PARTIAL
from windlass_oci.disk import check_free_space
from windlass_oci.formats.streams import ArchiveError, as_archive_errors, decompressed

MAX_UNPACKED_BYTES = 20 << 30
"""For all layers together, as for `windlass images import`."""


class ArchiveWriter:
    """Writes an image for a runtime to import. Takes its layers from the lowest up, and stores them uncompressed."""

    def __init__(self, file: IO[bytes]) -> None:
        self._file = file
        self._layers: list[str] = []

    def _add(self, name: str, pieces: Iterable[bytes]) -> None:
        """Append a file. Its header is written last, because `tarfile` would need the size in advance."""
        info = tarfile.TarInfo(name)
        header_at = self._file.tell()
        self._file.seek(header_at + tarfile.BLOCKSIZE)
        for piece in pieces:
            check_free_space(self._file.fileno())
            info.size += self._file.write(piece)
        self._file.write(bytes(-info.size % tarfile.BLOCKSIZE))
        end = self._file.tell()
        self._file.seek(header_at)
        self._file.write(info.tobuf(tarfile.GNU_FORMAT))
        self._file.seek(end)

    def skip_layers(self, count: int) -> None:
        """Stand in for the lowest layers, which the runtime has."""
        if count:
            self._add(PARTIAL, ())
            self._layers += [PARTIAL] * count

    def add_layer(self, file: IO[bytes], size: int, diff_id: str) -> None:
        """Append a layer, which may be compressed. Raises ArchiveError unless its content has the digest `diff_id`."""
        name = f"{len(self._layers)}.layer"
        with as_archive_errors():
            tar = decompressed(file, 0, size, MAX_UNPACKED_BYTES - self._file.tell())
            self._add(name, iter(tar.read, b""))
        found = f"sha256:{tar.hash.hexdigest()}"
        if found != diff_id:
            raise ArchiveError(f"digest mismatch: layer {diff_id} has digest {found}")
        self._layers.append(name)

    def finish(self, name: str, configuration: bytes) -> None:
        """Name the image, and end the archive."""
        entry = {"Config": "config.json", "RepoTags": [name], "Layers": self._layers}
        self._add("config.json", [configuration])
        self._add("manifest.json", [json.dumps([entry]).encode()])
        self._file.write(bytes(2 * tarfile.BLOCKSIZE))
        self._file.flush()
