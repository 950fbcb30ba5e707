"""An operator's workers, and the substitutes that take the places of those with an overdue handler."""

import asyncio
from collections.abc import Iterator
from contextlib import contextmanager

from windlass.client.keyed import WORKERS, KeyedLoop
from windlass.client.reconcile import Reconcile, work
from windlass.clock import Clock

MAX_SUBSTITUTES = 200
"""Each overdue handler may hold a connection, so their number needs a limit too."""


class Workers:
    """Runs `loop`. An author's `count` is a strict limit, which may protect an outside service."""

    def __init__(self, name: str, clock: Clock, reconcile: Reconcile, count: int | None) -> None:
        self.loop = KeyedLoop(name, clock, workers=count or WORKERS)
        self._reconcile = reconcile
        self._max_substitutes = 0 if count else MAX_SUBSTITUTES
        self._overdue = 0
        self._substitutes = 0
        self._is_short = asyncio.Event()

    async def run(self) -> None:
        """Run until cancelled."""
        async with asyncio.TaskGroup() as group:
            group.create_task(self.loop.run(self._reconcile))
            while True:
                await self._is_short.wait()
                self._is_short.clear()
                while self._substitutes < min(self._overdue, self._max_substitutes):
                    self._substitutes += 1
                    group.create_task(self._substitute())

    @contextmanager
    def substituting(self) -> Iterator[None]:
        """Keep one more worker for the duration of the context."""
        self._overdue += 1
        self._is_short.set()
        try:
            yield
        finally:
            self._overdue -= 1

    async def _substitute(self) -> None:
        await work(self.loop.queue, self._reconcile, self.loop.name, lambda: self._substitutes <= self._overdue)
        self._substitutes -= 1
