"""`windlass.cli.single_process` sets the undocumented size of asyncio's buffer for a TLS connection."""

import asyncio
import ssl
from asyncio.sslproto import SSLProtocol


async def test_max_size_is_the_size_of_the_buffer(monkeypatch):
    monkeypatch.setattr(SSLProtocol, "max_size", 1234)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    protocol = SSLProtocol(asyncio.get_running_loop(), asyncio.Protocol(), context, None, server_hostname="localhost")
    size = len(protocol.get_buffer(-1))
    protocol._get_app_transport().abort()
    assert size == 1234
