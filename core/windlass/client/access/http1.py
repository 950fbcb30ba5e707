"""One exchange of HTTP/1.1 on a `Wire`. `http.client` can only block, and imports the `email` package."""

import ssl
from collections.abc import Iterable
from contextlib import suppress
from typing import BinaryIO
from urllib.parse import quote

from windlass.client.access.wire import CHUNK_BYTES, ProtocolError, Wire

SWITCHING_PROTOCOLS = 101
WITHOUT_BODY = (SWITCHING_PROTOCOLS, 204, 304)
MAX_HEADERS = 1000
PUNCTUATION = "!\"#$%&'()*+,-./:;<=>?@[\\]^_`{|}~"


class Response:
    """A response whose head has arrived. Header names are in lower case. Its methods raise OSError."""

    def __init__(self, wire: Wire, status: int, headers: dict[str, str], *, has_body: bool) -> None:
        self.wire = wire
        self.status = status
        self.headers = headers
        self._is_chunked = has_body and headers.get("transfer-encoding", "").lower() == "chunked"
        self._is_in_chunk = False
        self._remaining: int | None = 0
        """The unread bytes of the body or of its current chunk. None if the body ends with the connection."""
        if has_body and not self._is_chunked:
            self._remaining = _number(headers["content-length"], 10) if "content-length" in headers else None

    @property
    def leaves_wire_usable(self) -> bool:
        """Whether the body has been read, and the server accepts another request."""
        is_read = self._remaining == 0 and not self._is_chunked
        return is_read and "close" not in self.headers.get("connection", "").lower()

    async def read_some(self) -> bytes:
        """Return the next part of the body, or b"" at its end."""
        if self._is_chunked and not self._remaining:
            await self._begin_chunk()
        if self._remaining is None:
            return await self.wire.read_some()
        if not self._remaining:
            return b""
        data = await self.wire.read_some(self._remaining)
        if not data:
            raise ProtocolError("the server closed the connection before the end of its response")
        self._remaining -= len(data)
        return data

    async def read(self) -> bytes:
        """Return the rest of the body."""
        parts = []
        while part := await self.read_some():
            parts.append(part)
        return b"".join(parts)

    async def _begin_chunk(self) -> None:
        if self._is_in_chunk and await self.wire.read_line():
            raise ProtocolError("a chunk of the response is longer than its size")
        self._is_in_chunk = False
        size = _number((await self.wire.read_line()).decode("latin-1").partition(";")[0], 16)
        if not size:
            await _read_headers(self.wire)  # the trailers
        self._remaining = size
        self._is_chunked = self._is_in_chunk = size > 0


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
    while True:
        version, _, rest = (await wire.read_line()).decode("latin-1").partition(" ")
        if version not in ("HTTP/1.0", "HTTP/1.1"):
            raise ProtocolError("the response is not HTTP")
        status = _number(rest[:3], 10)
        received = await _read_headers(wire)
        if version == "HTTP/1.0":
            received.setdefault("connection", "close")
        if status >= 200 or status == SWITCHING_PROTOCOLS:
            return Response(wire, status, received, has_body=method != "HEAD" and status not in WITHOUT_BODY)


def _head(method: str, path: str, host: str, headers: Iterable[tuple[str, str]]) -> bytes:
    if not host.isascii():
        host = host.encode("idna").decode()
    target = quote(path, safe=PUNCTUATION, errors="surrogateescape")
    lines = [f"{method} {target} HTTP/1.1", f"Host: {host}", "Accept-Encoding: identity"]
    for name, value in headers:
        line = f"{name}: {value}"
        if "\r" in line or "\n" in line:
            raise ValueError(f"the header {name!r} has a line break")
        lines.append(line)
    return "\r\n".join([*lines, "", ""]).encode()


async def _read_headers(wire: Wire) -> dict[str, str]:
    headers: dict[str, str] = {}
    for _ in range(MAX_HEADERS):
        line = await wire.read_line()
        if not line:
            return headers
        name, _colon, value = line.decode(errors="replace").partition(":")
        headers[name.lower()] = value.strip()
    raise ProtocolError("the response has too many headers")


def _number(text: str, base: int) -> int:
    if text.strip().isalnum():  # `int` would accept a sign
        with suppress(ValueError):
            return int(text, base)
    raise ProtocolError(f"the response has {text[:20]!r} in place of a number")
