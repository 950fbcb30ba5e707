"""The manager's `/livez`, `/readyz` and `/metrics`.

Each connection carries one request without a body, because its deadline could interrupt a later one. That needs no web
framework, and the smallest would take 2 MB.
"""

import asyncio
import socket
import ssl
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping
from contextlib import asynccontextmanager, closing, suppress
from functools import partial
from http import HTTPStatus
from http.client import responses
from typing import NamedTuple
from urllib.parse import urlsplit

import httptools
from prometheus_client import CONTENT_TYPE_LATEST, generate_latest

from windlass.certificates import Reloader
from windlass.client.delegation import DelegatedAccess
from windlass.errors import ApiError
from windlass.logs import get_logger
from windlass.serving.acceptor import Acceptor
from windlass.serving.process_metrics import ProcessMetrics

Check = Callable[[], Awaitable[str] | str]
"""Returns the reason why a check fails, or '' if it passes."""
READ_METRICS = {"nonResourceAttributes": {"verb": "get", "path": "/metrics"}}
log = get_logger(__name__)


class Page(NamedTuple):
    """A response."""

    status: int
    body: bytes
    content_type: str = "text/plain; charset=utf-8"

    def head(self) -> bytes:
        """Return the status line and the headers."""
        lines = (
            f"HTTP/1.1 {self.status:d} {responses.get(self.status, '')}",
            f"Content-Type: {self.content_type}",
            f"Content-Length: {len(self.body)}",
            "Allow: GET,HEAD",
            "Connection: close",
        )
        return "\r\n".join([*lines, "\r\n"]).encode()


Handler = Callable[[str], Awaitable[Page]]
"""Takes a request's Authorization header."""


class _Request:
    """The `on_*` methods are httptools' callbacks."""

    target = b""
    authorization = ""

    def on_url(self, url: bytes) -> None:
        self.target = url

    def on_header(self, name: bytes, value: bytes) -> None:
        if name.lower() == b"authorization":
            self.authorization = value.decode("latin-1")


def _error_page(status: HTTPStatus) -> Page:
    return Page(status, f"{status:d}: {status.phrase}".encode())


async def _run_checks(checks: Mapping[str, Check], _authorization: str) -> Page:
    lines = []
    failed = False
    for name, check in checks.items():
        result = check()
        reason = result if isinstance(result, str) else await result
        lines.append(f"[-]{name} failed: {reason}" if reason else f"[+]{name} ok")
        failed = failed or bool(reason)
    text = "\n".join(lines) + "\n"
    return Page(HTTPStatus.SERVICE_UNAVAILABLE if failed else HTTPStatus.OK, text.encode())


async def _read_metrics(access: DelegatedAccess | None, authorization: str) -> Page:
    try:
        if access is not None:
            await access.check(authorization, READ_METRICS)
    except ApiError as error:
        return Page(error.code, f"{error.message}\n".encode())
    return Page(HTTPStatus.OK, generate_latest(ProcessMetrics()), CONTENT_TYPE_LATEST)


async def _page_for(handlers: Mapping[str, Handler], head: bytes) -> Page:
    request = _Request()
    parser = httptools.HttpRequestParser(request)
    try:
        with suppress(httptools.HttpParserUpgrade):  # `curl --http2` offers one
            parser.feed_data(head)
        path = urlsplit(request.target.decode("ascii")).path
    except ValueError, httptools.HttpParserError:
        return _error_page(HTTPStatus.BAD_REQUEST)
    if parser.get_http_version() == "0.9":  # a request line without a version
        return _error_page(HTTPStatus.BAD_REQUEST)
    if path not in handlers:
        return _error_page(HTTPStatus.NOT_FOUND)
    if parser.get_method() not in (b"GET", b"HEAD"):
        return _error_page(HTTPStatus.METHOD_NOT_ALLOWED)
    try:
        return await handlers[path](request.authorization)
    except Exception:  # a plugin's collector, for example
        log.exception("probe_failed", path=path)
        return _error_page(HTTPStatus.INTERNAL_SERVER_ERROR)


async def _serve(handlers: Mapping[str, Handler], reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    """Respond to one request. A client that leaves, or sends over 64 KiB of headers, gets no response."""
    with closing(writer), suppress(OSError, asyncio.IncompleteReadError, asyncio.LimitOverrunError):
        head = await reader.readuntil(b"\r\n\r\n")
        page = await _page_for(handlers, head)
        if not writer.is_closing():  # uvloop would raise
            writer.write(page.head() if head.startswith(b"HEAD ") else page.head() + page.body)


@asynccontextmanager
async def serve_probes(
    listener: socket.socket,
    *,
    live: Mapping[str, Check],
    ready: Mapping[str, Check],
    tls: Reloader[ssl.SSLContext] | None = None,
    access: DelegatedAccess | None = None,
) -> AsyncIterator[int]:
    """Serve until the context ends, and yield the port. With `access`, `/metrics` requires a token."""
    handlers = {
        "/livez": partial(_run_checks, live),
        "/healthz": partial(_run_checks, live),
        "/readyz": partial(_run_checks, ready),
        "/metrics": partial(_read_metrics, access),
    }
    serve = partial(_serve, handlers)
    acceptor = Acceptor([listener], tls, lambda _link: asyncio.StreamReaderProtocol(asyncio.StreamReader(), serve))
    try:
        yield int(listener.getsockname()[1])
    finally:
        acceptor.close()
        listener.close()
        for link in acceptor.links:
            link.abort()
