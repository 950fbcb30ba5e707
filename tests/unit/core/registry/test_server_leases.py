"""An API server renews its Lease only while another one could expire it."""

import pytest

from tests.unit.core.registry.test_service_allocation import Servers
from windlass_api.services.server_leases import ServerLeases

FIRST, SECOND = "192.0.2.7:6443", "192.0.2.8:6443"


@pytest.fixture
async def servers():
    started = Servers()
    await started.start()
    yield started
    await started.stop()


async def run_minute(servers, *views):
    """Renew and observe every ten seconds. Return the number of commits, and each set of servers that was seen alive."""
    before, seen = await servers.store.barrier(), set()
    for _ in range(6):
        for view in views:
            await view.renew()
            seen.add(tuple(await view.alive()))
        await servers.clock.advance(10)
    return await servers.store.barrier() - before, seen


async def test_a_lease_is_renewed_only_while_there_is_another(servers):
    first, second = ServerLeases(servers.backends[0], FIRST), ServerLeases(servers.backends[1], SECOND)
    assert await run_minute(servers, first) == (1, {(FIRST,)})
    assert await run_minute(servers, second, first) == (12, {(FIRST, SECOND)})
    await run_minute(servers, first)
    assert await run_minute(servers, first) == (0, {(FIRST,)})


async def test_a_server_without_an_address_keeps_the_only_lease(servers):
    first, observer = ServerLeases(servers.backends[0], FIRST), ServerLeases(servers.backends[1], "")
    assert await run_minute(servers, first, observer) == (1, {(FIRST,)})


async def test_a_server_keeps_its_lease_if_another_joins_before_it_could_renew(servers):
    first, second = ServerLeases(servers.backends[0], FIRST), ServerLeases(servers.backends[1], SECOND)
    await run_minute(servers, first)
    await second.renew()
    assert await first.alive() == [FIRST, SECOND]
