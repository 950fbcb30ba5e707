"""Reads a file that has no copy on the node."""

import errno
import threading
from contextlib import suppress
from http.client import HTTPResponse

from windlass_storage.remote.filesystem.inodes import File
from windlass_storage.remote.filesystem.remote_control import read
from windlass_storage.remote.filesystem.server import Server
from windlass_storage.remote.filesystem.tree import Tree

SKIP_BYTES = 4 << 20
"""Up to this distance, reading on is quicker than a new request."""


class Reader:
    """One download for each open file serves its sequential reads. It never mixes two versions of the file."""

    def __init__(self, file: File, tree: Tree, server: Server) -> None:
        self._file = file
        self._tree = tree
        self._server = server
        self._lock = threading.Lock()
        self._download: HTTPResponse | None = None
        self._offset = 0
        self._first_seen: tuple[object, str | None] | None = None
        """The file's version as this node knew it, and its time as the first download reported it."""

    def read(self, offset: int, size: int) -> bytes:
        """Return exactly the bytes of a range that the file has. Raises OSError."""
        size = min(size, self._file.size - offset)
        if size <= 0:
            return b""
        with self._lock:
            if self._download is not None and 0 <= offset - self._offset <= SKIP_BYTES:
                with suppress(OSError):  # a server ends a download that was idle
                    return self._continue(self._download, offset, size)
            return self._continue(self._start(offset), offset, size)

    def close(self) -> None:
        """End the download."""
        if self._download is not None:
            self._download.close()
            self._download = None

    def _start(self, offset: int) -> HTTPResponse:
        self.close()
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
        skipped = offset - self._offset
        self._download = None
        data = read(download, skipped + size)[skipped:]
        if len(data) < size:  # the kernel would take that for the end of the file
            download.close()
            raise OSError(errno.EIO, "the download was cut")
        self._download = download
        self._offset = offset + size
        return data
