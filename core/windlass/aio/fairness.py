"""Keep long computations from blocking the event loop (`docs/decisions/0013`).

Work on many objects runs on the loop in `slices`. Work on one large object cannot be divided, so `offload` runs it in a
thread. Costs are estimates in microseconds, never measured times: the same input always takes the same path.
"""

import asyncio
import contextvars
import os
import sys
import threading
from collections.abc import AsyncIterator, Callable, Iterator, Sequence
from concurrent.futures import Future, ThreadPoolExecutor, wait
from contextlib import contextmanager, nullcontext
from functools import cache
from importlib import import_module
from itertools import islice
from typing import Any, TypeVarTuple

from windlass.aio.tasks import yield_to_loop
from windlass.aio.turns import CURRENT_TENANT
from windlass.parts import CURRENT_PART, Part

Args = TypeVarTuple("Args")
SLICE_COST = 1000
"""How much work runs on the loop at once."""
LARGE_VALUES = 1000
BYTES_PER_VALUE = 128
_NEVER_LARGE_BYTES = 4096
"""Smaller documents skip the counting of values."""
THREADS = 2
SWITCH_SECONDS = 0.0002
"""How long the loop may wait for the GIL after each system call. Python's default is 5 ms."""


class _ThreadState(threading.local):
    loop: asyncio.AbstractEventLoop | None = None
    """The loop for which this thread runs an offloaded function."""
    allowance: int | None = None
    """The cost that the function in `offload_if_costly` may still spend on the loop."""


class _TooCostly(BaseException):
    """Abandons a function on the loop. It is not an Exception, so that the function cannot mistake it for an error."""


_state = _ThreadState()
_calls: set[asyncio.Future[Any]] = set()
_lock = threading.Lock()
_intervals: list[float] = []
"""The switch interval from before each running function started, to restore afterwards."""


async def slices[T](items: Sequence[T], cost: int | Callable[[T], int]) -> AsyncIterator[Sequence[T]]:
    """Yield consecutive parts of `items`, and let other tasks run between them. `cost` is that of one item.

    A short sequence is one part, and never suspends. `items` must not change meanwhile.
    """
    rest = iter(items)
    remaining = len(items)
    while part := _next_slice(rest, cost):
        yield part
        remaining -= len(part)
        if remaining:
            await yield_to_loop()


def _next_slice[T](items: Iterator[T], cost: int | Callable[[T], int]) -> list[T]:
    if isinstance(cost, int):
        return list(islice(items, max(1, SLICE_COST // cost)))
    part = []
    spent = 0
    for item in items:
        part.append(item)
        spent += cost(item)
        if spent >= SLICE_COST:
            break
    return part


async def each[T](items: Sequence[T], cost: int | Callable[[T], int]) -> AsyncIterator[T]:
    """Yield the items of `slices` one by one."""
    async for part in slices(items, cost):
        for item in part:
            yield item


def is_large(encoded: bytes) -> bool:
    """Return whether a JSON document has too many values to be decoded or validated on the loop."""
    size = len(encoded)
    if size >= LARGE_VALUES * BYTES_PER_VALUE:
        return True
    # Commas approximate the number of values, and counting them needs no parsing.
    return size > _NEVER_LARGE_BYTES and encoded.count(b",") + size // BYTES_PER_VALUE > LARGE_VALUES


async def offload[*Args, T](function: Callable[[*Args], T], *args: *Args, when: bool = True) -> T:
    """Call a function in a thread, or directly if `when` is false. A cancelled call that has started runs to its end.

    The function may use its arguments, immutable data and `lru_cache`. It needs `on_loop` for state that the loop
    changes.
    """
    if not when:
        return function(*args)
    loop = asyncio.get_running_loop()
    context = contextvars.copy_context()

    def work() -> T:
        with _working_for(loop):
            return context.run(function, *args)

    tenant = CURRENT_TENANT.get()
    async with nullcontext() if tenant is None else tenant.thread:
        call = loop.run_in_executor(_pool(os.getpid(), CURRENT_PART.get()), work)
        _calls.add(call)
        call.add_done_callback(_calls.discard)
        try:
            return await call
        finally:
            del call  # it has the error, whose traceback has this frame: a cycle that would keep the arguments


async def wait_for_offloaded() -> bool:
    """Wait for the functions that this loop has offloaded, and return whether there were any. For virtual clocks."""
    calls = [call for call in _calls.copy() if call.get_loop() is asyncio.get_running_loop()]
    if calls:
        await asyncio.wait(calls)
    return bool(calls)


async def offload_if_costly[*Args, T](function: Callable[[*Args], T], *args: *Args, large: bool = False) -> T:
    """Call a function on the loop, and start it again in a thread if it `spend`s more than one slice.

    The function must be safe to repeat. With `large`, it starts in the thread.
    """
    if not large:
        _state.allowance = SLICE_COST
        try:
            return function(*args)
        except _TooCostly:
            pass
        finally:
            _state.allowance = None
    return await offload(function, *args)


def spend(cost: int) -> None:
    """Report work that the size of the input does not predict. Has no effect outside `offload_if_costly`."""
    if _state.allowance is not None:
        _state.allowance -= cost
        if _state.allowance < 0:
            raise _TooCostly


@cache
def import_off_loop(module: str) -> None:
    """Import a module that is slow to import. Until it is loaded, `offload_if_costly` runs the caller in a thread."""
    spend(SLICE_COST + 1)
    import_module(module)


async def preload(module: str) -> None:
    """Import a module that is slow to import in a thread, so that a later `import` of it does not block the loop."""
    await offload_if_costly(import_off_loop, module)


def on_loop[*Args, T](function: Callable[[*Args], T], *args: *Args) -> T:
    """Call a function on the loop, also from an offloaded one, and return its result. It is never abandoned."""
    loop = _state.loop
    if loop is None:
        allowance = _state.allowance
        _state.allowance = None
        try:
            return function(*args)
        finally:
            _state.allowance = allowance
    result: Future[T] = Future()
    loop.call_soon_threadsafe(_call_for, [result], function, *args)
    try:
        while not wait([result], timeout=1).done:
            if not loop.is_running():  # otherwise this thread would keep the process from exiting
                raise RuntimeError("the event loop has stopped")
        return result.result()
    finally:
        del result  # as in `offload`


def _call_for[T, *Args](box: list[Future[T]], function: Callable[[*Args], T], *args: *Args) -> None:
    result = box.pop()  # an error's traceback has the loop's handle, which has these arguments
    try:
        result.set_result(function(*args))
    except Exception as error:  # noqa: BLE001 - raised in the caller's thread
        result.set_exception(error)
        del result  # as in `offload`


@cache
def _pool(_pid: int, _part: Part | None) -> ThreadPoolExecutor:
    """Return the threads of one server. Those of a parent do not survive a fork."""
    return ThreadPoolExecutor(THREADS, "offload")


@contextmanager
def _working_for(loop: asyncio.AbstractEventLoop) -> Iterator[None]:
    """Shorten the switch interval until the last offloaded function has returned."""
    with _lock:
        _intervals.append(sys.getswitchinterval())
        sys.setswitchinterval(min(SWITCH_SECONDS, _intervals[0]))
    _state.loop = loop
    try:
        yield
    finally:
        _state.loop = None
        with _lock:
            sys.setswitchinterval(_intervals.pop())
