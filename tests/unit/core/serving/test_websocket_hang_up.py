"""A connection that nobody reads from ends when its peer closes it: asyncio alone does not look."""

import asyncio
import select

import pytest

from windlass.serving import websocket


class Paused(asyncio.Protocol):
    def __init__(self):
        self.lost = asyncio.get_running_loop().create_future()

    def connection_made(self, transport):
        transport.pause_reading()
        self.transport, self.hang_up = transport, websocket.HangUp(transport)

    def connection_lost(self, _error):
        self.hang_up.close()
        self.lost.set_result(True)


@pytest.fixture(params=["epoll", "poll"])
async def connected(request, monkeypatch):
    """The server's side of a connection, and the client's, which has sent something."""
    if request.param == "poll":
        monkeypatch.delattr(select, "epoll")
        monkeypatch.setattr(websocket, "HANG_UP_POLL_SECONDS", 0)
    made = asyncio.Queue()

    def protocol():
        made.put_nowait(found := Paused())
        return found

    server = await asyncio.get_running_loop().create_server(protocol, "127.0.0.1", 0)
    async with server:
        _, writer = await asyncio.open_connection(*server.sockets[0].getsockname())
        writer.write(b"unread")
        yield await made.get(), writer
        writer.close()


async def test_a_peer_that_hung_up_is_noticed_while_nobody_reads(connected, monkeypatch):
    monkeypatch.setattr(websocket, "HANG_UP_SECONDS", 0)
    paused, writer = connected
    await writer.drain()
    assert not paused.lost.done()
    writer.close()
    async with asyncio.timeout(30):
        assert await paused.lost


async def test_a_closed_connection_is_no_longer_polled(connected):
    paused, _ = connected
    paused.transport.abort()
    async with asyncio.timeout(30):
        assert await paused.lost


async def test_unread_data_is_not_a_hang_up(connected, monkeypatch):
    monkeypatch.setattr(websocket, "HANG_UP_SECONDS", 0)
    paused, writer = connected
    await writer.drain()
    for _ in range(20):
        await asyncio.sleep(0)
    assert not paused.transport.is_closing()
    paused.transport.abort()
