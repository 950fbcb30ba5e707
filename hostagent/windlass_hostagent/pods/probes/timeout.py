"""A probe's timeout, which does not count the time in which the agent was too busy to read the response."""

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager

TICKS = 20
"""So a probe gets at least this many iterations of the event loop, which is enough for a TLS request."""


class Countdown:
    """Calls `on_expiry` after `seconds`, plus the delays of the event loop. `lag_seconds` is their sum so far."""

    def __init__(self, seconds: float, on_expiry: Callable[[], None] = lambda: None) -> None:
        self._loop = asyncio.get_running_loop()
        self._interval = seconds / TICKS
        self._on_expiry = on_expiry
        self._ticks_left = TICKS
        self.lag_seconds = 0.0
        self._timer = self._loop.call_later(self._interval, self._tick)

    def close(self) -> None:
        """Stop counting."""
        self._timer.cancel()

    def _tick(self) -> None:
        self.lag_seconds += self._loop.time() - self._timer.when()
        self._ticks_left -= 1
        if self._ticks_left:
            self._timer = self._loop.call_later(self._interval, self._tick)
        else:
            self._on_expiry()


@asynccontextmanager
async def probe_timeout(seconds: float) -> AsyncIterator[None]:
    """Cancel the block and raise TimeoutError when a `Countdown` expires."""
    async with asyncio.timeout(None) as scope:
        countdown = Countdown(seconds, lambda: scope.reschedule(0))
        try:
            yield
        finally:
            countdown.close()
