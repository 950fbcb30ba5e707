"""A TCP or TLS connection on which one task or thread receives while others send.

OpenSSL does not allow two threads in one connection, so each call holds a lock. The socket is non-blocking, and nothing
waits while it holds that lock. So a sender whose peer does not read never stops the receiver.
"""

import socket
import ssl
import threading
import weakref
from collections import deque
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from urllib.parse import urlsplit

from windlass.client.access.waiting import Waiter

# TCP keep-alive: the idle time before the first probe, the probe interval, and the number of probes.
KEEPALIVE_IDLE_SECONDS = 15
KEEPALIVE_INTERVAL_SECONDS = 5
KEEPALIVE_PROBES = 3

CHUNK_BYTES = 64 * 1024
TLS_RECORD_BYTES = 16 * 1024
MAX_RECORDS = 8


class ProtocolError(OSError):
    """The peer has sent something invalid, or has closed the connection too early."""


def forget_tls_errors() -> None:
    """Keep a socket's failure from also failing this thread's next call on another TLS connection.

    With OpenSSL 3.4 or later, Python leaves that error in the thread's queue (CPython's issue 148594). `ssl` has no
    function that empties the queue, but a new connection does.
    """
    ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER).wrap_bio(ssl.MemoryBIO(), ssl.MemoryBIO(), server_side=True)


@contextmanager
def _isolating_errors() -> Iterator[None]:
    try:
        yield
    except BlockingIOError, ssl.SSLError:
        raise
    except OSError:
        forget_tls_errors()
        raise


class Wire:
    """An open connection. Its methods raise OSError."""

    def __init__(self, opened: socket.socket, address: str, waiter: Waiter) -> None:
        opened.setblocking(False)
        self.address = address
        """The server's host and port, as in its URL."""
        self.timeout_seconds: float | None = None
        """The limit on each wait."""
        self._socket = opened
        self._descriptor = opened.fileno()
        self._waiter = waiter
        self._lock = threading.Lock()
        self._unsent: deque[memoryview] = deque()
        weakref.finalize(self, opened.close)  # `Connection.run_without_loop` has no matching close

    @classmethod
    async def open(
        cls, server: str, tls: ssl.SSLContext | None, name: str | None, timeout_seconds: float, waiter: Waiter
    ) -> Wire:
        """Connect to a URL, and verify the certificate for `name` or the URL's host. Raises OSError or ValueError."""

        def connect() -> Wire:
            url = urlsplit(server)
            host = _encoded(url.hostname or "")
            address = (host, url.port or (443 if tls else 80))
            with socket.create_connection(address, timeout_seconds) as opened:  # type: ignore[arg-type]  # bytes work
                opened.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                keep_alive(opened)
                taken = tls.wrap_socket(opened, server_hostname=_encoded(name or "") or host) if tls else opened.dup()
            return cls(taken, url.netloc.rpartition("@")[2], waiter)

        return await waiter.call(connect, discard=cls.close)

    def is_quiet(self) -> bool:
        """Return whether the connection is open, and has nothing to read or send."""
        try:
            with self._lock, _isolating_errors():
                self._socket.recv(1)
        except BlockingIOError, ssl.SSLWantReadError:
            return not self._unsent
        except OSError:
            return False
        return False

    async def read_some(self) -> bytes:
        """Return at least one byte, or b"" at the end."""
        await self._waiter.let_others_run()
        while True:
            try:
                return self._receive()
            except BlockingIOError, ssl.SSLWantReadError:
                await self._waiter.until_ready(self._descriptor, self.timeout_seconds, to_write=False)
            except ssl.SSLWantWriteError:
                await self._waiter.until_ready(self._descriptor, self.timeout_seconds, to_write=True)

    def _receive(self) -> bytes:
        """Return what has arrived. TLS gives one record for each call, and the parsers cost less with more at once."""
        with self._lock, _isolating_errors():
            parts = [self._socket.recv(CHUNK_BYTES)]
            with suppress(OSError), _isolating_errors():  # the next call fails, or finds the end
                while len(parts[-1]) == TLS_RECORD_BYTES and len(parts) < MAX_RECORDS:
                    parts.append(self._socket.recv(CHUNK_BYTES))
        return b"".join(parts)

    async def send(self, data: bytes) -> None:
        """Send data, and wait until the kernel has all of it. After a cancellation, the next call sends the rest."""
        self._unsent.append(memoryview(data))
        while not self._flush():
            await self._waiter.until_ready(self._descriptor, self.timeout_seconds, to_write=True)
        await self._waiter.let_others_run()

    def send_soon(self, data: bytes) -> None:
        """Like `send`, but never waits or fails. What does not fit is sent by the next call."""
        self._unsent.append(memoryview(data))
        with suppress(OSError):
            self._flush()

    def _flush(self) -> bool:
        """Send as much as possible, and return whether that was all."""
        with self._lock, _isolating_errors():
            while self._unsent:
                try:
                    count = self._socket.send(self._unsent[0])
                except BlockingIOError, ssl.SSLWantWriteError, ssl.SSLWantReadError:
                    return False
                self._unsent[0] = self._unsent[0][count:]
                if not self._unsent[0]:
                    self._unsent.popleft()
        return True

    def close(self) -> None:
        """Close the connection. Whatever waits for it fails."""
        with self._lock:
            if self._socket.fileno() >= 0:
                self._waiter.release(self._descriptor)
                with suppress(OSError):
                    self._socket.shutdown(socket.SHUT_RDWR)
                self._socket.close()


def _encoded(host: str) -> bytes:
    """For any name in text, `socket` and `ssl` would import the IDNA codec, which takes 2 ms."""
    return host.encode("ascii" if host.isascii() else "idna")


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
