"""An event loop on virtual time. Every timer follows it, including `asyncio.sleep` in a plugin."""

import asyncio
import math
import selectors
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from functools import lru_cache
from typing import Any

START = datetime(2026, 1, 1, tzinfo=UTC)


class _IdleSelector(selectors.DefaultSelector):
    """Reports when the loop would block, instead of blocking."""

    def __init__(self) -> None:
        super().__init__()
        self.idle: asyncio.Future[float] | None = None
        self.threads: set[asyncio.Future[Any]] = set()

    def select(self, timeout: float | None = None) -> list[tuple[selectors.SelectorKey, int]]:
        if timeout == 0:
            return []
        if self.threads or self.idle is None or self.idle.done():
            return super().select(None)
        self.idle.set_result(math.inf if timeout is None else timeout)
        return []


class VirtualLoop(asyncio.SelectorEventLoop):
    """Time passes only when `seconds` is assigned. Work in an executor takes none."""

    def __init__(self) -> None:
        self.seconds = 0.0
        self._idle_selector = _IdleSelector()
        super().__init__(self._idle_selector)
        # After months, a float cannot represent the default of a nanosecond, and a due timer would never run.
        self._clock_resolution = 1e-5

    def time(self) -> float:
        """Return the virtual time."""
        return self.seconds

    def run_in_executor(  # type: ignore[override]
        self, executor: Any, func: Callable[..., Any], *args: Any
    ) -> asyncio.Future[Any]:
        """Run a function in a thread. The loop is not idle until it returns."""
        call = super().run_in_executor(executor, func, *args)
        self._idle_selector.threads.add(call)
        call.add_done_callback(self._idle_selector.threads.discard)
        return call

    async def idle(self) -> float:
        """Wait until no task can run, and return the time of the next timer, or infinity."""
        self._idle_selector.idle = self.create_future()
        return self.seconds + await self._idle_selector.idle


@lru_cache(maxsize=1)
def _moment(seconds: float) -> datetime:
    return START + timedelta(seconds=seconds)


class VirtualClock:
    """Implements `Clock` on a VirtualLoop."""

    def __init__(self, loop: VirtualLoop) -> None:
        self._loop = loop

    def now(self) -> datetime:
        """See `Clock`."""
        return _moment(self._loop.seconds)

    def monotonic(self) -> float:
        """See `Clock`."""
        return self._loop.seconds

    async def sleep(self, seconds: float) -> None:
        """See `Clock`."""
        await asyncio.sleep(seconds)


class StoppedClock(VirtualClock):
    """A clock whose sleepers never wake, for the informers: a watch in memory cannot break."""

    async def sleep(self, seconds: float) -> None:  # noqa: ARG002 - the Protocol's name
        """Wait until cancelled."""
        await self._loop.create_future()
