"""`windlass port-forward` with the agent's side: which connections share a WebSocket."""

import asyncio
import socket
import struct
from contextlib import asynccontextmanager
from unittest.mock import Mock

import pytest

from windlass.apimachinery.channels import V4, Codec
from windlass.client.access.websocket import Message
from windlass.client.channels import BINARY_MESSAGE, CLOSE_MESSAGE, NORMAL_CLOSURE, Channels
from windlass_cli.toolkit import forwarding
from windlass_hostagent.server.port_forward import ChannelForward, SerialForward

TIMEOUT_SECONDS = 20


async def repeat_line(reader, writer):
    line = await reader.readline()
    if line == b"reset\n":
        writer.get_extra_info("socket").setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    else:
        writer.write(line)
    writer.close()


class ClientEnd:
    def __init__(self, link):
        self.link = link

    async def receive(self):
        data = await self.link.hear()
        return Message(CLOSE_MESSAGE, NORMAL_CLOSURE) if data is None else Message(BINARY_MESSAGE, data)

    async def send_bytes(self, data):
        self.link.say(data)


class Forward:
    """A local port that leads to `repeat_line`."""

    def __init__(self, make_socket, pod_port):
        self.make_socket = make_socket
        self.pod_port = pod_port
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.listener.setblocking(False)
        self.opened = 0
        self.closed = asyncio.Queue()
        self.is_serial = True
        self.is_staying = True

    def agent(self, peer):
        def connect(port):
            return asyncio.open_connection("127.0.0.1", port)

        if self.is_serial:
            return SerialForward(peer, [self.pod_port], connect, lambda: self.is_staying)
        return ChannelForward(peer, Codec(V4), [self.pod_port], connect)

    @asynccontextmanager
    async def open_channels(self, *_, protocols):
        self.opened += 1
        link = self.make_socket(protocols)
        agent = asyncio.ensure_future(self.agent(link.peer).run())
        try:
            yield Channels(ClientEnd(link))
        finally:
            link.leave()
            await agent
            self.closed.put_nowait(link)

    async def serve(self):
        async with asyncio.TaskGroup() as group:
            forwarder = forwarding.Forwarder(None, Mock(ports=lambda _: (80, 80)), "80", group)
            while True:
                connection, _ = await asyncio.get_running_loop().sock_accept(self.listener)
                forwarder.add(connection)

    @asynccontextmanager
    async def connection(self):
        async with asyncio.timeout(TIMEOUT_SECONDS):
            reader, writer = await asyncio.open_connection(*self.listener.getsockname())
            try:
                yield reader, writer
            finally:
                writer.close()

    async def exchange(self, data):
        async with self.connection() as (reader, writer):
            writer.write(data)
            writer.write_eof()
            return await reader.read()


@pytest.fixture
async def forward(make_socket, monkeypatch):
    async with await asyncio.start_server(repeat_line, "127.0.0.1", 0) as pod:
        forward = Forward(make_socket, pod.sockets[0].getsockname()[1])
        monkeypatch.setattr(forwarding, "open_channels", forward.open_channels)
        monkeypatch.setattr(forwarding, "REUSE_SECONDS", 600)
        with forward.listener:
            serving = asyncio.ensure_future(forward.serve())
            yield forward
            serving.cancel()
            await asyncio.gather(serving, return_exceptions=True)


@pytest.mark.parametrize(
    ("is_serial", "is_staying", "opened"),
    [(True, True, 1), (True, False, 5), (False, True, 5)],
    ids=["shared", "deleted pod", "version 4"],
)
async def test_consecutive_connections_share_a_websocket(forward, is_serial, is_staying, opened):
    forward.is_serial = is_serial
    forward.is_staying = is_staying
    for number in range(5):
        assert await forward.exchange(b"%d\n" % number) == b"%d\n" % number
    assert forward.opened == opened


async def test_a_reset_by_the_pod_reaches_only_its_client(forward):
    with pytest.raises(ConnectionResetError):
        await forward.exchange(b"reset\n")
    assert await forward.exchange(b"next\n") == b"next\n"
    assert forward.opened == 1


async def test_an_open_connection_has_its_websocket_alone(forward):
    assert await forward.exchange(b"first\n") == b"first\n"
    async with forward.connection() as (reader, writer):
        writer.write(b"slow")
        assert await forward.exchange(b"quick\n") == b"quick\n"
        writer.write(b"\n")
        assert await reader.read() == b"slow\n"
    assert forward.opened == 2


@pytest.mark.parametrize("seconds", [0, 0.05])
async def test_a_later_connection_is_authorized_again(forward, monkeypatch, seconds):
    monkeypatch.setattr(forwarding, "REUSE_SECONDS", seconds)
    assert await forward.exchange(b"a\n") == b"a\n"
    await asyncio.wait_for(forward.closed.get(), TIMEOUT_SECONDS)
    assert await forward.exchange(b"b\n") == b"b\n"
    assert forward.opened == 2


async def test_late_data_of_a_connection_does_not_reach_the_next(forward, make_socket, running):
    link = make_socket()
    async with running(forward.agent(link.peer).run()):
        link.say(b"\0first\n")
        heard = [await link.hear() for _ in range(4)]
        assert heard[2:] == [b"\0first\n", b"\xff\0"]
        for message in (b"\0late\n", b"\xff\0", b"\xfe"):
            link.say(message)
        assert await link.hear() == b"\xfe"
        link.say(b"\0second\n")
        assert await link.hear() == b"\0second\n"
        link.leave()
