import asyncio
import base64
import json
from pathlib import Path

import pytest
import yaml
from aiohttp import web
from prometheus_client import REGISTRY

from tests.support.waiting import most_per_iteration
from windlass.apimachinery.resource import Resource
from windlass.client import request_metrics  # noqa: F401 - registers the series
from windlass.client.asgi import InProcessTransport
from windlass.client.client import Client
from windlass.client.election import LeaderElector
from windlass.client.kubeconfig import load_kubeconfig
from windlass.client.messages import HttpRequest
from windlass.client.transport import MAX_HANDSHAKES, REQUESTS_PER_TURN, HttpTransport
from windlass.errors import ApiError, ConfigError, UnavailableError

PODS = Resource("", "v1", "pods")


async def asgi_app(scope, receive, send):
    """Echoes the request; `/stream` sends lines until the client goes; `/broken` raises."""
    if scope["path"] == "/broken":
        raise RuntimeError("broken")
    headers = [(b"content-type", b"application/json")]
    await send({"type": "http.response.start", "status": 200, "headers": headers})
    if scope["path"] == "/stream":
        for number in range(1000):
            await send({"type": "http.response.body", "body": b"%d\n" % number, "more_body": True})
        return
    message = await receive()
    echo = {
        "path": scope["path"],
        "query": scope["query_string"].decode(),
        "body": message["body"].decode(),
        "cert": scope["extensions"].get("windlass.peercert"),
    }
    await send({"type": "http.response.body", "body": json.dumps(echo).encode()})


async def test_in_process_request_carries_query_body_and_user():
    transport = InProcessTransport(asgi_app, user="admin", groups=["system:masters"])
    response = await transport.request(HttpRequest("POST", "/x", [("labelSelector", "a=b,c in (d)")], {}, b"{}"))
    echo = json.loads(response.body)
    assert (response.status, echo["path"], echo["body"]) == (200, "/x", "{}")
    assert "labelSelector=a%3Db" in echo["query"]
    assert echo["cert"]["subject"] == [[["organizationName", "system:masters"]], [["commonName", "admin"]]]


async def test_other_tasks_run_between_in_process_requests():
    turns = []
    asyncio.get_running_loop().call_soon(turns.append, "other")
    response = await InProcessTransport(asgi_app).request(HttpRequest("GET", "/stream"))
    assert turns == ["other"]
    assert response.body.count(b"\n") == 1000


async def test_leaving_an_in_process_stream_ends_the_application():
    transport = InProcessTransport(asgi_app)
    async with transport.stream(HttpRequest("GET", "/stream")) as stream:
        assert await anext(stream.chunks) == b"0\n"
    assert len(asyncio.all_tasks()) == 1


async def test_an_application_that_raises_is_unavailable():
    with pytest.raises(UnavailableError, match="broken"):
        await InProcessTransport(asgi_app).request(HttpRequest("GET", "/broken"))


@pytest.fixture
async def server():
    async def get(request):
        return web.json_response({"token": request.headers.get("Authorization", ""), "q": dict(request.query)})

    async def watch(request):
        response = web.StreamResponse()
        await response.prepare(request)
        await response.write(b'{"type":"ADDED","object":{"metadata":{"name":"a"}}}\n{"type":"BOOK')
        await response.write(b'MARK","object":{"metadata":{}}}\n')
        return response

    async def ports(request):
        return web.json_response([request.transport.get_extra_info(end)[1] for end in ("peername", "sockname")])

    app = web.Application()
    app.router.add_get("/ports", ports)
    app.router.add_get("/api/v1/pods", watch)
    app.router.add_get("/get", get)
    runner = web.AppRunner(app)
    await runner.setup()
    site = web.TCPSite(runner, "127.0.0.1", 0)
    await site.start()
    yield f"http://127.0.0.1:{runner.addresses[0][1]}"
    await runner.cleanup()


async def test_http_sends_the_token_and_streams_lines(server):
    transport = HttpTransport(server, token="t0")
    async with Client(transport) as client:
        answer = await client.raw("GET", "/get", params={"a": "x y"})
        assert json.loads(answer.body) == {"token": "Bearer t0", "q": {"a": "x y"}}
        events = [event.type async for event in client.watch(PODS)]
        assert events == ["ADDED", "BOOKMARK"]


async def test_requests_are_counted_by_their_outcome(server):
    def counts():
        labels = ({"method": "GET", "code": code} for code in ("200", "<error>"))
        return [REGISTRY.get_sample_value("rest_client_requests_total", one) or 0 for one in labels]

    before = counts()
    transport = HttpTransport(server)
    try:
        await transport.request(HttpRequest("GET", "/get"))
        transport.switch("http://127.0.0.1:1")
        with pytest.raises(UnavailableError):
            await transport.request(HttpRequest("GET", "/get"))
    finally:
        await transport.close()
    assert counts() == [count + 1 for count in before]
    assert REGISTRY.get_sample_value("rest_client_request_duration_seconds_count", {"verb": "GET"}) >= 2


async def test_a_refused_connection_is_unavailable():
    transport = HttpTransport("http://127.0.0.1:1")
    with pytest.raises(UnavailableError):
        await transport.request(HttpRequest("GET", "/"))
    await transport.close()


def kubeconfig(path, cluster, user):
    path.write_text(
        yaml.safe_dump(
            {
                "current-context": "c",
                "contexts": [{"name": "c", "context": {"cluster": "k", "user": "u"}}],
                "clusters": [{"name": "k", "cluster": cluster}],
                "users": [{"name": "u", "user": user}],
            }
        )
    )
    return path


@pytest.mark.parametrize(
    ("cluster", "user", "what"),
    [
        ({}, {}, "no server"),
        ({"server": "https://x", "certificate-authority-data": "%%"}, {}, "not base64"),
        ({"server": "https://x", "certificate-authority-data": base64.b64encode(b"no").decode()}, {}, "cannot be used"),
        ({"server": "https://x", "certificate-authority": "missing"}, {}, "No such file"),
    ],
)
def test_a_broken_kubeconfig_names_the_error(tmp_path, cluster, user, what):
    with pytest.raises(ConfigError, match=what):
        load_kubeconfig(kubeconfig(tmp_path / "k", cluster, user))


def test_a_missing_kubeconfig_is_named(tmp_path):
    with pytest.raises(ConfigError, match="nowhere"):
        load_kubeconfig(tmp_path / "nowhere")


async def test_connections_use_tcp_keepalive(server):
    """A server that vanished while a watch was silent sends no farewell: the kernel's timer for questions (02) must run."""
    transport = HttpTransport(server)
    try:
        ports = json.loads((await transport.request(HttpRequest("GET", "/ports"))).body)
        ends = [f"0100007F:{port:04X}" for port in ports]
        connections = [line.split() for line in Path("/proc/net/tcp").read_text().splitlines()]
        assert [connection[5][:2] for connection in connections if connection[1:3] == ends] == ["02"]
    finally:
        await transport.close()


@pytest.fixture
async def silent_server():
    """Accept connections and never answer a TLS handshake. Yields the URL and a queue of the connections."""
    accepted, writers = asyncio.Queue(), []

    def accept(_reader, writer):
        writers.append(writer)
        accepted.put_nowait(writer)

    listener = await asyncio.start_server(accept, "127.0.0.1", 0)
    yield f"https://127.0.0.1:{listener.sockets[0].getsockname()[1]}", accepted
    listener.close()
    for writer in writers:
        writer.close()


async def test_handshakes_are_limited_and_a_lease_does_not_wait_for_them(silent_server, server, clock, background):
    url, accepted = silent_server
    transport = HttpTransport(url)
    try:
        requests = [background(transport.request(HttpRequest("GET", "/get"))) for _ in range(REQUESTS_PER_TURN)]
        for _ in range(MAX_HANDSHAKES):
            await accepted.get()
        assert len(transport._sockets) == MAX_HANDSHAKES
        election = background(LeaderElector(Client(transport), "kube-system", "lease", "me", clock).run(asyncio.sleep))
        await accepted.get()
        assert len(transport._sockets) == MAX_HANDSHAKES
        transport.switch(server)
        assert all(isinstance(error, ApiError) for error in await asyncio.gather(*requests, return_exceptions=True))
        for one in (transport, transport.reserved()):
            assert (await one.request(HttpRequest("GET", "/get"))).status == 200
        election.cancel()
    finally:
        await transport.close()


async def test_a_burst_of_requests_starts_over_several_iterations(server, monkeypatch):
    transport, started, request = HttpTransport(server), [], HttpRequest("GET", "/get")
    try:
        await transport.request(request)
        start = transport._open
        monkeypatch.setattr(transport, "_open", lambda *args: started.append(args) or start(*args))

        async def burst():
            responses = await asyncio.gather(*(transport.request(request) for _ in range(5 * REQUESTS_PER_TURN)))
            assert {response.status for response in responses} == {200}

        assert await most_per_iteration(burst(), started) == REQUESTS_PER_TURN
    finally:
        await transport.close()
