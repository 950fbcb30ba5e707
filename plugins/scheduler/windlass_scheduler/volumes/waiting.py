"""Waits for informer events about claims."""

import asyncio
from collections.abc import Sequence

from windlass import Clock
from windlass.aio import within


class ClaimWaits:
    """The tasks that wait for each claim, by `namespace/name`."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._waiting: dict[str, set[asyncio.Future[None]]] = {}

    def notify(self, claim: str) -> None:
        """Wake the tasks that wait for a claim."""
        for future in self._waiting.pop(claim, ()):
            if not future.done():
                future.set_result(None)

    async def wait(self, claims: Sequence[str], until: float) -> bool:
        """Return True when one of the claims changes, or False when the monotonic time `until` has passed."""
        changed: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        for claim in claims:
            self._waiting.setdefault(claim, set()).add(changed)
        try:
            await within(self._clock, until - self._clock.monotonic(), changed)
        except TimeoutError:
            return False
        else:
            return True
        finally:
            for claim in claims:
                self._waiting.get(claim, set()).discard(changed)
                if not self._waiting.get(claim, True):
                    del self._waiting[claim]
