"""Between uvicorn and the socket: head and body of an answer leave together, and nothing stays behind."""

import asyncio
import logging

import pytest
from uvicorn.config import Config
from uvicorn.server import ServerState

from windlass.serving import http
from windlass.serving.http import HEAD_BYTES, JOIN_BYTES, PIECE_BYTES, PeerCertificateProtocol
from windlass.serving.links import StreamAbortedError

HEAD_END = b"\r\n\r\n"


class Wire(asyncio.Transport):
    def __init__(self):
        super().__init__()
        self.writes = []
        self.closed = False

    def write(self, data):
        self.writes.append(bytes(data))

    def close(self):
        self.closed = True

    abort = close

    def is_closing(self):
        return self.closed

    def pause_reading(self):
        """Nothing comes anyway."""

    resume_reading = pause_reading


def connect(app, wire):
    config = Config(app, log_config=None, access_log=False, server_header=False, date_header=False, lifespan="off")
    config.load()
    connection = PeerCertificateProtocol(config=config, server_state=ServerState(), app_state={})
    connection.connection_made(wire)
    return connection


async def exchange(app, request, answers=1):
    """Feed requests to a connection; return its other side when so many have been answered."""
    done = asyncio.Semaphore(0)

    async def watched(scope, receive, send):
        try:
            await app(scope, receive, send)
        finally:
            asyncio.get_running_loop().call_soon(done.release)

    wire = Wire()
    connection = connect(watched, wire)
    connection.data_received(request)
    async with asyncio.timeout(10):
        for _ in range(answers):
            await done.acquire()
        await asyncio.sleep(0)
    connection.connection_lost(None)
    return wire


def answering(*bodies, length=True, status=200):
    async def app(_scope, _receive, send):
        headers = [(b"content-length", str(sum(map(len, bodies))).encode())] if length else []
        await send({"type": "http.response.start", "status": status, "headers": headers})
        for index, body in enumerate(bodies):
            await send({"type": "http.response.body", "body": body, "more_body": index < len(bodies) - 1})

    return app


GET = b"GET / HTTP/1.1\r\nHost: x\r\n\r\n"


async def test_a_small_response_is_one_write():
    wire = await exchange(answering(b"hello"), GET)
    assert len(wire.writes) == 1
    assert wire.writes[0].startswith(b"HTTP/1.1 200 OK\r\n")
    assert wire.writes[0].endswith(HEAD_END + b"hello")


async def test_a_large_body_is_not_copied_behind_its_head():
    body = b"x" * (JOIN_BYTES + 1)
    wire = await exchange(answering(body), GET)
    assert [len(write) for write in wire.writes[1:]] == [len(body)]
    assert wire.writes[0].endswith(HEAD_END)


@pytest.mark.parametrize("rest", [0, 1])
async def test_a_long_body_is_written_in_pieces(rest):
    pieces = [b"a" * PIECE_BYTES, b"b" * PIECE_BYTES, *[b"c"] * rest]
    wire = await exchange(answering(b"".join(pieces)), GET + GET, answers=2)
    assert [write for write in wire.writes if not write.startswith(b"HTTP/1.1 200")] == pieces * 2


async def test_a_long_chunk_of_a_stream_is_written_whole():
    body = b"x" * (PIECE_BYTES + 1)
    wire = await exchange(answering(body, length=False), GET)
    assert wire.writes[1:] == [b"%x\r\n%b\r\n0\r\n\r\n" % (len(body), body)]


async def test_a_streams_headers_are_sent_with_its_empty_first_chunk():
    """A watch that has nothing to tell yet has begun all the same."""

    async def app(_scope, _receive, send):
        await send({"type": "http.response.start", "status": 200, "headers": []})
        await send({"type": "http.response.body", "body": b"", "more_body": True})
        await send({"type": "http.response.body", "body": b"event", "more_body": True})
        await send({"type": "http.response.body", "body": b"", "more_body": False})

    wire = await exchange(app, GET)
    assert wire.writes[0].endswith(b"transfer-encoding: chunked" + HEAD_END)
    assert wire.writes[1:] == [b"5\r\nevent\r\n", b"0\r\n\r\n"]


@pytest.mark.parametrize(("method", "status"), [(b"HEAD", 200), (b"GET", 204)])
async def test_a_response_without_a_body_is_sent(method, status):
    wire = await exchange(answering(b"", status=status), GET.replace(b"GET", method))
    assert b"".join(wire.writes).count(HEAD_END) == 1


async def test_a_closing_response_is_sent_before_the_connection_ends():
    wire = await exchange(answering(b"bye"), b"HEAD / HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n")
    assert wire.closed
    assert b"connection: close" in b"".join(wire.writes).lower()


async def test_100_continue_is_not_held_back():
    async def app(_scope, receive, send):
        message = await receive()
        assert message["body"] == b"ab"
        await answering(b"done")(_scope, receive, send)

    request = b"POST / HTTP/1.1\r\nHost: x\r\nContent-Length: 2\r\nExpect: 100-continue\r\n\r\nab"
    wire = await exchange(app, request)
    assert wire.writes[0] == b"HTTP/1.1 100 Continue\r\n\r\n"
    assert wire.writes[1].endswith(HEAD_END + b"done")


async def test_an_application_that_fails_after_its_head_closes_the_connection(caplog):
    async def app(_scope, _receive, send):
        await send({"type": "http.response.start", "status": 200, "headers": []})
        raise RuntimeError("halfway")

    with caplog.at_level(logging.CRITICAL):
        wire = await exchange(app, GET)
    assert wire.closed


@pytest.mark.parametrize(
    ("length", "body"), [(b"2", b"three"), (b"9", b"three")], ids=["longer than its head says", "shorter"]
)
async def test_a_body_of_another_length_ends_the_connection(length, body, caplog):
    """The client must not take what follows for another answer."""

    async def app(_scope, _receive, send):
        await send({"type": "http.response.start", "status": 200, "headers": [(b"content-length", length)]})
        await send({"type": "http.response.body", "body": body})

    with caplog.at_level(logging.CRITICAL):
        wire = await exchange(app, GET)
    assert wire.closed


@pytest.mark.parametrize("value", [b"a\r\nset-cookie: b", b"a\nset-cookie: b", b"a\rset-cookie: b"])
async def test_a_header_is_one_line(value, caplog):
    async def app(_scope, _receive, send):
        await send({"type": "http.response.start", "status": 200, "headers": [(b"location", value)]})
        await send({"type": "http.response.body", "body": b""})

    with caplog.at_level(logging.CRITICAL):
        wire = await exchange(app, GET)
    assert wire.writes[0].startswith(b"HTTP/1.1 500 ")
    assert b"set-cookie" not in wire.writes[0]


async def test_pipelined_requests_are_served_in_order():
    async def app(scope, _receive, send):
        await asyncio.sleep(0)
        await answering(scope["path"].encode())(scope, _receive, send)

    wire = await exchange(
        app, b"GET /one%20two HTTP/1.1\r\nHost: x\r\n\r\nGET /three HTTP/1.1\r\nHost: x\r\n\r\n", answers=2
    )
    assert [write.rpartition(HEAD_END)[2] for write in wire.writes] == [b"/one two", b"/three"]


async def test_a_head_that_never_ends_is_cut_off(monkeypatch):
    monkeypatch.setattr(http, "HEAD_SECONDS", 0.01)
    closed = asyncio.Event()

    async def app(scope, receive, send):
        await answering(b"hello")(scope, receive, send)
        await closed.wait()  # so that the connection lives on

    wire = Wire()
    wire.abort = closed.set
    connection = connect(app, wire)
    connection.data_received(GET + GET[:9])
    async with asyncio.timeout(10):
        await closed.wait()
    assert wire.writes


CHUNKED = b"POST / HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n"
PIECE = b"a" * (HEAD_BYTES // 8)


@pytest.mark.parametrize(
    ("start", "piece", "refused"),
    [
        pytest.param(b"GET /", PIECE, True, id="path"),
        pytest.param(b"GET / HTTP/1.1\r\nName: ", PIECE, True, id="one header"),
        pytest.param(b"GET / HTTP/1.1\r\n", b"Name: %b\r\n" % PIECE, True, id="many headers"),
        pytest.param(CHUNKED + b"0\r\nName: ", PIECE, True, id="trailer"),
        pytest.param(CHUNKED, b"%x\r\n%b\r\n" % (len(PIECE), PIECE), False, id="body"),
    ],
)
async def test_header_size_is_limited(start, piece, refused):
    wire = Wire()
    connection = connect(answering(b"hello"), wire)
    connection.data_received(start)
    for _ in range(9):
        connection.data_received(piece)
    assert wire.closed == refused
    assert (b"headers are longer than" in b"".join(wire.writes)) == refused
    connection.connection_lost(None)
    await asyncio.gather(*connection.tasks)


@pytest.fixture
async def elapse(monkeypatch):
    """Stop the loop's clock; returns what moves it on, and runs what is due."""
    loop = asyncio.get_running_loop()
    now = loop.time()
    monkeypatch.setattr(loop, "time", lambda: now)

    async def move(seconds):
        nonlocal now
        now += seconds
        for _ in range(5):
            await asyncio.sleep(0)

    return move


async def test_a_connection_is_closed_when_it_has_been_idle_since_its_last_response(elapse):
    """Half a body after a refusal is no reason to keep it."""
    wire = Wire()
    connection = connect(answering(b"no", status=401), wire)
    for data in (GET, GET, CHUNKED, b"1\r\n"):
        assert not wire.closed
        connection.data_received(data)
        await elapse(0)
        await elapse(connection.timeout_keep_alive * 0.6)
    assert wire.closed


async def test_a_connection_that_waits_for_its_response_is_not_idle(elapse):
    turns = asyncio.Semaphore(1)

    async def app(scope, receive, send):
        await turns.acquire()
        await answering(b"hello")(scope, receive, send)

    wire = Wire()
    connection = connect(app, wire)
    for data in (GET + GET[:9], GET[9:]):
        connection.data_received(data)
        await elapse(0)
    await elapse(connection.timeout_keep_alive * 2)
    turns.release()
    await elapse(0)
    assert [b"connection: close" in response for response in wire.writes] == [False, False]


async def test_a_response_that_fails_half_way_closes_its_connection_without_a_last_chunk():
    async def app(_scope, _receive, send):
        await send({"type": "http.response.start", "status": 200, "headers": []})
        await send({"type": "http.response.body", "body": b"half", "more_body": True})
        raise ConnectionResetError

    wire = await exchange(app, b"GET / HTTP/1.1\r\n\r\n")
    assert wire.closed
    assert b"".join(wire.writes).endswith(b"4\r\nhalf\r\n")


@pytest.mark.parametrize(("headers", "closed"), [([], True), ([(b"content-length", b"2")], False)])
async def test_a_shutdown_ends_streams_and_lets_other_responses_finish(headers, closed):
    started, finish = asyncio.Event(), asyncio.Event()

    async def app(_scope, _receive, send):
        await send({"type": "http.response.start", "status": 200, "headers": headers})
        await send({"type": "http.response.body", "body": b"a", "more_body": True})
        started.set()
        await finish.wait()
        await send({"type": "http.response.body", "body": b"b"})

    connection = connect(app, wire := Wire())
    connection.data_received(b"GET / HTTP/1.1" + HEAD_END)
    await started.wait()
    connection.shutdown()
    assert wire.closed is closed
    finish.set()
    await asyncio.wait(set(connection.tasks))
    connection.connection_lost(None)


async def test_an_aborted_stream_is_truncated_and_logged_without_a_traceback(caplog):
    async def app(_scope, _receive, send):
        await send({"type": "http.response.start", "status": 200, "headers": []})
        await send({"type": "http.response.body", "body": b"part", "more_body": True})
        raise StreamAbortedError("the backend stopped")

    with caplog.at_level(logging.WARNING, "uvicorn.error"):
        wire = await exchange(app, GET)
    assert wire.closed
    assert wire.writes[-1].endswith(b"part\r\n")
    assert "the backend stopped" in caplog.text
    assert "Traceback" not in caplog.text


UNSUPPORTED_UPGRADE = b"POST / HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\nUpgrade: h2c\r\n"


@pytest.mark.parametrize(
    "head",
    [
        UNSUPPORTED_UPGRADE + b"Content-Length: %d\r\n\r\n" % len(GET),
        UNSUPPORTED_UPGRADE + b"Transfer-Encoding: chunked\r\n\r\n",
        b"CONNECT / HTTP/1.1\r\nHost: x\r\n\r\n",
    ],
    ids=["length", "chunked", "connect"],
)
async def test_the_body_of_an_unsupported_upgrade_is_not_served_as_a_request(head):
    wire = await exchange(answering(b"hello"), head + GET)
    (response,) = wire.writes
    assert b"connection: close" in response


@pytest.mark.parametrize("length", [b"", b"Content-Length: 0\r\n"])
async def test_a_connection_outlasts_an_unsupported_upgrade_without_a_body(length):
    wire = await exchange(answering(b"hello"), UNSUPPORTED_UPGRADE + length + b"\r\n" + GET, answers=2)
    assert [b"connection: close" in response for response in wire.writes] == [False, False]
