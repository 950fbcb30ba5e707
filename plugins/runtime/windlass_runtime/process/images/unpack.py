"""Unpacks a layer's tar onto a directory that is treated as the root: nothing in the tar reaches outside of it.

The kernel resolves every path with the directory as its root (openat2), so symlinks, hard links, `..` and races cannot
escape. Entries, bytes and headers are limited. Device nodes are skipped, because the runtime decides which devices a
container gets. The calls block, so use a thread.
"""

import contextlib
import os
import shutil
import tarfile
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path
from typing import IO, cast

from windlass_runtime.archive import ArchiveError, BoundedMember, BoundedReader, as_archive_errors
from windlass_runtime.linux import rootfs
from windlass_runtime.linux import syscalls as sys_

MAX_ENTRIES = 500_000
MAX_DEPTH = 256
COPY_BYTES = 1 << 20
WHITEOUT, OPAQUE = ".wh.", ".wh..wh..opq"
XATTR = "SCHILY.xattr."
KEPT_XATTRS = ("security.capability", "user.")


@dataclass(slots=True)
class LayerUnpacker:
    """Unpacks one layer. `size` is the total size of its files.

    A whiteout hides only what lower layers contain, wherever it is in the tar. `_written` therefore has the real path
    of each entry of this layer and of each directory above one.
    """

    root: int
    limit: int
    size: int = 0
    _parent: tuple[str, int] = field(default=("", -1))
    _parent_path: str = ""
    _written: set[str] = field(default_factory=set)

    def unpack(self, stream: BoundedReader) -> None:
        """Unpack a tar. Raises ArchiveError for one that is hostile, broken or too large; OSError."""
        try:
            with (
                as_archive_errors(),
                tarfile.TarFile(fileobj=cast("IO[bytes]", stream), tarinfo=BoundedMember) as tar,
            ):
                count = 0
                while (member := tar.next()) is not None:
                    tar.members.clear()  # type: ignore[attr-defined]  # tarfile would keep every member in memory
                    count += 1
                    if count > MAX_ENTRIES:
                        raise ArchiveError(f"a layer has more than {MAX_ENTRIES} entries")
                    self._unpack_member(tar, member)
            with as_archive_errors():
                stream.drain()
        finally:
            self._forget_parent()

    def _unpack_member(self, tar: tarfile.TarFile, member: tarfile.TarInfo) -> None:
        parts = [part for part in member.name.split("/") if part not in ("", ".")]
        if ".." in parts or len(parts) > MAX_DEPTH or "\0" in member.name:
            raise ArchiveError(f"a layer has an invalid entry {member.name[:200]!r}")
        if not parts:
            return
        parent, name = self._parent_of("/".join(parts[:-1])), parts[-1]
        directory = self._parent_path
        if name == OPAQUE:
            self._mark_written(directory)
            self._hide_children(parent, directory)
        elif name.startswith(WHITEOUT):
            hidden = name.removeprefix(WHITEOUT)
            if hidden in ("", ".", ".."):
                raise ArchiveError(f"a layer has an invalid entry {member.name[:200]!r}")
            self._hide(parent, directory, hidden)
        else:
            self._create(tar, member, parent, name)
            self._mark_written(f"{directory}/{name}")

    def _mark_written(self, path: str) -> None:
        while path and path not in self._written:
            self._written.add(path)
            path = path.rpartition("/")[0]

    def _hide(self, parent: int, directory: str, name: str) -> None:
        """Remove what lower layers have at and below a name, and keep what this layer has put there."""
        path = f"{directory}/{name}"
        if path not in self._written:
            self._remove(parent, name)
            return
        try:
            child = os.open(name, os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW | os.O_CLOEXEC, dir_fd=parent)
        except (FileNotFoundError, NotADirectoryError):
            return
        try:
            self._hide_children(child, path)
        finally:
            os.close(child)

    def _hide_children(self, descriptor: int, directory: str) -> None:
        for name in os.listdir(f"/proc/self/fd/{descriptor}"):  # noqa: PTH208 - a descriptor
            self._hide(descriptor, directory, name)

    def _parent_of(self, path: str) -> int:
        """Open a directory, and create it if it is missing. The last one is cached, because a tar groups its entries."""
        if self._parent[1] < 0 or self._parent[0] != path:
            self._forget_parent()
            place = rootfs.open_or_create(self.root, path, directory=True)
            self._parent = (path, place)
            self._parent_path = os.readlink(f"/proc/self/fd/{place}")  # noqa: PTH115 - a Path per directory is slow
        return self._parent[1]

    def _forget_parent(self) -> None:
        if self._parent[1] >= 0:
            os.close(self._parent[1])
        self._parent = ("", -1)

    def _remove(self, parent: int, name: str) -> None:
        try:
            os.unlink(name, dir_fd=parent)
        except FileNotFoundError:
            return
        except (IsADirectoryError, PermissionError):
            shutil.rmtree(name, dir_fd=parent)

    def _create(self, tar: tarfile.TarFile, member: tarfile.TarInfo, parent: int, name: str) -> None:
        creators: dict[bytes, Callable[[], None]] = {
            tarfile.SYMTYPE: lambda: os.symlink(member.linkname, name, dir_fd=parent),
            tarfile.LNKTYPE: lambda: self._link(member, parent, name),
            tarfile.FIFOTYPE: lambda: os.mkfifo(name, 0o600, dir_fd=parent),
        }
        if member.isdir():
            self._directory(member, parent, name)
        elif member.isreg() and not member.issparse():
            self._file(tar, member, parent, name)
        elif member.type in creators:
            self._remove(parent, name)
            creators[member.type]()
            if member.type != tarfile.LNKTYPE:
                os.chown(name, member.uid, member.gid, dir_fd=parent, follow_symlinks=False)
        elif not (member.ischr() or member.isblk()):
            raise ArchiveError(f"a layer has an entry of an unsupported type: {member.name[:200]!r}")

    def _directory(self, member: tarfile.TarInfo, parent: int, name: str) -> None:
        try:
            os.mkdir(name, 0o700, dir_fd=parent)
        except FileExistsError:
            if not os.path.isdir(f"/proc/self/fd/{parent}/{name}") or os.path.islink(f"/proc/self/fd/{parent}/{name}"):  # noqa: PTH112, PTH114 - below a descriptor
                self._remove(parent, name)
                os.mkdir(name, 0o700, dir_fd=parent)
        descriptor = os.open(name, os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW | os.O_CLOEXEC, dir_fd=parent)
        try:
            self._attributes(descriptor, member)
        finally:
            os.close(descriptor)

    def _file(self, tar: tarfile.TarFile, member: tarfile.TarInfo, parent: int, name: str) -> None:
        if self.size + member.size > self.limit:
            raise ArchiveError(f"the unpacked image exceeds the limit of {self.limit} bytes")
        flags = os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_NOFOLLOW | os.O_CLOEXEC
        try:
            descriptor = os.open(name, flags, 0o600, dir_fd=parent)
        except FileExistsError:
            self._remove(parent, name)
            descriptor = os.open(name, flags, 0o600, dir_fd=parent)
        end = self.size + member.size
        try:
            while self.size < end:
                # The stream is at the file's data, and `extractfile` would cost more than writing a small file.
                if not (data := tar.fileobj.read(min(COPY_BYTES, end - self.size))):
                    raise ArchiveError(f"a layer ends in the middle of {member.name[:200]!r}")
                self.size += len(data)
                while data:  # a disk that fills up accepts a part without an error
                    data = data[os.write(descriptor, data) :]
            self._attributes(descriptor, member)
        finally:
            os.close(descriptor)

    def _attributes(self, descriptor: int, member: tarfile.TarInfo) -> None:
        # The owner comes first, because changing it clears set-uid bits and file capabilities.
        os.fchown(descriptor, member.uid, member.gid)
        os.fchmod(descriptor, member.mode & 0o7777)
        for key, value in member.pax_headers.items():
            name = key.removeprefix(XATTR)
            if name != key and name.startswith(KEPT_XATTRS):
                os.setxattr(descriptor, name, value.encode(errors="surrogateescape"))
        with contextlib.suppress(OverflowError, ValueError):
            os.utime(descriptor, (member.mtime, member.mtime))

    def _link(self, member: tarfile.TarInfo, parent: int, name: str) -> None:
        """Create a hard link to an earlier entry. Raises ArchiveError if the root has no such file."""
        target = [part for part in member.linkname.split("/") if part not in ("", ".")]
        if ".." in target or not target:
            raise ArchiveError(f"a layer has a hard link to the invalid path {member.linkname[:200]!r}")
        try:
            place = sys_.open_in_root(self.root, "/".join(target[:-1]) or "/")
            try:
                os.link(target[-1], name, src_dir_fd=place, dst_dir_fd=parent, follow_symlinks=False)
            finally:
                os.close(place)
        except FileNotFoundError:
            raise ArchiveError(f"a layer has a hard link to the missing file {member.linkname[:200]!r}") from None


def unpack_layer(stream: BoundedReader, target: Path, *, limit: int) -> int:
    """Unpack a layer onto a directory, and return the size of its files. Raises ArchiveError and OSError."""
    root = os.open(target, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
    try:
        unpacker = LayerUnpacker(root, limit)
        unpacker.unpack(stream)
        return unpacker.size
    finally:
        os.close(root)
