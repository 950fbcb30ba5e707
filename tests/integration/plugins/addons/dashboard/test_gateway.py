"""The gateway between a browser and the API server: who gets in, as whom, and what passes through."""

import asyncio
import gc
import json
import re
import socket
from contextlib import AsyncExitStack

import aiohttp
import pytest
import yaml
from aiohttp import web

from tests.support.dashboard import gateway_thread, user_kubeconfig
from tests.support.waiting import eventually
from windlass import ConfigError, UnauthorizedError, WindlassError
from windlass.client import HttpTransport
from windlass_dashboard.gateway.server import serve
from windlass_dashboard.site import SITE_PATH, build_archive

pytestmark = pytest.mark.windlass(nodes=0, controllers=(), scheduler=False)

NAMESPACES = "/cluster/api/v1/namespaces"
PRIVATE = ("/session", NAMESPACES, "/streams", "/exec", "/plugin-findings", "/explain/default/web", "/other")


@pytest.fixture
async def stack():
    async with AsyncExitStack() as stack:
        yield stack


@pytest.fixture
def connect(stack):
    """Start a gateway for a kubeconfig or a transport, and return it with an HTTP client that has a session."""

    async def connect(server):
        if isinstance(server, HttpTransport):
            gateway = await stack.enter_async_context(serve(server))
        else:
            gateway = stack.enter_context(gateway_thread(server))
        token = gateway.logins.redeem(gateway.logins.issue_code())
        session = aiohttp.ClientSession(gateway.origin, headers={"Authorization": f"Bearer {token}"})
        return gateway, await stack.enter_async_context(session)

    return connect


@pytest.fixture
async def admin(connect, windlass_module_cluster):
    return await connect(windlass_module_cluster.kubeconfig)


@pytest.fixture
def fake_server(stack):
    """Start something that passes for an API server and has further routes, and return its URL."""

    async def start(*routes):
        async def site(_request):
            return web.Response(body=build_archive(list))

        async def review(_request):
            return web.json_response({"status": {"userInfo": {"username": "jane"}}})

        app = web.Application()
        app.add_routes(
            [*routes, web.get("/dashboard/{rest:.*}", site), web.post("/apis/authentication.k8s.io/{rest:.*}", review)]
        )
        runner = web.AppRunner(app, handler_cancellation=True, shutdown_timeout=0.01)
        await runner.setup()
        stack.push_async_callback(runner.cleanup)
        await web.TCPSite(runner, "127.0.0.1", 0).start()
        return f"http://127.0.0.1:{runner.addresses[0][1]}"

    return start


async def status(session, path, method="GET", **headers):
    async with session.request(method, path, headers=headers) as response:
        return response.status


async def test_an_unauthenticated_client_gets_only_the_static_files(admin):
    gateway, _ = admin
    async with aiohttp.ClientSession(gateway.origin) as stranger:
        assert {path: await status(stranger, path) for path in PRIVATE} == dict.fromkeys(PRIVATE, 401)
        assert await status(stranger, NAMESPACES, Authorization=f"Bearer {gateway.logins.issue_code()}") == 401
        assert await status(stranger, "/login", "POST") == 401
        assert [await status(stranger, path) for path in ("/", "/static/main.js")] == [200, 200]
        for path in ("/static/pages.json", "/static/..%2Fplugin.py", "/static/..%2F..%2Fapi%2Fv1%2Fsecrets"):
            assert await status(stranger, path) == 404
        with pytest.raises(aiohttp.WSServerHandshakeError, match="401"):
            await stranger.ws_connect("/streams", protocols=["windlass", "bearer.wrong"])


async def test_a_link_logs_in_once_and_sets_no_cookie(admin):
    gateway, session = admin
    login = {"Authorization": f"Bearer {gateway.login_link().partition('#login=')[2]}"}
    async with session.post("/login", headers=login) as response:
        assert "Set-Cookie" not in response.headers
        token = (await response.json())["token"]
    assert await status(session, NAMESPACES, Authorization=f"Bearer {token}") == 200
    assert await status(session, "/login", "POST", **login) == 401


async def test_other_hosts_and_origins_are_rejected_even_with_a_session(admin):
    gateway, session = admin
    for host in (f"rebound.example:{gateway.port}", "127.0.0.1.example", "localhost.example"):
        assert [await status(session, path, Host=host) for path in ("/", NAMESPACES)] == [403, 403]
    for origin in ("http://site.example", "null", "http://127.0.0.1:1"):
        assert await status(session, NAMESPACES, "POST", Origin=origin) == 403
        with pytest.raises(aiohttp.WSServerHandshakeError, match="403"):
            await session.ws_connect("/streams", origin=origin)
    tunnel = {"Host": "localhost:9000", "Origin": "http://localhost:9000"}
    assert await status(session, NAMESPACES, **tunnel) == 200


async def test_a_user_without_roles_gets_the_dashboard_and_no_data(connect, windlass_module_cluster):
    gateway, session = await connect(user_kubeconfig(windlass_module_cluster, "nobody"))
    assert gateway.user == "nobody"
    assert [await status(session, path) for path in ("/", NAMESPACES, "/plugin-findings")] == [200, 403, 403]
    async with session.ws_connect("/streams") as streams:
        await streams.send_json({"id": 1, "target": "/api/v1/pods?watch=true"})
        assert (await streams.receive_json())["error"]["code"] == 403
    async with session.ws_connect("/exec", params={"target": "/api/v1/namespaces/default/pods/web/exec"}) as shell:
        message = await shell.receive_bytes()
        assert (message[0], json.loads(message[1:])["code"]) == (3, 403)


async def test_proxied_content_cannot_run_and_the_session_stays_private(connect, fake_server):
    seen = {}

    async def pod_page(request):
        seen.update(request.headers)
        headers = {"Content-Security-Policy": "default-src *", "Set-Cookie": "a=b", "Location": "/elsewhere"}
        return web.Response(status=302, text="<script></script>", content_type="text/html", headers=headers)

    path = "/api/v1/namespaces/default/pods/web/proxy/"
    _, session = await connect(HttpTransport(await fake_server(web.get(path, pod_page)), token="kubeconfig-token"))
    async with session.get(f"/cluster{path}", headers={"Impersonate-User": "admin", "Cookie": "c=d"}) as response:
        assert await response.text() == "<script></script>"
        assert response.headers.getall("Content-Security-Policy")[0].startswith("sandbox; default-src 'none'")
        assert {"Set-Cookie", "Location"}.isdisjoint(response.headers)
    assert seen["Authorization"] == "Bearer kubeconfig-token"
    assert {"Impersonate-User", "Cookie"}.isdisjoint(seen)


async def test_one_socket_carries_many_streams_and_closes_them(connect, fake_server):
    running = set()

    async def watch(request):
        running.add(name := request.query["name"])
        try:
            response = web.StreamResponse()
            await response.prepare(request)
            await response.write(name.encode())
            await asyncio.Event().wait()
        finally:
            running.remove(name)

    _, session = await connect(HttpTransport(await fake_server(web.get("/watch", watch))))
    async with session.ws_connect("/streams") as streams:
        for number in range(10):
            await streams.send_json({"id": number, "target": f"/watch?name={number}"})
        messages = [(await streams.receive()).data for _ in range(20)]
        assert {one for one in messages if isinstance(one, bytes)} == {b"\0\0\0%c%d" % (n, n) for n in range(10)}
        await streams.send_json({"id": 3})
        await eventually(lambda: running == set("012456789"))
    await eventually(lambda: not running)


async def test_malformed_stream_requests_are_rejected(admin):
    _, session = admin
    async with session.ws_connect("/streams") as streams:
        await streams.send_json({"id": 1, "target": "api/v1/pods"})
        assert (await streams.receive_json())["error"]["code"] == 400
    for text in ("{", "[]", '{"id": -1}', '{"id": 1, "target": 2}', '{"id": 1, "target": "/", "accept": "a\\nb"}'):
        async with session.ws_connect("/streams") as streams:
            await streams.send_str(text)
            assert (await streams.receive()).data == aiohttp.WSCloseCode.UNSUPPORTED_DATA


async def test_requests_move_to_another_api_server(connect, fake_server, monkeypatch):
    async def respond(_request):
        return web.Response(text="second")

    async def slices(_request):
        return web.json_response({"items": [first, second]})

    monkeypatch.setattr("windlass.client.failover.servers_of", list)  # it would return https URLs
    monkeypatch.setattr("windlass.client.failover.SERVER_NAME", None)
    second = await fake_server(web.get("/readyz", respond), web.get("/version", respond))
    first = await fake_server(web.get("/apis/discovery.k8s.io/{rest:.*}", slices))
    transport = HttpTransport(first)
    _, session = await connect(transport)
    with socket.socket() as closed:  # bound but not listening, like a server that has exited
        closed.bind(("127.0.0.1", 0))
        transport.switch(f"http://127.0.0.1:{closed.getsockname()[1]}")
        async with session.get("/cluster/version") as response:
            assert await response.text() == "second"


async def test_a_connection_during_shutdown_is_closed(fake_server, recwarn):
    server, ports = await fake_server(), []

    async def stop_after(iterations):
        with socket.socket() as browser:
            async with serve(HttpTransport(server)) as gateway:
                ports.append(gateway.port)
                browser.connect(("127.0.0.1", gateway.port))
                for _ in range(iterations):
                    await asyncio.sleep(0)

    def run(iterations):
        with asyncio.Runner(loop_factory=asyncio.SelectorEventLoop) as runner:  # as in `windlass dashboard`
            runner.run(stop_after(iterations))

    for iterations in range(6):
        await asyncio.to_thread(run, iterations)
    gc.collect()
    assert [
        str(one.message) for one in recwarn for port in ports if f"laddr=('127.0.0.1', {port})" in str(one.message)
    ] == []


async def test_start_up_errors_say_what_to_do(admin, fake_server):
    async def missing(_request):
        raise web.HTTPNotFound

    async def expired(_request):
        raise web.HTTPUnauthorized

    cases = [
        (
            HttpTransport(await fake_server(web.get(SITE_PATH, missing))),
            0,
            WindlassError,
            "does not serve the dashboard",
        ),
        (HttpTransport(await fake_server(web.get(SITE_PATH, expired))), 0, UnauthorizedError, "Unauthorized"),
        (HttpTransport(await fake_server()), admin[0].port, ConfigError, "choose another --port"),
    ]
    for transport, port, error, message in cases:
        with pytest.raises(error, match=message):
            await AsyncExitStack().enter_async_context(serve(transport, port))


async def test_the_editors_text_is_parsed_as_a_manifest(admin):
    async def parse(text):
        async with admin[1].post("/yaml", data=text) as response:
            return response.status, await response.json()

    assert await parse("a: 012\nb: 1:30\nc: no") == (200, {"a": 10, "b": "1:30", "c": False})
    for text, message in (("a: b\nc: d: e", "line 2"), ("- a", "not a list"), ("a: 1\na: 2", "twice"), ("", "mapping")):
        code, error = await parse(text)
        assert (code, message in error["message"]) == (400, True), error


async def messages_of(session):
    """Return the errors of a request, of a stream and of a terminal."""
    async with session.get("/cluster/version") as response:
        errors = [await response.json()]
    async with session.ws_connect("/streams") as streams:
        await streams.send_json({"id": 1, "target": "/version"})
        errors.append((await streams.receive_json())["error"])
    async with session.ws_connect("/exec", params={"target": "/version"}) as shell:
        errors.append(json.loads((await shell.receive_bytes())[1:]))
    return [error["message"] for error in errors]


async def test_connection_failures_are_reported_without_python_text(connect, fake_server, windlass_module_cluster):
    async def hang_up(request):
        request.transport.abort()
        return web.Response()

    plain = await fake_server(web.get("/version", hang_up))
    transport = HttpTransport(plain)
    _, session = await connect(transport)
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        refusing = f"http://127.0.0.1:{closed.getsockname()[1]}"
        without_tls, untrusted = plain.replace("http", "https"), windlass_module_cluster.server
        for server in (plain, refusing, without_tls, untrusted):
            transport.switch(server)
            for message in await messages_of(session):
                assert "API server" in message
                assert not re.search(r"[a-z]Error|Errno|_ssl\.c|\('|<\w+|ssl:", message), message


async def test_a_frozen_api_server_is_reported(connect, fake_server, monkeypatch):
    async def freeze(_request):
        await asyncio.Event().wait()

    _, session = await connect(HttpTransport(await fake_server(web.get("/version", freeze))))
    monkeypatch.setattr("windlass_dashboard.gateway.upstream.RESPONSE_SECONDS", 0.01)
    assert all(message.startswith("the API server did not respond") for message in await messages_of(session))


@pytest.mark.parametrize(
    ("error", "message"),
    [
        (ConfigError("the credential plugin failed"), "the credential plugin failed"),
        (KeyError("private"), "internal error in `windlass dashboard`; its terminal shows the details"),
    ],
)
async def test_only_the_text_of_an_expected_error_reaches_the_page(connect, fake_server, error, message):
    def fail(*_arguments):
        raise error

    transport = HttpTransport(await fake_server())
    _, session = await connect(transport)
    transport.stream = transport.websocket = fail
    assert await messages_of(session) == [message] * 3


async def test_the_kubeconfigs_impersonation_applies_to_every_route(connect, windlass_module_cluster, tmp_path):
    config = yaml.safe_load(windlass_module_cluster.kubeconfig.read_text())
    config["users"][0]["user"]["as"] = "viewer"
    config["clusters"][0]["cluster"]["tls-server-name"] = "localhost"
    (tmp_path / "kubeconfig").write_text(yaml.safe_dump(config))
    gateway, session = await connect(tmp_path / "kubeconfig")
    assert gateway.user == "viewer"
    assert await status(session, NAMESPACES, **{"Impersonate-User": "admin"}) == 403
    async with session.ws_connect("/streams") as streams:
        await streams.send_json({"id": 1, "target": "/api/v1/pods?watch=true"})
        assert '"viewer" cannot watch' in (await streams.receive_json())["error"]["message"]
    async with session.ws_connect("/exec", params={"target": "/api/v1/namespaces/default/pods/web/exec"}) as shell:
        assert json.loads((await shell.receive_bytes())[1:])["code"] == 403
