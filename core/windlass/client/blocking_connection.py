"""HTTP with the standard library. Importing aiohttp takes longer than all of `windlass status`."""

import http.client
import socket
import ssl
from collections.abc import Iterable
from contextlib import suppress
from typing import BinaryIO
from urllib.parse import urlsplit

FAILURES = (OSError, http.client.HTTPException)

# TCP keep-alive: the idle time before the first probe, the probe interval, and the number of probes.
KEEPALIVE_IDLE_SECONDS = 15
KEEPALIVE_INTERVAL_SECONDS = 5
KEEPALIVE_PROBES = 3


class BlockingConnection:
    """A connection that is kept alive. It uses no proxy. Call `open` before `send` whenever it is not open."""

    def __init__(self, server: str) -> None:
        self._url = urlsplit(server)
        self._http = http.client.HTTPConnection(self._url.netloc.rpartition("@")[2])

    @property
    def is_open(self) -> bool:
        """Whether there is a socket. The server may have closed its end."""
        return self._http.sock is not None

    def open(self, tls: ssl.SSLContext | None, timeout_seconds: float, server_name: str | None = None) -> None:
        """Connect, and verify the certificate for `server_name` or the URL's host. Raises OSError or ValueError."""
        host = self._url.hostname
        opened = socket.create_connection((host, self._url.port or (443 if tls else 80)), timeout_seconds)
        opened.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        keep_alive(opened)
        self._http.sock = tls.wrap_socket(opened, server_hostname=server_name or host) if tls else opened

    def send(
        self,
        method: str,
        target: str,
        headers: Iterable[tuple[str, str]],
        timeout_seconds: float | None,
        body: bytes | BinaryIO | None = None,
    ) -> http.client.HTTPResponse:
        """Send a request and read the response's head. A file as `body` needs a Content-Length. Raises `FAILURES`."""
        self._http.sock.settimeout(timeout_seconds)
        self._http.putrequest(method, target)
        if isinstance(body, bytes):
            self._http.putheader("Content-Length", str(len(body)))
        for name, value in headers:
            self._http.putheader(name, value.encode())
        with suppress(ConnectionError, ssl.SSLEOFError):  # a server that rejects a large body may have responded
            self._http.endheaders(body)
        return self._http.getresponse()

    def close(self) -> None:
        """Close the socket, if there is one."""
        self._http.close()


def keep_alive(opened: socket.socket) -> None:
    """Turn on TCP keep-alive. A watch sends nothing, so it would not notice a dead server for minutes."""
    opened.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
    for name, value in (
        ("TCP_KEEPIDLE", KEEPALIVE_IDLE_SECONDS),
        ("TCP_KEEPALIVE", KEEPALIVE_IDLE_SECONDS),  # the same option on macOS
        ("TCP_KEEPINTVL", KEEPALIVE_INTERVAL_SECONDS),
        ("TCP_KEEPCNT", KEEPALIVE_PROBES),
    ):
        if hasattr(socket, name):
            opened.setsockopt(socket.IPPROTO_TCP, getattr(socket, name), value)
