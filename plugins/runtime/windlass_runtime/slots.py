"""A limit on concurrent requests to a daemon that requests which hang cannot exhaust."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager


class Slots:
    """A semaphore that takes a slot back after `hold_seconds`, and lets its holder continue without it."""

    def __init__(self, count: int, hold_seconds: float) -> None:
        self._free = asyncio.Semaphore(count)
        self._hold_seconds = hold_seconds

    @asynccontextmanager
    async def take(self) -> AsyncIterator[None]:
        """Wait for a slot, and hold it for the block."""
        await self._free.acquire()
        loop = asyncio.get_running_loop()
        held = loop.create_future()  # ends only once, whether the timer or the block comes first
        held.add_done_callback(lambda _: self._free.release())
        timer = loop.call_later(self._hold_seconds, held.cancel)
        try:
            yield
        finally:
            timer.cancel()
            held.cancel()
