"""Timeouts on the injected clock, and one timeout shared by many tasks."""

import asyncio

import pytest

from windlass.aio import SharedTimeout, wait_event, within
from windlass.testing.clock import FakeClock


async def test_within_cancels_the_work_when_the_injected_clock_expires():
    clock, work = FakeClock(), asyncio.get_running_loop().create_future()
    task = asyncio.create_task(within(clock, 5, work))
    await clock.advance(4)
    assert not task.done()
    await clock.advance(1)
    with pytest.raises(TimeoutError, match="after 5 s"):
        await task
    assert work.cancelled()


async def test_within_returns_the_result_and_stops_its_timer():
    clock = FakeClock()
    assert await within(clock, 5, asyncio.sleep(0, "done")) == "done"
    assert clock.sleepers() == 0


async def test_wait_event_returns_on_timeout():
    clock = FakeClock()
    task = asyncio.create_task(wait_event(asyncio.Event(), clock, 5))
    await clock.advance(5)
    assert task.result() is None


async def test_work_that_finishes_in_time_returns():
    async def work():
        await asyncio.sleep(0)
        return "done"

    deadlines = SharedTimeout(60)
    assert await asyncio.gather(*(deadlines.run(work()) for _ in range(3))) == ["done"] * 3


async def test_expired_tasks_raise_timeout_and_later_ones_keep_running(monkeypatch):
    deadlines, gate, loop = SharedTimeout(60), asyncio.Event(), asyncio.get_running_loop()
    now = [loop.time()]
    monkeypatch.setattr(loop, "time", lambda: now[0])
    late = [asyncio.create_task(deadlines.run(gate.wait())) for _ in range(2)]
    await asyncio.sleep(0)
    now[0] += 40
    later = asyncio.create_task(deadlines.run(gate.wait()))
    await asyncio.sleep(0)
    now[0] += 40
    for task in late:
        with pytest.raises(TimeoutError):
            await task
        assert not task.cancelling()
    assert not later.done()
    gate.set()
    assert await later is True


async def test_an_external_cancellation_propagates():
    deadlines = SharedTimeout(60)
    task = asyncio.create_task(deadlines.run(asyncio.Event().wait()))
    await asyncio.sleep(0)
    task.cancel()
    with pytest.raises(asyncio.CancelledError):
        await task


async def test_errors_propagate():
    async def work():
        raise ValueError("no")

    with pytest.raises(ValueError, match="no"):
        await SharedTimeout(60).run(work())


async def test_a_nested_call_keeps_the_outer_deadline():
    deadlines = SharedTimeout(0)

    async def work():
        await deadlines.run(asyncio.gather())
        await asyncio.Event().wait()

    async with asyncio.timeout(30) as guard:
        with pytest.raises(TimeoutError):
            await deadlines.run(work())
    assert not guard.expired()
