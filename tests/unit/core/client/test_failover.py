"""A transport moves to another API server, and only to a real one."""

import asyncio
import ssl
from contextlib import AsyncExitStack

import pytest
from aiohttp import web

from windlass.auth.pki import CertificateAuthority, CertificateRequest
from windlass.client.failover import Failover, servers_of
from windlass.client.messages import HttpRequest
from windlass.client.transport import HttpTransport
from windlass.errors import RequestTimeoutError
from windlass.serving.api_servers import SERVER_NAME, remembered_servers
from windlass.testing.clock import FakeClock


@pytest.fixture
async def serve(tmp_path):
    """Start a server whose /readyz has the given status, and return its URL."""
    async with AsyncExitStack() as stack:

        async def serve(status, hosts=("127.0.0.1", SERVER_NAME)):
            async def ready(_request):
                return web.Response(status=status)

            async def watch(request):
                response = web.StreamResponse()
                await response.prepare(request)
                await asyncio.Event().wait()

            app, context = web.Application(), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            app.add_routes([web.get("/readyz", ready), web.get("/watch", watch)])
            context.load_cert_chain(
                *CertificateAuthority(tmp_path).issue(str(len(hosts)), CertificateRequest("s", hosts=hosts))
            )
            runner = web.AppRunner(app, handler_cancellation=True, shutdown_timeout=0.01)
            await runner.setup()
            stack.push_async_callback(runner.cleanup)
            await web.TCPSite(runner, "127.0.0.1", 0, ssl_context=context).start()
            return f"https://127.0.0.1:{runner.addresses[0][1]}"

        yield serve


def connect(tmp_path, url):
    return HttpTransport(url, ssl.create_default_context(cafile=tmp_path / "ca.crt"))


async def test_it_leaves_a_server_that_is_not_ready_and_ends_its_watches(serve, tmp_path):
    unready, ready = await serve(503), await serve(200)
    transport = connect(tmp_path, unready)
    await Failover(transport, FakeClock(), tmp_path / "servers").learn([unready, ready])
    assert remembered_servers(tmp_path / "servers") == [unready, ready]
    async with transport.stream(HttpRequest("GET", "/watch")) as watch:
        await Failover(transport, FakeClock(), tmp_path / "servers").check()
        with pytest.raises(RequestTimeoutError):
            await anext(watch.chunks)
    assert (transport.server, (await transport.request(HttpRequest("GET", "/readyz"))).status) == (ready, 200)
    await transport.close()


async def test_it_leaves_a_configured_server_that_has_never_been_ready(serve, tmp_path, monkeypatch):
    """A promoted worker knows only the first control plane, and its kubeconfig names its own."""
    monkeypatch.setattr("windlass.client.failover.LOOPBACK_HOSTS", ())  # the test's servers stand for other machines
    unready, ready = await serve(503), await serve(200)
    transport = connect(tmp_path, unready)
    failover = Failover(transport, FakeClock())
    await failover.learn([ready])
    await failover.check()
    assert transport.server == ready
    await transport.close()


async def test_a_node_cannot_pose_as_an_api_server(serve, tmp_path):
    unready, node = await serve(503), await serve(200, hosts=("127.0.0.1",))
    transport = connect(tmp_path, unready)
    failover = Failover(transport, FakeClock())
    await failover.learn([unready, node])
    await failover.check()
    assert transport.server == unready
    await transport.close()


def test_servers_are_read_from_slices():
    slices = [
        {"endpoints": [{"addresses": ["192.0.2.2"]}, {"addresses": ["192.0.2.1"]}], "ports": [{"port": 6443}]},
        {"endpoints": [{"addresses": ["fd00::1"]}], "ports": [{"port": 7443}]},
    ]
    assert servers_of(slices) == ["https://192.0.2.1:6443", "https://192.0.2.2:6443", "https://[fd00::1]:7443"]


async def test_a_single_server_is_reported_only_from_a_list_of_the_endpoints(api, clock, background):
    def publish(*addresses):
        endpoints = [{"addresses": [address]} for address in addresses]
        endpoint_slice = {"metadata": {"name": "kubernetes"}, "endpoints": endpoints, "ports": [{"port": 6443}]}
        api.put("/apis/discovery.k8s.io/v1/namespaces/default/endpointslices", endpoint_slice)

    api.server, api.down = "https://127.0.0.1:6443", True
    failover = Failover(api, clock)
    publish("192.0.2.1")
    background(failover.run())
    await clock.advance(10)
    assert not failover.is_single_server()
    api.down = False
    await clock.advance(60)
    assert failover.is_single_server()
    await failover.learn(["https://192.0.2.2:6443"])
    assert not failover.is_single_server()
