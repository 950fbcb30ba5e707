"""SQLite on a file system that is full to the last block, and whose freed blocks are taken at once."""

import asyncio
import os
import sqlite3
import subprocess
import sys
import threading
from contextlib import closing, contextmanager, suppress

import pytest

from tests.support.api_server import serving
from tests.support.waiting import eventually
from windlass.errors import StoreFullError
from windlass.store.sqlite import SqliteStore, committer, reserve

CONFIGMAPS = "/api/v1/namespaces/default/configmaps"
PODS = "/api/v1/namespaces/default/pods"
LEASE = "coordination.k8s.io/leases/kube-node-lease/node1"
CREATE = """
import asyncio, os, pathlib, sys
from windlass.store.sqlite import SqliteStore

async def create(path, key, is_killed):
    store = SqliteStore(pathlib.Path(path), reserve=True)
    await store.start()
    await store.create(key, b"{}")
    if is_killed:
        os._exit(0)
    await store.close()

asyncio.run(create(*sys.argv[1:]))
"""
pytestmark = pytest.mark.root


@pytest.fixture
def disk(tmp_path, monkeypatch):
    """Has blocks that are smaller than memory pages, as small ext4 disks do by default."""
    monkeypatch.setattr(committer, "FIRST_MAINTENANCE_SECONDS", 0)
    path = tmp_path / "disk"
    path.mkdir()
    subprocess.run(["mkfs.ext4", "-q", "-b", "1024", tmp_path / "image", "64M"], check=True)
    subprocess.run(["mount", "-o", "loop", tmp_path / "image", path], check=True)
    yield path
    subprocess.run(["umount", "--lazy", path], check=True)


@contextmanager
def flooded(disk):
    descriptor = os.open(disk / "flood", os.O_WRONLY | os.O_CREAT | os.O_APPEND)
    ended = threading.Event()

    def fill():
        for size in (1 << 20, 4096):
            with suppress(OSError):
                while True:
                    os.write(descriptor, bytes(size))

    def keep_filling():
        while not ended.wait(0.002):
            fill()

    fill()
    thread = threading.Thread(target=keep_filling)
    thread.start()
    try:
        yield
    finally:
        ended.set()
        thread.join()
        os.close(descriptor)
        (disk / "flood").unlink()


def has_reserve(disk):
    with closing(sqlite3.connect(disk / "state.db")) as connection, suppress(sqlite3.OperationalError):
        return connection.execute("SELECT count(*) FROM reserve").fetchone() == (reserve.ROWS,)
    return False


async def create_until_rejected(server):
    count = 0
    for size in (300_000, 20_000, 1000):
        while True:
            body = {"metadata": {"name": f"c{count}"}, "data": {"a": "x" * size}}
            response = await server.call("POST", CONFIGMAPS, body)
            if response.status != 201:
                break
            count += 1
    return count, response


async def test_the_server_accepts_status_and_deletions_on_a_full_disk_and_after_a_restart(disk):
    pod = {
        "metadata": {"name": "writer", "finalizers": ["example.com/held"]},
        "spec": {"nodeName": "node1", "containers": [{"name": "c", "image": "busybox"}]},
    }
    async with serving(disk) as server:
        await server.ok("POST", PODS, pod)
        await eventually(lambda: has_reserve(disk))
    with flooded(disk):
        async with serving(disk) as server:
            count, rejection = await create_until_rejected(server)
            assert count > 10
            assert rejection.status == 503
            assert b"nothing was written: the disk of" in rejection.body
            assert b"cannot be reached" not in rejection.body
            assert b"is full, and the store keeps its last space for deletions and status" in rejection.body
            assert await server.text("/readyz") == "ok"
        async with serving(disk) as server:
            pod = await server.ok("GET", f"{PODS}/writer")
            pod["status"]["message"] = "x" * 20_000
            await server.ok("PUT", f"{PODS}/writer/status", pod)
            pod = await server.ok("DELETE", f"{PODS}/writer?gracePeriodSeconds=0")
            pod["metadata"]["finalizers"] = []
            await server.ok("PUT", f"{PODS}/writer", pod)
            assert (await server.call("GET", f"{PODS}/writer")).status == 404
            assert "state.db is full: the store uses its reserve" in await server.text("/readyz?verbose")


@pytest.mark.parametrize("shared", [False, True])
async def test_the_reserve_outlasts_any_number_of_writes_and_is_refilled(disk, shared):
    store = SqliteStore(disk / "state.db", shared=shared, reserve=True)
    await store.start()
    large = b'{"data":"%s"}' % (b"x" * (store.max_value_bytes - 100))
    revision = await store.create("core/configmaps/default/large", large)
    await eventually(lambda: has_reserve(disk))
    with flooded(disk):
        results = await asyncio.gather(
            *(store.create(f"core/events/default/{number}", bytes(200_000)) for number in range(50)),
            return_exceptions=True,
        )
        assert {type(result) for result in results} == {int, StoreFullError}
        stored = await store.list("core/events/")
        assert sorted(item.revision for item in stored.items) == [one for one in results if isinstance(one, int)]
        renewed = await store.create(LEASE, bytes(4000))
        for number in range(100):  # more than the WAL holds
            renewed = await store.update(LEASE, b"%80000d" % number, revision=renewed)
        marked = b'{"metadata":{"deletionTimestamp":"2027-01-01T00:00:00Z"},' + large[1:]
        revision = await store.update("core/configmaps/default/large", marked, revision=revision)
        await store.delete("core/configmaps/default/large", revision=revision)
        await store.ping()
    await store.create("core/configmaps/default/large", large)
    await store.create("core/configmaps/default/another", large)
    assert has_reserve(disk)
    assert not store.shortage
    await store.close()
    with closing(sqlite3.connect(disk / "state.db")) as connection:
        assert connection.execute("PRAGMA integrity_check").fetchone() == ("ok",)


@pytest.mark.parametrize("is_killed", [False, True])
async def test_a_store_opens_without_any_new_block(disk, is_killed):
    store = SqliteStore(disk / "state.db", reserve=True)
    await store.start()
    await eventually(lambda: has_reserve(disk))
    await store.close()
    with flooded(disk):
        for number in range(3):
            subprocess.run([sys.executable, "-c", CREATE, disk / "state.db", str(number), "x" * is_killed], check=True)
    with closing(sqlite3.connect(disk / "state.db")) as connection:
        assert connection.execute("SELECT key FROM objects").fetchall() == [("0",), ("1",), ("2",)]
