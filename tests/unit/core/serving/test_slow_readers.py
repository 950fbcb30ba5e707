"""A client that pauses for an hour still gets the end of a stream. The sockets are real, and the time jumps."""

import asyncio
import socket
from contextlib import asynccontextmanager, suppress
from types import SimpleNamespace

import pytest
import uvicorn

from tests.support.time_skips import run_with_skips, skip
from windlass.api.http.response import Stream
from windlass.api.http.streams import respond
from windlass.serving import links
from windlass.serving.http import websocket_protocol
from windlass.serving.server import LimitedServer
from windlass.serving.slow_readers import PAUSE_SECONDS
from windlass.serving.spdy.upgrade import DRAIN
from windlass.serving.websocket import NORMAL, SETTINGS, WebSocketPeer

WEBSOCKET = (
    "Connection: Upgrade\r\nUpgrade: websocket\r\n"
    "Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n"
)
SPDY = "Connection: Upgrade\r\nUpgrade: SPDY/3.1\r\n"
END = b"the end"
PONG = b"\x8a\x00"
SMALL = 40_000
"""The server's buffer takes this much, so the application finishes before the pause."""
LARGE = 400_000


@pytest.fixture(autouse=True)
def _no_deadline_for_authentication(monkeypatch):
    monkeypatch.setattr(links, "UNAUTHENTICATED_SECONDS", 10 * PAUSE_SECONDS)


async def upgraded(scope, receive, send, size):
    peer = WebSocketPeer(scope, receive, send)
    await peer.connect()
    await peer.accept()
    for data in (bytes(size), END):
        with suppress(TimeoutError):  # as for SPDY's report of a failure
            async with asyncio.timeout(30 if peer.is_spdy else None):
                await peer.send(data)
    await peer.close(DRAIN if peer.is_spdy else NORMAL)


async def streamed(scope, send, size, verb):
    async def run(send_chunk):
        await send_chunk(bytes(size))
        await send_chunk(END)

    connection = SimpleNamespace(send=send, disconnected=asyncio.Event().wait)
    context = SimpleNamespace(verb=verb)
    request = SimpleNamespace(scope=scope, connection=connection, context=context, is_websocket=False, method="GET")
    response = SimpleNamespace()
    respond(request, response, Stream(run))
    await send({"type": "http.response.start", "status": 200, "headers": []})
    async for _ in response.stream:
        continue
    await send({"type": "http.response.body"})


@asynccontextmanager
async def paused(headers, size, verb="get"):
    """Yield a client's socket and the server's transport, an hour after the request."""
    transports = asyncio.Queue()

    async def app(scope, receive, send):
        transports.put_nowait(links.link_of(scope).transport)
        if scope["type"] == "websocket":
            await upgraded(scope, receive, send, size)
        else:
            await streamed(scope, send, size, verb)

    config = uvicorn.Config(app, ws=websocket_protocol, log_config=None, lifespan="off", **SETTINGS)
    config.load()
    server = LimitedServer(config)
    server.lifespan = config.lifespan_class(config)
    with socket.socket() as listener, socket.socket() as client:
        listener.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 4096)
        listener.bind(("127.0.0.1", 0))
        await server.startup([listener])
        client.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
        client.connect(listener.getsockname())
        client.sendall(f"GET / HTTP/1.1\r\nHost: x\r\n{headers}\r\n".encode())
        client.setblocking(False)
        transport = await transports.get()
        try:
            for _ in range(4):
                await skip(900)
            yield client, transport
        finally:
            server.acceptor.close()
            if not transport.is_closing() or transport.get_write_buffer_size():
                transport.abort()
            await skip(0)


async def read(client, until=None):
    received = b""
    async with asyncio.timeout(120):
        while until is None or until not in received:
            data = await asyncio.get_running_loop().sock_recv(client, LARGE)
            if not data:
                break
            received += data
    return received


@pytest.mark.parametrize("size", [SMALL, LARGE])
@pytest.mark.parametrize("headers", [WEBSOCKET, SPDY, ""], ids=["websocket", "spdy", "http"])
def test_the_connection_stays_open_during_a_pause_but_not_for_ever(headers, size):
    async def check():
        async with paused(headers, size) as (client, transport):
            assert not transport.is_closing()
            received = await read(client, END)
            assert bytes(size) in received
            assert END in received
            await skip(PAUSE_SECONDS)
            assert transport.is_closing()

    run_with_skips(check())


def test_a_requested_close_waits_until_everything_is_sent():
    async def check():
        async with paused("Connection: close\r\n", SMALL) as (client, transport):
            assert not transport.is_closing()
            assert (await read(client)).endswith(END + b"\r\n0\r\n\r\n")

    run_with_skips(check())


def test_a_watch_may_not_pause():
    async def check():
        async with paused("", LARGE, "watch") as (_, transport):
            assert transport.is_closing()

    run_with_skips(check())


def test_long_output_carries_pongs_for_kubectl():
    async def check():
        async with paused(WEBSOCKET, LARGE) as (client, _):
            assert bytes(LARGE) + PONG in await read(client, END)

    run_with_skips(check())
