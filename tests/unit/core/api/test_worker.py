"""A worker's start: first clients wait for the store, but not for ever."""

import asyncio

import pytest

from tests.support.server_parts import server_over
from windlass.api.store_status import StoreStatus
from windlass.apiserver import lifespan
from windlass.errors import StoreUnavailableError
from windlass.plugin.loading.manager import PluginManager
from windlass.store.memory import MemoryStore


class AwayStore(MemoryStore):
    """Cannot be opened until it is told to come."""

    def __init__(self):
        super().__init__()
        self.here = False

    async def start(self):
        if not self.here:
            raise StoreUnavailableError("away")
        await super().start()


def lifespan_over(store, *tasks):
    server = server_over(store, PluginManager())
    cache = server.backend.cache
    return cache, lifespan.Lifespan(server, lifespan.Opening(store.start, StoreStatus(store, cache)), tasks)


async def test_a_failing_controller_restarts_without_stopping_the_cache(monkeypatch):
    """Least of all the cache, without which the server would show old objects for ever."""
    monkeypatch.setattr(lifespan, "RESTART_SECONDS", 0.01)
    store, runs, again = MemoryStore(), [], asyncio.Event()

    async def breaks():
        runs.append(1)
        if len(runs) < 3:
            raise ValueError("unforeseen")
        again.set()

    cache, running = lifespan_over(store, breaks)
    async with asyncio.timeout(10):
        await running.process_startup({}, {})
        await again.wait()
        await store.create("core/namespaces/_/new", b'{"apiVersion":"v1","kind":"Namespace","metadata":{"name":"new"}}')
        await cache.read_barrier(5)
    assert cache.lookup("core/namespaces/_/new") is not None
    await running.process_shutdown({}, {})


@pytest.fixture
async def started(request, monkeypatch):
    monkeypatch.setattr(lifespan, "RETRY_SECONDS", 0.01)
    if request.param is AwayStore:
        monkeypatch.setattr(lifespan, "STORE_WAIT_SECONDS", 0.01)
    store = request.param()
    cache, running = lifespan_over(store)
    async with asyncio.timeout(10):
        await running.process_startup({}, {})
    yield store, cache
    await running.process_shutdown({}, {})


@pytest.mark.parametrize("started", [MemoryStore], indirect=True)
async def test_the_first_request_finds_the_store_open_and_listed(started):
    _, cache = started
    async with asyncio.timeout(10):
        await cache.wait_synced()
    assert cache.lookup("core/namespaces/_/default") is not None


@pytest.mark.parametrize("started", [AwayStore], indirect=True)
async def test_an_unavailable_store_does_not_keep_the_server_from_starting(started):
    """It starts, says that it is not ready, and serves when the store comes."""
    store, cache = started
    assert cache.lookup("core/namespaces/_/default") is None
    store.here = True
    async with asyncio.timeout(10):
        await cache.wait_synced()
    assert cache.lookup("core/namespaces/_/default") is not None
