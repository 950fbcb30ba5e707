"""Gives each plugin its own threads for `asyncio.to_thread`.

A thread cannot be cancelled. In a shared pool, a few calls of one plugin that never return would stop everybody's.
"""

from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from functools import partial

from windlass.boundary.calls import CURRENT_CALL
from windlass.parts import CURRENT_PART

THREADS_PER_PLUGIN = 32
"""The most that asyncio's own pool has, on any machine."""


class SeparatingExecutor(ThreadPoolExecutor):
    """The default executor of a process's event loop. Its own threads serve Windlass and the built-in plugins."""

    def __init__(self, max_workers: int | None = None) -> None:
        self._enter_part = partial(CURRENT_PART.set, CURRENT_PART.get())
        super().__init__(max_workers, "asyncio", self._enter_part)
        self._of_plugins: dict[str, ThreadPoolExecutor] = {}

    def submit[**P, T](self, fn: Callable[P, T], /, *args: P.args, **kwargs: P.kwargs) -> Future[T]:
        """Run a function in the pool of the plugin that calls."""
        call = CURRENT_CALL.get()
        if call is None:
            return super().submit(fn, *args, **kwargs)
        name = call.boundary.name
        if name not in self._of_plugins:
            self._of_plugins[name] = ThreadPoolExecutor(THREADS_PER_PLUGIN, f"plugin-{name}", self._enter_part)
        return self._of_plugins[name].submit(fn, *args, **kwargs)

    def shutdown(self, wait: bool = True, *, cancel_futures: bool = False) -> None:  # noqa: FBT001, FBT002 - inherited
        """Shut all pools down."""
        for pool in self._of_plugins.values():
            pool.shutdown(wait, cancel_futures=cancel_futures)
        super().shutdown(wait, cancel_futures=cancel_futures)
