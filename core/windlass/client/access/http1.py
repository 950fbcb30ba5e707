"""One exchange of HTTP/1.1 on a `Wire`. httptools parses the response."""

import ssl
from collections.abc import Callable, Iterable
from contextlib import suppress
from string import punctuation
from typing import BinaryIO
from urllib.parse import quote

from httptools import HttpParserCallbackError, HttpParserError, HttpParserUpgrade, HttpResponseParser

from windlass.client.access.wire import CHUNK_BYTES, ProtocolError, Wire

PROTOCOL = b"HTTP/"
SWITCHING_PROTOCOLS = 101
MAX_HEAD_BYTES = 1024 * 1024
"""Also limits what comes between two parts of a body. httptools has no limits."""


class Response:
    """The response to one request. Header names are in lower case. Its coroutines raise OSError.

    The methods `on_*` are the parser's callbacks.
    """

    def __init__(self, wire: Wire, method: str) -> None:
        self.wire = wire
        self.status = 0
        self.headers: dict[str, str] = {}
        self.upgraded: bytes | None = None
        """If the server has switched protocols, the bytes of the new one that arrived with the head."""
        self._method = method
        self._parser = HttpResponseParser(self)
        self._start = b""
        self._parts: list[bytes] = []
        self._is_complete = False
        self._keeps_alive = False

    @property
    def leaves_wire_usable(self) -> bool:
        """Whether exactly the response has arrived, and the server accepts another request."""
        return self._is_complete and self._keeps_alive

    async def read_head(self) -> None:
        """Wait for the status and the headers. Informational responses are skipped."""
        await self._receive_until(lambda: self.status)

    async def read_some(self) -> bytes:
        """Return the next part of the body, or b"" at its end."""
        await self._receive_until(lambda: self._parts or self._is_complete)
        data = b"".join(self._parts)
        self._parts.clear()
        return data

    async def read(self) -> bytes:
        """Return the rest of the body."""
        parts = []
        while part := await self.read_some():
            parts.append(part)
        return b"".join(parts)

    async def _receive_until(self, is_enough: Callable[[], object]) -> None:
        size = 0
        while not is_enough():
            if size > MAX_HEAD_BYTES:
                raise ProtocolError("the headers of the response are too long")
            data = await self.wire.read_some()
            size += len(data)
            if data:
                self._parse(data)
            elif self.status and self.headers.keys().isdisjoint(("content-length", "transfer-encoding")):
                self._is_complete = True  # such a body ends with the connection
            else:
                raise ProtocolError("the server closed the connection before the end of its response")

    def _parse(self, data: bytes) -> None:
        self._start += data[: len(PROTOCOL) - len(self._start)]
        if not PROTOCOL.startswith(self._start):  # the parser also accepts RTSP
            raise ProtocolError("the response is not HTTP")
        try:
            self._parser.feed_data(data)
        except HttpParserUpgrade as upgrade:
            self.upgraded = data[upgrade.args[0] :]
        except HttpParserCallbackError as error:
            raise error.__context__ or error from None  # httptools also wraps KeyboardInterrupt
        except HttpParserError as error:
            self._keeps_alive = False
            if not self._is_complete:
                raise ProtocolError(f"the response is not valid HTTP: {error}") from None

    def on_message_begin(self) -> None:
        """Forget an informational response, and distrust a connection that has a second final one."""
        self._keeps_alive = False
        if not self.status:
            self.headers.clear()

    def on_header(self, name: bytes, value: bytes) -> None:
        """Record a header, but no trailer."""
        if not self.status:
            self.headers[name.decode().lower()] = value.decode(errors="replace").strip()

    def on_headers_complete(self) -> None:
        """Record the final status."""
        status = self._parser.get_status_code()
        if not self.status and (status >= 200 or status == SWITCHING_PROTOCOLS):
            self.status = status
            self._keeps_alive = self._parser.should_keep_alive()
            self._is_complete = self._method == "HEAD"  # the parser does not know the request

    def on_body(self, data: bytes) -> None:
        """Keep a part of the body."""
        if not self._is_complete:
            self._parts.append(data)

    def on_message_complete(self) -> None:
        """Record the end of the final response."""
        self._is_complete = bool(self.status)


async def exchange(
    wire: Wire, method: str, path: str, headers: Iterable[tuple[str, str]], body: bytes | BinaryIO | None = None
) -> Response:
    """Send a request and read the response's head. A file as `body` needs a Content-Length.

    Raises OSError, or ValueError for a header with a line break.
    """
    if isinstance(body, bytes):
        headers = [*headers, ("Content-Length", str(len(body)))]
    head = _head(method, path, wire.address, headers)
    with suppress(ConnectionError, ssl.SSLEOFError):  # a server that rejects a large body may have responded
        if body is None or isinstance(body, bytes):
            await wire.send(head + (body or b""))
        else:
            await wire.send(head)
            while part := body.read(CHUNK_BYTES):
                await wire.send(part)
    response = Response(wire, method)
    await response.read_head()
    return response


def _head(method: str, path: str, host: str, headers: Iterable[tuple[str, str]]) -> bytes:
    if not host.isascii():
        host = host.encode("idna").decode()
    target = quote(path, safe=punctuation, errors="surrogateescape")
    lines = [f"{method} {target} HTTP/1.1", f"Host: {host}", "Accept-Encoding: identity"]
    for name, value in headers:
        line = f"{name}: {value}"
        if "\r" in line or "\n" in line:
            raise ValueError(f"the header {name!r} has a line break")
        lines.append(line)
    return "\r\n".join([*lines, "", ""]).encode()
