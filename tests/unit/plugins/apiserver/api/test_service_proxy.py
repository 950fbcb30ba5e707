"""`pods/proxy` and `services/proxy` through the whole server, to a backend at an address of this machine."""

import asyncio

import aiohttp.web
import pytest

from tests.support.needs import unavailable
from windlass.api.config import ApiConfig, store_authorities
from windlass.apiserver.advertised_address import advertised_address
from windlass.errors import UnavailableError
from windlass.serving.links import StreamAbortedError
from windlass_api.connections.rules import parse_name, service_origins

BASE = "/api/v1/namespaces/default"
METHODS = ("GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS")


@pytest.fixture
def config(unused_tcp_port):
    return ApiConfig(store_authorities=(f"{advertised_address('0.0.0.0')}:{unused_tcp_port}",))


@pytest.fixture
async def backend():
    """Answer with the method, the path and the body, at an address as a pod has one."""
    address = advertised_address("0.0.0.0")
    if not address:
        unavailable("this machine has no address but loopback")

    async def answer(request):
        if request.path == "/half":
            response = aiohttp.web.StreamResponse()
            await response.prepare(request)
            await response.write(b"half")
            request.transport.close()
            return response
        body = (await request.read()).decode()
        return aiohttp.web.Response(status=218, text=f"{request.method} {request.path_qs} {body}".strip())

    runner = aiohttp.web.ServerRunner(aiohttp.web.Server(answer), shutdown_timeout=1)
    await runner.setup()
    await aiohttp.web.TCPSite(runner, address, 0).start()
    yield runner.addresses[0]
    await runner.cleanup()


def endpoint(address, pod="web", **conditions):
    target = {"kind": "Pod", "namespace": "default", "name": pod}
    return {"addresses": [address], "conditions": {"ready": True, **conditions}, "targetRef": target}


def endpoint_slice(*endpoints, port, name="http"):
    meta = {"name": "web-1", "labels": {"kubernetes.io/service-name": "web"}}
    ports = [{"name": name, "port": port, "protocol": "TCP"}]
    return {"metadata": meta, "addressType": "IPv4", "endpoints": list(endpoints), "ports": ports}


@pytest.fixture
async def web(api, make, backend):
    """A pod at the backend's address, and a Service with an endpoint that is it and three that only say so."""
    address, port = backend
    await api.ok("POST", f"{BASE}/pods", make.pod())
    await api.patch(f"{BASE}/pods/web/status", {"status": {"podIP": address, "podIPs": [{"ip": address}]}})
    ports = [{"name": "http", "port": 80, "targetPort": port}]
    await api.ok("POST", f"{BASE}/services", {"metadata": {"name": "web"}, "spec": {"ports": ports}})
    liars = endpoint("198.51.100.9"), endpoint("198.51.100.9", "none"), {**endpoint("198.51.100.9"), "targetRef": None}
    slices = "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices"
    await api.ok("POST", slices, endpoint_slice(*liars, endpoint(address), port=port))
    return port


@pytest.mark.parametrize("method", METHODS)
async def test_every_method_comes_to_the_pod_and_back(api, web, method):
    """C199, C200: with its path, its query and its body; a bare GET is sent on to the path with a slash."""
    body = b"abc" if method in ("POST", "PUT", "PATCH") else None
    for where in (f"pods/http:web:{web}", "services/web:http", "services/http:web:80"):
        bare, deep = f"{BASE}/{where}/proxy", f"{BASE}/{where}/proxy/a/b%2Fc?q=1"
        answer = await api.call(method, deep, body, stays=True)
        said = f"{method} /a/b%2Fc?q=1 {'abc' if body else ''}".strip()
        assert (answer.status, answer.body.decode()) == (218, "" if method == "HEAD" else said)
        answer = await api.call(method, bare, body, stays=True)
        if method in ("GET", "HEAD"):
            assert (answer.status, answer.header("location")) == (301, f"{bare}/")
        else:
            assert answer.status == 218


async def test_what_a_service_does_not_have(api, web):
    for port, words in {
        "81": 'no service port 81 found for service "web"',
        "other": 'no endpoints available for service "web"',
        "": 'no endpoints available for service "web"',
    }.items():
        answer = await api.call("GET", f"{BASE}/services/web:{port}/proxy/")
        assert (answer.status, answer.json["message"]) == (503, words)
    assert (await api.call("GET", f"{BASE}/services/none/proxy/")).status == 404


async def test_the_stores_port_is_no_target(api, make, backend, config):
    """Not even for a pod that shares the network of the host where the store is."""
    port = config.store_authorities[0].rpartition(":")[2]
    await api.ok("POST", f"{BASE}/pods", make.pod())
    await api.patch(f"{BASE}/pods/web/status", {"status": {"podIP": backend[0], "podIPs": [{"ip": backend[0]}]}})
    answer = await api.call("GET", f"{BASE}/pods/web:{port}/proxy/")
    assert (answer.status, answer.json["message"]) == (400, "address not allowed")


@pytest.mark.parametrize("address", ["127.0.0.1", "169.254.169.254", "::1", "::ffff:127.0.0.1"])
def test_endpoints_that_cannot_be_proxied_to(address):
    service = {"spec": {"ports": [{"name": "http", "port": 80}]}}
    slices = [endpoint_slice(endpoint(address), endpoint("10.0.0.1", ready=False), port=80)]
    with pytest.raises(UnavailableError):
        service_origins(service, slices, parse_name("web:http"), lambda _reference, _address: True)


def test_store_authorities():
    assert store_authorities("zookeeper://me:secret@10.0.0.1:2181,zk2:2181/windlass") == ("10.0.0.1:2181", "zk2:2181")
    assert store_authorities("sqlite") == store_authorities("sqlite:///var/lib/x:1/db") == ()


async def test_a_truncated_backend_response_is_not_completed(api, web):
    sent = []

    async def send(message):
        sent.append(message)

    with pytest.raises(StreamAbortedError):
        await api.app(api.scope("GET", f"{BASE}/pods/web:{web}/proxy/half"), asyncio.Event().wait, send)
    assert sent[0]["status"] == 200
    assert all(message["more_body"] for message in sent[1:])
