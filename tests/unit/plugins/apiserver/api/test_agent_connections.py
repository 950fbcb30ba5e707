"""A WebSocket to an agent uses the connection that was opened when the previous one ended."""

import asyncio
import ssl
from collections import defaultdict

import pytest
from aiohttp import web

from windlass.api.config import ApiConfig
from windlass.auth.pki import CertificateAuthority, CertificateRequest
from windlass_api.connections.agents import CLIENT_EXIT_SECONDS, AgentConnections

MODULE = "windlass_api.connections.agents"


class Agents(web.ServerRunner):
    """Serves as two nodes, and records the paths that each connection asks for."""

    def __init__(self):
        super().__init__(web.Server(self._handle))
        self.paths = defaultdict(list)
        self.is_healthy = True

    async def _handle(self, request):
        self.paths[request.transport].append(request.path)
        if request.path == "/healthz":
            if not self.is_healthy:
                request.transport.abort()
            return web.Response()
        socket = web.WebSocketResponse()
        await socket.prepare(request)
        await socket.send_str(str(request.transport.get_extra_info("sockname")[1]))
        await socket.close()
        return socket


@pytest.fixture
def authority(tmp_path):
    return CertificateAuthority(tmp_path)


@pytest.fixture
async def agents(authority):
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    context.load_cert_chain(*authority.issue("node", CertificateRequest("node", hosts=("127.0.0.1",))))
    agents = Agents()
    await agents.setup()
    for _ in range(2):
        await web.TCPSite(agents, "127.0.0.1", 0, ssl_context=context).start()
    yield agents
    await agents.cleanup()


@pytest.fixture
async def run(authority, agents, monkeypatch):
    # Both limits are in real time, so a pause of this process would leave no spare connection.
    monkeypatch.setattr(f"{MODULE}.PRECONNECT_SECONDS", 3600)
    monkeypatch.setattr(f"{MODULE}.SPARE_SECONDS", 3600)
    connections = AgentConnections(ApiConfig(agent_ca=str(authority.certificate_path)))

    async def run(path, node=0):
        port = agents.addresses[node][1]
        status = {
            "addresses": [{"type": "InternalIP", "address": "127.0.0.1"}],
            "daemonEndpoints": {"kubeletEndpoint": {"Port": port}},
        }
        async with connections.websocket({"metadata": {"name": "n"}, "status": status}, (path,), "", ()) as socket:
            assert [message.data async for message in socket] == [str(port)]

    yield run
    await connections.process_shutdown(None, None)


async def test_the_next_websocket_needs_no_handshake(agents, run):
    await run("first")
    await run("second")
    assert list(agents.paths.values()) == [["/first"], ["/healthz", "/second"], ["/healthz"]]


async def test_the_client_may_exit_before_the_next_handshake(agents, run, monkeypatch):
    connections_before = {}

    async def sleep(seconds):
        connections_before[seconds] = len(agents.paths)

    monkeypatch.setattr(asyncio, "sleep", sleep)
    await run("first")
    assert connections_before[CLIENT_EXIT_SECONDS] == 1


async def test_another_node_gets_its_own_connection(agents, run):
    await run("first")
    await run("second", node=1)
    assert ["/second"] in agents.paths.values()


async def test_a_connection_that_the_agent_closed_is_replaced(agents, run):
    await run("first")
    (spare,) = (transport for transport, paths in agents.paths.items() if paths == ["/healthz"])
    spare.abort()
    await run("second")
    assert ["/second"] in agents.paths.values()


async def test_a_failure_to_connect_in_advance_is_no_error(agents, run):
    agents.is_healthy = False
    await run("first")
    await run("second")
    assert ["/second"] in agents.paths.values()


async def test_a_timeout_of_connecting_in_advance_is_no_error(agents, run, monkeypatch):
    monkeypatch.setattr(f"{MODULE}.PRECONNECT_SECONDS", 0)
    await run("first")
    await run("second")
    assert list(agents.paths.values()) == [["/first"], ["/second"]]
