"""The transport of commands: its connections, and its WebSockets in an event loop."""

import asyncio
import socket
import threading
from concurrent.futures import ThreadPoolExecutor
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest

from tests.support.kubeconfigs import TOKEN, Site
from tests.support.threaded_servers import in_thread
from windlass.client import Channels, Client, HttpRequest, open_channels
from windlass.client.access.light import LightTransport
from windlass.client.access.loop_waiting import LoopWaiter
from windlass.client.access.options import AccessOptions
from windlass.client.access.waiting import Waiter, complete
from windlass.client.access.websocket import WebSocket
from windlass.client.access.wire import Wire
from windlass.client.kubeconfig import Kubeconfig
from windlass.errors import ApiError, ForbiddenError, RequestTimeoutError


class EchoPath(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_GET(self):
        self.server.requests.append((self.path, self.client_address))
        self.server.credentials = self.headers.get_all("Authorization")
        if self.path == "/drop":
            self.close_connection = True
        elif self.path == "/forbidden":
            self.wfile.write(b"HTTP/1.1 403 Forbidden\r\nContent-Length: 7\r\n\r\nno role")
        elif self.path == "/late":  # its body is sent with the next response on this connection
            self.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Length: 4\r\n\r\n")
            if self.rfile.peek():
                self.wfile.write(b"late")
        elif self.path == "/twice":
            self.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nstray" * 2)
        elif self.path != "/silent":
            self.wfile.write(f"HTTP/1.1 200 OK\r\nContent-Length: {len(self.path)}\r\n\r\n{self.path}".encode())

    do_POST = do_GET  # noqa: N815


@pytest.fixture
def server():
    with in_thread(ThreadingHTTPServer(("127.0.0.1", 0), EchoPath)) as running:
        running.requests = []
        yield running


def transport_to(server, waiter):
    return LightTransport(f"http://127.0.0.1:{server.server_port}", None, "", AccessOptions(), waiter)


def send(transport, method, path, timeout_seconds=60):
    return complete(transport.request(HttpRequest(method, path, timeout_seconds=timeout_seconds))).body.decode()


def test_each_thread_gets_its_own_response(server):
    paths = [f"/{number}" for number in range(40)]
    transport = transport_to(server, Waiter())
    with ThreadPoolExecutor(5) as pool:
        assert list(pool.map(lambda path: send(transport, "GET", path), paths)) == paths


async def test_each_task_gets_its_own_response(server):
    paths = [f"/{number}" for number in range(40)]
    transport = transport_to(server, LoopWaiter())
    responses = await asyncio.gather(*(transport.request(HttpRequest("GET", path)) for path in paths))
    assert [response.body.decode() for response in responses] == paths


def test_a_write_uses_the_connection_of_the_read_before_it(server, monkeypatch):
    monkeypatch.setattr("windlass.client.access.light.IDLE_SECONDS", 600)
    transport = transport_to(server, Waiter())
    send(transport, "GET", "/")
    send(transport, "POST", "/")
    assert len({client for _, client in server.requests}) == 1


def test_a_handshake_that_may_have_started_a_command_is_not_repeated(server):
    transport = transport_to(server, Waiter())
    send(transport, "GET", "/")
    with pytest.raises(RequestTimeoutError):
        complete(transport.websocket(HttpRequest("GET", "/drop"), ()).__aenter__())
    assert [path for path, _ in server.requests] == ["/", "/drop"]


@pytest.mark.parametrize(
    ("path", "error", "message"),
    [("/forbidden", ForbiddenError, "no role"), ("/", ApiError, "did not open a WebSocket")],
)
def test_a_handshake_that_is_not_accepted_is_an_error(server, path, error, message):
    with pytest.raises(error, match=message):
        complete(transport_to(server, Waiter()).websocket(HttpRequest("GET", path), ()).__aenter__())


def test_a_stray_response_is_not_taken_for_that_of_the_next_request(server):
    transport = transport_to(server, Waiter())
    send(transport, "GET", "/twice")
    assert send(transport, "GET", "/next") == "/next"


def test_the_unread_part_of_a_stream_is_not_taken_for_the_next_response(server):
    async def abandon(transport):
        async with transport.stream(HttpRequest("GET", "/late")):
            pass

    transport = transport_to(server, Waiter())
    complete(abandon(transport))
    assert send(transport, "POST", "/next") == "/next"


def test_a_write_does_not_use_a_connection_that_the_server_may_be_closing(server, monkeypatch):
    monkeypatch.setattr("windlass.client.access.light.IDLE_SECONDS", 0)
    transport = transport_to(server, Waiter())
    send(transport, "GET", "/")
    send(transport, "POST", "/")
    assert len({client for _, client in server.requests}) == 2


@pytest.mark.parametrize("line_break", ["\r", "\n"])
def test_a_header_cannot_add_another(server, line_break):
    request = HttpRequest("GET", "/", headers={"Accept": f"a{line_break}Impersonate-User: admin"})
    with pytest.raises(ValueError, match="line break"):
        complete(transport_to(server, Waiter()).request(request))


def test_a_request_with_its_own_credential_does_not_carry_the_users(server):
    transport = LightTransport(f"http://127.0.0.1:{server.server_port}", None, "user", AccessOptions(), Waiter())
    complete(transport.request(HttpRequest("GET", "/", headers={"authorization": "Bearer own"})))
    assert server.credentials == ["Bearer own"]


def test_a_read_on_a_reused_connection_is_repeated_once(server, monkeypatch):
    monkeypatch.setattr("windlass.client.access.light.IDLE_SECONDS", 600)
    transport = transport_to(server, Waiter())
    send(transport, "GET", "/")
    with pytest.raises(RequestTimeoutError):
        send(transport, "GET", "/drop")
    assert [path for path, _ in server.requests] == ["/", "/drop", "/drop"]


def test_a_silent_server_times_out(server):
    transport = transport_to(server, Waiter())
    send(transport, "GET", "/")
    with pytest.raises(RequestTimeoutError, match="timed out"):
        send(transport, "GET", "/silent", timeout_seconds=0.01)


async def test_a_connection_whose_request_was_cancelled_is_closed(monkeypatch):
    cancelled = threading.Event()
    connect = socket.create_connection
    monkeypatch.setattr(socket, "create_connection", lambda *args: cancelled.wait(60) and connect(*args))
    with socket.create_server(("127.0.0.1", 0)) as listener:
        url = f"http://127.0.0.1:{listener.getsockname()[1]}"
        opening = asyncio.ensure_future(Wire.open(url, None, None, 60, LoopWaiter()))
        await asyncio.sleep(0)
        opening.cancel()
        await asyncio.wait([opening])
        cancelled.set()
        with listener.accept()[0] as peer:
            peer.settimeout(60)
            assert peer.recv(1) == b""


async def test_several_tasks_send_on_a_websocket_while_another_receives(tmp_path):
    sizes = [0, 124, 125, 2**16 - 2, 2**16 - 1, *[2**20] * 12]

    async def echo(peer, _request):
        for _ in sizes:
            await peer.send_bytes(await peer.receive_bytes())

    async with Site(tmp_path).running() as site:
        site.on_websocket = echo
        client = Client(Kubeconfig([site.kubeconfig({}, TOKEN)]).light_transport(LoopWaiter()))
        async with open_channels(client, "/", ()) as channels, asyncio.TaskGroup() as group:
            for channel, size in enumerate(sizes):
                group.create_task(channels.send(channel, bytes([channel]) * size))
            received = [message async for message in channels]
    assert received == [(channel, bytes([channel]) * size) for channel, size in enumerate(sizes)]


@pytest.fixture
async def peers():
    """Channels, and the socket of their server."""
    ours, theirs = socket.socketpair()
    with ours, theirs:
        yield Channels(WebSocket(Wire(ours, "server", LoopWaiter()))), theirs


@pytest.mark.parametrize(
    ("ending", "was_cut"),
    [
        (b"\x88\x02\x03\xe8", False),
        (b"\x88\x02\x03\xf3", True),
        (b"", True),
        (b"\x82\x05\x01a", True),
        (b"\x80\x01a\x88\x02\x03\xe8", True),
        (b"\x02\x02\x01c\x82\x02\x01d\x88\x02\x03\xe8", True),
        (b"\x82\x80" + bytes(128) + b"\x88\x02\x03\xe8", True),
    ],
    ids=[
        "normal",
        "internal error",
        "no close frame",
        "half a frame",
        "stray continuation",
        "unfinished message",
        "masked frame",
    ],
)
async def test_only_a_normal_close_ends_the_messages_completely(peers, ending, was_cut):
    channels, server = peers
    server.sendall(b"\x02\x02\x01a" + b"\x8a\x00" + b"\x80\x01b" + ending)
    server.close()
    assert ([message async for message in channels], channels.was_cut) == ([(1, b"ab")], was_cut)


async def test_a_message_that_is_too_long_cuts_the_connection(peers, monkeypatch):
    monkeypatch.setattr("windlass.client.access.websocket.MAX_MESSAGE_BYTES", 2)
    channels, server = peers
    server.sendall(b"\x02\x02\x01a" + b"\x80\x01b" + b"\x88\x02\x03\xe8")
    assert ([message async for message in channels], channels.was_cut) == ([], True)


async def test_nothing_is_sent_after_the_close_frame():
    ours, theirs = socket.socketpair()
    with ours, theirs:
        opened = WebSocket(Wire(ours, "server", LoopWaiter()))
        opened.begin_closing()
        with pytest.raises(ConnectionResetError, match="is closed"):
            await opened.send_bytes(b"lost")


async def test_a_ping_gets_a_pong(peers):
    channels, server = peers
    server.sendall(b"\x89\x01p\x82\x01\x01")
    await anext(aiter(channels))
    frame = server.recv(100)
    assert (frame[:2], frame[6] ^ frame[2]) == (b"\x8a\x81", ord("p"))


async def test_closing_ends_a_task_that_waits_for_messages(peers):
    channels, _server = peers
    waiting = asyncio.ensure_future(anext(aiter(channels), "ended"))
    for _ in range(3):
        await asyncio.sleep(0)
    await channels.close()
    assert await waiting == "ended"
