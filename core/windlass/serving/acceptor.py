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
from contextvars import copy_context
from dataclasses import dataclass
from functools import partial
from typing import Any

from windlass.certificates import Reloader
from windlass.logs import get_logger
from windlass.parts import LOCAL_SERVERS
from windlass.serving.distrust import is_distrusted
from windlass.serving.links import Link, Links
from windlass.serving.same_process import LocalPeer, shake_hands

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
LOOPBACK = {"0.0.0.0": "127.0.0.1", "::": "::1"}  # noqa: S104 - nothing is bound here
"""The address at which a local client reaches a listener on all addresses."""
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
        self._context = copy_context()  # a local client's request must not run with that client's variables
        self._links = Links(resource.getrlimit(resource.RLIMIT_NOFILE)[0])
        self._handshakes: set[asyncio.Task[None]] = set()
        self._retry: asyncio.TimerHandle | None = None
        self._local_addresses: list[tuple[str, int]] = []
        for listener in listeners:
            listener.setblocking(False)
            listener.listen(BACKLOG)
        self._resume()

    @property
    def links(self) -> list[Link]:
        """The connections that have completed their handshake."""
        return [link for link in self._links.all if link.transport is not None]

    def accept_locally(self) -> None:
        """Let the clients in this process connect without TCP and encryption, until `close`. Requires TLS."""
        for listener in self._listeners:
            host, port = listener.getsockname()[:2]
            address = (LOOPBACK.get(host, host), port)
            self._local_addresses.append(address)
            LOCAL_SERVERS[address] = partial(self.connect_locally, address)

    def connect_locally(self, address: tuple[str, int], client: ssl.SSLContext, server_name: str) -> socket.socket:
        """Return the client's end of a new connection. Any thread may call it. Raises OSError."""
        assert self._tls is not None
        peer = shake_hands(self._tls.current, client, server_name, address)
        clients_end, own_end = socket.socketpair()
        self._loop.call_soon_threadsafe(self._adopt, own_end, peer, context=self._context)
        return clients_end

    def close(self) -> None:
        """Stop accepting. The caller closes the sockets afterwards."""
        while self._local_addresses:
            LOCAL_SERVERS.pop(self._local_addresses.pop(), None)
        self._pause()

    def _pause(self) -> None:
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
            except BlockingIOError, ConnectionAbortedError:
                return
            except OSError as error:
                limit = resource.getrlimit(resource.RLIMIT_NOFILE)[0]
                self._links.warn("connection_not_accepted", error=str(error), max_open_files=limit)
                self._pause()
                self._retry = self._loop.call_later(RETRY_SECONDS, self._resume)
                return
            if self._tls and _is_abandoned(connection):
                connection.close()
                continue
            self._start(connection, Link(self._links, address[0]))
            accepted += 1
            if accepted == ACCEPTED_AT_ONCE:
                pause.iterations = PAUSE_ITERATIONS
                pause.until_cpu_seconds = time.thread_time() + PAUSE_CPU_SECONDS
                return

    def _adopt(self, connection: socket.socket, peer: LocalPeer) -> None:
        if peer.address in self._local_addresses:
            self._start(connection, Link(self._links, peer.address[0], peer))
        else:
            connection.close()  # the server has stopped since the handshake

    def _start(self, connection: socket.socket, link: Link) -> None:
        link.handshake = self._loop.create_task(self._open(connection, link))
        self._handshakes.add(link.handshake)
        link.handshake.add_done_callback(self._handshakes.discard)
        self._loop.call_soon(self._links.enforce, self._links.unauthenticated)  # once the task owns the socket

    async def _open(self, connection: socket.socket, link: Link) -> None:
        tls = self._tls.current if self._tls else None
        verified_by = tls
        if link.local_peer is not None:
            tls = None
            verified_by = link.local_peer.verified_by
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
                if self._tls and self._tls.current is not verified_by and is_distrusted(link, self._tls.current):
                    link.abort()
