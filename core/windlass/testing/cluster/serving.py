"""Serve the API server's application in the test cluster's event loop."""

import socket
import ssl
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import uvicorn

from windlass.apiserver.options import KEEP_ALIVE_SECONDS
from windlass.serving.http import PeerCertificateProtocol, websocket_protocol
from windlass.serving.server import LimitedServer
from windlass.serving.websocket import SETTINGS


def listening_socket(host: str) -> socket.socket:
    """Return a socket that is bound to an ephemeral port."""
    listener = socket.socket(socket.AF_INET, socket.SOCK_STREAM)
    listener.bind((host, 0))
    return listener


@asynccontextmanager
async def served(app: Any, listener: socket.socket, pki: Path) -> AsyncIterator[None]:
    """Serve over TLS for the duration of the context, including the lifespan. Then abort the remaining connections."""
    config = uvicorn.Config(
        app,
        http=PeerCertificateProtocol,
        ws=websocket_protocol,  # type: ignore[arg-type]  # uvicorn only calls it
        **SETTINGS,
        lifespan="on",
        log_config=None,
        access_log=False,
        server_header=False,
        timeout_keep_alive=KEEP_ALIVE_SECONDS,
        ssl_certfile=str(pki / "apiserver.crt"),
        ssl_keyfile=str(pki / "apiserver.key"),
        ssl_ca_certs=str(pki / "ca.crt"),
        ssl_cert_reqs=ssl.CERT_OPTIONAL,
    )
    server = LimitedServer(config)
    config.load()
    server.lifespan = config.lifespan_class(config)
    await server.startup(sockets=[listener])
    try:
        yield
    finally:
        # uvicorn's shutdown would wait for the watches, which never finish.
        server.acceptor.close()
        listener.close()
        for connection in list(server.server_state.connections):
            connection.transport.abort()
        await server.lifespan.shutdown()
