"""HTTP, TCP and gRPC probes against servers that behave badly."""

import asyncio
import socket
import ssl
import threading
from contextlib import asynccontextmanager

import pytest

from tests.support.grpc_health import finished, grpc_server
from windlass.auth.pki import CertificateAuthority, CertificateRequest
from windlass.version import KUBERNETES_LEVEL
from windlass_hostagent.pods.probes.dial import probe_tcp
from windlass_hostagent.pods.probes.grpc import decode_status, encode_request, outcome_of, probe_grpc
from windlass_hostagent.pods.probes.http import http_target, probe_http, request_bytes
from windlass_hostagent.pods.probes.results import Result
from windlass_hostagent.pods.probes.spec import ProbeError

OK = b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok"


@asynccontextmanager
async def server(answer, *, tls=None):
    """A server that hands each connection's request to `answer(request, writer)`; yields port and requests seen."""
    requests, handlers = [], []

    async def serve(reader, writer):
        handlers.append(asyncio.current_task())
        try:
            request = await reader.readuntil(b"\r\n\r\n")
            requests.append(request.decode())
            result = answer(request, writer)
            if asyncio.iscoroutine(result):
                await result
            await writer.drain()
        except OSError, asyncio.IncompleteReadError:
            requests.append("broken")
        finally:
            writer.close()

    listening = await asyncio.start_server(serve, "127.0.0.1", 0, ssl=tls)
    async with listening:
        yield listening.sockets[0].getsockname()[1], requests
        await finished(handlers)


def target(port, ip="127.0.0.1", container=None, **action):
    return http_target({"port": port, "path": "/healthz", **action}, container or {}, ip)


@pytest.mark.parametrize(
    ("status", "result"),
    [(200, "success"), (204, "success"), (400, "failure"), (404, "failure"), (503, "failure")],
)
async def test_the_status_decides(status, result):
    async with server(lambda _, w: w.write(b"HTTP/1.1 %d x\r\nContent-Length: 0\r\n\r\n" % status)) as (port, _):
        outcome = await probe_http(target(port), 5)
    assert outcome.result == result
    assert outcome.message == ("" if result == "success" else f"HTTP probe failed with statuscode: {status}")


async def test_the_text_of_an_error_page_is_kept():
    page = b"HTTP/1.1 503 x\r\n\r\n<html><style>a{}</style><h1>database\n down</h1>" + b"x" * 5000
    async with server(lambda _, w: w.write(page)) as (port, _):
        outcome = await probe_http(target(port), 5)
    assert outcome.response.startswith("status 503: database down xxx")
    assert len(outcome.response) < 800


async def test_header_lines_may_end_without_a_carriage_return():
    async with server(lambda _, w: w.write(b"HTTP/1.1 200 OK\nContent-Length: 0\n\n")) as (port, _):
        assert (await probe_http(target(port), 5)).result == "success"


async def test_headers_port_names_and_the_user_agent():
    container = {"ports": [{"name": "web", "containerPort": 0}]}
    async with server(lambda _, w: w.write(OK)) as (port, requests):
        container["ports"][0]["containerPort"] = port
        headers = [{"name": "Host", "value": "app.example"}, {"name": "X-A", "value": "1"}]
        outcome = await probe_http(target("web", container=container, httpHeaders=headers, path="a b?c=d"), 5)
    assert outcome.result == "success"
    lines = requests[0].splitlines()
    assert lines[0] == "GET /a%20b?c=d HTTP/1.1"
    assert {"Host: app.example", "X-A: 1", f"User-Agent: kube-probe/{KUBERNETES_LEVEL}", "Connection: close"} <= set(
        lines
    )
    assert sum(line.lower().startswith("host:") for line in lines) == 1


def test_an_empty_value_removes_a_default_header():
    headers = [{"name": name, "value": ""} for name in ("accept", "User-Agent", "X-Own")]
    assert request_bytes(target(80, httpHeaders=headers)).splitlines()[2:] == [b"X-Own: ", b"Connection: close", b""]


def test_no_header_becomes_two():
    evil = target(80, httpHeaders=[{"name": "X", "value": "a\r\nHost: other"}])
    with pytest.raises(ProbeError):
        request_bytes(evil)


def test_the_host_field_wins_over_the_pods_address():
    assert target(80, host="198.51.100.7").host == "198.51.100.7"
    assert target(80, ip="2001:db8::1").url == "http://[2001:db8::1]:80/healthz"


async def test_a_certificate_is_not_checked(tmp_path):
    certificate, key = CertificateAuthority(tmp_path).issue("web", CertificateRequest("web", hosts=("web.example",)))
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(certificate, key)
    async with server(lambda _, w: w.write(OK), tls=context) as (port, _):
        assert (await probe_http(target(port, scheme="HTTPS"), 5)).result == "success"


async def test_a_closed_port():
    async with server(lambda _, w: None) as (port, _):
        pass
    outcome = await probe_http(target(port), 5)
    assert outcome.result == "failure"
    url = f"http://127.0.0.1:{port}/healthz"
    assert outcome.message == f'Get "{url}": dial tcp 127.0.0.1:{port}: connect: connection refused'
    outcome = await probe_tcp("127.0.0.1", port, 5)
    assert outcome.message == f"dial tcp 127.0.0.1:{port}: connect: connection refused"


async def test_a_redirect_on_the_same_host_is_followed():
    def answer(request, writer):
        moved = b"HTTP/1.1 302 Found\r\nLocation: /there\r\nContent-Length: 0\r\n\r\n"
        writer.write(moved if b"GET /healthz" in request else OK)

    async with server(answer) as (port, requests):
        assert (await probe_http(target(port), 5)).result == "success"
    assert [r.split()[1] for r in requests] == ["/healthz", "/there"]


async def test_a_redirect_to_another_host_is_not_followed():
    """The other server never hears of it."""
    async with server(lambda _, w: w.write(OK)) as (other, heard):
        moved = f"HTTP/1.1 302 Found\r\nLocation: http://localhost:{other}/\r\nContent-Length: 4\r\n\r\ngone".encode()
        async with server(lambda _, w: w.write(moved)) as (port, _):
            outcome = await probe_http(target(port), 5)
    assert outcome.result == Result.WARNING
    assert outcome.message == "Probe terminated redirects, Response body: gone"
    assert heard == []


async def test_redirects_in_a_circle_end():
    moved = b"HTTP/1.1 302 Found\r\nLocation: /healthz\r\nContent-Length: 0\r\n\r\n"
    async with server(lambda _, w: w.write(moved)) as (port, requests):
        outcome = await probe_http(target(port), 30)
    assert outcome.message.endswith("stopped after 10 redirects")
    assert len(requests) == 10


async def endless(writer, head):
    writer.write(head)
    while True:
        writer.write(b"x" * 65536)
        await writer.drain()


@pytest.mark.parametrize(
    ("head", "result"),
    [
        (b"HTTP/1.1 200 OK\r\n\r\n", "success"),
        (b"HTTP/1.1 500 no\r\n\r\n", "failure"),
        (b"HTTP/1.1 200 OK\r\nX: ", "failure"),
        (b"", "failure"),
    ],
)
async def test_an_endless_response_is_truncated(head, result):
    """Bounded bytes, whatever the container sends."""
    async with server(lambda _, w: endless(w, head)) as (port, requests):
        assert (await probe_http(target(port), 20)).result == result
        while "broken" not in requests:
            await asyncio.sleep(0)


async def test_a_silent_server_is_a_failure():
    async with server(lambda _, w: asyncio.sleep(30)) as (port, _):
        outcome = await probe_http(target(port), 0.05)
    assert outcome.message.endswith("context deadline exceeded")


async def test_a_server_that_hangs_up_is_a_failure():
    async with server(lambda _, w: None) as (port, _):
        assert (await probe_http(target(port), 5)).message.endswith(": EOF")


async def test_tcp_connects():
    async with server(lambda _, w: None) as (port, _):
        assert (await probe_tcp("127.0.0.1", port, 5)).result == "success"


async def test_grpc_serving():
    """C274."""
    async with grpc_server() as (port, health):
        assert (await probe_grpc("127.0.0.1", port, "db", 5)).result == "success"
    assert health.services == [encode_request("db")]


@pytest.mark.parametrize(
    ("options", "words"),
    [
        ({"status": 2}, 'service unhealthy (responded with "NOT_SERVING")'),
        ({"grpc_status": "12"}, "does not implement the grpc health protocol"),
        ({"grpc_status": "5"}, "code = 5"),
    ],
)
async def test_grpc_unhealthy(options, words):
    async with grpc_server(**options) as (port, _):
        outcome = await probe_grpc("127.0.0.1", port, "", 5)
    assert outcome.result == "failure"
    assert words in outcome.message


async def test_grpc_to_a_wrong_port():
    """C278."""
    async with server(lambda _, w: None) as (port, _):
        pass
    outcome = await probe_grpc("127.0.0.1", port, "", 5)
    assert outcome.message.startswith(f'timeout: failed to connect service "127.0.0.1:{port}" within 5s')


async def test_grpc_to_something_else():
    async with server(lambda _, w: w.write(OK)) as (port, _):
        assert (await probe_grpc("127.0.0.1", port, "", 5)).result == "failure"


@pytest.mark.parametrize("body", [b"", b"\1\0\0\0\0", b"\0\0\0\0\x09x", b"\0\0\0\0\2\x10\1", b"\0\0\0\0\1\x08"])
def test_a_malformed_grpc_response_is_a_failure(body):
    with pytest.raises(ProbeError):
        decode_status(body)


def test_an_http_error_is_not_a_grpc_response():
    assert outcome_of({":status": "502"}, b"").result == "failure"
    assert decode_status(b"\0\0\0\0\0") == 0


def test_a_long_service_name_has_a_long_length():
    assert encode_request("x" * 300)[5:8] == b"\x0a\xac\x02"


async def test_lookups_that_hang_leave_the_shared_threads_free(monkeypatch):
    resolves = threading.Event()
    resolve = socket.getaddrinfo
    monkeypatch.setattr(socket, "getaddrinfo", lambda _host, *rest: resolves.wait() and resolve("127.0.0.1", *rest))
    async with server(lambda _request, writer: writer.write(OK)) as (port, _):
        try:
            outcomes = await asyncio.gather(*(probe_tcp("slow.test", port, 0.01) for _ in range(40)))
            assert {outcome.result for outcome in outcomes} == {Result.FAILURE}
            assert await asyncio.wait_for(asyncio.to_thread(str, "free"), 30) == "free"
        finally:
            resolves.set()
        assert (await probe_tcp("slow.test", port, 30)).result is Result.SUCCESS
