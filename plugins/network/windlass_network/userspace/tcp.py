"""Userspace TCP proxy: a listening socket, and two copying tasks for each connection."""

import asyncio
import socket

from windlass.logs import get_logger
from windlass_network.services.frontends import WAIT, Frontend
from windlass_network.userspace.claims import Balancer

CHUNK = 1 << 16
BACKLOG = 512
CONNECT_SECONDS = 5.0
log = get_logger(__name__)


class TcpListener:
    """Forwards the connections to one listening socket. Established connections continue after it closes."""

    def __init__(self, listener: socket.socket, balancer: Balancer) -> None:
        self.balancer = balancer
        self._listener = listener
        self._server: asyncio.Server | None = None
        self._released = asyncio.Event()
        self.follow(balancer.frontend)

    async def start(self) -> None:
        """Start listening. Raises OSError."""
        self._server = await asyncio.start_server(self._serve, sock=self._listener, backlog=BACKLOG, limit=CHUNK)

    def close(self) -> None:
        """Stop listening, and close the connections that wait."""
        self._released.set()
        if self._server is not None:
            self._server.close()

    def follow(self, frontend: Frontend) -> None:
        """Use the endpoints of a changed frontend."""
        self.balancer.frontend = frontend
        if frontend.no_endpoints_action == WAIT:
            self._released.clear()
        else:
            self._released.set()

    def expire_flows(self) -> None:
        """Do nothing: TCP has no flows to expire."""

    async def _serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        client = str(writer.get_extra_info("peername")[0])
        backend = await self._connect(client) if self.balancer.allows(client) else None
        if backend is None:
            writer.transport.abort()
            return
        try:
            async with asyncio.TaskGroup() as group:
                group.create_task(_copy(reader, backend[1]))
                group.create_task(_copy(backend[0], writer))
        except* OSError as broken:
            log.debug("connection_broken", client=client, error=str(broken.exceptions[0]))
            writer.transport.abort()
            backend[1].transport.abort()
        finally:
            writer.close()
            backend[1].close()

    async def _connect(self, client: str) -> tuple[asyncio.StreamReader, asyncio.StreamWriter] | None:
        """Connect to the first endpoint that accepts the connection."""
        await self._released.wait()
        loop = asyncio.get_running_loop()
        for endpoint in self.balancer.choose(client, loop.time()):
            try:
                async with asyncio.timeout(CONNECT_SECONDS):
                    streams = await asyncio.open_connection(*endpoint, limit=CHUNK)
            except (OSError, TimeoutError) as error:
                log.info("endpoint_not_reached", endpoint=f"{endpoint.address} {endpoint.port}", error=str(error))
                continue
            self.balancer.pin(client, endpoint, loop.time())
            return streams
        return None


async def _copy(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    """Copy until EOF, then half-close the writer, so that the other direction can continue."""
    while data := await reader.read(CHUNK):
        writer.write(data)
        await writer.drain()
    if writer.can_write_eof():
        writer.write_eof()
