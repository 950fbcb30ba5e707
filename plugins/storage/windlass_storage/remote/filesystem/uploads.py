"""Keeps the changes to files in the spool, and gets them to the server."""

import errno
import os
import shutil
import threading
import time
from contextlib import suppress
from operator import itemgetter

from windlass_storage.remote.filesystem.inodes import Directory, File
from windlass_storage.remote.filesystem.server import Server, Version
from windlass_storage.remote.filesystem.space import Space
from windlass_storage.remote.filesystem.spool import Record, Spool, boot_id
from windlass_storage.remote.filesystem.tree import Tree

RETRY_SECONDS = 3.0
WRITE_BACK_SECONDS = 30.0
"""How long an open file keeps its changes to itself, as in the kernel's page cache."""
SMALL_BYTES = 16 << 20
"""A larger file is written back only once it is idle, because its writer waits during the upload."""
REPLACE_SECONDS = 1.0
"""How long a file may be missing while another node replaces it."""


class Uploads:
    """The methods that take a file need its lock, block, and raise OSError."""

    def __init__(self, spool: Spool, tree: Tree, server: Server) -> None:
        self.space = Space(spool.directory)
        self._spool = spool
        self._tree = tree
        self._server = server
        self._boot_id = boot_id()
        self._due: dict[File, float] = {}
        """The files that have a record, and when each is next tried in the background."""
        self._saving = threading.Lock()

    # -- the node's copy

    def fetch(self, file: File) -> None:
        """Give a file a copy of the server's content, unless it has one."""
        if file.content:
            return
        self.space.require(file.size, 1)
        content = self._spool.new_content()
        try:
            with self._tree.using(file) as path:
                self._server.download(path, content)
        except FileNotFoundError:
            raise OSError(errno.ESTALE, "another node has deleted it") from None
        _adopt(file, content)

    def begin_change(self, file: File, *, appends: bool = False, empties: bool = False) -> None:
        """Prepare a file's copy and its record for a change."""
        if file.is_set_aside:
            raise OSError(errno.ESTALE, "another node has changed it")
        if empties and not file.content:
            self.space.require(0, 1)
            _adopt(file, self._spool.new_content())
        self.fetch(file)
        file.mtime_ns = time.time_ns()
        if file.parent is None:  # it was deleted, so its content is only for those who have it open
            return
        if file.record is None:
            record = Record("", file.stored, file.size, boot_id=self._boot_id, changed_at=time.monotonic())
            self._save(file, record if appends else record._replace(appended_at=None))
            self._due[file] = time.monotonic() + WRITE_BACK_SECONDS
        elif file.record.appended_at is not None and not appends:
            self._save(file, file.record._replace(appended_at=None))

    def discard(self, file: File) -> None:
        """Give up the changes of a file that was deleted or replaced."""
        self._clear_record(file)
        self.drop_copy_if_unused(file)

    def drop_copy_if_unused(self, file: File) -> None:
        """Remove the copy of a file that is closed and sent."""
        if not file.content or file.record is not None or file.readers or file.writers:
            return
        if file.outlives_name and file.lookups > 0:
            return
        os.close(file.descriptor)
        with suppress(FileNotFoundError):  # it was set aside
            os.unlink(file.content)
        file.content = ""
        file.descriptor = -1

    def note_moved(self, directory: Directory) -> None:
        """Update the records below a directory that is being renamed. Needs no file's lock."""
        for file in list(self._due):
            with self._saving:
                if file.record is not None and directory in file.ancestors():
                    file.record = file.record._replace(path=file.path())
                    self._spool.save(file.content, file.record)

    # -- uploads

    def store(self, file: File, *, stays_open: bool = False) -> None:
        """Upload a file's changes for a program that waits. As on NFS, the last writer of a file wins."""
        if file.is_set_aside:
            raise OSError(errno.ESTALE, "another node has changed it")
        if file.record is not None:
            self._attempt(file, is_awaited=True, stays_open=stays_open)

    def store_later(self, file: File) -> None:
        """Have the changes that a file has after its last close uploaded, such as those through `mmap`."""
        if file.record is not None and not file.record.is_waiting:
            self._due[file] = 0.0
            self._save(file, file.record._replace(is_waiting=True))

    def recover(self) -> None:
        """Take over the files of an earlier process."""
        for content, record in self._spool.records().items():
            is_whole = os.path.exists(content) and (record.is_durable or record.boot_id == self._boot_id)
            if not is_whole and not _has_data(content):
                self._spool.remove_record(content)
                continue
            file = File()
            if not is_whole or not self._tree.add_at(file, record.path):
                self._spool.set_aside(content, record)
                continue
            _adopt(file, content)
            file.mtime_ns = os.fstat(file.descriptor).st_mtime_ns
            file.stored = None if record.base is None else Version(*record.base)
            self._save(file, record._replace(is_waiting=True))
            self._due[file] = 0.0
        self._spool.remove_unrecorded()

    def send_due(self) -> None:
        """Repeat the failed uploads, and write back the files that have been open for long. Takes their locks.

        It pauses after a failure, because rclone would delay the programs' requests behind many failing ones.
        """
        for file, due in sorted(self._due.copy().items(), key=itemgetter(1)):
            if time.monotonic() < due or not file.lock.acquire(blocking=False):
                continue
            try:
                has_failed = not self._send_in_background(file)
                self.drop_copy_if_unused(file)
            finally:
                file.lock.release()
            if has_failed:
                time.sleep(RETRY_SECONDS)

    def _send_in_background(self, file: File) -> bool:
        """Return False if an upload has failed, and is to be repeated. The record has the error."""
        is_idle = time.time_ns() - file.mtime_ns > WRITE_BACK_SECONDS * 10**9
        if file.record is None or (file.writers and file.size > SMALL_BYTES and not is_idle):
            return True
        try:
            self._attempt(file, is_awaited=False, stays_open=file.writers > 0)
        except OSError:
            return file.is_set_aside
        return True

    def _attempt(self, file: File, *, is_awaited: bool, stays_open: bool) -> None:
        started = time.monotonic()
        try:
            with self._tree.using(file) as path:
                self._upload(file, path, is_awaited=is_awaited, stays_open=stays_open)
        except OSError as error:
            if file.record is not None:
                # A large file must not keep a full server busy all the time.
                self._due[file] = time.monotonic() + RETRY_SECONDS + min(time.monotonic() - started, 60.0)
                message = error.strerror or str(error)
                self._save(file, file.record._replace(is_waiting=True, error=message, is_durable=True))
            raise

    def _upload(self, file: File, path: str, *, is_awaited: bool, stays_open: bool) -> None:
        current = self._current_version(file, path)
        if not self._may_replace(file, path, current, is_awaited=is_awaited):
            if file.writers and not is_awaited:  # its program will decide, by closing it
                self._due[file] = time.monotonic() + WRITE_BACK_SECONDS
                return
            self._set_aside(file, current)
            raise OSError(errno.ESTALE, "another node has changed or deleted it")
        self._rebase(file, current)
        os.utime(file.descriptor, ns=(file.mtime_ns, file.mtime_ns))
        try:
            self._server.upload(file.content, path, is_new=current is None, on_deleted=lambda: self._rebase(file, None))
        except IsADirectoryError:
            self._set_aside(file, Directory())
            raise
        file.stored = Version(file.size, file.mtime_ns)
        file.is_stored_exact = False
        self._tree.note_stored(file)
        self._clear_record(file)
        if stays_open:  # its next changes need an exact base
            with suppress(OSError):
                self._tree.refresh(file)

    def _current_version(self, file: File, path: str) -> Version | None:
        current = self._server.version(path)
        if current is None and file.stored is not None:
            time.sleep(REPLACE_SECONDS)
            return self._server.version(path)
        return current

    def _may_replace(self, file: File, path: str, current: Version | None, *, is_awaited: bool) -> bool:
        """Decide about a version on the server. What a program appends is added to that version."""
        record = _record(file)
        if current == record.base or record.overwrites:
            return True
        if current is None:  # it was deleted or renamed, and must not return
            return False
        if is_awaited and record.appended_at is None:
            return True
        self.space.require(current.size, 1)
        theirs = self._spool.new_content()
        try:
            self._server.download(path, theirs)
            if _is_earlier_upload(theirs, file):
                return True
            # Without its program, an old append may be to a content that the other node has replaced on purpose.
            if record.appended_at is None or not file.writers:
                return False
            self._append_to(theirs, file, record.appended_at, current)
            return True
        finally:
            with suppress(FileNotFoundError):
                os.unlink(theirs)

    def _append_to(self, theirs: str, file: File, appended_at: int, current: Version) -> None:
        """Make a file's content that of the server, followed by what this node has appended."""
        length = os.path.getsize(theirs)
        with open(file.content, "rb") as source, open(theirs, "ab") as target:
            source.seek(appended_at)
            shutil.copyfileobj(source, target)
        with open(theirs, "r+b") as merged:
            os.fsync(merged.fileno())
            # Until the new record is saved, a crash must not lead to a second merge.
            self._save(file, _record(file)._replace(appended_at=None))
            os.replace(theirs, file.content)
            os.dup2(merged.fileno(), file.descriptor, inheritable=False)
        file.size = os.fstat(file.descriptor).st_size
        self._save(file, _record(file)._replace(base=current, appended_at=length))

    def _rebase(self, file: File, version: Version | None) -> None:
        file.stored = version
        if _record(file).base != version:
            self._save(file, _record(file)._replace(base=version))

    def _set_aside(self, file: File, theirs: Version | Directory | None) -> None:
        self._spool.set_aside(file.content, _record(file))
        file.record = None
        file.is_set_aside = True
        del self._due[file]
        self._tree.give_way(file, theirs)

    # -- records

    def _save(self, file: File, record: Record) -> None:
        with self._saving:
            record = record._replace(path=file.path())
            self._spool.save(file.content, record)
            file.record = record

    def _clear_record(self, file: File) -> None:
        with self._saving:
            if file.record is None:
                return
            file.record = None
        del self._due[file]
        self._spool.remove_record(file.content)


def _record(file: File) -> Record:
    assert file.record is not None
    return file.record


def _adopt(file: File, content: str) -> None:
    file.descriptor = os.open(content, os.O_RDWR | os.O_CREAT, 0o600)
    file.size = os.fstat(file.descriptor).st_size
    file.content = content


def _has_data(path: str) -> bool:
    return os.path.exists(path) and os.path.getsize(path) > 0


def _is_earlier_upload(theirs: str, file: File) -> bool:
    """Return whether the server's content is from an upload of these changes that was not seen to succeed."""
    record = _record(file)
    length = os.path.getsize(theirs)
    if not record.is_waiting or not _is_start_of(theirs, file):
        return False
    was_continued = record.appended_at is not None and length > record.appended_at
    return length == file.size or was_continued


def _is_start_of(path: str, file: File) -> bool:
    with open(path, "rb") as start, open(file.content, "rb") as whole:
        while block := start.read(1 << 20):
            if block != whole.read(len(block)):
                return False
    return True
