"""Reads a file that has no copy on the node."""

import errno
import threading
from contextlib import suppress
from http.client import HTTPResponse

from windlass_storage.remote.filesystem.inodes import File
from windlass_storage.remote.filesystem.remote_control import read
from windlass_storage.remote.filesystem.server import Server, Version
from windlass_storage.remote.filesystem.tree import Tree

SKIP_BYTES = 4 << 20
"""Up to this distance, reading on is quicker than a new request."""
HEAD_BYTES = 64 << 10
"""How much of a range is compared with the file's start. A disk image may begin with 32 KiB of zeros."""
RANGE_ATTEMPTS = 2
"""One failed request must not cost the download of a large file."""


class _DoubtfulRangeError(Exception):
    """The server may have sent the file's start instead of a range."""


class Reader:
    """One download for each open file serves its sequential reads. It never mixes two versions of the file.

    HTTP lets a server ignore `Range` at any time, and rclone then passes the file's start off as the range. So a range
    is used only if it begins differently from the file. Otherwise the file is read from its start.
    """

    def __init__(self, file: File, tree: Tree, server: Server) -> None:
        self._file = file
        self._tree = tree
        self._server = server
        self._lock = threading.Lock()
        self._download: HTTPResponse | None = None
        self._offset = 0
        self._head = b""
        self._whole: bytes | None = None
        self._first_seen: tuple[object, str | None] | None = None
        """The file's version as this node knew it, and its time as the first download reported it."""

    def preload(self) -> bool:
        """Get a small file whose lock is held. Return True if that has shown that its version is still the server's."""
        file = self._file
        version = Version(file.size, file.mtime_ns)
        if file.content or file.stored != version or not file.is_stored_exact:
            return False
        with self._tree.using(file) as path:
            self._whole = self._server.read_if_small(path, version)
        return self._whole is not None

    def read(self, offset: int, size: int) -> bytes:
        """Return exactly the bytes of a range that the file has. Raises OSError."""
        size = min(size, self._file.size - offset)
        if size <= 0:
            return b""
        if self._whole is not None:
            return self._whole[offset : offset + size]
        with self._lock:
            if self._download is not None and 0 <= offset - self._offset <= SKIP_BYTES:
                with suppress(OSError):  # a server ends a download that was idle
                    return self._continue(self._download, offset, size)
            if offset > 2 * HEAD_BYTES:
                for _ in range(RANGE_ATTEMPTS):
                    with suppress(_DoubtfulRangeError):
                        return self._read_range(offset, size)
            return self._continue(self._start(0), offset, size)

    def close(self) -> None:
        """End the download."""
        with self._lock:
            self._close()

    def _close(self) -> None:
        if self._download is not None:
            self._download.close()
            self._download = None

    def _read_range(self, offset: int, size: int) -> bytes:
        if not self._head:
            self._head = self._continue(self._start(0), 0, HEAD_BYTES)
        start = min(offset, offset + size - HEAD_BYTES)
        try:
            data = self._continue(self._start(start), start, offset + size - start)
        except OSError as error:  # rclone cuts a response that is longer than the range, or rejects it
            raise _DoubtfulRangeError from error
        if data.startswith(self._head):
            raise _DoubtfulRangeError
        return data[offset - start :]

    def _start(self, offset: int) -> HTTPResponse:
        self._close()
        try:
            with self._tree.using(self._file) as path:
                download = self._server.stream(path, offset)
        except FileNotFoundError:
            raise OSError(errno.ESTALE, "another node has deleted it") from None
        seen = (self._file.mtime_ns, download.getheader("Last-Modified"))
        is_other_time = self._first_seen is not None and self._first_seen[0] == seen[0] and self._first_seen != seen
        if is_other_time or download.length != self._file.size - offset:
            download.close()
            raise OSError(errno.ESTALE, "another node has replaced it")
        self._first_seen = seen
        self._download = download
        self._offset = offset
        return download

    def _continue(self, download: HTTPResponse, offset: int, size: int) -> bytes:
        self._download = None
        try:
            for position in range(self._offset, offset, SKIP_BYTES):
                _read_exactly(download, min(SKIP_BYTES, offset - position))
            data = _read_exactly(download, size)
        except OSError:
            download.close()
            raise
        self._download = download
        self._offset = offset + size
        return data


def _read_exactly(download: HTTPResponse, size: int) -> bytes:
    data = read(download, size)
    if len(data) < size:  # the kernel would take that for the end of the file
        raise OSError(errno.EIO, "the download was cut")
    return data
