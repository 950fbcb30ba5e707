"""The real nginx while endpoints and configuration change, with its Lua module and without."""

import re
import ssl
import threading
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import pytest

from tests.support.ingresses import cluster, ingress, make_secret, path
from tests.support.nginx import backends, serve
from tests.support.waiting import wait_until
from windlass.testing.ports import free_port
from windlass_network.ingress import nginx
from windlass_network.ingress.certificates import read_certificate
from windlass_network.ingress.workers import OLD_WORKER_TITLE, limit_old_workers

pytestmark = pytest.mark.nginx

URL = "http://a.example/"
TLS = [{"hosts": ["a.example"], "secretName": "tls"}]


@pytest.fixture(scope="module")
def pods():
    with backends("a", "b", "c") as addresses:
        yield addresses


@pytest.fixture(scope="module", params=[pytest.param(True, marks=pytest.mark.nginx_lua), False], ids=["lua", "plain"])
def running(request, tmp_path_factory):
    with serve(tmp_path_factory.mktemp("nginx"), {}, lua=request.param) as served:
        yield served


@pytest.fixture
def served(running, pods):
    running.endpoints = {"web": [pods["a"]], "next": [pods["b"]]}
    return running


def scale(served, objects, *addresses):
    served.endpoints["web"] = list(addresses)
    served.apply(objects)


def names(served, count, headers=None):
    return Counter(served.request(URL, headers).echo["name"] for _ in range(count))


def wait_for_every_worker(served, *expected):
    wait_until(lambda: names(served, 12).keys() == set(expected))


def open_websocket(served):
    connection = served.connect(URL)
    connection.sock.sendall(b"GET / HTTP/1.1\r\nHost: a.example\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n\r\n")
    assert b" 101 " in connection.sock.recv(4096)
    return closing(connection.sock)


def echoes(websocket):
    websocket.sendall(b"ping\n")
    return websocket.recv(5) == b"ping\n"


def test_requests_follow_the_endpoints_evenly(served, pods):
    objects = cluster(ingress())
    served.apply(objects)
    workers = served.workers()
    scale(served, objects, pods["b"], pods["c"])
    wait_for_every_worker(served, "b", "c")
    assert abs(names(served, 40)["b"] - 20) <= 2
    scale(served, objects)
    wait_until(lambda: served.get(URL) == 503)
    scale(served, objects, f"127.0.0.1:{free_port()}", pods["a"])
    wait_for_every_worker(served, "a")
    assert {served.get(URL, method="POST", body=b"x") for _ in range(6)} == {"a /"}
    assert (served.workers() == workers) == bool(served.nginx.lua_modules)


def test_a_canary_gets_its_share_while_it_has_endpoints(served):
    objects = cluster(ingress(), ingress("n", path(name="next"), annotations={"canary": "true", "canary-weight": "50"}))
    served.apply(objects)
    wait_for_every_worker(served, "a", "b")
    served.endpoints["next"] = []
    served.apply(objects)
    assert names(served, 20) == {"a": 20}


def test_a_session_stays_with_its_endpoint_until_that_is_removed(served, pods):
    objects = cluster(ingress(annotations={"affinity": "cookie", "session-cookie-name": "my-route"}))
    scale(served, objects, *pods.values())
    wait_for_every_worker(served, "a", "b", "c")
    first = served.request(URL)
    cookie = {"Cookie": "other=1; " + first.headers["Set-Cookie"].partition(";")[0]}
    assert names(served, 10, cookie) == {first.echo["name"]: 10}
    assert "Set-Cookie" not in served.request(URL, cookie).headers
    others = {name: address for name, address in pods.items() if name != first.echo["name"]}
    scale(served, objects, *others.values())
    wait_for_every_worker(served, *others)
    assert len(names(served, 10, cookie)) == 1


def test_persistent_sessions_do_not_move_to_new_endpoints(served, pods):
    objects = cluster(ingress(annotations={"affinity": "cookie", "affinity-mode": "persistent"}))
    served.apply(objects)
    wait_for_every_worker(served, "a")
    cookies = [{"Cookie": served.request(URL).headers["Set-Cookie"].partition(";")[0]} for _ in range(40)]
    scale(served, objects, *pods.values())
    wait_for_every_worker(served, "a", "b", "c")
    reached = {served.request(URL, cookie).echo["name"] for cookie in cookies}
    assert (reached == {"a"}) == bool(served.nginx.lua_modules)


def test_a_renewal_loses_no_post_of_a_client_that_never_retries(served, monkeypatch):
    for name in ("DRAIN_SECONDS", "DRAIN_SECONDS_WITHOUT_LUA"):
        monkeypatch.setattr(nginx, name, 60)
    served.apply(cluster(ingress(tls=TLS), secrets=[make_secret()]))
    started, done, target = threading.Barrier(3), threading.Event(), "/a%2Fb//c?x=%20"

    def post():
        connection = served.connect("https://a.example/")
        started.wait()
        while not done.wait(0.01):
            connection.request("POST", target, b"order")
            response = connection.getresponse()
            assert f'"path": "{target}"'.encode() in response.read()
            if response.will_close:
                connection = served.connect("https://a.example/")
        connection.close()

    with ThreadPoolExecutor() as pool:
        clients = [pool.submit(post) for _ in range(2)]
        started.wait()
        try:
            served.apply(cluster(ingress(tls=TLS), secrets=[renewed := make_secret()]))
        finally:
            done.set()
        assert [client.result() for client in clients] == [None, None]
    with closing(served.connect("https://a.example/")) as connection:
        shown = ssl.DER_cert_to_PEM_cert(connection.sock.getpeercert(binary_form=True))
        assert shown.encode() == read_certificate(renewed).chain
        connection.request("GET", "/")
        assert not connection.getresponse().will_close


def test_draining_workers_keep_restrictions_headers_and_the_path(served):
    annotations = {"denylist-source-range": "127.0.0.9", "enable-cors": "true", "cors-allow-origin": "http://b.example"}
    served.apply(cluster(ingress(annotations=annotations)))
    revision = (served.prefix / "loaded").read_text()
    served.nginx.files.announce("another")
    try:
        wait_until(lambda: all(served.request(URL).will_close for _ in range(12)))
        response = served.request(f"{URL}a%2Fb//c", {"Origin": "http://b.example"})
        assert response.echo["path"] == "/a%2Fb//c"
        assert response.headers["Access-Control-Allow-Origin"] == "http://b.example"
        assert served.get(URL, source="127.0.0.9") == 403
    finally:
        served.nginx.files.announce(revision)


def test_each_request_gets_an_id_of_its_own(served):
    served.apply(cluster(ingress()))
    ids = {served.request(URL).echo["headers"]["X-Request-ID"] for _ in range(20)}
    assert len(ids) == 20
    assert all(re.fullmatch("[0-9a-f]{32}", one) for one in ids)


def test_old_workers_keep_long_connections_up_to_a_limit(served, monkeypatch):
    for name in ("DRAIN_SECONDS", "DRAIN_SECONDS_WITHOUT_LUA"):
        monkeypatch.setattr(nginx, name, 0)
    served.apply(cluster(ingress()))
    with open_websocket(served) as oldest:
        served.apply(cluster(ingress(), ingress("b", host="b.example")))
        with open_websocket(served) as newer:
            served.apply(cluster(ingress(), ingress("c", host="c.example")))
            wait_until(lambda: sum(one.title.startswith(OLD_WORKER_TITLE) for one in served.members()) == 2)
            assert echoes(oldest)
            limit_old_workers(served.members(), 1)
            assert oldest.recv(1) == b""
            assert echoes(newer)


@pytest.mark.nginx_lua
@pytest.mark.parametrize("running", [True], ids=["lua"], indirect=True)
def test_an_old_worker_sends_a_late_request_to_the_current_endpoints(served, pods, monkeypatch):
    """Without Lua, a worker knows only the endpoints that it started with."""
    monkeypatch.setattr(nginx, "DRAIN_SECONDS", 0)
    served.apply(cluster(ingress()))
    with closing(served.connect(URL).sock) as upload:
        upload.sendall(b"POST / HTTP/1.1\r\nHost: a.example\r\nContent-Length: 1\r\nExpect: 100-continue\r\n\r\n")
        assert b" 100 " in upload.recv(4096)
        scale(served, cluster(ingress(), ingress("b", host="b.example")), pods["c"])
        upload.sendall(b"x")
        with upload.makefile("rb") as response:
            assert b'"name": "c"' in response.read()
