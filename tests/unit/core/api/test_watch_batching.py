"""The pauses between the writes of watches."""

import asyncio
from contextlib import asynccontextmanager

import pytest

from windlass.aio.turns import CURRENT_TENANT, Group, Tenant, Turns
from windlass.api.resources.watch_batching import MAX_PAUSE_SECONDS, MIN_WATCHES, WatchBatching
from windlass.testing.clock import FakeClock


@asynccontextmanager
async def written(*write_seconds, active):
    """Yield the batching of a server whose watches pause after writes of these durations, and its clock."""
    clock = FakeClock()
    batching = WatchBatching(clock)
    batching.active = active
    async with asyncio.TaskGroup() as group:
        pauses = [group.create_task(batching.pause(seconds)) for seconds in write_seconds]
        await clock.settle()
        yield batching, clock
        for pause in pauses:
            pause.cancel()


async def test_few_watches_do_not_pause():
    async with written(0.0004, active=MIN_WATCHES - 1) as (batching, _):
        assert batching.pause_seconds == 0


async def test_fast_writes_get_the_base_pause():
    async with written(*[0.00002] * 1000, active=1000) as (batching, _):
        assert batching.pause_seconds == pytest.approx(0.1)


async def test_pause_outlasts_a_round_of_slow_writes():
    async with written(*[0.000125] * 1000, active=1000) as (batching, _):
        assert batching.pause_seconds == pytest.approx(0.375, rel=0.01)


async def test_idle_watches_do_not_lengthen_the_pause():
    async with written(*[0.000125] * 200, active=20_000) as (batching, _):
        assert batching.pause_seconds == pytest.approx(0.1)


async def test_blocked_client_does_not_lengthen_the_pause_of_others():
    async with written(*[0.00002] * 999, 29.0, active=1000) as (batching, _):
        assert batching.pause_seconds == pytest.approx(0.1)


async def test_busy_watches_do_not_lengthen_the_pause_of_another_tenant():
    async with written(*[0.000125] * 1000, active=1000) as (batching, clock):
        token = CURRENT_TENANT.set(Tenant(Turns(clock), Group(weight=1)))
        pause_seconds = batching.pause_seconds
        CURRENT_TENANT.reset(token)
    assert pause_seconds == pytest.approx(0.1)


async def test_pause_has_a_limit():
    async with written(*[0.0004] * 2000, active=2000) as (batching, _):
        assert batching.pause_seconds == MAX_PAUSE_SECONDS


async def test_pause_shortens_after_a_burst():
    async with written(*[0.000125] * 1000, active=1000) as (batching, clock):
        await clock.advance(MAX_PAUSE_SECONDS)
        assert batching.pause_seconds == pytest.approx(0.1)


async def test_closed_watches_no_longer_count_as_busy():
    async with written(*[0.000125] * 1000, active=1000) as (batching, _):
        pass
    assert batching.pause_seconds == pytest.approx(0.1)
