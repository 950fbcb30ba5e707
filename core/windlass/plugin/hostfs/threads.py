"""Run file operations that can block indefinitely outside the shared thread pool.

The event loop's pool has few threads. Calls to an unreachable file server would exhaust it, because they block in the
kernel and cannot be cancelled.
"""

import asyncio
import threading
from collections.abc import Callable
from concurrent.futures import Future
from typing import Any

_running: dict[tuple[Any, ...], Future[Any]] = {}
"""The running calls, by function and arguments. It is global, because mounts are shared by the whole process."""


async def in_own_thread[T](work: Callable[..., T], *arguments: Any) -> T:
    """Call `work` in a dedicated thread, and propagate its exception.

    The work continues if the caller is cancelled. Until it finishes, a call for the same work waits for it instead of
    starting it again.
    """
    key = (work, *arguments)
    outcome: Future[T] | None = _running.get(key)
    if outcome is None:
        outcome = _running[key] = Future()
        outcome.set_running_or_notify_cancel()  # from here on no caller can cancel it
        threading.Thread(target=_run, args=(key, outcome), daemon=True, name="file-work").start()
    return await asyncio.wrap_future(outcome)


def _run(key: tuple[Any, ...], outcome: Future[Any]) -> None:
    work, *arguments = key
    try:
        found = work(*arguments)
    except BaseException as error:  # noqa: BLE001 - raised again in the waiting task
        del _running[key]
        outcome.set_exception(error)
    else:
        del _running[key]
        outcome.set_result(found)
