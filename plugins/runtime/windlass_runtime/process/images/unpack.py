"""Unpacks a layer's tar onto a directory that is treated as the root: nothing in the tar reaches outside of it.

The kernel resolves every path with the directory as its root (openat2), so symlinks, hard links, `..` and races cannot
escape. The result is the same as with containerd. The calls block, so use a thread.
"""

import contextlib
import errno
import marshal
import os
import posixpath
import stat
import tarfile
import tempfile
from pathlib import Path
from typing import IO

from windlass.files import descriptor_of
from windlass_oci.disk import check_free_space
from windlass_oci.formats.streams import PIECE_BYTES, ArchiveError, BoundedReader, as_archive_errors
from windlass_oci.formats.tars import Entry, TarReader
from windlass_runtime.linux import cgroups, rootfs
from windlass_runtime.linux import syscalls as sys_
from windlass_runtime.process.images.budget import BLOCK_BYTES, Budget

MAX_ENTRIES = 500_000
MAX_DEPTH = 256
"""Removing a tree recurses once for each level."""
MAX_SYMLINKS = 40
MAX_ID = 2**32 - 2
MAX_TIME_NS = 2**63 - 1
WHITEOUT = ".wh."
OPAQUE = ".wh..wh..opq"
KEPT_XATTRS = (b"security.capability", b"user.", b"system.posix_acl_")
"""Others could instruct overlayfs or the node's security modules."""
NODES = {tarfile.FIFOTYPE: stat.S_IFIFO, tarfile.CHRTYPE: stat.S_IFCHR, tarfile.BLKTYPE: stat.S_IFBLK}
DISK_ERRORS = (errno.ENOSPC, errno.EDQUOT, errno.EIO, errno.EROFS, errno.EMFILE, errno.ENFILE, errno.ENOMEM)
"""Any other error is caused by the entry."""
OPEN_DIRECTORY = os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW | os.O_CLOEXEC


class LayerUnpacker:
    """Unpacks one layer. `size` is the total size of its files.

    A whiteout hides only what lower layers contain, wherever it is in the tar. `_written` therefore has the real path
    of each entry of this layer and of each directory above one. It keeps their hashes, because a path can have 4 kB.

    A directory gets its time last, since each entry in it changes that. Until then it is kept in `directory_times`.
    """

    def __init__(self, root: int, stream: BoundedReader, budget: Budget, directory_times: IO[bytes]) -> None:
        self.size = 0
        self._root = root
        self._root_path = _path_of(root)
        self._stream = stream
        self._budget = budget
        self._max_entries = budget.entries + MAX_ENTRIES
        self._directory_times = directory_times
        self._directories = 0
        self._parent = ("", -1)
        self._parent_path = ""
        self._written: set[int] = set()
        self._copied: set[int] = set()

    def unpack(self) -> None:
        """Unpack the tar. Raises ArchiveError for one that is broken or too large; OSError."""
        try:
            with as_archive_errors():
                for entry in TarReader(self._stream):
                    self._unpack_entry(entry)
                self._stream.drain()
            self._set_directory_times()
        finally:
            self._forget_parent()

    def _unpack_entry(self, entry: Entry) -> None:
        self._count_entry()
        try:
            self._apply(entry, _cleaned(entry.name))
        except OSError as error:
            if error.errno is None or error.errno in DISK_ERRORS:
                raise
            raise _invalid(entry, os.strerror(error.errno).lower()) from None

    def _count_entry(self) -> None:
        self._budget.add(0, entries=1)
        if self._budget.entries > self._max_entries:
            raise ArchiveError(f"a layer has more than {MAX_ENTRIES} entries")

    def _apply(self, entry: Entry, path: str) -> None:
        above, _, name = path.rpartition("/")
        if not name:
            return
        parent = self._parent_of(above)
        directory = self._parent_path
        if name == OPAQUE:
            self._mark_directory(directory)
            self._hide_children(parent, directory)
        elif name.startswith(WHITEOUT):
            hidden = name.removeprefix(WHITEOUT)
            if hidden in ("", ".", ".."):
                raise _invalid(entry, "it is a whiteout of no file")
            self._hide(parent, directory, hidden)
        else:
            self._mark_directory(directory)
            self._create(entry, parent, name)
            self._written.add(hash(f"{directory}/{name}"))

    def _mark_directory(self, path: str) -> None:
        """Mark a directory and those above it as written.

        One that had no entry was created or copied up, so it counts.
        """
        while path and hash(path) not in self._written:
            self._count_entry()
            self._written.add(hash(path))
            path = path.rpartition("/")[0]

    def _hide(self, parent: int, directory: str, name: str) -> None:
        """Remove what lower layers have at and below a name, and keep what this layer has put there."""
        path = f"{directory}/{name}"
        if hash(path) not in self._written:
            self._count_copies(directory)
            self._remove(parent, name)
            return
        try:
            child = os.open(name, OPEN_DIRECTORY, dir_fd=parent)
        except FileNotFoundError, NotADirectoryError:
            return
        with sys_.closing(child):
            self._hide_children(child, path)

    def _count_copies(self, directory: str) -> None:
        """Count the directories that overlayfs copies up without an entry. A whiteout may still hide them."""
        while directory and hash(directory) not in self._written and hash(directory) not in self._copied:
            self._count_entry()
            self._copied.add(hash(directory))
            directory = directory.rpartition("/")[0]

    def _hide_children(self, descriptor: int, directory: str) -> None:
        with os.scandir(f"/proc/self/fd/{descriptor}") as children:
            for child in children:
                self._hide(descriptor, directory, child.name)

    def _parent_of(self, path: str) -> int:
        """Open a directory, and create it if it is missing.

        The last one is cached, because a tar groups its entries.
        """
        if self._parent[1] < 0 or self._parent[0] != path:
            self._forget_parent()
            place = self._open_plain_directory(path)
            if place is None:
                real_path = self._resolved(path)
                self._mark_directory(real_path)
                place = rootfs.open_or_create(self._root, real_path, directory=True)
            self._parent = (path, place)
            self._parent_path = self._real_path(place)
            _check_depth(self._parent_path.count("/"))
        return self._parent[1]

    def _real_path(self, descriptor: int) -> str:
        return _path_of(descriptor).removeprefix(self._root_path)

    def _open_plain_directory(self, path: str) -> int | None:
        """Open a directory, or return None if it is missing or its path has a symlink."""
        try:
            place = sys_.open_in_root(self._root, f"{path}/")
        except OSError as error:
            if error.errno not in (errno.ENOENT, errno.ENOTDIR, errno.ELOOP):
                raise
            return None
        if self._real_path(place) == path:
            return place
        os.close(place)
        return None

    def _resolved(self, path: str) -> str:
        """Return a directory's path without symlinks, so that its depth is known before it is created."""
        real: list[str] = []
        pending = path.split("/")[::-1]
        followed = 0
        while pending:
            part = pending.pop()
            if part == "..":
                del real[-1:]
            elif part not in ("", "."):
                real.append(part)
                _check_depth(len(real))
                if link := self._own_link_at("/".join(real)):
                    followed += 1
                    if followed > MAX_SYMLINKS:
                        raise OSError(errno.ELOOP, path)
                    real = [] if link.startswith("/") else real[:-1]
                    pending += link.split("/")[::-1]
        return "".join(f"/{part}" for part in real)

    def _own_link_at(self, path: str) -> str:
        """Return the target of a symlink of this layer, or ''. The path has no symlink before its last part.

        Docker and containerd unpack a layer without those below it. So the directory that an entry implies replaces a
        lower layer's file or symlink, and gets the owner and mode of the directory that such a link leads to.
        """
        if hash(f"/{path}") in self._written:
            return _link_at(self._root, path)
        with contextlib.suppress(FileNotFoundError):
            if not stat.S_ISDIR(os.lstat(path, dir_fd=self._root).st_mode):
                self._replace_with_directory(path)
        return ""

    def _replace_with_directory(self, path: str) -> None:
        model = None
        with contextlib.suppress(OSError):
            target = sys_.open_in_root(self._root, f"{path}/")
            model = os.fstat(target)
            os.close(target)
        self._mark_directory(f"/{path}")
        os.unlink(path, dir_fd=self._root)
        os.close(rootfs.open_or_create(self._root, path, directory=True))
        if model is not None:
            os.chown(path, model.st_uid, model.st_gid, dir_fd=self._root)
            os.chmod(path, stat.S_IMODE(model.st_mode), dir_fd=self._root)

    def _forget_parent(self) -> None:
        if self._parent[1] >= 0:
            os.close(self._parent[1])
        self._parent = ("", -1)

    def _remove(self, parent: int, name: str) -> None:
        try:
            os.unlink(name, dir_fd=parent)
        except FileNotFoundError:
            return
        except IsADirectoryError, PermissionError:
            remove_tree(name, parent)

    def _create(self, entry: Entry, parent: int, name: str) -> None:
        if not (0 <= entry.uid <= MAX_ID and 0 <= entry.gid <= MAX_ID):
            raise _invalid(entry, f"its owner {entry.uid}:{entry.gid} is out of range")
        if entry.kind == tarfile.CHRTYPE and entry.device == (0, 0):  # overlayfs' own form of a whiteout
            self._remove(parent, name)
            return
        try:
            self._create_new(entry, parent, name)
        except FileExistsError:
            if entry.kind != tarfile.DIRTYPE or not stat.S_ISDIR(os.lstat(name, dir_fd=parent).st_mode):
                self._remove(parent, name)
                self._create_new(entry, parent, name)
        self._set_attributes(entry, parent, name)
        if entry.kind == tarfile.DIRTYPE:
            marshal.dump((self._parent_path, name, entry.mtime_ns), self._directory_times)
            self._directories += 1

    def _create_new(self, entry: Entry, parent: int, name: str) -> None:
        """Create an entry. Raises FileExistsError before it has read any data."""
        if entry.kind == tarfile.REGTYPE:
            self._file(entry, parent, name)
        elif entry.kind == tarfile.DIRTYPE:
            os.mkdir(name, 0o700, dir_fd=parent)
        elif entry.kind == tarfile.SYMTYPE:
            os.symlink(entry.link, name, dir_fd=parent)
        elif entry.kind == tarfile.LNKTYPE:
            self._link(entry, parent, name)
        elif entry.kind in NODES:
            _create_node(entry, parent, name)
        else:
            raise _invalid(entry, "its type is not supported")

    def _file(self, entry: Entry, parent: int, name: str) -> None:
        with descriptor_of(name, os.O_WRONLY | os.O_CREAT | os.O_EXCL, dir_fd=parent) as descriptor:
            # Holes count as data, because a copy of the file may fill them.
            self._budget.add(entry.size)
            self.size += entry.size
            if entry.extents is None:
                self._copy(entry, descriptor, entry.size)
                return
            os.ftruncate(descriptor, entry.size)
            for offset, length in entry.extents:
                os.lseek(descriptor, offset, os.SEEK_SET)
                self._copy(entry, descriptor, length)
                check_free_space(descriptor)

    def _copy(self, entry: Entry, descriptor: int, size: int) -> None:
        while size:
            data = self._stream.read(min(PIECE_BYTES, size))
            if not data:
                raise _invalid(entry, "the layer ends in the middle of it")
            size -= len(data)
            while data:  # a disk that fills up accepts a part without an error
                data = data[os.write(descriptor, data) :]
            if size:
                check_free_space(descriptor)

    def _link(self, entry: Entry, parent: int, name: str) -> None:
        """Create a hard link to an earlier entry, which may be in a lower layer."""
        above, _, target = _cleaned(entry.link).rpartition("/")
        try:
            with contextlib.ExitStack() as stack:
                place = sys_.open_in_root(self._root, above or "/")
                stack.callback(os.close, place)
                found = os.lstat(target, dir_fd=place)
                directory = self._real_path(place)
                if hash(f"{directory}/{target}") not in self._written:  # overlayfs copies it into this layer
                    self._count_copies(directory)
                    self._budget.add(found.st_size)
                os.link(target, name, src_dir_fd=place, dst_dir_fd=parent, follow_symlinks=False)
        except FileNotFoundError:
            raise _invalid(entry, f"it is a hard link to the missing file {_shown(entry.link)}") from None

    def _set_attributes(self, entry: Entry, parent: int, name: str) -> None:
        # The owner comes first, because changing it clears set-uid bits and file capabilities.
        os.chown(name, entry.uid, entry.gid, dir_fd=parent, follow_symlinks=False)
        for key, value in entry.xattrs.items():
            if key.startswith(KEPT_XATTRS):
                self._budget.add(BLOCK_BYTES + len(value))
                _set_xattr(f"/proc/self/fd/{parent}/{name}", key, value)
        may_be_symlink = entry.kind in (tarfile.SYMTYPE, tarfile.LNKTYPE)
        if not (may_be_symlink and _link_at(parent, name)):  # chmod would follow it
            os.chmod(name, entry.mode, dir_fd=parent)
        _set_time(parent, name, entry.mtime_ns)

    def _set_directory_times(self) -> None:
        self._directory_times.seek(0)
        for _ in range(self._directories):
            above, name, mtime_ns = marshal.load(self._directory_times)  # noqa: S302 - written above
            parent = self._open_plain_directory(above)
            if parent is None:  # a later entry has replaced it
                continue
            with sys_.closing(parent), contextlib.suppress(FileNotFoundError):
                if stat.S_ISDIR(os.lstat(name, dir_fd=parent).st_mode):
                    _set_time(parent, name, mtime_ns)


def remove_tree(path: str | Path, parent: int | None = None) -> None:
    """Remove a directory. Raises OSError. `shutil.rmtree` would hold all entries of a directory in memory."""
    with descriptor_of(path, OPEN_DIRECTORY, dir_fd=parent) as descriptor, os.scandir(descriptor) as children:
        for child in children:
            if child.is_dir(follow_symlinks=False):
                remove_tree(child.name, descriptor)
            else:
                os.unlink(child.name, dir_fd=descriptor)
    os.rmdir(path, dir_fd=parent)


def _cleaned(name: bytes) -> str:
    """Return an absolute path without `.` and `..`. As in a container, `..` of the root is the root."""
    return posixpath.normpath("/" + os.fsdecode(name).lstrip("/"))


def _shown(name: bytes) -> str:
    return repr(name[:120].decode(errors="replace"))


def _invalid(entry: Entry, why: str) -> ArchiveError:
    return ArchiveError(f"a layer has an invalid entry {_shown(entry.name)}: {why}")


def _check_depth(depth: int) -> None:
    if depth >= MAX_DEPTH:
        raise ArchiveError(f"a layer has a path that is more than {MAX_DEPTH} levels deep")


def _path_of(descriptor: int) -> str:
    return os.readlink(f"/proc/self/fd/{descriptor}")  # noqa: PTH115 - a Path per directory is slow


def _link_at(directory: int, path: str) -> str:
    """Return the target of a symlink, or '' if the path is missing or has another type."""
    try:
        return os.readlink(path, dir_fd=directory)
    except OSError as error:
        if error.errno not in (errno.ENOENT, errno.EINVAL):
            raise
        return ""


def _create_node(entry: Entry, parent: int, name: str) -> None:
    """Create a FIFO or a device node. A container's cgroup decides which devices it can open, wherever their nodes are.

    If this machine cannot enforce that, or forbids nodes, an empty file takes the place, so that links to it work.
    """
    if entry.kind == tarfile.FIFOTYPE or cgroups.is_unified() or (cgroups.ROOT / "devices").is_dir():
        with contextlib.suppress(PermissionError):
            os.mknod(name, NODES[entry.kind], os.makedev(*entry.device), dir_fd=parent)
            return
    os.mknod(name, stat.S_IFREG, dir_fd=parent)


def _set_xattr(path: str, key: bytes, value: bytes) -> None:
    try:
        os.setxattr(path, key, value, follow_symlinks=False)
    except OSError as error:
        # The file system may lack the feature, and only files and directories can have `user.` attributes.
        if error.errno != errno.ENOTSUP and not (error.errno == errno.EPERM and key.startswith(b"user.")):
            raise


def _set_time(parent: int, name: str, mtime_ns: int) -> None:
    bounded = mtime_ns if 0 <= mtime_ns <= MAX_TIME_NS else 0
    os.utime(name, ns=(bounded, bounded), dir_fd=parent, follow_symlinks=False)


def unpack_layer(stream: BoundedReader, target: Path, budget: Budget) -> int:
    """Unpack a layer onto a directory, and return the size of its files. Raises ArchiveError and OSError."""
    with descriptor_of(target, OPEN_DIRECTORY) as root:
        with tempfile.SpooledTemporaryFile(PIECE_BYTES, dir=str(target.parent)) as directory_times:
            unpacker = LayerUnpacker(root, stream, budget, directory_times)
            unpacker.unpack()
        return unpacker.size
