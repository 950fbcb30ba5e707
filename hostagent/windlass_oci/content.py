"""Read image archives, layers, manifests and configurations, as the runtimes do.

The content is not trusted, so every reader has limits. The calls block. `ArchiveWriter` writes the file that
`RuntimeDriver.import_images` takes.
"""

import json
from collections.abc import Callable, Iterator
from typing import IO, Any

from windlass_oci import platforms
from windlass_oci.archive import MAX_UNPACKED_BYTES, ArchivedImage, ImageArchive, LayerBlob, normal_name
from windlass_oci.archive_writer import ArchiveWriter
from windlass_oci.disk import check_free_space
from windlass_oci.formats import documents
from windlass_oci.formats.streams import MAGIC, MAGIC_BYTES, ArchiveError, as_archive_errors, decompressed
from windlass_oci.formats.tars import Entry, TarReader
from windlass_oci.registries.manifests import Contents, Descriptor, parse_contents

__all__ = [
    "MAX_UNPACKED_BYTES",
    "ArchiveError",
    "ArchiveWriter",
    "ArchivedImage",
    "Contents",
    "Descriptor",
    "Entry",
    "ImageArchive",
    "LayerBlob",
    "as_archive_errors",
    "check_free_space",
    "compression_of",
    "layer_entries",
    "normal_name",
    "parse_base_configuration",
    "parse_contents",
]


def compression_of(file: IO[bytes]) -> str:
    """Return the compression of the data at a file's position, such as `gzip`, or '' if it has none."""
    found = MAGIC.match(file.read(MAGIC_BYTES))
    return str(found.lastgroup) if found else ""


def layer_entries(file: IO[bytes], size: int) -> Iterator[tuple[Entry, Callable[[int], bytes]]]:
    """Yield each entry of a layer, with a function that reads that many bytes of it.

    Iterate within `as_archive_errors`.
    """
    stream = decompressed(file, 0, size, MAX_UNPACKED_BYTES)
    for entry in TarReader(stream):
        yield entry, stream.read


def parse_base_configuration(data: bytes, machine: str) -> dict[str, Any]:
    """Return a whole configuration, in which the fields that a build changes have their proper types.

    Raises ValueError, also if the image does not run on `machine`, which is a value of `uname -m`.
    """
    try:
        checked = documents.parse(data, {**documents.CONFIGURATION, "history": [{}]})
        defaults = documents.defaults_of(data)
        config: dict[str, Any] = json.loads(data)
    except ValueError as error:
        raise ValueError(f"its configuration is invalid: {error}") from error
    if platforms.preference(checked, machine) is None:
        raise ValueError(f"it is for {platforms.describe(checked)}, but the build is for {platforms.native(machine)}")
    return config | {"rootfs": checked["rootfs"], "config": {**(config.get("config") or {}), **defaults}}
