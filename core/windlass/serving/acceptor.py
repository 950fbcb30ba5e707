"""Accepts connections under the limits of `links`.

`loop.create_server` reveals a connection only after its TLS handshake, so idle ones can neither be counted nor closed.
With uvloop it also hides that the process has run out of file descriptors.
"""

import asyncio
import resource
import socket
import ssl
from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import Any

from windlass.certificates import Reloader
from windlass.logs import get_logger
from windlass.serving.distrust import is_distrusted
from windlass.serving.links import Link, Links

BACKLOG = 2048
ACCEPTED_AT_ONCE = 2
"""Each is followed by a TLS handshake, which takes no turn and blocks the loop for a millisecond or two."""
RETRY_SECONDS = 0.1
log = get_logger(__name__)


class Acceptor:
    """Serves listening sockets from its creation until `close`. `protocol_of` returns the protocol of a new connection."""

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
            self._loop.add_reader(listener.fileno(), self._accept, listener)

    def _accept(self, listener: socket.socket) -> None:
        for _ in range(ACCEPTED_AT_ONCE):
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
            link = Link(self._links, address[0])
            link.handshake = self._loop.create_task(self._open(connection, link))
            self._handshakes.add(link.handshake)
            link.handshake.add_done_callback(self._handshakes.discard)
            self._loop.call_soon(self._links.enforce, self._links.unauthenticated)  # once the task owns the socket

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
                link.transport, link.handshake = transport, None
                # A client can prolong its handshake until after its CA was dropped.
                if self._tls and self._tls.current is not tls and is_distrusted(link, self._tls.current):
                    link.abort()
