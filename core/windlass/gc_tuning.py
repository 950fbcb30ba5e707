"""Garbage collector settings for processes with large, long-lived caches.

A collection stops the process for a time proportional to the generation that it examines. Python starts one when
allocations exceed deallocations by a threshold. While a cache replaces old objects with new ones, the two cancel out,
and the young generation grows to the size of the cache. So daemons also collect on a timer.
"""

import gc
import sys
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager

from windlass.caches import clear_transient
from windlass.parts import PARTS, has_main_thread

YOUNG = 50_000
"""The first threshold of a process without latency requirements."""
YOUNG_IN_BLOCKS = 500_000
"""The first threshold inside `seldom_collecting`."""
OLDER = (50, 100)
"""The second and third thresholds that go with both."""
DAEMON_THRESHOLDS = (8000, 0, 2**31 - 1)
"""Survivors move to the oldest generation quickly, and Python never starts a full collection by itself."""
YOUNG_INTERVAL_SECONDS = 0.03
"""For informers, which keep dozens of containers for each object."""

# The next interval after one in which the loop used less CPU time than this. Waking is most of an idle daemon's work.
IDLE_INTERVAL_SECONDS = 0.3
IDLE_CPU_SECONDS = 0.003

RELEASE_INTERVAL_SECONDS = 300.0
SMALL_HEAP_BLOCKS = 300_000
"""A heap with fewer blocks than this, besides those of the start, is collected in a few tens of milliseconds."""

# A larger heap is collected at most this often, and only if it has grown by this factor since the last time.
FULL_INTERVAL_SECONDS = 3600.0
FULL_GROWTH = 1.25

M_ARENA_MAX = -8
"""The `mallopt` parameter for the number of heaps, from glibc's malloc.h."""
_lock = threading.Lock()
_thresholds: list[tuple[int, int, int]] = []
"""The thresholds that each open `seldom_collecting` block found."""


def calm_collector(young_interval_seconds: float = YOUNG_INTERVAL_SECONDS) -> None:
    """Keep collection pauses short for the life of the running event loop. Call it once everything is imported."""
    import asyncio  # noqa: PLC0415 - every command imports this module, and most need no event loop

    if not has_main_thread():  # the collector belongs to the process
        return
    gc.collect()
    gc.freeze()
    _trim_heap()
    gc.set_threshold(*DAEMON_THRESHOLDS)
    loop = asyncio.get_running_loop()

    def collect_young(cpu_seconds: float) -> None:
        idle = time.thread_time() - cpu_seconds < IDLE_CPU_SECONDS
        gc.collect(1)
        interval = max(young_interval_seconds, IDLE_INTERVAL_SECONDS) if idle else young_interval_seconds
        loop.call_later(interval, collect_young, time.thread_time())

    collect_young(float("-inf"))
    release_memory_periodically()


def release_memory_periodically() -> None:
    """Empty the transient caches and collect old reference cycles, for the life of the running event loop."""
    import asyncio  # noqa: PLC0415 - as above

    loop = asyncio.get_running_loop()
    small = sys.getallocatedblocks() + SMALL_HEAP_BLOCKS

    def release(collected_at: float, blocks_then: int) -> None:
        clear_transient()
        blocks = sys.getallocatedblocks()
        is_due = loop.time() - collected_at >= FULL_INTERVAL_SECONDS
        if blocks < small or (is_due and blocks > blocks_then * FULL_GROWTH):
            gc.collect()
            _trim_heap()
            collected_at = loop.time()
            blocks_then = sys.getallocatedblocks()
        loop.call_later(RELEASE_INTERVAL_SECONDS, release, collected_at, blocks_then)

    loop.call_later(RELEASE_INTERVAL_SECONDS, release, loop.time(), sys.getallocatedblocks())


def use_one_heap() -> None:
    """Have all threads allocate from the main heap. Call it before the first thread starts.

    glibc gives each thread a heap of its own, and `malloc_trim` does not shrink those. Each keeps the largest block
    that its thread ever freed, such as an old copy of Python's table of interned strings.
    """
    from windlass.libc import libc  # noqa: PLC0415 - imports ctypes

    if set_option := getattr(libc, "mallopt", None):
        set_option(M_ARENA_MAX, 1)


def _trim_heap() -> None:
    """Return free pages to the kernel. By itself, glibc returns only those at the end of its heap; musl returns all."""
    from windlass.libc import libc  # noqa: PLC0415 - imports ctypes

    if trim := getattr(libc, "malloc_trim", None):
        trim(0)


@contextmanager
def importing_for_life() -> Iterator[None]:
    """Exempt from collection what a daemon imports at its start, since it stays until the process exits."""
    with seldom_collecting():
        yield
        if PARTS:  # worth the time where memory is short: a dataclass with slots, for one, leaves a class behind
            gc.collect()
        gc.freeze()


@contextmanager
def collecting_for_command() -> Iterator[None]:
    """Use the threshold `YOUNG` in a block. A short command then exits before its first collection."""
    young, *older = gc.get_threshold()
    gc.set_threshold(young and max(young, YOUNG), *older)  # 0 is off
    try:
        yield
    finally:
        gc.set_threshold(young, *older)


@contextmanager
def seldom_collecting() -> Iterator[None]:
    """Collect cycles less often in a block, and restore the thresholds when the last such block exits.

    For a test cluster in the user's process, and for imports, which otherwise spend a tenth of their time collecting.
    """
    with _lock:
        _thresholds.append(gc.get_threshold())
        if _thresholds[0][0]:  # 0 is off
            gc.set_threshold(*map(max, _thresholds[0], (YOUNG_IN_BLOCKS, *OLDER)))
    try:
        yield
    finally:
        with _lock:
            first = _thresholds[0]
            _thresholds.pop()
            if not _thresholds:
                gc.set_threshold(*first)
