"""A connection to ZooKeeper: answers in pieces and in heaps, requests by the hundred, watchers, connections that break."""

import asyncio
import struct

import pytest
from kazoo.exceptions import ConnectionLoss, NoAuthError, SessionExpiredError, SessionMovedError
from kazoo.protocol.serialization import GetData

from tests.support.waiting import eventually
from windlass.errors import StoreUnavailableError
from windlass.store.zookeeper.connection import Connection
from windlass.store.zookeeper.reply import Reply, ReplyLostError
from windlass.store.zookeeper.settings import ZooKeeperSettings

GUARD_SECONDS = 60
SESSION_SECONDS = 6
CLOSE, GET_DATA = -11, 4
REQUESTS = 300


def answer(xid, zxid, value):
    """Encode the answer to a GetData."""
    stat = struct.pack(">qqqqiiiqiiq", zxid, zxid, 0, 0, 0, 0, 0, 0, len(value), 0, zxid)
    body = struct.pack(">iqi", xid, zxid, 0) + struct.pack(">i", len(value)) + value + stat
    return struct.pack(">i", len(body)) + body


def event(path):
    """Encode the news that a znode has changed."""
    body = struct.pack(">iqi", -1, -1, 0) + struct.pack(">iii", 3, 3, len(path)) + path
    return struct.pack(">i", len(body)) + body


class Server:
    """Answers a GetData with its path, once `hold` requests wait, in pieces of `piece` bytes.

    `/cut` ends the connection, `/odd` is answered out of turn, after `/changes` it has news of that path.
    """

    def __init__(self, *, piece=1 << 20, hold=1):
        self._piece, self._hold = piece, hold
        self.sessions = self.requests = 0
        self.seen = []

    async def __aenter__(self):
        self._server = await asyncio.start_server(self._serve, "127.0.0.1", 0)
        self.host = f"127.0.0.1:{self._server.sockets[0].getsockname()[1]}"
        return self

    async def __aexit__(self, *_exc):
        self._server.close()
        await asyncio.sleep(0)

    async def _serve(self, reader, writer):
        try:
            self.seen.append(struct.unpack_from(">iq", await self._frame(reader))[1])
            self.sessions += 1
            hello = struct.pack(">iiqi16s?", 0, SESSION_SECONDS * 1000, self.sessions, 16, bytes(16), False)
            writer.write(struct.pack(">i", len(hello)) + hello)
            waiting = []
            while True:
                frame = await self._frame(reader)
                xid, kind = struct.unpack_from(">ii", frame)
                if kind == CLOSE:
                    writer.write(struct.pack(">iiqi", 16, xid, 0, 0))
                elif kind == GET_DATA:
                    self.requests += 1
                    path = frame[12 : 12 + struct.unpack_from(">i", frame, 8)[0]]
                    if path == b"/cut":
                        return
                    waiting.append(answer(xid + (path == b"/odd"), 1000 + xid, path))
                    if path == b"/changes":
                        waiting.append(event(path))
                if len(waiting) >= self._hold:
                    await self._send(writer, b"".join(waiting))
                    waiting.clear()
        except asyncio.IncompleteReadError, ConnectionError:
            return
        finally:
            writer.close()

    async def _frame(self, reader):
        return await reader.readexactly(struct.unpack(">i", await reader.readexactly(4))[0])

    async def _send(self, writer, data):
        for start in range(0, len(data), self._piece):
            writer.write(data[start : start + self._piece])
            await writer.drain()


@pytest.fixture
async def connect():
    """Open connections to a server, closed at the end."""
    opened = []

    async def open_connection(server):
        settings = ZooKeeperSettings(session_timeout_seconds=SESSION_SECONDS, read_timeout_seconds=GUARD_SECONDS)
        connection = Connection(server.host, "", settings)
        opened.append(connection)
        await connection.open()
        return connection

    yield open_connection
    for connection in opened:
        await connection.close()


@pytest.mark.parametrize(("piece", "hold"), [(7, 1), (1 << 20, REQUESTS)])
async def test_every_request_gets_its_own_response(connect, piece, hold):
    """However the answers are cut, each comes whole, in order, with its zxid."""
    async with Server(piece=piece, hold=hold) as server, asyncio.timeout(GUARD_SECONDS):
        connection = await connect(server)
        answers = await connection.replies([GetData(f"/n{n}", None) for n in range(REQUESTS)])
        assert [got.get()[0] for got in answers] == [b"/n%d" % n for n in range(REQUESTS)]
        zxids = [got.zxid for got in answers]
        assert zxids == sorted(set(zxids))
        await connection.close()


async def test_requests_of_several_turns(connect):
    """A request that is queued while others are being sent is not forgotten."""
    async with Server() as server, asyncio.timeout(GUARD_SECONDS):
        connection = await connect(server)

        async def ask(number):
            for turn in range(20):
                value, _ = await connection.call(GetData(f"/{number}/{turn}", None))
                assert value == b"/%d/%d" % (number, turn)

        await asyncio.gather(*map(ask, range(30)))
        assert server.requests == 600
        await connection.close()


async def session(server, connection, number):
    """Wait until the connection, which has lost the one before, has begun its nth session."""
    await connection.wait_connected()
    assert server.sessions == number


async def test_a_connection_that_breaks_fails_all_that_were_sent(connect):
    """Every one of them hears that its answer is lost; the next session works."""
    async with Server(hold=50) as server, asyncio.timeout(GUARD_SECONDS):
        connection = await connect(server)
        answers = await connection.replies([*(GetData(f"/n{n}", None) for n in range(49)), GetData("/cut", None)])
        for got in answers:
            with pytest.raises(ReplyLostError):
                got.get()
        await session(server, connection, 2)
        again = await connection.replies([GetData(f"/m{n}", None) for n in range(50)])
        assert [got.get()[0] for got in again] == [b"/m%d" % n for n in range(50)]
        await connection.close()


async def test_a_reply_out_of_order_closes_the_connection(connect):
    """Whatever it is an answer to, ours is lost."""
    async with Server() as server, asyncio.timeout(GUARD_SECONDS):
        connection = await connect(server)
        with pytest.raises(ReplyLostError):
            await connection.call(GetData("/odd", None))
        await session(server, connection, 2)
        assert (await connection.call(GetData("/even", None)))[0] == b"/even"
        await connection.close()


async def test_a_reconnect_sends_the_last_seen_zxid(connect):
    """One that lags behind refuses us, so that nobody's view goes back."""
    async with Server() as server, asyncio.timeout(GUARD_SECONDS):
        connection = await connect(server)
        (got,) = await connection.replies([GetData("/n", None)])
        await connection.replies([GetData("/cut", None)])
        await session(server, connection, 2)
        assert server.seen == [0, got.zxid]
        await connection.close()


async def test_a_watcher_is_notified_of_a_change_or_a_disconnect(connect):
    """After the connection nobody would tell it, so it is told once to look for itself."""
    async with Server() as server, asyncio.timeout(GUARD_SECONDS):
        connection = await connect(server)
        heard = []
        await connection.call(GetData("/changes", lambda: heard.append("changed")))
        await connection.call(GetData("/same", lambda: heard.append("ended")))
        assert heard == ["changed"]
        await connection.replies([GetData("/cut", None)])
        assert heard == ["changed", "ended"]
        await connection.close()


async def test_an_unreachable_ensemble_is_reported_with_the_cause(connect):
    async with Server() as server:
        pass
    settings = ZooKeeperSettings(session_timeout_seconds=SESSION_SECONDS, commit_timeout_seconds=0.2)
    with pytest.raises(StoreUnavailableError, match=f"last tried {server.host}: .*Connect"):
        await Connection(server.host, "", settings).open()


async def test_unreadable_certificates_are_named():
    with pytest.raises(StoreUnavailableError, match="/nowhere/ca"):
        Connection("127.0.0.1:1", "", ZooKeeperSettings(ca="/nowhere/ca.crt"))


async def test_a_closed_connection_rejects_requests(connect):
    async with Server() as server, asyncio.timeout(GUARD_SECONDS):
        connection = await connect(server)
        await connection.close()
        with pytest.raises(StoreUnavailableError):
            connection.send(GetData("/n", None))


def test_an_authentication_error_explains_where_credentials_are_set():
    """As after a restore by an API server with another data directory."""
    with pytest.raises(StoreUnavailableError, match=r"zookeeper\.credentials"):
        Reply(None, 0, NoAuthError()).get()


@pytest.mark.parametrize("error", [ConnectionLoss, SessionExpiredError, SessionMovedError])
def test_an_ambiguous_error_leaves_the_outcome_unknown(error):
    """It is settled by looking for it."""
    with pytest.raises(ReplyLostError):
        Reply(None, 0, error()).get()


async def test_a_reconnection_uses_the_first_server_that_the_file_lists_now(tmp_path):
    async with Server() as first, Server() as second, asyncio.timeout(GUARD_SECONDS):
        (servers := tmp_path / "servers").write_text(f"{first.host}\n")
        settings = ZooKeeperSettings(session_timeout_seconds=SESSION_SECONDS, servers_file=str(servers))
        connection = Connection(first.host, "", settings)
        await connection.open()
        try:
            servers.write_text(f"{second.host}\n{first.host}\n")
            await connection.send(GetData("/cut", None))
            await eventually(lambda: second.sessions and connection.connected)
            assert first.sessions == 1
        finally:
            await connection.close()
