"""How commands run their coroutines, and how their transport reads HTTP."""

import asyncio
import signal
import socket
from concurrent.futures import ThreadPoolExecutor

import pytest

from windlass.cli.connection import Connection
from windlass.cli.toolkit.streams import read_stream
from windlass.client.kubeconfig import Kubeconfig
from windlass.errors import ApiError, RequestTimeoutError

KUBECONFIG = """\
clusters: [{{name: c, cluster: {{server: "http://127.0.0.1:{port}"}}}}]
users: [{{name: c}}]
contexts: [{{name: c, context: {{cluster: c, user: c}}}}]
current-context: c
"""


@pytest.fixture
def responding(tmp_path):
    """Return a connection to a server that reads the head of one request, sends these bytes, and closes."""
    with socket.create_server(("127.0.0.1", 0)) as listener, ThreadPoolExecutor(1) as thread:

        def serve(response):
            with listener.accept()[0] as peer, peer.makefile("rb") as request:
                while request.readline().strip():
                    pass
                peer.sendall(response)

        def connect(response):
            if response:
                thread.submit(serve, response)
            (tmp_path / "kubeconfig").write_text(KUBECONFIG.format(port=listener.getsockname()[1]))
            return Connection(Kubeconfig([tmp_path / "kubeconfig"]))

        yield connect


@pytest.mark.parametrize(
    "rest", [b"Content-Length: 9\r\n\r\nfirst", b"Transfer-Encoding: chunked\r\n\r\n5\r\nfirst\r\n"]
)
def test_a_stream_that_is_cut_off_fails_after_what_has_arrived(responding, rest):
    received = bytearray()

    async def read(client):
        async with read_stream(client, "/", {}) as chunks:
            async for chunk in chunks:
                received.extend(chunk)

    with pytest.raises(RequestTimeoutError, match="the connection to the API server was lost"):
        responding(b"HTTP/1.1 200 OK\r\n" + rest).run_without_loop(read)
    assert received == b"first"


def test_a_rejection_is_read_although_the_body_could_not_be_sent(responding):
    connection = responding(b"HTTP/1.1 413 Too Large\r\nContent-Length: 9\r\n\r\ntoo large")
    with pytest.raises(ApiError, match="too large"):
        connection.run_without_loop(lambda client: client.raw("POST", "/", body=bytes(2**25)))


@pytest.mark.parametrize("inner", ["run", "run_light"])
def test_work_in_an_event_loop_may_start_other_work(responding, inner):
    connection = responding(b"")

    async def work(_client):
        return getattr(connection, inner)(lambda _client: asyncio.sleep(0, "done"))

    assert connection.run_light(work) == "done"


def test_work_that_needs_an_event_loop_is_not_taken_for_finished(responding):
    with pytest.raises(RuntimeError, match="may await only its client"):
        responding(b"").run_without_loop(lambda _client: asyncio.sleep(0))


def get(client):
    return client.raw("GET", "/")


@pytest.mark.parametrize("way", ["run_light", "run_without_loop"])
@pytest.mark.parametrize(
    "response",
    [
        b"HTTP/1.1 200 OK\r\ncontent-length:4\r\n\r\nbody",
        b"HTTP/1.0 200 OK\r\n\r\nbody",
        b"HTTP/1.1 103 Early Hints\r\nLink: a\r\n\r\nHTTP/1.1 200\r\nContent-Length: 4\r\n\r\nbody",
        b"HTTP/1.1 200 OK\r\nTransfer-Encoding: Chunked\r\n\r\n1;a=b\r\nb\r\n03\r\nody\r\n0\r\nTrailer: a\r\n\r\n",
    ],
)
def test_each_framing_of_a_body_is_read(responding, way, response):
    assert getattr(responding(response), way)(get).body == b"body"


@pytest.mark.parametrize(
    "response",
    [
        b"SSH-2.0-OpenSSH\r\n\r\n",
        b"RTSP/1.0 200 OK\r\n\r\n",
        pytest.param(b"HTTP/1.1 200 OK\r\nLink: " + b"a" * 2**21 + b"\r\n\r\n", id="endless line"),
        b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n1\r\nb0\r\n0\r\n\r\n",
        b"HTTP/1.1 200 OK\r\nContent-",
        pytest.param(b"HTTP/1.1 200 OK\r\n" + b"a: b\r\n" * 2**19 + b"\r\n", id="endless headers"),
        b"HTTP/1.1 200 OK\r\nContent-Length: -1\r\n\r\n",
        b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n1\r\nbody\r\n0\r\n\r\n",
        b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\nz\r\n",
    ],
)
def test_an_invalid_response_is_an_error(responding, response):
    with pytest.raises(RequestTimeoutError, match="invalid response"):
        responding(response).run_without_loop(get)


def test_a_response_to_head_has_no_body(responding):
    connection = responding(b"HTTP/1.1 200 OK\r\nContent-Length: 4\r\n\r\n")
    assert connection.run_without_loop(lambda client: client.raw("HEAD", "/")).body == b""


def test_ctrl_c_in_the_parser_is_no_lost_connection(responding, monkeypatch):
    def interrupt(*_):
        raise KeyboardInterrupt

    monkeypatch.setattr("windlass.client.access.http1.Response.on_body", interrupt)
    with pytest.raises(KeyboardInterrupt):
        responding(b"HTTP/1.0 200 OK\r\n\r\nbody").run_without_loop(get)


def test_the_first_ctrl_c_interrupts_blocking_work(responding):
    async def work(_client):
        signal.raise_signal(signal.SIGINT)
        pytest.fail("a blocked request would go on waiting")

    previous = signal.signal(signal.SIGINT, signal.default_int_handler)
    try:
        with pytest.raises(KeyboardInterrupt):
            responding(b"").run_without_loop(work)
    finally:
        signal.signal(signal.SIGINT, previous)
