"""Creates and reads small files on a plain WebDAV server, without rclone. The methods block.

rclone takes eight requests for a new file and two for a read, and waits 10 ms between any two. These shortcuts take
three and one. They handle only success, so the caller repeats anything else with rclone, which has the retries and the
error messages. They never replace or delete a file of the volume. A request that was given up and arrives late can
therefore do no harm.
"""

import errno
import json
import os
import re
import ssl
import time
from collections import deque
from contextlib import suppress
from email.utils import parsedate_to_datetime
from functools import cache
from http import HTTPStatus
from http.client import HTTPConnection, HTTPException, HTTPResponse, HTTPSConnection
from typing import NamedTuple
from urllib.parse import quote, urlsplit

ACCESS = "webdav.json"
"""The file beside a mount's settings that has its `Access`."""
SHORTCUT_BYTES = 128 << 10
"""The largest file. An open one is kept in memory."""
REQUEST_SECONDS = 5.0
IDLE_SECONDS = 2.0
"""Servers close idle connections, Apache after 5 seconds."""
PAUSE_SECONDS = 30.0
"""How long all files are left to rclone after the server has failed."""
_ABOUT_THE_FILE = (HTTPStatus.NOT_FOUND, HTTPStatus.CONFLICT, HTTPStatus.PRECONDITION_FAILED)
_UNUSUAL = re.compile(r"[^\w -~]|\\")
"""A server may store such a character as another, which rclone notices."""


class Access(NamedTuple):
    """`url` is that of the volume's directory. It is valid only with the settings that have the same `revision`."""

    url: str
    authorization: str
    revision: str


class _Response(NamedTuple):
    status: int
    length: str | None
    modified: str | None
    body: bytes


class WebDav:
    """Paths are relative to the volume's directory."""

    def __init__(self, access: Access) -> None:
        self._access = access
        self._url = urlsplit(access.url)
        self._idle: deque[tuple[HTTPConnection, float]] = deque()
        self._paused_until = 0.0
        self._keeps_targets: bool | None = None
        """Whether the server obeys `Overwrite: F`, once that was tried."""

    def can_read(self, path: str, size: int) -> bool:
        """Return whether a file is worth an attempt."""
        if _UNUSUAL.search(path):
            return False
        return size <= SHORTCUT_BYTES and time.monotonic() >= self._paused_until

    def can_create(self, path: str, size: int) -> bool:
        """Return whether a new file is worth an attempt."""
        return self.can_read(path, size) and self._keeps_targets is not False

    def read(self, path: str, size: int, mtime_ns: int) -> bytes | None:
        """Return a file's content if the server has it with that size and time, or else None."""
        with suppress(OSError, ValueError):
            response = self._request("GET", path)
            modified = parsedate_to_datetime(response.modified or "")
            is_whole = response.status == HTTPStatus.OK and response.length == str(size) and len(response.body) == size
            if is_whole and int(modified.timestamp()) * 10**9 == mtime_ns:
                return response.body
        return None

    def create(self, path: str, content: bytes, temporary: str) -> None:
        """Store a file under a free name. Raises OSError, after which `temporary` or the whole file may exist."""
        self._put(temporary, content)
        stored = self._request("HEAD", temporary)
        if stored.status != HTTPStatus.OK or stored.length != str(len(content)):
            self._pause()
            raise OSError(errno.EIO, "the server has a part of the file")
        if self._keeps_targets is None:
            self._keeps_targets = self._rejects_overwriting(temporary)
        if not self._keeps_targets:
            raise OSError(errno.EIO, "the server would replace a file or a directory of that name")
        if self._move(temporary, path) != HTTPStatus.CREATED:
            raise OSError(errno.EIO, "the server has not renamed the file")

    def _rejects_overwriting(self, existing: str) -> bool:
        """Return whether the server rejects a move onto a file."""
        sample = f"{existing}.sample"
        self._put(sample, b"")
        status = self._move(sample, existing)
        self._request("DELETE", sample)
        return status == HTTPStatus.PRECONDITION_FAILED

    def _put(self, path: str, content: bytes) -> None:
        response = self._request("PUT", path, {"Content-Type": "application/octet-stream"}, content)
        if not HTTPStatus.OK <= response.status < HTTPStatus.MULTIPLE_CHOICES:
            raise OSError(errno.EIO, "the server has not taken the file")

    def _move(self, path: str, new_path: str) -> int:
        headers = {"Destination": f"{self._access.url}/{quote(new_path)}", "Overwrite": "F"}
        return self._request("MOVE", path, headers).status

    def _request(
        self, verb: str, path: str, headers: dict[str, str] | None = None, body: bytes | None = None
    ) -> _Response:
        sent = {"User-Agent": "windlass", "Cache-Control": "no-cache", **(headers or {})}
        if self._access.authorization:
            sent["Authorization"] = self._access.authorization
        connection = self._connection()
        try:
            connection.request(verb, f"{self._url.path}/{quote(path)}", body, sent)
            with connection.getresponse() as response:
                result = _read(response)
                if not response.isclosed():  # it has more
                    connection.close()
        except (OSError, HTTPException) as error:
            connection.close()
            self._pause()
            raise OSError(errno.EIO, repr(error)) from error
        self._idle.append((connection, time.monotonic()))
        if result.status >= HTTPStatus.MULTIPLE_CHOICES and result.status not in _ABOUT_THE_FILE:
            self._pause()
        return result

    def _connection(self) -> HTTPConnection:
        with suppress(IndexError):
            while True:
                connection, used_at = self._idle.pop()
                if time.monotonic() < used_at + IDLE_SECONDS:
                    return connection
                connection.close()
        if self._url.scheme == "https":
            return HTTPSConnection(self._url.netloc, timeout=REQUEST_SECONDS, context=_tls_context())
        return HTTPConnection(self._url.netloc, timeout=REQUEST_SECONDS)

    def _pause(self) -> None:
        self._paused_until = time.monotonic() + PAUSE_SECONDS


class Shortcuts:
    """Follows a mount's settings, which are in `directory`."""

    def __init__(self, directory: str) -> None:
        self._path = os.path.join(directory, ACCESS)
        self._current: tuple[str, WebDav] | None = None

    def of(self, revision: str) -> WebDav | None:
        """Return the server of some settings, or None if only rclone can reach it."""
        current = self._current
        if current is not None and current[0] == revision:
            return current[1]
        try:
            with open(self._path, "rb") as file:
                access = Access(**json.load(file))
        except OSError:
            return None
        if access.revision != revision:
            return None
        server = WebDav(access)
        self._current = (revision, server)
        return server


def _read(response: HTTPResponse) -> _Response:
    body = response.read(SHORTCUT_BYTES)
    return _Response(response.status, response.getheader("Content-Length"), response.getheader("Last-Modified"), body)


@cache
def _tls_context() -> ssl.SSLContext:
    """Return a context that trusts no server that rclone rejects. This process cannot import `windlass.tls`."""
    context = ssl.create_default_context()
    context.hostname_checks_common_name = False
    context.verify_flags &= ~ssl.VERIFY_X509_STRICT
    return context
