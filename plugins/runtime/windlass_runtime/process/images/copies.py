"""Copies an image's files for image volumes. Blocking; use in a thread.

Every copy passes through a tar archive and the unpacker of layers, which keeps hard links and enforces the limits.
"""

import shutil
import tarfile
from collections.abc import Collection
from pathlib import Path
from tempfile import TemporaryFile
from typing import IO

from windlass import RuntimeDriverError
from windlass_oci.disk import check_free_space, sync_file_system
from windlass_oci.formats.streams import BoundedReader
from windlass_runtime.process.images.budget import Budget
from windlass_runtime.process.images.unpack import unpack_layer


def unpack_archive(archive: IO[bytes], directory: Path) -> None:
    """Unpack a tar file of a whole file system, and flush the result. Raises RuntimeDriverError and OSError."""
    archive.seek(0)
    limit = shutil.disk_usage(directory).total  # the pull has applied the runtime's own limit
    unpack_layer(BoundedReader(archive, limit), directory, Budget(directory, limit))
    sync_file_system(directory)


def copy_tree(root: Path, directory: Path, skipped: Collection[str] = ()) -> None:
    """Copy a tree that nothing writes to, without some relative paths. Raises RuntimeDriverError and OSError."""

    def select(member: tarfile.TarInfo) -> tarfile.TarInfo | None:
        check_free_space(directory)
        return None if member.name in skipped else member

    with TemporaryFile(dir=directory.parent) as archive:
        try:
            with tarfile.open(fileobj=archive, mode="w") as tar:
                for child in root.iterdir():
                    tar.add(child, child.name, filter=select)
        except RecursionError:
            raise RuntimeDriverError("its directories are nested too deeply") from None
        unpack_archive(archive, directory)
