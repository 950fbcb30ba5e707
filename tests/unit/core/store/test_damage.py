"""A lost, damaged or foreign store is reported, and never served as a new cluster."""

import asyncio
import shutil
import sqlite3
from contextlib import closing

import pytest

from tests.support.api_server import serving
from windlass.apiserver.storage import read_identity
from windlass.auth.pki import CertificateAuthority
from windlass.errors import CorruptStoreError, StoreUnavailableError, UnusableStoreError
from windlass.store import identity
from windlass.store.memory import MemoryStore
from windlass.store.sqlite import SqliteStore, database
from windlass.store.sqlite.file import write_lock


def execute(path, statement):
    with closing(sqlite3.connect(path, isolation_level=None)) as connection:
        return connection.execute(statement).fetchall()


def overwrite(path, offset):
    with path.open("r+b") as file:
        file.seek(offset)
        file.write(b"\xff" * 64)


@pytest.fixture
async def path(tmp_path):
    store = SqliteStore(tmp_path / "state.db")
    await store.start()
    await asyncio.gather(*(store.create(f"core/configmaps/ns/c{number}", bytes(2000)) for number in range(50)))
    await store.close()
    return tmp_path / "state.db"


@pytest.fixture
async def store(path):
    opened = SqliteStore(path, shared=True)
    yield opened
    await opened.close()


@pytest.mark.parametrize(
    ("damage", "problem"),
    [
        (lambda path: path.write_bytes(b""), r"is empty \(0 bytes\)"),
        (lambda path: path.write_bytes(path.read_bytes()[:40000]), "is corrupt"),
        (lambda path: overwrite(path, 0), "is corrupt"),
        (lambda path: overwrite(path, 2 * database.PAGE_BYTES), "is corrupt"),
        (lambda path: execute(path, "DROP TABLE objects"), "lacks the tables objects"),
        (lambda path: path.rename(f"{path}-wal"), "is missing"),
    ],
)
async def test_a_damaged_file_is_rejected_and_left_as_it_is(path, store, damage, problem):
    damage(path)
    before = {one: one.read_bytes() for one in path.parent.glob("state.db*")}
    with pytest.raises(CorruptStoreError, match=f"state.db {problem}.*windlass restore FILE --force"):
        await store.start()
    assert {one: one.read_bytes() for one in path.parent.glob("state.db*")} == before


async def test_a_newer_format_is_rejected_but_not_as_corrupt(path, store):
    assert execute(path, "PRAGMA user_version") == [(2,)]
    execute(path, "PRAGMA user_version = 3")
    with pytest.raises(UnusableStoreError, match="has format version 3") as raised:
        await store.start()
    assert not isinstance(raised.value, CorruptStoreError)


async def test_corruption_that_a_read_finds_fails_the_ping(path):
    overwrite(path, database.PAGE_BYTES)
    store = SqliteStore(path, verify=False)
    await store.start()
    await store.ping()
    for call in (store.list(""), store.ping()):
        with pytest.raises(CorruptStoreError):
            await call
    await store.close()


async def test_a_file_that_is_deleted_while_open_fails_the_ping(path, store):
    await store.start()
    path.unlink()
    with pytest.raises(StoreUnavailableError, match="no longer accessible"):
        await store.ping()


async def test_workers_commit_under_one_lock_and_the_ping_fails_until_a_write_succeeds(path, store, monkeypatch):
    await store.start()
    with monkeypatch.context() as patch, write_lock(path):
        patch.setattr(database, "BUSY_TIMEOUT_MS", 0)
        for call in (store.create("a/b/c/d", b"{}"), store.ping()):
            with pytest.raises(StoreUnavailableError, match="another process holds the write lock"):
                await call
    await store.ping()
    assert await store.create("a/b/c/d", b"{}") == 51


async def test_life_of_a_data_directory(tmp_path):
    path, keys = tmp_path / "state.db", ("core/namespaces/_/kube-public", "core/secrets/default/large")
    async with serving(tmp_path) as server:
        secret = {"metadata": {"name": "large"}, "stringData": {"a": "x" * (1 << 20)}}
        await server.ok("POST", "/api/v1/namespaces/default/secrets", secret)
        assert "\nwindlass_store_unreadable_objects 0.0" in await server.text("/metrics")

    execute(path, f"UPDATE objects SET value = '{{broken' WHERE key IN {keys}")
    async with serving(tmp_path) as server:
        assert f"does not serve (2): '{keys[0]}', '{keys[1]}'" in await server.text("/readyz?verbose")
        assert "\nwindlass_store_unreadable_objects 2.0" in await server.text("/metrics")

    shutil.rmtree(tmp_path / "pki")
    with pytest.raises(UnusableStoreError, match=r"another CA than .*pki/ca.crt"):
        async with serving(tmp_path):
            pass

    path.unlink()
    with pytest.raises(UnusableStoreError, match=r"state.db is missing.*windlass restore"):
        async with serving(tmp_path):
            pass
    assert not path.exists()


async def test_identity(tmp_path):
    store, first, second = MemoryStore(), tmp_path / "first", tmp_path / "second"
    CertificateAuthority(first)
    read_identity(first)
    shutil.copytree(first, second)
    await asyncio.gather(*(identity.claim(store, read_identity(pki)) for pki in (first, second)))

    (second / "service-account.key").rename(tmp_path / "previous.key")
    with pytest.raises(UnusableStoreError, match=r"another token key.*windlass reset-identity"):
        await identity.claim(store, read_identity(second))

    (tmp_path / "previous.key").rename(second / "service-account-1.key")  # a rotation
    await identity.claim(store, read_identity(second))
    with pytest.raises(UnusableStoreError, match="another token key"):
        await identity.claim(store, read_identity(first))

    assert await identity.reset(store)
    await identity.claim(store, read_identity(first))
