"""Every way of connecting honours a kubeconfig's `as`, `exec`, `tls-server-name` and `proxy-url`."""

import asyncio
import json
import socket

import pytest
import yaml

from tests.support.kubeconfigs import CASES, EXEC, TOKEN, Site
from windlass.cli.connection import Connection
from windlass.client import HttpRequest, load_kubeconfig
from windlass.client.kubeconfig import Kubeconfig
from windlass.errors import ConfigError, UnavailableError, WindlassError


@pytest.fixture
async def site(tmp_path):
    async with Site(tmp_path).running() as running:
        yield running


async def request(transport, path="/"):
    return json.loads((await transport.request(HttpRequest("GET", path))).body)


async def stream(transport):
    async with transport.stream(HttpRequest("GET", "/")) as opened:
        return json.loads(b"".join([chunk async for chunk in opened.chunks]))


async def websocket(transport):
    async with transport.websocket(HttpRequest("GET", "/socket"), ()) as opened:
        return json.loads((await opened.receive()).data)


async def after_failover(transport):
    transport.reserved().switch(transport.server)
    return await request(transport.reserved())


def blocking_get(connection):
    return connection.get("/")


def blocking_request(connection):
    return connection.run_without_loop(lambda client: request(client.transport))


def blocking_stream(connection):
    return connection.run_without_loop(lambda client: stream(client.transport))


def websocket_without_loop(connection):
    return connection.run_without_loop(lambda client: websocket(client.transport))


def light_request(connection):
    return connection.run_light(lambda client: request(client.transport))


def light_websocket(connection):
    return connection.run_light(lambda client: websocket(client.transport))


BLOCKING = (blocking_get, blocking_request, blocking_stream, websocket_without_loop, light_request, light_websocket)


async def seen_through(path, way):
    kubeconfig = Kubeconfig([path])
    transport = kubeconfig.transport()
    try:
        return await (asyncio.to_thread(way, Connection(kubeconfig)) if way in BLOCKING else way(transport))
    finally:
        await kubeconfig.reader.close()
        await transport.close()


@pytest.mark.parametrize("name", CASES)
async def test_the_server_sees_what_the_kubeconfig_says(site, name):
    cluster, user, expected = CASES[name]
    for way in (request, stream, websocket, after_failover, *BLOCKING):
        path = site.kubeconfig(cluster, user)
        if isinstance(expected, dict):
            assert await seen_through(path, way) == expected
            continue
        with pytest.raises(WindlassError) as caught:
            await seen_through(path, way)
        assert expected in str(caught.value)
        assert "u:wrong" not in str(caught.value)


@pytest.mark.parametrize(
    ("cluster", "user", "message"),
    [
        ({}, {"auth-provider": {"name": "oidc"}}, "user 'c': auth-provider is not supported; use an `exec`"),
        ({}, {"As": "viewer"}, "unknown field As; did you mean as?"),
        ({}, {"as": "v", "as-group": ["a"]}, "did you mean as-groups?"),
        ({}, {"token-file": "t"}, "did you mean tokenFile?"),
        ({"as": "viewer"}, {}, "cluster 'c': unknown field as; as belongs to the user"),
        ({"server": "https://a:port"}, {}, "cluster 'c': Port"),
    ],
)
async def test_a_field_that_would_be_ignored_is_rejected(site, cluster, user, message):
    with pytest.raises(ConfigError) as caught:
        load_kubeconfig(site.kubeconfig(cluster, TOKEN | user))
    assert message in str(caught.value)


@pytest.mark.parametrize(
    "layout",
    [
        "{first}\n---\n{second}",
        "users: [{{name: c, user: {{token: second}}}}]\n{first}",
        "{first}\ncontexts: [null, {{name: c, context: {{cluster: c, user: c}}}}]",
        "{first}\nusers: [{{name: a, user: &a {{token: static}}}}, {{name: c, user: {{<<: *a}}}}]",
    ],
    ids=["two documents", "repeated key", "null entry", "anchor"],
)
async def test_an_odd_layout_is_read_as_by_kubectl(site, layout):
    path = site.kubeconfig({}, TOKEN)
    first = yaml.safe_dump(json.loads(path.read_text()))
    path.write_text(layout.format(first=first, second=first.replace("static", "second")))
    assert await seen_through(path, request) == {"token": "static"}


async def test_a_certificate_file_may_be_larger_than_a_pipe(site):
    (site.directory / "long.crt").write_text("# a comment\n" * 2**17 + (site.directory / "al.crt").read_text())
    path = site.kubeconfig({}, {"client-certificate": "long.crt", "client-key": "al.key"})
    assert await seen_through(path, request) == {"certificate": "al"}


async def test_a_server_keeps_its_path(site):
    path = site.kubeconfig({"server": "https://a//k8s/é%20/?b#c"}, TOKEN)
    assert Kubeconfig([path]).server == "https://a/k8s/%C3%A9%20"


async def test_a_plugin_runs_again_after_a_401_or_expiry(site):
    transport = load_kubeconfig(site.kubeconfig({}, {"exec": EXEC}))
    try:
        at_once = await asyncio.gather(request(transport), request(transport.reserved()), stream(transport))
        assert at_once == [{"token": "run1"}] * 3
        site.respond_with("token", token="TOKEN", expirationTimestamp="2020-01-01T00:00:00Z")
        tokens = [(await request(transport, path))["token"] for path in ("/unauthorized", "/", "/")]
        assert tokens == ["run1", "run2", "run3"]
    finally:
        await transport.close()


@pytest.mark.parametrize("way", [request, *BLOCKING])
@pytest.mark.parametrize("scheme", ["", "http", "socks5"])
async def test_a_refused_connection_is_described_in_plain_words(site, way, scheme):
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        address = f"127.0.0.1:{closed.getsockname()[1]}"
        cluster = {"proxy-url": f"{scheme}://u:p@{address}"} if scheme else {"server": f"https://{address}"}
        with pytest.raises(UnavailableError, match=f"{'the proxy' if scheme else 'at'} {address}: connection refused$"):
            await seen_through(site.kubeconfig(cluster, TOKEN), way)
