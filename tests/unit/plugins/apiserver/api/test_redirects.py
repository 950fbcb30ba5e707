"""A backend that answers a WebSocket's handshake with a redirect leads the API server nowhere (CVE-2020-8559)."""

import ssl

import pytest
from aiohttp import web

from windlass.api.config import ApiConfig
from windlass.api.http.request import HANDSHAKE, ApiRequest
from windlass.auth.pki import CertificateAuthority, CertificateRequest
from windlass.errors import ApiError
from windlass_api.connections.agents import AgentConnections
from windlass_api.connections.reverse_proxy import ProxyTarget, ReverseProxy


@pytest.fixture
def authority(tmp_path):
    return CertificateAuthority(tmp_path)


@pytest.fixture
def asked():
    return []


@pytest.fixture
async def port(authority, asked):
    """Serve on two ports; the one that is returned redirects to the other."""

    async def handle(request):
        asked.append(request.path)
        if request.path == "/victim":
            return web.Response()
        return web.Response(status=302, headers={"Location": f"https://127.0.0.1:{runner.addresses[1][1]}/victim"})

    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    context.load_cert_chain(*authority.issue("node", CertificateRequest("node", hosts=("127.0.0.1",))))
    runner = web.ServerRunner(web.Server(handle))
    await runner.setup()
    for _ in range(2):
        await web.TCPSite(runner, "127.0.0.1", 0, ssl_context=context).start()
    yield runner.addresses[0][1]
    await runner.cleanup()


async def test_a_node_cannot_have_a_command_run_on_another(authority, port, asked):
    status = {
        "addresses": [{"type": "InternalIP", "address": "127.0.0.1"}],
        "daemonEndpoints": {"kubeletEndpoint": {"Port": port}},
    }
    agents = AgentConnections(ApiConfig(agent_ca=str(authority.certificate_path)))
    with pytest.raises(ApiError) as refused:
        await agents.websocket({"metadata": {"name": "n1"}, "status": status}, ("exec",), "", ()).__aenter__()
    assert asked == ["/exec"]
    assert "returned 302" in refused.value.message


async def test_a_pod_cannot_redirect_its_proxy(port, asked):
    request = ApiRequest(
        {"type": "http", "method": "GET", "path": "/", "query_string": b"", "headers": [], HANDSHAKE: True}, None
    )
    with pytest.raises(ApiError) as refused:
        await ReverseProxy(60).forward(request, ProxyTarget(f"https://127.0.0.1:{port}", "/ws", "", tls=False))
    assert asked == ["/ws"]
    assert "returned 302" in refused.value.message
