import asyncio

from windlass.controllers.batches import MAX_CONCURRENT_WRITES, slow_start
from windlass.errors import ForbiddenError


async def test_an_error_stops_after_its_batch():
    tried = []

    async def refuse(item):
        tried.append(item)
        if item == 2:
            raise ForbiddenError("no")

    assert isinstance(await slow_start(range(100), refuse), ForbiddenError)
    assert tried == [0, 1, 2]


async def test_concurrency_is_limited():
    """A thousand at once would be a thousand connections."""
    now, most, done = 0, 0, []

    async def act(item):
        nonlocal now, most
        now += 1
        most = max(most, now)
        await asyncio.sleep(0)
        now -= 1
        done.append(item)

    assert await slow_start(range(1000), act, first=1000) is None
    assert sorted(done) == list(range(1000))
    assert most == MAX_CONCURRENT_WRITES
