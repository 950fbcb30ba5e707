"""What each request of the kernel means for a volume."""

import errno
import itertools
import os
import stat
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass
from typing import NamedTuple

from windlass_storage.remote.filesystem.descriptors import has_for_writing
from windlass_storage.remote.filesystem.inodes import Directory, File
from windlass_storage.remote.filesystem.reader import Reader
from windlass_storage.remote.filesystem.server import DIRECTORY_MARKER, Server
from windlass_storage.remote.filesystem.tree import CACHE_SECONDS, Tree, join
from windlass_storage.remote.filesystem.uploads import SMALL_BYTES, Uploads

# The services store no owners, so every user and fsGroup may write.
DIRECTORY_MODE = stat.S_IFDIR | 0o777
FILE_MODE = stat.S_IFREG | 0o666
MAX_NAME_BYTES = 255
DEMAND_SECONDS = 5.0
"""For this long after an `open`, a name is expected to be opened again."""


class Attributes(NamedTuple):
    """What `stat` shows."""

    inode: int
    mode: int
    size: int
    mtime_ns: int


@dataclass(slots=True)
class _OpenFile:
    """The result of one `open`, which `dup` and `fork` share. `opener` is the ID of the thread that called it."""

    file: File
    reader: Reader
    is_writable: bool
    opener: int
    was_written: bool = False
    was_stored: bool = False


@dataclass(slots=True)
class _OpenDirectory:
    directory: Directory
    entries: list[tuple[str, int, int]]


class Operations:
    """Inodes and handles are the kernel's numbers. The methods block, and raise OSError."""

    def __init__(self, tree: Tree, uploads: Uploads, server: Server) -> None:
        self._tree = tree
        self._uploads = uploads
        self._server = server
        self._handles = itertools.count(1)
        self._files: dict[int, _OpenFile] = {}
        self._directories: dict[int, _OpenDirectory] = {}
        self._reopening: dict[int, File] = {}
        """By thread, the file whose `open` the kernel is about to repeat."""
        self._capacity = (0, 0)
        self._capacity_valid_until = 0.0

    def capacity(self) -> tuple[int, int]:
        """Return the total and the free bytes."""
        if time.monotonic() >= self._capacity_valid_until:
            self._capacity = self._server.capacity()
            self._capacity_valid_until = time.monotonic() + CACHE_SECONDS
        return self._capacity

    # -- attributes

    def lookup(self, parent: int, name: str) -> Attributes:
        """Find a name, and count the kernel's reference."""
        inode = self._existing(self._directory(parent), name)
        self._tree.remember(inode)
        return _announce(inode)

    def forget(self, number: int, count: int) -> None:
        """Drop references."""
        inode = self._tree.get(number)
        self._tree.forget(number, count)
        if isinstance(inode, File) and inode.outlives_name:
            with inode.lock:
                self._uploads.drop_copy_if_unused(inode)

    def attributes(self, number: int) -> Attributes:
        """Return an inode's attributes. Those of an open file stay the ones of the version that it has."""
        inode = self._tree.get(number)
        if isinstance(inode, File) and not inode.readers:
            self._tree.refresh_if_outdated(inode)
        return _announce(inode)

    def truncate(self, number: int, size: int) -> None:
        """Change a file's size. Without an open file, no `close` follows, so this uploads it."""
        file = self._file(number)
        with file.lock:
            if not file.writers and not self._tree.refresh(file):
                raise OSError(errno.ESTALE, "another node has changed it")
            self._resize(file, size)
            if not file.writers:
                self._uploads.store(file)
                self._uploads.drop_copy_if_unused(file)

    def set_mtime(self, number: int, mtime_ns: int) -> None:
        """Change a time. A changed file takes it to the server with its upload, and a directory's is not stored."""
        inode = self._tree.get(number)
        if isinstance(inode, Directory):
            inode.mtime_ns = mtime_ns
            return
        with inode.lock:
            if inode.record is None and inode.parent is not None:
                with self._tree.using(inode) as path:
                    self._server.set_mtime(path, mtime_ns)
                inode.is_stored_exact = False
                inode.valid_until = time.monotonic() + CACHE_SECONDS
                self._tree.note_stored(inode)
            inode.mtime_ns = mtime_ns

    # -- files

    def create(self, parent: int, name: str, flags: int, caller: int) -> tuple[Attributes, int]:
        """Create a file and open it. The server gets it when it is closed."""
        directory = self._directory(parent)
        self._check_name(name)
        replaces_any = flags & (os.O_TRUNC | os.O_EXCL) == os.O_TRUNC
        was_overlooked = not replaces_any and self._tree.was_overlooked(directory, name)
        if was_overlooked or name in directory.children:  # since the kernel's lookup
            # After ESTALE, the kernel looks the name up again, and opens that file.
            raise OSError(errno.EEXIST if flags & os.O_EXCL else errno.ESTALE, "another node has created it")
        file = File()
        with file.lock:
            self._tree.attach(file, directory, name)
            try:
                self._uploads.begin_change(file, appends=bool(flags & os.O_APPEND), empties=True)
            except OSError:
                self._tree.detach(file)
                self._uploads.discard(file)
                raise
            handle = self._add_handle(file, Reader(file, self._tree, self._server), caller, is_writable=True)
        self._tree.remember(file)
        return _announce(file), handle

    def open(self, number: int, flags: int, caller: int) -> int:
        """Open the version that the server has now, unless this node has a newer one."""
        file = self._file(number)
        is_repeated = self._reopening.pop(caller, None) is file
        if flags & os.O_ACCMODE == os.O_RDONLY:
            file.demand.until = time.monotonic() + DEMAND_SECONDS
        is_writable = flags & (os.O_ACCMODE | os.O_TRUNC) != os.O_RDONLY
        reader = Reader(file, self._tree, self._server)
        with file.lock:
            if file.parent is None and not file.content:  # the kernel looks the name up again
                raise OSError(errno.ESTALE, "it was replaced or deleted since its lookup")
            if file.is_set_aside:
                raise OSError(errno.ESTALE, "its name is that of another node's version now")
            if file.parent is not None and not is_repeated:
                is_current = not is_writable and reader.preload()
                self._revalidate(file, caller, is_current=is_current, keeps_content=not flags & os.O_TRUNC)
            if flags & os.O_TRUNC:
                self._resize(file, 0)
            return self._add_handle(file, reader, caller, is_writable=is_writable)

    def read(self, handle: int, offset: int, size: int) -> bytes:
        """Read from the node's copy, or else from the server."""
        opened = self._files[handle]
        file = opened.file
        if not file.content:
            # Without the lock, readers work in parallel. A rename meanwhile may have given the path to another file.
            with suppress(OSError):
                path = file.path()
                if _can_stream(path):
                    data = opened.reader.read(offset, size)
                    if not file.content and file.path() == path:
                        return data
            opened.reader.close()
            with file.lock:
                if not file.content and _can_stream(file.path()):
                    return opened.reader.read(offset, size)
                self._uploads.fetch(file)
        return os.pread(file.descriptor, size, offset)

    def write(self, handle: int, offset: int | None, data: memoryview) -> None:
        """Write to the node's copy. Without an offset, append: the kernel may not know the file's end."""
        opened = self._files[handle]
        file = opened.file
        with file.lock:
            self._uploads.space.require(len(data))
            self._uploads.begin_change(file, appends=offset is None)
            opened.was_written = True
            position = file.size if offset is None else offset
            while data:
                written = os.pwrite(file.descriptor, data, position)
                data = data[written:]
                position += written
                file.size = max(file.size, position)
            file.announced_size = file.size

    def flush(self, handle: int) -> None:
        """Upload a file for a `close`."""
        opened = self._files[handle]
        if not opened.is_writable:
            return
        with opened.file.lock:
            if not _can_wait(opened):
                self._uploads.store(opened.file)
                opened.was_stored = True

    def sync(self, handle: int) -> None:
        """Upload a file for an `fsync`."""
        file = self._files[handle].file
        with file.lock:
            self._uploads.store(file, stays_open=True)

    def release(self, handle: int) -> None:
        """Forget an open file. No program waits for this."""
        opened = self._files.pop(handle)
        file = opened.file
        opened.reader.close()
        with file.lock:
            if opened.is_writable:
                file.writers -= 1
            else:
                file.readers -= 1
            if not file.writers:
                self._uploads.store_later(file)
            self._uploads.drop_copy_if_unused(file)

    def unlink(self, parent: int, name: str) -> None:
        """Delete a file, with any changes that the server lacks."""
        directory = self._directory(parent)
        file = self._existing(directory, name)
        if not isinstance(file, File):
            raise OSError(errno.EISDIR, "another node has replaced it")
        self._keep_without(directory, file)
        with file.lock:
            self._keep_for_open_handles(file)
            with self._tree.using(file) as path:
                self._server.remove_file(path)
            self._uploads.discard(file)
            self._tree.detach(file)

    # -- directories

    def open_directory(self, number: int) -> int:
        """List a directory."""
        directory = self._directory(number)
        self._tree.children(directory)  # so that `opendir` fails, whose error more programs check
        handle = next(self._handles)
        self._directories[handle] = _OpenDirectory(directory, [])
        return handle

    def read_directory(self, handle: int, *, is_rewound: bool) -> list[tuple[str, int, int]]:
        """Return the name, inode and mode of each entry, in the same order until the directory is rewound."""
        opened = self._directories[handle]
        if is_rewound:
            directory = opened.directory
            children = {".": directory, "..": directory.parent or directory} | self._tree.children(directory)
            opened.entries = [(name, child.number, _mode(child)) for name, child in children.items()]
        return opened.entries

    def release_directory(self, handle: int) -> None:
        """Forget an open directory."""
        del self._directories[handle]

    def make_directory(self, parent: int, name: str) -> Attributes:
        """Create a directory."""
        above = self._directory(parent)
        self._check_name(name)
        if self._tree.was_overlooked(above, name):
            raise OSError(errno.EEXIST, "the server has that name")
        with self._tree.using(above) as path, _outdated_by_failure(above):
            self._server.make_directory(join(path, name))
        directory = Directory(is_marked=self._server.is_bucket)
        self._tree.attach(directory, above, name)
        self._tree.note_stored(directory)
        self._tree.remember(directory)
        return _announce(directory)

    def remove_directory(self, parent: int, name: str) -> None:
        """Delete a directory that is empty on the server too."""
        above = self._directory(parent)
        directory = self._existing(above, name)
        self._keep_without(above, directory)
        self._remove_empty(directory)

    def rename(self, parent: int, name: str, new_parent: int, new_name: str) -> None:
        """Rename a file or a directory, and replace what has the new name."""
        source, target = self._directory(parent), self._directory(new_parent)
        self._check_name(new_name)
        inode = self._existing(source, name)
        if target is not source:
            self._keep_without(source, inode)
        if isinstance(inode, File):
            self._rename_file(inode, target, new_name)
            return
        replaced = self._tree.children(target, fresh=True).get(new_name)  # rclone would merge two directories
        if replaced is not None:
            self._remove_empty(replaced)
        with self._tree.using(source) as old, self._tree.using(target) as new, self._tree.moving(inode):
            try:
                self._server.move_directory(join(old, name), join(new, new_name))
            finally:  # S3 may have moved a part
                source.valid_until = target.valid_until = inode.valid_until = 0.0
            self._tree.attach(inode, target, new_name)
            self._uploads.note_moved(inode)

    # -- internals

    def _file(self, number: int) -> File:
        inode = self._tree.get(number)
        if not isinstance(inode, File):
            raise OSError(errno.EISDIR, "it is a directory")
        return inode

    def _directory(self, number: int) -> Directory:
        inode = self._tree.get(number)
        if not isinstance(inode, Directory):
            raise OSError(errno.ENOTDIR, "it is a file")
        return inode

    def _existing(self, directory: Directory, name: str) -> Directory | File:
        inode = self._tree.find(directory, name)
        if inode is None:
            raise OSError(errno.ENOENT, "it does not exist")
        return inode

    def _check_name(self, name: str) -> None:
        """Reject at once a name whose upload could only fail."""
        if len(os.fsencode(name)) > MAX_NAME_BYTES and not self._server.is_bucket:
            raise OSError(errno.ENAMETOOLONG, "servers' file systems have no longer names")
        if os.fsencode(name).decode(errors="replace") != name and self._server.is_bucket:
            raise OSError(errno.EILSEQ, "S3 accepts only UTF-8")
        if name == DIRECTORY_MARKER and self._server.is_bucket:
            raise OSError(errno.EINVAL, "that is the name of a directory's marker")

    def _revalidate(self, file: File, caller: int, *, is_current: bool, keeps_content: bool) -> None:
        """Raise ESTALE if the kernel's inode or size is outdated. It then looks the name up, and repeats the `open`."""
        if not is_current and not self._tree.refresh(file):
            raise OSError(errno.ESTALE, "another node has replaced it")
        if keeps_content and file.size != file.announced_size:
            self._reopening[caller] = file
            raise OSError(errno.ESTALE, "another node has changed it")

    def _add_handle(self, file: File, reader: Reader, caller: int, *, is_writable: bool) -> int:
        if is_writable:
            file.writers += 1
        else:
            file.readers += 1
        handle = next(self._handles)
        self._files[handle] = _OpenFile(file, reader, is_writable, caller)
        return handle

    def _resize(self, file: File, size: int) -> None:
        self._uploads.begin_change(file, empties=size == 0)
        os.ftruncate(file.descriptor, size)
        file.size = size
        file.announced_size = size

    def _keep_for_open_handles(self, file: File) -> None:
        """Copy an open file that is about to be deleted, since its programs may still read it."""
        if file.readers or file.writers:
            with suppress(OSError):  # their reads then fail, as on NFS
                self._uploads.fetch(file)

    def _keep_for_readers(self, replaced: File) -> None:
        """Copy a file that is about to be replaced, also for an `open` that has found it but not arrived yet.

        The kernel repeats an `open` only once, and the next replacement could overtake that too.
        """
        self._keep_for_open_handles(replaced)
        if time.monotonic() < replaced.demand.until and replaced.size <= SMALL_BYTES:
            with suppress(OSError):
                self._uploads.fetch(replaced)

    def _keep_without(self, directory: Directory, leaving: Directory | File) -> None:
        """Mark a directory on S3 before it loses its last object. One that no `mkdir` has created has no marker."""
        if not self._server.is_bucket or directory.is_marked or directory is self._tree.root:
            return
        others = [child for child in list(directory.children.values()) if child is not leaving]
        if any(isinstance(child, File) and child.stored is not None for child in others):
            return
        with suppress(OSError), self._tree.using(directory) as path:  # a full bucket must still allow deletions
            self._server.make_directory(path)
            directory.is_marked = True

    def _remove_empty(self, directory: Directory | File) -> None:
        if not isinstance(directory, Directory):
            raise OSError(errno.ENOTDIR, "it is a file")
        if not self._tree.is_empty(directory):
            raise OSError(errno.ENOTEMPTY, "it is not empty")
        with self._tree.using(directory) as path:
            self._server.remove_directory(path)
        self._tree.detach(directory)

    def _rename_file(self, file: File, target: Directory, name: str) -> None:
        replaced = target.children.get(name)
        if replaced is None and self._tree.was_overlooked(target, name):
            # `mv -n` has checked that the name is free. After ESTALE, the kernel would retry and replace the file.
            raise OSError(errno.EEXIST, "the server has that name")
        if isinstance(replaced, Directory):
            raise OSError(errno.EISDIR, "another node has created a directory")
        with ExitStack() as held:
            held.enter_context(file.lock)
            self._uploads.store(file, stays_open=True)  # a file that the server rejects must replace no other
            if replaced is not None:
                held.enter_context(replaced.lock)
                self._keep_for_readers(replaced)
            old = held.enter_context(self._tree.using(file))
            new = held.enter_context(self._tree.using(target))
            if replaced is not None:
                held.callback(self._uploads.drop_copy_if_unused, replaced)
            with _outdated_by_failure(target):
                self._server.move_file(old, join(new, name))
            if replaced is not None:
                file.demand = replaced.demand
                replaced.outlives_name = True
                self._uploads.discard(replaced)
            self._tree.attach(file, target, name)
            self._tree.note_stored(file)
            self._uploads.drop_copy_if_unused(file)


@contextmanager
def _outdated_by_failure(directory: Directory) -> Iterator[None]:
    """Drop a directory's listing if the block fails, because the server may have added the name all the same."""
    try:
        yield
    except OSError:
        directory.valid_until = 0.0
        raise


def _can_wait(opened: _OpenFile) -> bool:
    """Return whether the upload for a `close` can be left to a later `close` by the process that opened the file.

    In `for ...; done >file`, every command closes a copy of the descriptor, and each upload sends the whole file.
    The first close after a write does upload, so that the command in `command >file` gets the error.
    """
    file = opened.file
    if file.record is None or file.writers > 1 or (opened.was_written and not opened.was_stored):
        return False
    return has_for_writing(opened.opener, file.number)


def _can_stream(path: str) -> bool:
    """Return whether rclone serves a path. Any other file is read from a copy."""
    return "\n" not in path


def _mode(inode: Directory | File) -> int:
    return DIRECTORY_MODE if isinstance(inode, Directory) else FILE_MODE


def _announce(inode: Directory | File) -> Attributes:
    """Return the attributes for the kernel to cache."""
    if isinstance(inode, Directory):
        return Attributes(inode.number, DIRECTORY_MODE, 0, inode.mtime_ns)
    inode.announced_size = inode.size
    return Attributes(inode.number, FILE_MODE, inode.size, inode.mtime_ns)
