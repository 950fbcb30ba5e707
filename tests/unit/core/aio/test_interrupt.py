"""An interrupt ends the work, and is never taken for the work's own timeout or for the end of its task."""

import asyncio

import pytest

from windlass.aio import Interrupt


async def under_way(interrupt):
    task = asyncio.create_task(interrupt.run(asyncio.Event().wait()))
    await asyncio.sleep(0)
    return task


async def test_it_cancels_running_and_later_work():
    interrupt = Interrupt()
    assert await interrupt.run(asyncio.sleep(0, "done")) == "done"
    task = await under_way(interrupt)
    while not task.done():
        interrupt.set()
        await asyncio.sleep(0)
    assert task.result() is None
    assert await interrupt.run(asyncio.Event().wait()) is None


async def test_a_timeout_of_the_work_is_raised():
    with pytest.raises(TimeoutError):
        await Interrupt().run(asyncio.wait_for(asyncio.Event().wait(), 0))


async def test_a_task_that_is_cancelled_at_the_same_time_is_cancelled():
    interrupt = Interrupt()
    task = await under_way(interrupt)
    interrupt.set()
    task.cancel()
    await asyncio.wait([task])
    assert task.cancelled()
