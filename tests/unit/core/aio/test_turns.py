"""Sharing the event loop's time. A step "takes" time by moving the fake clock."""

import asyncio
import threading
from collections import Counter

import pytest

from tests.support.waiting import most_per_iteration
from windlass.aio import offload, yield_to_loop
from windlass.aio.turns import CURRENT_TENANT, ROUND_SECONDS, Group, Tenant, Turns, paced
from windlass.testing.clock import FakeClock

STEP_SECONDS = 0.001


class Loop:
    def __init__(self):
        self.clock = FakeClock()
        self.turns = Turns(self.clock)
        self.steps, self.latest_steps = [], []

    def tenant(self, group=None):
        return Tenant(self.turns, group or Group(1))

    def start(self, tenant, function, *args):
        async def run():
            CURRENT_TENANT.set(tenant)
            return await paced(function, *args)

        return asyncio.create_task(run())

    async def work(self, name, total, seconds=STEP_SECONDS):
        """Take steps until all tasks together have taken `total`."""
        while len(self.steps) < total:
            self.clock.move(seconds)
            self.steps.append(name)
            self.latest_steps.append(name)
            await yield_to_loop()


@pytest.fixture
def loop():
    return Loop()


async def test_an_iteration_runs_one_round_however_many_tasks_there_are(loop):
    crowd = loop.tenant()
    tasks = [loop.start(crowd, loop.work, "crowd", 1000) for _ in range(300)]
    most = await most_per_iteration(asyncio.gather(*tasks), loop.latest_steps)
    assert most <= 2 * ROUND_SECONDS / STEP_SECONDS + 1


async def test_a_tenant_with_one_task_does_not_wait_for_a_crowd(loop):
    group = Group(1)
    crowd = loop.tenant(group)
    tasks = [loop.start(crowd, loop.work, "crowd", 1000) for _ in range(300)]
    await asyncio.gather(loop.start(loop.tenant(group), loop.work, "single", 1000), *tasks)
    assert Counter(loop.steps)["single"] > 100


async def test_groups_share_time_by_weight_whatever_their_tenants_and_steps(loop):
    many, heavy = Group(1), Group(3)
    tasks = [loop.start(loop.tenant(many), loop.work, "many", 3000) for _ in range(30)]
    tenant = loop.tenant(heavy)
    tasks += [loop.start(tenant, loop.work, "heavy", 3000, 3 * STEP_SECONDS) for _ in range(30)]
    await asyncio.gather(*tasks)
    steps = Counter(loop.steps[1000:])
    assert steps["heavy"] == pytest.approx(steps["many"], rel=0.15)


async def test_a_cancellation_reaches_work_that_waits_for_its_turn(loop):
    tenant, cleaned_up = loop.tenant(), []

    async def work():
        try:
            await loop.work("any", 10_000)
        finally:
            await yield_to_loop()
            cleaned_up.append(True)

    tasks = [loop.start(tenant, work) for _ in range(20)]
    while len(loop.steps) < 100:
        await yield_to_loop()
    for task in tasks:
        task.cancel()
    await asyncio.wait(tasks)
    assert all(task.cancelled() for task in tasks)
    assert (len(cleaned_up), len(loop.steps) < 110, tenant.group.waiting) == (20, True, {})


async def test_one_tenant_leaves_a_thread_to_the_others(loop):
    tenant, release = loop.tenant(), threading.Event()
    blocked = [loop.start(tenant, offload, release.wait, 60) for _ in range(5)]
    try:
        assert await asyncio.wait_for(loop.start(loop.tenant(), offload, str, 7), 30) == "7"
    finally:
        release.set()
    assert await asyncio.gather(*blocked) == [True] * 5
