"""A `concurrent.futures.Executor` whose workers are pods. No worker listens: each is fed over a private exec stream."""

import concurrent.futures.thread  # its exit handler must run after this module's, since the event loop uses threads
import itertools
import threading
import weakref
from collections.abc import Callable, Iterable, Iterator
from typing import Any, TypeVar

from windlass_run.executor.hosts import opened_hosts
from windlass_run.executor.link import BrokenExecutorError, WorkerLostError, pack
from windlass_run.executor.pool import Pool

__all__ = ["BrokenExecutorError", "Executor", "WorkerLostError"]
T = TypeVar("T")


class Executor(concurrent.futures.Executor):
    """Runs functions in pods. The constructor builds their image, or raises WindlassError; see docs/python/run.md."""

    def __init__(
        self, max_workers: int = 1, *, initializer: Any = None, initargs: Any = (), retries: int = 2, **settings: Any
    ) -> None:
        if max_workers <= 0:
            raise ValueError("max_workers must be greater than 0")
        self._max_workers = max_workers  # dask reads this attribute of the standard executors
        # `is None` discards the initializer's result, so that the worker need not pickle it.
        setup = pack(lambda: (initializer(*initargs) if initializer else None) is None, (), {})
        self._pool = Pool(opened_hosts(max_workers, settings), setup, retries)
        weakref.finalize(self, self._pool.close)
        threading._register_atexit(_finish, weakref.ref(self._pool))  # type: ignore[attr-defined]  # noqa: SLF001
        self._pool.wait(self._pool.started)

    def submit(self, fn: Callable[..., T], /, *args: Any, **kwargs: Any) -> concurrent.futures.Future[T]:
        """Pickle a call now, and queue it. If it cannot be pickled, its future has that exception."""
        future: concurrent.futures.Future[T] = concurrent.futures.Future()
        try:
            call = pack(fn, args, kwargs)
        except Exception as error:  # noqa: BLE001
            call = b""
            future.set_exception(error)
        self._pool.add(future, call)
        return future

    def map(  # type: ignore[override, unused-ignore]
        self, fn: Callable[..., T], *iterables: Iterable[Any], chunksize: int = 1, **options: Any
    ) -> Iterator[T]:
        """Return the results in order. Each task makes `chunksize` calls, which are retried and fail together."""
        if chunksize < 1:
            raise ValueError("chunksize must be at least 1")
        calls = zip(*iterables, strict=False)
        chunks = itertools.batched(calls, chunksize, strict=False)
        # Each chunk of results is reversed, so that `pop` returns them in order.
        results = super().map(lambda chunk: [fn(*arguments) for arguments in chunk][::-1], chunks, **options)
        return (chunk.pop() for chunk in results for _ in range(len(chunk)))  # keeps no result that it has yielded

    def shutdown(self, wait: bool = True, *, cancel_futures: bool = False) -> None:  # noqa: FBT001, FBT002
        """Accept no more tasks, and delete the workers when the others are done. Ctrl-C deletes them at once."""
        self._pool.close(cancel_futures=cancel_futures)
        if wait:
            self._pool.wait(self._pool.ended)

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        self._pool.close(failure="the executor was interrupted" if kind is KeyboardInterrupt else "")
        self.shutdown()


def _finish(reference: Callable[[], Pool | None]) -> None:
    pool = reference()
    if pool:
        pool.close()
        pool.wait(pool.ended)
