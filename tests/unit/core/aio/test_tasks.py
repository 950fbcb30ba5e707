"""Deadlines that move, and waiting for several things at once."""

import asyncio

import pytest

from windlass.aio import Deadline, every, first, shielded
from windlass.testing.clock import FakeClock


async def test_a_deadline_can_only_be_shortened():
    clock = FakeClock()
    deadline = Deadline(clock, 30)
    passed = asyncio.ensure_future(deadline.passed())
    await clock.advance(5)
    deadline.shorten(100)
    assert deadline.remaining() == 25
    deadline.shorten(3)
    assert (deadline.remaining(), deadline.granted) == (3, 3)
    await clock.advance(2)
    assert not passed.done()
    await clock.advance(1)
    assert passed.done()


async def test_a_move_before_the_wait_began_is_not_missed():
    clock = FakeClock()
    deadline = Deadline(clock, 30)
    moved = deadline.moved()
    deadline.shorten(1)
    await moved


async def test_first_cancels_the_rest_and_raises_its_error():
    never = asyncio.Event()
    assert await first(asyncio.sleep(0), never.wait()) == {0}

    async def fails():
        raise ValueError("no")

    with pytest.raises(ValueError, match="no"):
        await first(fails(), never.wait())


async def test_every_continues_when_one_fails():
    done = []

    async def work(name):
        await asyncio.sleep(0)
        done.append(name)
        if name == "a":
            raise ValueError(name)

    with pytest.raises(ValueError, match="a"):
        await every(work("a"), work("b"))
    assert done == ["a", "b"]


@pytest.mark.parametrize("values", [[], [1], [1, 2]])
async def test_every_returns_the_results_in_order(values):
    assert await every(*(asyncio.sleep(0, value) for value in values)) == values


async def test_shielded_work_finishes_before_the_cancellation():
    gate, made = asyncio.Event(), []

    async def create():
        await gate.wait()
        made.append("container")

    task = asyncio.ensure_future(shielded(create()))
    await asyncio.sleep(0)
    task.cancel()
    await asyncio.sleep(0)
    assert not task.done()
    gate.set()
    with pytest.raises(asyncio.CancelledError):
        await task
    assert made == ["container"]
