"""Limits on connections and their buffers, over real sockets on loopback."""

import asyncio
import errno
import resource
import socket
import subprocess
import sys
from contextlib import asynccontextmanager, suppress

import pytest
import uvicorn
from structlog.testing import capture_logs

from tests.support.waiting import eventually
from windlass.api import config as api_config
from windlass.serving import acceptor, links
from windlass.serving.http import MAX_PIPELINED
from windlass.serving.links import link_of
from windlass.serving.server import LimitedServer
from windlass.serving.websocket import PEER_CERTIFICATE
from windlass_hostagent.server.streams import StreamRoutes

LARGE = 400_000


async def app(scope, receive, send):
    """The path is `/USER/SIZE`, where the size is that of the response."""
    user, size = scope["path"][1:].split("/")
    if user != "anonymous":
        link_of(scope).identify(None if user == "admin" else user)
    while (await receive()).get("more_body"):
        continue
    await send({"type": "http.response.start", "status": 200, "headers": [(b"content-length", size.encode())]})
    await send({"type": "http.response.body", "body": b"x" * int(size)})


class Client:
    def __init__(self, connection):
        self.connection, self.loop = connection, asyncio.get_running_loop()

    async def send(self, user, size=2, rest=b"\r\n"):
        with suppress(ConnectionError):
            await self.loop.sock_sendall(self.connection, f"GET /{user}/{size} HTTP/1.1\r\nHost: x\r\n".encode() + rest)

    async def read(self, size=2):
        """Return whether a whole response arrives before the connection ends."""
        received = b""
        with suppress(ConnectionError):
            async with asyncio.timeout(30):
                while not received.endswith(b"x" * size) and (
                    data := await self.loop.sock_recv(self.connection, LARGE)
                ):
                    received += data
        return received.endswith(b"x" * size)

    async def is_served(self, user):
        await self.send(user)
        return await self.read()


@asynccontextmanager
async def serving(listener=None):
    """Yield a function that connects from an address, and sends a first request if it is given a user."""
    listener, clients = listener or socket.socket(), []
    listener.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 4096)
    listener.bind(("127.0.0.1", 0))
    config = uvicorn.Config(app, log_config=None, lifespan="off", timeout_keep_alive=600)
    config.load()
    server = LimitedServer(config)
    server.lifespan = config.lifespan_class(config)
    await server.startup([listener])

    async def connect(user="", source="127.0.0.1"):
        connection = socket.socket()
        # Otherwise the kernel takes a varying part of an unread response off the server's budget.
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
        connection.bind((source, 0))
        connection.connect(listener.getsockname())
        connection.setblocking(False)
        clients.append(Client(connection))
        assert not user or await clients[-1].is_served(user)
        return clients[-1]

    try:
        yield connect
    finally:
        for client in clients:
            client.connection.close()
        server.acceptor.close()
        listener.close()
        state = server.acceptor._links
        await eventually(
            lambda: not (state.authenticated.count or state.unauthenticated.count or server.server_state.tasks)
        )
        assert state._free_bytes == links.BUFFER_BYTES


async def test_an_idle_connection_without_credentials_is_closed(monkeypatch):
    async with serving() as connect:
        known, anonymous = await connect("eve"), await connect("anonymous")
        monkeypatch.setattr(links, "UNAUTHENTICATED_SECONDS", 0.01)
        assert await known.is_served("eve")
        await anonymous.send("anonymous")
        await anonymous.read()
        assert not await anonymous.read()
        assert not await (await connect()).read()
        assert await known.is_served("eve")


async def test_the_address_with_most_unauthenticated_connections_loses_its_oldest(monkeypatch):
    monkeypatch.setattr(links, "MAX_UNAUTHENTICATED", 4)
    monkeypatch.setattr(links, "UNAUTHENTICATED_SECONDS", 600)
    with capture_logs() as logs:
        async with serving() as connect:
            slow, known = await connect(source="127.0.0.2"), await connect("eve")
            flood = [await connect() for _ in range(10)]
            assert not any([await client.read() for client in flood[:7]])
            await connect("bob")
            assert await slow.is_served("bob")
            assert await known.is_served("eve")
    warnings = [(one["event"], one["client"]) for one in logs if one["log_level"] == "warning"]
    assert set(warnings) == {("too_many_unauthenticated_connections", "127.0.0.1")}


async def test_the_user_with_most_connections_loses_the_oldest(monkeypatch):
    monkeypatch.setattr(links, "MAX_AUTHENTICATED", 4)
    async with serving() as connect:
        users = ["bob", *["admin"] * 5, *["eve"] * 5]
        clients = [await connect(user) for user in users]
        served = [await client.is_served(user) for client, user in zip(clients, users, strict=True)]
    assert served == [True] * 6 + [False] * 2 + [True] * 3


async def test_unread_responses_are_limited_per_user(monkeypatch):
    monkeypatch.setattr(links, "BUFFER_BYTES", 6 * LARGE)
    async with serving() as connect:
        clients = []
        for user in [*["eve"] * 20, "bob"]:
            clients.append(await connect(user))
            await clients[-1].send(user, LARGE)
        await connect("admin")  # the earlier requests have been served by now
        *eve, bob = [await client.read(LARGE) for client in clients]
        assert (eve[0], bob) == (True, True)
        assert sum(eve) <= 5  # which ones fit depends on when the kernel takes a part of the earlier responses
        again = await connect("eve")
        await again.send("eve", LARGE)
        assert await again.read(LARGE)


@pytest.mark.parametrize(
    ("start", "end"),
    [(b"Content-Length: %d\r\n\r\n" % (LARGE + 1), b"x"), (b"Long: ", b"\r\n\r\n")],
    ids=("body", "head"),
)
async def test_stalled_requests_are_limited_per_user(monkeypatch, start, end):
    monkeypatch.setattr(links, "BUFFER_BYTES", 6 * LARGE)
    async with serving() as connect:
        clients = []
        for user in [*["eve"] * 8, "bob"]:
            clients.append(await connect(user))
            await clients[-1].send(user, rest=start + b"x" * LARGE)
        served = []
        for client in clients:
            with suppress(ConnectionError):
                await client.loop.sock_sendall(client.connection, end)
            served.append(await client.read())
    assert 0 < sum(served[:-1]) <= 5
    assert served[-1]


async def test_pipelined_requests_are_limited():
    async with serving() as connect:
        client = await connect()
        await client.send("eve", rest=b"\r\n" + b"GET /eve/2 HTTP/1.1\r\n\r\n" * (MAX_PIPELINED + 1))
        assert (await client.loop.sock_recv(client.connection, 100)).startswith(b"HTTP/1.1 400")


async def test_running_out_of_descriptors_is_logged_and_survived(monkeypatch):
    class Exhausted(socket.socket):
        failures = 3

        def accept(self):
            self.failures -= 1
            if self.failures >= 0:
                raise OSError(errno.EMFILE, "Too many open files")
            return super().accept()

    monkeypatch.setattr(acceptor, "RETRY_SECONDS", 0)
    with capture_logs() as logs:
        async with serving(Exhausted()) as connect:
            await connect("eve")
    assert logs[0]["event"] == "connection_not_accepted"
    assert logs[0]["max_open_files"] == resource.getrlimit(resource.RLIMIT_NOFILE)[0]


def test_the_soft_limit_of_open_files_is_raised():
    program = (
        "import resource; from windlass.serving.open_files import raise_open_files_limit;"
        "resource.setrlimit(resource.RLIMIT_NOFILE, (64, 512)); raise_open_files_limit();"
        "print(resource.getrlimit(resource.RLIMIT_NOFILE))"
    )
    assert subprocess.check_output([sys.executable, "-c", program], text=True) == "(512, 512)\n"


@pytest.mark.parametrize(("group", "unauthenticated"), [("system:masters", 0), ("system:nodes", 1)])
async def test_the_agent_lifts_the_deadline_of_an_authorized_stream(group, unauthenticated):
    """Streams bypass its middleware."""
    state, events = links.Links(1024), asyncio.Queue()
    link = links.Link(state, "127.0.0.1")
    certificate = {"subject": ((("commonName", "peer"),), (("organizationName", group),))}
    extensions = {links.LINK: link, PEER_CERTIFICATE: certificate}
    events.put_nowait({"type": "websocket.connect"})
    await StreamRoutes(None, None)({"path": "/", "extensions": extensions}, events.get, asyncio.Queue().put)
    assert state.unauthenticated.count == unauthenticated
    link.forget()


def test_a_shared_process_has_limits_for_a_small_machine(monkeypatch):
    for module in (links, api_config):
        monkeypatch.setattr(module, "PARTS", ["apiserver"])
    state = links.Links(1 << 20)
    connections = state.authenticated.limit + state.unauthenticated.limit
    assert connections * 80_000 + state.buffer_bytes < 235_000_000, "an idle process has 165 of the 400 MB"
    assert api_config.ApiConfig().max_watches < state.authenticated.limit
