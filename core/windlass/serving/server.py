"""uvicorn's server, with an `Acceptor` in place of its listeners."""

import asyncio
import socket

import uvicorn

from windlass.serving.acceptor import Acceptor
from windlass.serving.http import PeerCertificateProtocol
from windlass.serving.links import Link


class LimitedServer(uvicorn.Server):
    """Serves `PeerCertificateProtocol` on the sockets that it is given."""

    acceptor: Acceptor

    async def startup(self, sockets: list[socket.socket] | None = None) -> None:
        """Start the application, and then accept connections."""
        await super().startup(sockets=[])
        self.acceptor = Acceptor(sockets or (), self.config.ssl, self._protocol_of)

    async def shutdown(self, sockets: list[socket.socket] | None = None) -> None:
        """Stop accepting, close the sockets, and wait for the requests in flight."""
        self.acceptor.close()
        await super().shutdown(sockets)

    def _protocol_of(self, link: Link) -> asyncio.Protocol:
        protocol = PeerCertificateProtocol(self.config, self.server_state, self.lifespan.state)
        protocol.link = link
        return protocol
