"""The UDP and TCP sockets of the DNS server. No input can stop it."""

import asyncio
import socket
from collections.abc import Sequence
from typing import Any

from windlass.logs import get_logger
from windlass_hostagent.dns_server.server import DROPPED, DnsServer
from windlass_hostagent.dns_server.wire import Question

PORT = 53
MAX_PENDING_QUERIES = 2048
MAX_CONNECTIONS = 256
IDLE_SECONDS = 10.0
IPV6_FREEBIND = 78
"""From linux/in6.h. Python's socket module does not define it."""
log = get_logger(__name__)


class DatagramEndpoint(asyncio.DatagramProtocol):
    """Responds to datagrams, in a task if a query needs an upstream resolver.

    At most `MAX_PENDING_QUERIES` tasks run.
    """

    def __init__(self, server: DnsServer, group: asyncio.TaskGroup) -> None:
        self._server = server
        self._group = group
        self._waiting = 0
        self._transport: asyncio.DatagramTransport | None = None

    def connection_made(self, transport: Any) -> None:
        """Store the transport."""
        self._transport = transport

    def datagram_received(self, data: bytes, address: Any) -> None:
        """Respond to a datagram."""
        if not self._server.is_allowed(address[0]):
            DROPPED.labels("source").inc()
            return
        try:
            reply = self._server.respond_now(data, address[0])
        except Exception:
            log.exception("dns_query_failed")  # one query must not stop the server
            DROPPED.labels("error").inc()
            return
        if isinstance(reply, Question):
            self._defer(data, reply, address)
        else:
            self._send(reply, address)

    def _defer(self, data: bytes, question: Question, address: Any) -> None:
        if self._waiting >= MAX_PENDING_QUERIES:
            DROPPED.labels("busy").inc()
            return
        self._waiting += 1
        self._group.create_task(self._respond(data, question, address))

    async def _respond(self, data: bytes, question: Question, address: Any) -> None:
        try:
            self._send(await self._server.respond_later(data, question, address[0]), address)
        except Exception:
            log.exception("dns_query_failed")
            DROPPED.labels("error").inc()
        finally:
            self._waiting -= 1

    def _send(self, reply: bytes | None, address: Any) -> None:
        if reply is None or self._transport is None:
            DROPPED.labels("malformed").inc()
            return
        self._transport.sendto(reply, address)

    def error_received(self, exc: Exception) -> None:
        """Log a response that could not be delivered."""
        log.debug("dns_answer_bounced", error=repr(exc))


class StreamEndpoint:
    """Responds to the queries of each TCP connection in order."""

    def __init__(self, server: DnsServer) -> None:
        self._server = server
        self._connections = 0

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        """Serve one connection until it is closed, is idle, or sends an invalid message."""
        source = writer.get_extra_info("peername")
        if source is None or self._connections >= MAX_CONNECTIONS or not self._server.is_allowed(source[0]):
            DROPPED.labels("connection").inc()
            writer.close()
            return
        self._connections += 1
        try:
            while await self._serve_query(reader, writer, source[0]):
                pass
        except (OSError, TimeoutError, asyncio.IncompleteReadError) as error:
            log.debug("dns_connection_ended", error=repr(error))
        except Exception:
            log.exception("dns_query_failed")
        finally:
            self._connections -= 1
            writer.close()

    async def _serve_query(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter, source: str) -> bool:
        async with asyncio.timeout(IDLE_SECONDS):
            data = await reader.readexactly(int.from_bytes(await reader.readexactly(2), "big"))
        reply = await self._server.respond(data, source)
        if reply is None:
            return False
        async with asyncio.timeout(IDLE_SECONDS):
            writer.write(len(reply).to_bytes(2, "big") + reply)
            await writer.drain()
        return True


def _bound(address: str, kind: socket.SocketKind, port: int) -> socket.socket:
    """Bind a socket, even to an IPv6 address whose duplicate address detection is still running. Raises OSError."""
    sock = socket.socket(socket.AF_INET6 if ":" in address else socket.AF_INET, kind)
    try:
        if sock.family == socket.AF_INET6:
            sock.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 1)
            sock.setsockopt(socket.IPPROTO_IPV6, IPV6_FREEBIND, 1)
        if kind == socket.SOCK_STREAM:
            sock.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        sock.setblocking(False)
        sock.bind((address, port))
    except OSError:
        sock.close()
        raise
    return sock


class Listener:
    """The sockets of all addresses."""

    def __init__(self, server: DnsServer, addresses: Sequence[str], *, port: int = PORT) -> None:
        self._server = server
        self._addresses = addresses
        self._port = port
        self._open: list[Any] = []
        self.sockets: list[socket.socket] = []

    async def open(self, group: asyncio.TaskGroup, inherited: Sequence[socket.socket] = ()) -> int:
        """Listen on every address over UDP and TCP, and return the port. Raises OSError, and then leaves nothing bound.

        `inherited` are the `sockets` of an earlier listener, which are used instead of new ones.
        """
        streams = StreamEndpoint(self._server)
        loop = asyncio.get_running_loop()
        self.sockets = list(inherited)
        try:
            for address in () if inherited else self._addresses:
                for kind in (socket.SOCK_STREAM, socket.SOCK_DGRAM):
                    self.sockets.append(_bound(address, kind, self._port))
                    # With port 0, all further sockets must use the port that the kernel chose for the first.
                    self._port = int(self.sockets[-1].getsockname()[1])
            for sock in self.sockets:
                if sock.type == socket.SOCK_STREAM:
                    self._open.append(await asyncio.start_server(streams.serve, sock=sock))
                else:
                    transport, _ = await loop.create_datagram_endpoint(
                        lambda: DatagramEndpoint(self._server, group), sock=sock
                    )
                    self._open.append(transport)
        except OSError:
            self.close()
            raise
        return self._port

    def close(self) -> None:
        """Stop listening."""
        for listener in (*self._open, *self.sockets[len(self._open) :]):
            listener.close()
        self._open = []
        self.sockets = []
