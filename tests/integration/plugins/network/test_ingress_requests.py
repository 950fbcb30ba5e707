"""One real nginx with many Ingresses: path matching, ingress-nginx's defaults and its annotations."""

import asyncio
import re
import ssl
from contextlib import closing
from dataclasses import replace

import h2.connection
import h2.events
import pytest

from tests.support.grpc_health import grpc_server
from tests.support.ingresses import cluster, ingress, make_secret, path, route, tls
from tests.support.nginx import backends, serve
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.nginx, pytest.mark.nginx_lua]

PROXY = "127.0.0.9"
AUTH = {"auth-url": "http://next.shop.svc.cluster.local/verify", "auth-response-headers": "X-User, X-Url, X-Groups"}
CORS = {"enable-cors": "true", "cors-allow-origin": "https://a.test:8443, https://*.b.test", "cors-max-age": "60"}
COOKIE = {"affinity": "cookie", "session-cookie-max-age": "60", "session-cookie-samesite": "lax"}
SOLVER = "/.well-known/acme-challenge/token"
INGRESSES = [
    ingress("exact", path("/foo", "Exact"), path("/dir/", "Exact"), path("/caf%C3%A9", "Exact"), host="exact.test"),
    ingress(
        "prefix",
        *(path("/foo"), path("/aaa/bbb", name="next"), path("/aaa"), path("/slash/")),
        path("/foo", "Exact", "next"),
        host="prefix.test",
    ),
    route("*.wild.test"),
    route("plain.test"),
    route("plain.test", "/buffers", {"proxy-buffer-size": "32k", "proxy-buffering": "on"}),
    route("plain.test", "/stream", {"proxy-request-buffering": "off"}),
    route("plain.test", "/vhost", {"upstream-vhost": "inner.test:81", "x-forwarded-prefix": "/outer"}),
    route("plain.test", "/cors", CORS),
    route("plain.test", "/any-origin", {"enable-cors": "true", **AUTH}),
    route("plain.test", "/cookie", COOKIE),
    route("plain.test", "/moved", {"permanent-redirect": "https://new.test$request_uri"}),
    route("plain.test", "/kept", {"permanent-redirect": "https://new.test/", "permanent-redirect-code": "308"}),
    route("plain.test", "/found", {"temporal-redirect": "$scheme://$host/x"}),
    route("plain.test", "/rpm", {"limit-rpm": "1", "limit-burst-multiplier": "2", "limit-whitelist": "127.0.0.2"}),
    route("plain.test", "/one", {"limit-connections": "1"}),
    route("plain.test", "/auth", AUTH),
    route("plain.test", "/signin", {**AUTH, "auth-signin": "https://login.test/start?from=$host"}),
    route("plain.test", "/own", {"auth-url": "http://$host/verify"}),
    route("plain.test", "/loop", {"auth-url": "http://$host/loop"}),
    route("plain.test", "/offloaded", {"force-ssl-redirect": "true"}),
    route("tls.test", tls=tls("tls")),
    route("grpc.test", "/", {"backend-protocol": "GRPC"}, service="grpc", tls=tls("tls")),
    route("root.test", "/", {"app-root": "/app", "server-alias": "alias.test, plain.test"}),
    route("www.site.test", "/", {"from-to-www-redirect": "true"}, tls=tls("tls", "www.site.test", "site.test")),
    route("locked.test", "/(.*)", {**AUTH, "use-regex": "true", "server-alias": "also.test"}, tls=tls("missing")),
    *(route(host, SOLVER, None, "ImplementationSpecific", "next") for host in ("locked.test", "also.test")),
]
CLUSTER = replace(
    cluster(*INGRESSES, secrets=[make_secret()]),
    ingress_class={"metadata": {"annotations": {"windlass.dev/trusted-proxies": PROXY}}},
)


@pytest.fixture(scope="module")
def served(tmp_path_factory):
    with backends("web", "next") as addresses:
        endpoints = {"grpc": [], **{name: [address] for name, address in addresses.items()}}
        with serve(tmp_path_factory.mktemp("nginx"), endpoints) as served:
            served.apply(CLUSTER)
            yield served


@pytest.mark.parametrize(
    ("target", "expected"),
    {
        "exact.test/foo": "web", "exact.test/foo/": 404, "exact.test/FOO": 404, "exact.test/bar": 404,
        "exact.test/dir/": "web", "exact.test/dir": 404, "exact.test/dir/x": 404, "exact.test/dir/%0A": 404,
        "exact.test/caf%C3%A9": "web", "exact.test/%66oo": "web", "exact.test/foo?q=/": "web",
        "prefix.test/foo": "next", "prefix.test/foo/": "web", "prefix.test/FOO": 404, "prefix.test/foobar": 404,
        "prefix.test/aaa/bbb": "next", "prefix.test/aaa/bbb/ccc": "next", "prefix.test/aaa/ccc": "web",
        "prefix.test/aaa/bbbxyz": "web", "prefix.test/aaaccc": 404, "prefix.test/aaa//bbb": "next",
        "prefix.test/slash": "web", "prefix.test/slash/": "web", "plain.test/a%2Fb//c/../d?x=%20": "web",
        "x.wild.test/": "web", "X.Wild.test:80/": "web", "y.x.wild.test/": 404, "wild.test/": 404, "none.test/": 404,
        "alias.test/x": "web", "plain.test/.windlass/drain/x": 404,
        f"locked.test{SOLVER}": "next", f"also.test{SOLVER}": "next", "also.test/x": 308,
    }.items(),
)  # fmt: skip
def test_matching_leaves_the_path_as_it_is(served, target, expected):
    wanted = expected if isinstance(expected, int) else f"{expected} /{target.partition('/')[2]}"
    assert served.get(f"http://{target}") == wanted


FORGED = {
    "X-Forwarded-For": "198.51.100.1, 203.0.113.7", "X-Forwarded-Proto": "https", "X-Forwarded-Host": "outer.test",
    "X-Real-IP": "203.0.113.8", "Proxy": "http://proxy.test",
}  # fmt: skip


def forwarded(headers):
    return [headers[f"X-Forwarded-{name}"] for name in ("For", "Proto", "Host", "Port")] + [headers["X-Real-IP"]]


def test_only_a_trusted_proxy_describes_the_client(served):
    direct = served.request("http://plain.test/", FORGED).echo["headers"]
    assert forwarded(direct) == ["127.0.0.1", "http", "plain.test", str(served.listen.http_port), "127.0.0.1"]
    assert not {"Proxy", "Connection"} & direct.keys()
    proxied = served.request("http://plain.test/offloaded", FORGED, source=PROXY).echo["headers"]
    assert forwarded(proxied) == ["203.0.113.7", "https", "outer.test", "443", "203.0.113.7"]
    assert served.get("http://plain.test/offloaded", FORGED) == 308


def test_the_request_id_reaches_the_backend_and_the_access_log(served):
    assert served.request("http://plain.test/", {"X-Request-ID": "mine"}).echo["headers"]["X-Request-ID"] == "mine"
    generated = served.request("http://plain.test/logged").echo["headers"]["X-Request-ID"]
    line = (
        rf'127.0.0.1 - - \[.*\] "GET /logged HTTP/1.1" 200 .* \[shop/plain.test/web\] \[shop.web.80\] .* {generated}\n'
    )
    assert len(generated) == 32
    wait_until(lambda: re.search(line, (served.prefix / "access.log").read_text()))


def test_a_chunked_upload_gets_a_length_unless_buffering_is_off(served):
    assert served.request("http://plain.test/", method="POST", body=iter([b"x" * 50000] * 2)).echo["length"] == 100000
    with closing(served.connect("http://plain.test/")) as connection:
        connection.request("POST", "/stream", headers={"Transfer-Encoding": "chunked"})
        assert b'"Transfer-Encoding": "chunked"' in connection.getresponse().read()
    assert served.get("http://plain.test/", {"Content-Length": "2000000"}, method="POST") == 413


def test_an_event_arrives_before_its_response_ends(served):
    with closing(served.connect("https://tls.test/")) as connection:
        connection.request("GET", "/events")
        assert connection.getresponse().readline() == b"data: x\n"


@pytest.mark.parametrize(("target", "size", "status"), [("/", 12000, 200), ("/", 24000, 502), ("/buffers", 24000, 200)])
def test_large_response_headers(served, target, size, status):
    assert served.request(f"http://plain.test{target}", {"X-Pad": str(size)}).status == status


def test_upstream_vhost(served):
    headers = served.request("http://plain.test/vhost").echo["headers"]
    found = headers["Host"], headers["X-Forwarded-Host"], headers["X-Forwarded-Prefix"]
    assert found == ("inner.test:81", "plain.test", "/outer")


def test_hsts_needs_a_real_certificate(served):
    urls = ("https://tls.test/", "http://tls.test/", "https://plain.test/", "https://locked.test/")
    found = [served.request(url).headers["Strict-Transport-Security"] for url in urls]
    assert found == ["max-age=31536000; includeSubDomains", None, None, None]


@pytest.mark.parametrize(
    ("origin", "allowed"),
    {
        "https://a.test:8443": True, "https://x.b.test": True, "https://a.test": False, "https://aXtest:8443": False,
        "https://y.x.b.test": False, "https://x.b.test.other.test": False, "": False,
    }.items(),
)  # fmt: skip
def test_cors_for_listed_origins(served, origin, allowed):
    for method, status in (("GET", 200), ("OPTIONS", 204 if allowed else 200)):
        response = served.request("http://plain.test/cors", {"Origin": origin}, method=method)
        found = [response.headers.get_all(f"Access-Control-{name}") for name in ("Allow-Origin", "Max-Age")]
        assert (response.status, found) == (status, [[origin], ["60"]] if allowed else [None, None])


def test_a_preflight_needs_no_authentication(served):
    responses = [served.request("http://plain.test/any-origin", method=method) for method in ("OPTIONS", "GET")]
    assert [(one.status, one.headers["Access-Control-Allow-Origin"]) for one in responses] == [(204, "*"), (401, "*")]


def test_the_session_cookie(served):
    cookie = served.request("https://plain.test/cookie", {"Cookie": "INGRESSCOOKIE=$x"}).headers["Set-Cookie"]
    assert re.fullmatch(r"INGRESSCOOKIE=\w{32}; Path=/cookie; Max-Age=60; SameSite=Lax; Secure; HttpOnly", cookie)


@pytest.mark.parametrize(
    ("url", "status", "location"),
    [
        ("http://plain.test/moved/%0D%0Aa?b", 301, "https://new.test/moved/%0D%0Aa?b"),
        ("http://plain.test/kept", 308, "https://new.test/"),
        ("http://plain.test/found", 302, "http://plain.test/x"),
        ("http://root.test:81/", 302, "http://root.test:81/app"),
        ("http://alias.test/", 302, "http://alias.test/app"),
        ("https://site.test:444/a?b", 308, "https://www.site.test:444/a?b"),
        ("http://tls.test/a?b", 308, "https://tls.test:{https}/a?b"),
        (
            "http://plain.test/signin?a=1&b=2",
            302,
            "https://login.test/start?from=plain.test&rd=http://plain.test%2Fsignin%3Fa%3D1%26b%3D2",
        ),
    ],
)
def test_redirects(served, url, status, location):
    response = served.request(url)
    assert (response.status, response.headers["Location"]) == (status, location.format(https=served.listen.https_port))


def test_rate_limit(served):
    statuses = [
        [served.request("http://plain.test/rpm", source=f"127.0.0.{n}").status for _ in range(5)] for n in (1, 2)
    ]
    assert (statuses[0][:3], statuses[0][4], statuses[1]) == ([200] * 3, 503, [200] * 5)


def test_connection_limit(served):
    with closing(served.connect("http://plain.test/")) as connection:
        connection.sock.sendall(b"GET /one HTTP/1.1\r\nHost: plain.test\r\nUpgrade: websocket\r\n\r\n")
        assert b" 101 " in connection.sock.recv(4096)
        assert [served.get("http://plain.test/one", source=f"127.0.0.{n}") for n in (1, 2)] == [503, "web /one"]


@pytest.mark.parametrize("url", ["http://plain.test/auth", "http://plain.test/own", "https://also.test/x"])
def test_the_authentication_service_decides(served, url):
    assert [served.request(url, {"X-Token": token}).status for token in ("", "eve", "ann")] == [401, 403, 200]


def test_the_backend_gets_the_identity_from_the_authentication_service_only(served):
    sent = {"X-Token": "ann", "X-User": "root", "X-Groups": "admins"}
    response = served.request("http://plain.test/auth?q", sent, method="POST", body=b"order")
    found = [response.echo["headers"].get(name) for name in ("X-User", "X-Groups", "X-Url")]
    assert found == ["ann", None, "http://plain.test/auth?q"]
    assert (response.echo["length"], response.headers["Set-Cookie"]) == (5, "renewed=1")


def test_an_authentication_url_that_requires_itself_fails(served):
    assert served.get("http://plain.test/loop") == 500


async def test_grpc_calls_and_their_trailers_pass_through(served):
    async with grpc_server() as (port, health):
        served.endpoints["grpc"] = [f"127.0.0.1:{port}"]
        await asyncio.to_thread(served.apply, CLUSTER)
        data, trailers = await call(served.listen.https_port, b"\0\0\0\0\4\x0a\2db")
    assert health.services == [b"\0\0\0\0\4\x0a\2db"]
    assert (data, trailers) == (b"\0\0\0\0\2\x08\1", [(b"grpc-status", b"0")])


async def call(port, message):
    """Make a gRPC call over HTTP/2 and TLS; return the message and the trailers."""
    context = ssl.create_default_context()
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    context.set_alpn_protocols(["h2"])
    reader, writer = await asyncio.open_connection("127.0.0.1", port, ssl=context, server_hostname="grpc.test")
    connection = h2.connection.H2Connection()
    connection.initiate_connection()
    head = {":method": "POST", ":scheme": "https", ":authority": "grpc.test", ":path": "/grpc.health.v1.Health/Check"}
    connection.send_headers(1, [*head.items(), ("content-type", "application/grpc"), ("te", "trailers")])
    connection.send_data(1, message, end_stream=True)
    found, trailers, ended = b"", None, False
    async with asyncio.timeout(30):
        while not ended:
            writer.write(connection.data_to_send())
            for event in connection.receive_data(await reader.read(65536)):
                found += event.data if isinstance(event, h2.events.DataReceived) else b""
                trailers = event.headers if isinstance(event, h2.events.TrailersReceived) else trailers
                ended = ended or isinstance(event, h2.events.StreamEnded)
    writer.close()
    await writer.wait_closed()
    return found, trailers
