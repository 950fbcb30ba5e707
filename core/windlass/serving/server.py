"""uvicorn's server, with an `Acceptor` in place of its listeners."""

import asyncio
import socket
import ssl
from functools import partial
from pathlib import Path

import uvicorn
from uvicorn.config import create_ssl_context

from windlass.certificates import Reloader
from windlass.serving.acceptor import Acceptor
from windlass.serving.distrust import end_distrusted
from windlass.serving.http import PeerCertificateProtocol
from windlass.serving.links import Link


class LimitedServer(uvicorn.Server):
    """Serves `PeerCertificateProtocol` on the sockets that it is given.

    New connections use the current certificates.
    """

    acceptor: Acceptor

    def __init__(self, config: uvicorn.Config) -> None:
        super().__init__(config)
        files = [Path(name) for name in (config.ssl_certfile, config.ssl_keyfile, config.ssl_ca_certs) if name]
        self.tls = Reloader(lambda: files, partial(_load_tls, config)) if config.ssl_certfile else None
        self.is_serving = asyncio.Event()

    async def startup(self, sockets: list[socket.socket] | None = None) -> None:
        """Start the application, and then accept connections."""
        await super().startup(sockets=[])
        self.acceptor = Acceptor(sockets or (), self.tls, self._protocol_of)
        if self.started:
            self.is_serving.set()

    async def shutdown(self, sockets: list[socket.socket] | None = None) -> None:
        """Stop accepting, close the sockets, and wait for the requests in flight."""
        self.acceptor.close()
        await super().shutdown(sockets)

    async def end_distrusted(self) -> None:
        """Close the connections that depend on a CA when it is dropped, until cancelled. Requires TLS."""
        assert self.tls is not None
        # There is no acceptor while the application starts.
        await end_distrusted(self.tls, lambda: self.acceptor.links if self.started else ())

    def _protocol_of(self, link: Link) -> asyncio.Protocol:
        protocol = PeerCertificateProtocol(self.config, self.server_state, self.lifespan.state)
        protocol.link = link
        return protocol


def _load_tls(config: uvicorn.Config) -> ssl.SSLContext:
    context = create_ssl_context(
        certfile=str(config.ssl_certfile),
        keyfile=config.ssl_keyfile,
        password=None,
        ssl_version=ssl.PROTOCOL_TLS_SERVER,
        cert_reqs=config.ssl_cert_reqs,
        ca_certs=config.ssl_ca_certs,
        ciphers=config.ssl_ciphers,
    )
    context.num_tickets = 0  # they cost up to a third of a handshake, and Kubernetes' clients do not resume sessions
    return context
