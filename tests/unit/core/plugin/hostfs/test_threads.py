"""Work that hangs takes one thread, and none of those that all share."""

import asyncio
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from windlass.plugin.hostfs.threads import in_own_thread


class Hanging:
    """Work that ends when it is told to."""

    def __init__(self):
        self.calls, self.may_end = [], threading.Event()

    def work(self, path):
        self.calls.append(path)
        self.may_end.wait()
        if path == "bad":
            raise OSError("no")
        return path


async def test_what_hangs_is_begun_once_and_waited_for_by_all_who_ask():
    hanging = Hanging()
    asyncio.get_running_loop().set_default_executor(ThreadPoolExecutor(1))
    for _ in range(3):
        with pytest.raises(TimeoutError):
            async with asyncio.timeout(0.01):
                await in_own_thread(hanging.work, "a")
    others = [asyncio.ensure_future(in_own_thread(hanging.work, path)) for path in ("a", "b", "bad", "bad")]
    await asyncio.sleep(0)
    await asyncio.to_thread(lambda: "what all share is free")
    hanging.may_end.set()
    found = await asyncio.gather(*others, return_exceptions=True)
    assert [str(one) for one in found] == ["a", "b", "no", "no"]
    assert sorted(hanging.calls) == ["a", "b", "bad"]
    assert await in_own_thread(hanging.work, "a") == "a"
    assert len(hanging.calls) == 4, "what has ended is done again"
