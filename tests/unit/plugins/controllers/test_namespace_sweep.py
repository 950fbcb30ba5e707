"""A create that was admitted before its namespace was deleted may be committed after it has gone."""

import asyncio

import pytest

from windlass.api.config import ApiConfig
from windlass.apis.resources import CONFIGMAPS, NAMESPACES
from windlass.controllers.namespace.controller import SWEEP_SECONDS, NamespaceController
from windlass.errors import UnavailableError
from windlass.plugin.interfaces.controller import ControllerContext
from windlass.testing.clock import FakeClock


@pytest.fixture
def clock():
    return FakeClock()


@pytest.fixture
def controller(cluster, clock):
    return NamespaceController(ControllerContext(cluster.client, cluster.informers, None, clock))


async def commit(cluster):
    """This cluster has no admission: every create is one that has passed it."""
    await cluster.client.create(CONFIGMAPS, {"metadata": {"name": "late", "namespace": "brief"}})


async def test_late_objects_are_swept_until_all_requests_have_timed_out(cluster, controller, clock, monkeypatch):
    assert SWEEP_SECONDS[-1] > ApiConfig().request_timeout_seconds
    sweep, swept = controller.sweep, asyncio.Semaphore(0)

    async def noticed(key):
        await sweep(key)
        swept.release()

    monkeypatch.setattr(controller, "sweep", noticed)
    await cluster.client.create(NAMESPACES, {"metadata": {"name": "brief"}})
    await cluster.client.delete(NAMESPACES, "brief")
    cluster.start(controller.run())
    await cluster.eventually(lambda: cluster.is_gone(NAMESPACES, "brief", ""))
    for seconds in SWEEP_SECONDS:
        await commit(cluster)
        await clock.advance(seconds - clock.monotonic())
        await asyncio.wait_for(swept.acquire(), 30)
        assert await cluster.is_gone(CONFIGMAPS, "late", "brief")


async def test_a_namespace_that_is_recreated_during_a_sweep_keeps_its_objects(cluster, controller, monkeypatch):
    listing = cluster.client.list

    async def overtaken(resource, *arguments, **options):
        if resource == CONFIGMAPS:
            await cluster.client.create(NAMESPACES, {"metadata": {"name": "brief"}})
            await commit(cluster)
        return await listing(resource, *arguments, **options)

    monkeypatch.setattr(cluster.client, "list", overtaken)
    await controller.sweep("brief/uid/5")
    assert not await cluster.is_gone(CONFIGMAPS, "late", "brief")


async def test_a_sweep_continues_past_kinds_that_fail(cluster, controller, monkeypatch):
    listing = cluster.client.list

    async def failing(resource, *arguments, **options):
        if resource != CONFIGMAPS:
            raise UnavailableError("away")
        return await listing(resource, *arguments, **options)

    await commit(cluster)
    monkeypatch.setattr(cluster.client, "list", failing)
    assert await controller.sweep("brief/uid/5")
    assert await cluster.is_gone(CONFIGMAPS, "late", "brief")
    monkeypatch.setattr(cluster.client, "list", listing)
    assert await controller.sweep("brief/uid/5") is None


@pytest.mark.parametrize("away", ["/apis", "/apis/apps/v1"])
async def test_a_sweep_is_repeated_a_few_times_while_discovery_fails(cluster, controller, monkeypatch, away):
    raw = cluster.client.raw

    async def failing(method, path, **options):
        if path == away:
            raise UnavailableError("away")
        return await raw(method, path, **options)

    monkeypatch.setattr(cluster.client, "raw", failing)
    assert [await controller.sweep("brief/uid/5") for _ in range(6)] == [2, 10, 60, 300, 900, None]
