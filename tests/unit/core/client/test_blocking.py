"""Commands run their coroutines without an event loop, on a transport that blocks."""

import asyncio
import signal
import socket
from concurrent.futures import ThreadPoolExecutor

import pytest

from windlass import clock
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
        responding(b"HTTP/1.1 200 OK\r\n" + rest).run_blocking(read)
    assert received == b"first"


def test_a_rejection_is_read_although_the_body_could_not_be_sent(responding):
    connection = responding(b"HTTP/1.1 413 Too Large\r\nContent-Length: 9\r\n\r\ntoo large")
    with pytest.raises(ApiError, match="too large"):
        connection.run_blocking(lambda client: client.raw("POST", "/", body=bytes(2**25)))


@pytest.mark.parametrize("inner", ["run", "run_blocking"])
def test_blocking_work_may_sleep_and_start_other_work(responding, inner):
    connection = responding(b"")

    async def work(_client):
        await clock.SystemClock().sleep(0)
        return getattr(connection, inner)(lambda _client: asyncio.sleep(0, "done"))

    assert connection.run_blocking(work) == "done"


def test_the_first_ctrl_c_interrupts_blocking_work(responding):
    async def work(_client):
        signal.raise_signal(signal.SIGINT)
        pytest.fail("a blocked request would go on waiting")

    previous = signal.signal(signal.SIGINT, signal.default_int_handler)
    try:
        with pytest.raises(KeyboardInterrupt):
            responding(b"").run_blocking(work)
    finally:
        signal.signal(signal.SIGINT, previous)
