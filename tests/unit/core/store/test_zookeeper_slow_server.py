"""A slow server gets time while it makes progress. The tests set the event loop's clock."""

import asyncio
import struct
from types import SimpleNamespace

import pytest
from kazoo.protocol.serialization import Exists

from tests.support.fake_zookeeper import Tree, committer
from windlass.errors import StoreUnavailableError, UnknownOutcomeError
from windlass.store.zookeeper.connection import Connection
from windlass.store.zookeeper.settings import ZooKeeperSettings
from windlass.store.zookeeper.wire import PING_XID, Wire

TIMEOUT_SECONDS = 5
NO_NODE = -101


@pytest.fixture
async def advance(monkeypatch):
    clock = SimpleNamespace(now=0.0)
    monkeypatch.setattr(asyncio.get_running_loop(), "time", lambda: clock.now)

    async def settle():
        for _ in range(10):
            await asyncio.sleep(0)

    async def advance(seconds):
        await settle()
        clock.now += seconds
        await settle()

    return advance


@pytest.fixture
async def connection():
    connection = Connection("127.0.0.1:1", "", ZooKeeperSettings(read_timeout_seconds=TIMEOUT_SECONDS))
    connection._wire = Wire(lambda: 0)
    return connection


def reply(connection, xid):
    connection._wire.data_received(struct.pack(">iiqi", 16, xid, 1, NO_NODE))


async def test_reads_wait_while_the_server_replies_to_them_or_to_earlier_ones(connection, advance):
    earlier, later = (asyncio.create_task(connection.replies([Exists("/", None)] * 4)) for _ in range(2))
    for xid in range(1, 9):
        await advance(TIMEOUT_SECONDS - 1)
        reply(connection, xid)
    assert [len(await earlier), len(await later)] == [4, 4]


async def test_reads_fail_when_only_pings_are_answered(connection, advance):
    reading = asyncio.create_task(connection.replies([Exists("/", None)] * 2))
    await advance(1)
    reply(connection, 1)
    for _ in range(2):
        await advance(TIMEOUT_SECONDS)
        reply(connection, PING_XID)
    assert isinstance(reading.exception(), StoreUnavailableError)


class SlowTree(Tree):
    """Responds only when the test calls one of `held`."""

    def __init__(self):
        super().__init__()
        self.held = []

    def _later(self, _turns, future, answer):
        self.held.append(lambda: future.set_result(answer))


async def test_commits_wait_while_earlier_ones_succeed(advance):
    tree = SlowTree()
    writer = committer(tree, timeout_seconds=TIMEOUT_SECONDS)
    *served, last = (asyncio.create_task(writer.create(f"a/b/{number}", b"", None)) for number in range(5))
    for number, commit in enumerate(served):
        await advance(TIMEOUT_SECONDS - 1)
        tree.held[number]()
        assert await commit
    await advance(TIMEOUT_SECONDS + 1)
    assert isinstance(last.exception(), UnknownOutcomeError)


async def test_later_commits_do_not_extend_one_that_is_stuck(advance):
    tree = SlowTree()
    writer = committer(tree, timeout_seconds=TIMEOUT_SECONDS)
    stuck, later = (asyncio.create_task(writer.create(f"a/b/{name}", b"", None)) for name in "ab")
    await advance(TIMEOUT_SECONDS - 1)
    tree.held[1]()
    assert await later
    await advance(2)
    assert isinstance(stuck.exception(), UnknownOutcomeError)
