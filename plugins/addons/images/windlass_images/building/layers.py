"""Writes layers that depend only on the names and contents of files, and on whether they are executable. Blocks."""

import io
import os
import posixpath
import stat
import tarfile
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import IO, cast

from windlass_images.image import HashingWriter, Layer, LayerWriter

MTIME = 315_619_200
"""1980-01-02. Python cannot put an older file into a zip archive."""
CREATED = "1980-01-02T00:00:00Z"


@dataclass(frozen=True, slots=True)
class Directory:
    """A directory. It needs to be listed only if it may be empty."""


@dataclass(frozen=True, slots=True)
class Link:
    """A symlink."""

    target: str


@dataclass(frozen=True, slots=True)
class Generated:
    """A file whose content is in memory."""

    content: bytes
    is_executable: bool = False


Member = Path | Directory | Link | Generated
"""A path stands for a copy of that regular file."""


def write_layer(
    members: Mapping[str, Member], directory: Path, step_user: int | None = None, writable: str = ""
) -> Layer:
    """Write a layer to a directory of blobs. The keys are absolute paths in the image.

    A layer for a step belongs to `step_user`. It keeps the times of files, by which tools such as make find old output.
    Python modules do not keep theirs, so that bytecode from the step is valid in the final image.
    Every user can write to what is at or below the path `writable`.
    """
    writer = LayerWriter(directory)
    with writer.opened() as stream:
        _write_tar(members, stream, step_user, writable)
    return writer.layer


def diff_id_of(members: Mapping[str, Member]) -> str:
    """Return the `diff_id` that `write_layer` would give. That is many times faster than compressing the layer."""
    with Path(os.devnull).open("wb") as nowhere:
        stream = HashingWriter(nowhere)
        _write_tar(members, cast("IO[bytes]", stream), None)
    return stream.digest


def _write_tar(members: Mapping[str, Member], stream: IO[bytes], step_user: int | None, writable: str = "") -> None:
    complete = dict(members)
    for name in members:
        parent = posixpath.dirname(name)
        while parent != "/" and parent not in complete:
            complete[parent] = Directory()
            parent = posixpath.dirname(parent)
    with tarfile.open(fileobj=stream, mode="w", encoding="utf-8") as tar:
        for name in sorted(complete):
            is_writable = writable and f"{name}/".startswith(f"{writable}/")
            _add(tar, name, complete[name], step_user, 0o022 if is_writable else 0)


def _add(tar: tarfile.TarFile, name: str, member: Member, step_user: int | None, added_mode: int) -> None:
    info = tarfile.TarInfo(name.removeprefix("/"))
    info.uid = step_user or 0
    info.gid = step_user or 0
    info.mtime = MTIME
    info.mode = 0o755 | added_mode
    match member:
        case Directory():
            info.type = tarfile.DIRTYPE
            tar.addfile(info)
        case Link(target):
            info.type = tarfile.SYMTYPE
            info.linkname = target
            tar.addfile(info)
        case Generated(content, is_executable):
            info.size = len(content)
            info.mode = (0o755 if is_executable else 0o644) | added_mode
            tar.addfile(info, io.BytesIO(content))
        case Path():
            # The file may have become a symlink since it was selected.
            with open(member, "rb", opener=lambda path, flags: os.open(path, flags | os.O_NOFOLLOW)) as file:
                status = os.fstat(file.fileno())
                info.size = status.st_size
                if step_user is not None and not name.endswith(".py"):
                    info.mtime = max(int(status.st_mtime), MTIME)
                info.mode = (0o755 if status.st_mode & stat.S_IXUSR else 0o644) | added_mode
                tar.addfile(info, file)
