"""Which nodes get an archive, by their architectures."""

import struct
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from windlass.errors import WindlassError
from windlass.plugin.hostfs.files import staging_directory
from windlass_oci import platforms
from windlass_oci.archive import MAX_UNPACKED_BYTES, ArchivedImage, ImageArchive
from windlass_oci.formats.streams import as_archive_errors
from windlass_oci.formats.tars import TarReader

ELF_MACHINES = {62: "amd64", 183: "arm64", 40: "arm", 3: "386", 243: "riscv64"}
ELF_HEADER = struct.Struct("<4s14xH")
"""The magic number and the machine."""


@dataclass(frozen=True, slots=True)
class Targets:
    """`matching` nodes can run an image of the archive. `doubtful` ones may, because its label seems to be wrong."""

    matching: Sequence[str]
    doubtful: Sequence[str] = ()
    warnings: Sequence[str] = ()


def choose_targets(path: Path, architectures: Mapping[str, str]) -> Targets:
    """Choose among nodes with these architectures. All get an archive that cannot be read, and report its problem."""
    try:
        with ImageArchive.opened(path, limit=MAX_UNPACKED_BYTES, scratch=Path(staging_directory())) as archive:
            return _targets_of(archive, architectures)
    except WindlassError, OSError, ValueError:
        return Targets(list(architectures))


def _targets_of(archive: ImageArchive, architectures: Mapping[str, str]) -> Targets:
    images = archive.all_images()
    by_name: dict[str, list[Mapping[str, str]]] = {}
    for image in images:
        for name in image.names or [image.id]:
            by_name.setdefault(name, []).append(image.platform)
    described = (platforms.no_node_warning(name, specs, architectures.values()) for name, specs in by_name.items())
    warnings = [warning for warning in described if warning]
    matching = [
        node
        for node, architecture in architectures.items()
        if any(platforms.runs_on(image.platform, architecture) for image in images)
    ]
    if matching:
        return Targets(matching, (), warnings)
    # A cross-built image often has the label of its builder, and an image of data has no programs.
    found = set(_architectures_of_programs(archive, images))
    doubtful = [node for node, architecture in architectures.items() if not found or architecture in found]
    return Targets((), doubtful, warnings)


def _architectures_of_programs(archive: ImageArchive, images: Sequence[ArchivedImage]) -> Iterator[str]:
    with as_archive_errors():
        for layer in {layer for image in images for layer in image.layers}:
            stream = archive.open_layer(layer)
            for entry in TarReader(stream):
                if entry.size < ELF_HEADER.size or not entry.mode & 0o111:
                    continue
                magic, machine = ELF_HEADER.unpack(stream.read(ELF_HEADER.size).ljust(ELF_HEADER.size))
                if magic == b"\x7fELF":
                    yield ELF_MACHINES.get(machine, "")
