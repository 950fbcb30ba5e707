"""The client's connectors override `_create_connection`, and use `_factory`, `_loop` and `_get_ssl_context`.

If aiohttp stopped calling that method, their requests would bypass the proxy.
"""

import aiohttp
from aiohttp import web
from aiohttp.test_utils import RawTestServer


def server_named(name):
    async def respond(_request):
        return web.Response(text=name)

    return RawTestServer(respond)


async def test_a_connector_opens_its_connections_in_create_connection():
    calls = []

    class Diverting(aiohttp.TCPConnector):
        async def _create_connection(self, req, traces, timeout):
            calls.append((req.connection_key.port, req.is_ssl(), req.ssl, req.server_hostname, timeout.connect))
            _, protocol = await self._loop.create_connection(self._factory, tunnel.host, tunnel.port)
            return protocol

    async with (
        server_named("direct") as direct,
        server_named("tunnel") as tunnel,
        aiohttp.ClientSession(connector=Diverting(), timeout=aiohttp.ClientTimeout(connect=600)) as session,
        session.get(direct.make_url("/"), ssl=False, server_hostname="name") as response,
    ):
        assert await response.text() == "tunnel"
        assert calls == [(direct.port, False, False, "name", 600)]


async def test_a_connector_keeps_its_idle_connections_in_conns():
    """The client reads them, so that a request does not wait for a handshake that it does not need."""
    async with server_named("one") as server, aiohttp.ClientSession() as session:
        async with session.get(server.make_url("/")) as response:
            await response.read()
        [(key, [(protocol, _)])] = session.connector._conns.items()
        assert key.port == server.port
        assert protocol.is_connected()
