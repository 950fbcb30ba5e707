"""The releases that one process is working on."""

import asyncio
from collections import Counter
from collections.abc import Coroutine, Iterator
from contextlib import contextmanager
from typing import Any

from windlass.errors import TooManyRequestsError

BYTES_PER_USER = 64 * 1024 * 1024
MIN_BYTES = 256 * 1024
"""What a small release counts as, which limits their number."""


class Tasks:
    """A release outlasts its request, so flow control does not count it. This limits the memory of each user's."""

    def __init__(self) -> None:
        self._tasks: set[asyncio.Task[None]] = set()
        self._bytes: Counter[str] = Counter()

    def start(self, work: Coroutine[Any, Any, None]) -> None:
        """Run a release until it ends, or until `stop`."""
        task = asyncio.create_task(work, name="release")
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)

    async def stop(self) -> None:
        """Cancel all releases. Another server, or this one after its restart, continues them."""
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)

    @contextmanager
    def charging(self, user: str, size: int) -> Iterator[None]:
        """Count a plan's bytes for the duration of the block. Raises 429."""
        if self._bytes[user] >= BYTES_PER_USER:
            raise TooManyRequestsError("nothing was changed, because you have too many releases in progress")
        charge = Counter({user: max(size, MIN_BYTES)})
        self._bytes += charge
        try:
            yield
        finally:
            self._bytes -= charge
