"""Accepts connections under the limits of `links`.

`loop.create_server` reveals a connection only after its TLS handshake, so idle ones can neither be counted nor closed.
With uvloop it also hides that the process has run out of file descriptors.

In a flood, new connections wait in the kernel's backlog, where they cost nothing. After each batch of handshakes, the
established connections get the loop for some iterations. These pass in microseconds if there is no other work.
"""

import asyncio
import resource
import select
import socket
import ssl
import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Any

from windlass.certificates import Reloader
from windlass.logs import get_logger
from windlass.serving.distrust import is_distrusted
from windlass.serving.links import Link, Links

BACKLOG = 2048
ACCEPTED_AT_ONCE = 2
"""Each is followed by a TLS handshake, which takes no turn and blocks the loop for a millisecond or two."""
CHECKED_AT_ONCE = 64
"""Includes abandoned connections, which are only closed."""
PAUSE_ITERATIONS = 16
"""The pause after a full batch. It is enough for a request to complete."""
PAUSE_CPU_SECONDS = 0.015
"""The pause ends early after this much work, so that a busy server still accepts connections."""
RETRY_SECONDS = 0.1
log = get_logger(__name__)


@dataclass(slots=True)
class _Pause:
    """What is left of one listener's pause."""

    iterations: int = 0
    until_cpu_seconds: float = 0.0


def _is_abandoned(connection: socket.socket) -> bool:
    """Return whether the client has given up while it waited in the backlog, as many do during a restart."""
    poll = select.poll()
    poll.register(connection, getattr(select, "POLLRDHUP", select.POLLHUP))  # only Linux has the first
    return bool(poll.poll(0))


class Acceptor:
    """Serves listening sockets from its creation until `close`.

    `protocol_of` returns the protocol of a new connection.
    """

    def __init__(
        self,
        listeners: Sequence[Any],
        tls: Reloader[ssl.SSLContext] | None,
        protocol_of: Callable[[Link], asyncio.Protocol],
    ) -> None:
        self._listeners = listeners
        self._tls = tls
        self._protocol_of = protocol_of
        self._loop = asyncio.get_running_loop()
        self._links = Links(resource.getrlimit(resource.RLIMIT_NOFILE)[0])
        self._handshakes: set[asyncio.Task[None]] = set()
        self._retry: asyncio.TimerHandle | None = None
        for listener in listeners:
            listener.setblocking(False)
            listener.listen(BACKLOG)
        self._resume()

    @property
    def links(self) -> list[Link]:
        """The connections that have completed their handshake."""
        return [link for link in self._links.all if link.transport is not None]

    def close(self) -> None:
        """Stop accepting. The caller closes the sockets afterwards."""
        if self._retry is not None:
            self._retry.cancel()
        for listener in self._listeners:
            self._loop.remove_reader(listener.fileno())

    def _resume(self) -> None:
        for listener in self._listeners:
            self._loop.add_reader(listener.fileno(), self._accept, listener, _Pause())

    def _accept(self, listener: socket.socket, pause: _Pause) -> None:
        if pause.iterations and time.thread_time() < pause.until_cpu_seconds:
            pause.iterations -= 1  # the listener stays readable, so the next iteration calls again
            return
        accepted = 0
        for _ in range(CHECKED_AT_ONCE):
            try:
                connection, address = listener.accept()
            except (BlockingIOError, ConnectionAbortedError):
                return
            except OSError as error:
                limit = resource.getrlimit(resource.RLIMIT_NOFILE)[0]
                self._links.warn("connection_not_accepted", error=str(error), max_open_files=limit)
                self.close()
                self._retry = self._loop.call_later(RETRY_SECONDS, self._resume)
                return
            if self._tls and _is_abandoned(connection):
                connection.close()
                continue
            link = Link(self._links, address[0])
            link.handshake = self._loop.create_task(self._open(connection, link))
            self._handshakes.add(link.handshake)
            link.handshake.add_done_callback(self._handshakes.discard)
            self._loop.call_soon(self._links.enforce, self._links.unauthenticated)  # once the task owns the socket
            accepted += 1
            if accepted == ACCEPTED_AT_ONCE:
                pause.iterations = PAUSE_ITERATIONS
                pause.until_cpu_seconds = time.thread_time() + PAUSE_CPU_SECONDS
                return

    async def _open(self, connection: socket.socket, link: Link) -> None:
        tls = self._tls.current if self._tls else None
        with suppress(OSError):  # macOS rejects options after a reset; the handshake then fails and closes the socket
            connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        try:
            transport, _ = await self._loop.connect_accepted_socket(
                lambda: self._protocol_of(link), connection, ssl=tls
            )
        except OSError as error:
            log.debug("handshake_failed", client=link.owner, error=str(error))
            link.forget()
        else:
            if link.handshake is not None:  # otherwise the connection has ended already
                link.transport = transport
                link.handshake = None
                # A client can prolong its handshake until after its CA was dropped.
                if self._tls and self._tls.current is not tls and is_distrusted(link, self._tls.current):
                    link.abort()
