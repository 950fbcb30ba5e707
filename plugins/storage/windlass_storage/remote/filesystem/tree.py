"""The cached names of a volume, and the locks that keep a path valid while a request to the server uses it.

A file's lock is taken first, then `using` or `moving`, then the tree's mutex, which is never held for a request.
"""

import errno
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager

from windlass_storage.remote.filesystem.inodes import ROOT, Directory, File
from windlass_storage.remote.filesystem.server import DIRECTORY_MARKER, Entry, Server, Version

CACHE_SECONDS = 2.0
"""How long listings and attributes lack another node's changes."""
SMALL_DIRECTORY_ENTRIES = 10
"""Up to this size, a listing costs about as much as the request for one file."""
GHOST_SECONDS = 600.0
"""SeaweedFS lists a directory for a minute or so after its last file was deleted."""
CACHE_PER_LISTING_SECOND = 10
CACHE_PER_ENTRY_SECONDS = 0.05
"""Lookups use a listing for longer if it was both slow and large, or each file that is opened would repeat it."""


class Tree:
    """The methods raise OSError. Those that may call the server say so.

    `is_exclusive` returns whether no other node may mount the volume.
    """

    def __init__(self, server: Server, is_exclusive: Callable[[], bool] = lambda: False) -> None:
        self.root = Directory(number=ROOT)
        self._server = server
        self._is_exclusive = is_exclusive
        self._mutex = threading.Condition()
        self._known: dict[int, Directory | File] = {ROOT: self.root}

    # -- the kernel's references

    def get(self, number: int) -> Directory | File:
        """Return an inode that the kernel knows."""
        return self._known[number]

    def remember(self, inode: Directory | File) -> None:
        """Count a reference."""
        with self._mutex:
            inode.lookups += 1
            self._known[inode.number] = inode

    def forget(self, number: int, count: int) -> None:
        """Drop references. A directory without any drops its listing, so the cache shrinks with the kernel's."""
        with self._mutex:
            inode = self._known[number]
            inode.lookups -= count
            if inode.lookups > 0 or inode is self.root:
                return
            del self._known[number]
            if isinstance(inode, Directory) and not inode.users:
                inode.valid_until = 0.0
                inode.children = {name: child for name, child in inode.children.items() if _is_pinned(child)}

    # -- paths

    @contextmanager
    def using(self, inode: Directory | File) -> Iterator[str]:
        """Yield an inode's path. No directory in it is renamed during the block."""
        with self._mutex:
            self._mutex.wait_for(lambda: not any(directory.is_moving for directory in _directories(inode)))
            path = inode.path()
            directories = _directories(inode)
            for directory in directories:
                directory.users += 1
        try:
            yield path
        finally:
            with self._mutex:
                for directory in directories:
                    directory.users -= 1
                self._mutex.notify_all()

    @contextmanager
    def moving(self, directory: Directory) -> Iterator[None]:
        """Wait until no path at or below a directory is in use, and keep it so during the block."""
        with self._mutex:
            self._mutex.wait_for(lambda: not directory.users)
            directory.is_moving = True
        try:
            yield
        finally:
            with self._mutex:
                directory.is_moving = False
                self._mutex.notify_all()

    # -- this node's changes

    def attach(self, inode: Directory | File, parent: Directory, name: str) -> None:
        """Give an inode a name, instead of its former one. Whatever had that name is deleted."""
        with self._mutex:
            self.detach(inode)
            replaced = parent.children.get(name)
            if replaced is not None:
                replaced.parent = None
            if isinstance(inode, Directory) and name in parent.removed:
                inode.has_ghosts_until = time.monotonic() + GHOST_SECONDS
            _insert(inode, parent, name)
            _note_change(parent, name)
            parent.mtime_ns = time.time_ns()

    def detach(self, inode: Directory | File) -> None:
        """Remove an inode's name."""
        with self._mutex:
            parent = inode.parent
            inode.parent = None
            if parent is None or parent.children.get(inode.name) is not inode:
                return
            del parent.children[inode.name]
            _note_change(parent, inode.name)
            parent.mtime_ns = time.time_ns()
            if self._server.is_bucket:
                parent.is_only_here = not parent.children and not parent.is_marked
                if isinstance(inode, Directory):
                    parent.removed |= {inode.name}

    def give_way(self, file: File, theirs: Version | Directory | None) -> None:
        """Give a file's name to what the server has there. It is one step, so that no lookup finds the name missing."""
        with self._mutex:
            parent = file.parent
            if parent is None:
                return
            parent.valid_until = 0.0
            if theirs is None or parent.children.get(file.name) is not file:
                self.detach(file)
                return
            successor = theirs if isinstance(theirs, Directory) else _file(theirs, valid_until=0.0)
            self.attach(successor, parent, file.name)

    def note_stored(self, inode: Directory | File) -> None:
        """Record that the server has just got an inode, and with it every directory above."""
        with self._mutex:
            child = inode
            for directory in inode.ancestors():
                _note_change(directory, child.name)
                directory.is_only_here = False
                child = directory

    def add_at(self, file: File, path: str) -> bool:
        """Add a file by its path, before the kernel knows any. Return False if another file is in the way."""
        *directories, name = path.split("/")
        parent = self.root
        for directory in directories:
            child = parent.children.setdefault(directory, Directory(directory, parent))
            if isinstance(child, File):
                return False
            parent = child
        if name in parent.children:
            return False
        _insert(file, parent, name)
        return True

    # -- the server's changes

    def children(self, directory: Directory, *, fresh: bool = False) -> dict[str, Directory | File]:
        """Return a copy of a directory's entries. Lists it on the server, unless a recent listing will do."""
        now = time.monotonic()
        is_recent = not fresh and now < directory.listed_at + CACHE_SECONDS
        self._list_if_outdated(directory, since=0.0 if is_recent else now)
        with self._mutex:
            return dict(directory.children)

    def is_empty(self, directory: Directory) -> bool:
        """Return whether a directory may be removed. On S3, only objects count. Calls the server."""
        children = self.children(directory, fresh=True)
        if not children:
            return True
        if not self._server.is_bucket:
            return False
        if any(isinstance(child, File) or _has_changes(child) for child in children.values()):
            return False
        with self.using(directory) as path:
            return not any(self._server.has_files(join(path, name)) for name in children)

    def find(self, directory: Directory, name: str) -> Directory | File | None:
        """Return an entry with recent attributes, or None.

        If other nodes mount the volume, only the server can say that a file does not exist.
        """
        if name == DIRECTORY_MARKER and self._server.is_bucket:
            return None
        called = time.monotonic()
        self._list_if_outdated(directory)
        if not self._is_exclusive():
            self._search(directory, name, since=called)
        child = directory.children.get(name)
        if isinstance(child, File):
            self.refresh_if_outdated(child)
        return directory.children.get(name)

    def was_overlooked(self, directory: Directory, name: str) -> bool:
        """Return whether a name exists that `find` took for missing without a request. May call the server.

        An administrator can add files to an exclusive volume too, and a new file must not replace them by accident.
        """
        if not self._is_exclusive():
            return False
        self._search(directory, name, since=time.monotonic())
        return name in directory.children

    def _search(self, directory: Directory, name: str, since: float) -> None:
        """Look on the server for a name that a listing from before the time `since` lacks."""
        if name in directory.children or directory.listing_began >= since:
            return
        # A listing also finds a new directory, and does not take a removed one for a file as SeaweedFS does.
        if len(directory.children) <= SMALL_DIRECTORY_ENTRIES or name in directory.removed:
            self._list_if_outdated(directory, since=since)
        else:
            self._discover(directory, name)

    def _discover(self, directory: Directory, name: str) -> None:
        """Add a file that the server has under a name that the listing lacks."""
        with self.using(directory) as path:
            version = self._server.version(join(path, name))
        with self._mutex:
            if version is not None and name not in directory.children:
                _insert(_file(version, time.monotonic() + CACHE_SECONDS), directory, name)
                _note_change(directory, name)

    def refresh_if_outdated(self, file: File) -> None:
        """Get a file's attributes from the server, unless they are recent or this node is changing them."""
        if time.monotonic() < file.valid_until or not file.lock.acquire(blocking=False):
            return
        try:
            if file.parent is not None and not file.writers:
                self.refresh(file)
        finally:
            file.lock.release()

    def refresh(self, file: File) -> bool:
        """Get the version of a file whose lock is held. Return whether the inode is still that of its name."""
        if file.record is not None:
            return True
        with self.using(file) as path:
            version = self._server.version(path)
        with self._mutex:
            if file.parent is not None:
                _note_change(file.parent, file.name)
            if version is None:
                _unlist(file)
                return False
            return _update(file, version, time.monotonic() + CACHE_SECONDS)

    def _list_if_outdated(self, directory: Directory, since: float = 0.0) -> None:
        """List a directory, unless it has a valid listing that began after the time `since`."""
        with self.using(directory) as path, directory.lock:
            started = time.monotonic()
            if started < directory.valid_until and since < directory.listing_began:
                return
            directory.changed_names = set()
            try:
                entries = self._list(directory, path)
                with self._mutex:
                    directory.listing_began = started
                    directory.listed_at = time.monotonic()
                    seconds = cache_seconds(directory.listed_at - started, len(entries))
                    directory.valid_until = directory.listed_at + seconds
                    _merge(directory, entries)
            finally:
                directory.changed_names = None

    def _list(self, directory: Directory, path: str) -> dict[str, Entry]:
        try:
            entries = self._server.list(path)
        except FileNotFoundError:
            if directory is self.root:  # a volume whose directory is lost must not look empty
                raise OSError(errno.EIO, "the server lacks the volume's directory") from None
            if _has_changes(directory):
                return {}
            with self._mutex:
                _unlist(directory)
            raise OSError(errno.ESTALE, "another node has deleted it") from None
        if self._server.is_bucket:
            directory.is_marked = entries.pop(DIRECTORY_MARKER, None) is not None
        ghosts = self._ghosts(directory, path, entries)
        return {name: entry for name, entry in entries.items() if name not in ghosts}

    def _ghosts(self, directory: Directory, path: str, entries: dict[str, Entry]) -> set[str]:
        """Return the directories in a listing of S3 that this node has removed, or whose parent it has."""
        removed = directory.removed
        suspects = set(removed)
        if any(time.monotonic() < above.has_ghosts_until for above in _directories(directory)):
            suspects |= entries.keys() - directory.children.keys()
        listed = {name for name in suspects if name in entries and entries[name].is_directory}
        ghosts = {name for name in listed if not self._server.has_files(join(path, name))}
        with self._mutex:
            directory.removed -= removed - ghosts
        return ghosts


def cache_seconds(listing_seconds: float, entries: int) -> float:
    """Return how long lookups use a listing. Pure."""
    return max(CACHE_SECONDS, min(CACHE_PER_LISTING_SECOND * listing_seconds, CACHE_PER_ENTRY_SECONDS * entries))


def join(directory: str, name: str) -> str:
    """Return the path of an entry. The root's path is empty."""
    return f"{directory}/{name}" if directory else name


def _directories(inode: Directory | File) -> list[Directory]:
    return [inode, *inode.ancestors()] if isinstance(inode, Directory) else inode.ancestors()


def _insert(inode: Directory | File, parent: Directory, name: str) -> None:
    inode.parent = parent
    inode.name = name
    parent.children[name] = inode


def _unlist(inode: Directory | File) -> None:
    """Remove what another node has deleted or replaced.

    The inode keeps its path, so that a bind mount or a working directory finds the next one of that name.
    """
    if inode.parent is not None and inode.parent.children.get(inode.name) is inode:
        del inode.parent.children[inode.name]


def _note_change(directory: Directory, name: str) -> None:
    names = directory.changed_names
    if names is not None:
        names.add(name)


def _has_changes(inode: Directory | File) -> bool:
    """Return whether this node has something at or below an inode that the server lacks."""
    if isinstance(inode, File):
        return inode.record is not None or inode.writers > 0
    return inode.is_only_here or any(map(_has_changes, list(inode.children.values())))


def _is_pinned(inode: Directory | File) -> bool:
    """Return whether a listing must leave an entry alone."""
    is_busy = inode.lock.locked() if isinstance(inode, File) else inode.is_moving
    return is_busy or _has_changes(inode)


def _file(version: Version, valid_until: float) -> File:
    return File(size=version.size, mtime_ns=version.mtime_ns, stored=version, valid_until=valid_until)


def _update(file: File, version: Version, valid_until: float) -> bool:
    """Apply the server's version. Programs that have another one open keep its inode, and False is returned."""
    if (file.readers or file.writers) and not file.is_version(version):
        if file.parent is not None and file.parent.children.get(file.name) is file:
            _insert(_file(version, valid_until), file.parent, file.name)
        return False
    file.size, file.mtime_ns = version
    file.stored = version
    file.is_stored_exact = True
    file.valid_until = valid_until
    return True


def _merge(directory: Directory, entries: dict[str, Entry]) -> None:
    changed = directory.changed_names or set()
    for name, child in list(directory.children.items()):
        entry = entries.get(name)
        is_listed = entry is not None and entry.is_directory == isinstance(child, Directory)
        if not is_listed and name not in changed and not _is_pinned(child):
            _unlist(child)
    for name, entry in entries.items():
        if name not in changed:
            _merge_entry(directory, name, entry)


def _merge_entry(directory: Directory, name: str, entry: Entry) -> None:
    child = directory.children.get(name)
    if child is None:
        child = Directory() if entry.is_directory else File(size=entry.size)
        _insert(child, directory, name)
    if entry.is_directory and isinstance(child, Directory):
        child.is_only_here = False
        child.mtime_ns = entry.mtime_ns or child.mtime_ns
    elif isinstance(child, File) and entry.mtime_ns is not None and not _is_pinned(child):
        _update(child, Version(entry.size, entry.mtime_ns), directory.valid_until)
