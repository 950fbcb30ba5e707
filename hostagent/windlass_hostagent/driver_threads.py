"""Keeps the drivers of remote volumes out of the agent's thread pool.

A driver may use `asyncio.to_thread` on a file server that is down. A few such calls would fill the pool, and stop every
pod's start. So within `own_threads`, each gets a new thread.
"""

import errno
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import Future
from contextlib import contextmanager
from contextvars import ContextVar

from windlass.boundary.threads import SeparatingExecutor

HUNG_SECONDS = 120.0
MAX_HUNG = 8
"""The most hung threads for one volume. Otherwise each retry would add one, for as long as its server is down."""
_volume: ContextVar[str] = ContextVar("volume", default="")


@contextmanager
def own_threads(volume_name: str) -> Iterator[None]:
    """Mark the block as work on a volume that may hang."""
    token = _volume.set(volume_name)
    try:
        yield
    finally:
        _volume.reset(token)


class AgentExecutor(SeparatingExecutor):
    """The default executor of the agent's event loop."""

    def __init__(self, max_workers: int | None = None, monotonic: Callable[[], float] = time.monotonic) -> None:
        super().__init__(max_workers)
        self._monotonic = monotonic
        self._running: dict[object, tuple[str, float]] = {}

    def submit[T, **P](self, fn: Callable[P, T], /, *args: P.args, **kwargs: P.kwargs) -> Future[T]:
        """Run a function in the pool, or in its own thread. Raises OSError if too many of its volume's hang."""
        volume = _volume.get()
        if not volume:
            return super().submit(fn, *args, **kwargs)
        now = self._monotonic()
        hung = [name for name, began in self._running.copy().values() if now - began >= HUNG_SECONDS]
        if hung.count(volume) >= MAX_HUNG:
            raise OSError(errno.EBUSY, f"{MAX_HUNG} earlier operations on volume {volume} have not returned")
        outcome: Future[T] = Future()
        outcome.set_running_or_notify_cancel()

        def run() -> None:
            try:
                outcome.set_result(fn(*args, **kwargs))
            except BaseException as error:  # noqa: BLE001 - raised again in the waiting task
                outcome.set_exception(error)

        threading.Thread(target=run, daemon=True, name="volume-work").start()
        self._running[outcome] = (volume, now)
        outcome.add_done_callback(self._running.pop)
        return outcome
