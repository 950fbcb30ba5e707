"""Garbage collector settings for processes with large, long-lived caches.

A collection stops the process for a time proportional to the generation that it examines. Python starts one when
allocations exceed deallocations by a threshold. While a cache replaces old objects with new ones, the two cancel out,
and the young generation grows to the size of the cache. So daemons also collect on a timer.

Python counts objects, but one cycle may keep megabytes. So a full collection starts when the process has grown, which
limits garbage and transient caches to a fraction of what is in use.
"""

import gc
import os
import sys
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from typing import TYPE_CHECKING

from windlass.caches import clear_transient
from windlass.parts import PARTS, has_main_thread

if TYPE_CHECKING:
    import asyncio

YOUNG = 50_000
"""The first threshold of a process without latency requirements."""
YOUNG_IN_BLOCKS = 500_000
"""The first threshold inside `seldom_collecting`."""
OLDER = (50, 100)
"""The second and third thresholds that go with both."""
DAEMON_YOUNG = 30_000
"""More than the requests in flight have. A collection that they started would examine what is about to be freed."""
IS_INCREMENTAL = sys.version_info < (3, 14, 5)
"""Whether automatic collections and `gc.collect(1)` also mark old objects, which can take as long as a full one."""
DAEMON_THRESHOLDS = (YOUNG_IN_BLOCKS if IS_INCREMENTAL else DAEMON_YOUNG, 0, 2**31 - 1)
"""Survivors move to the oldest generation quickly, and Python never starts a full collection by itself."""
YOUNG_INTERVAL_SECONDS = 0.15
"""For informers, which keep dozens of containers for each object. A shorter interval costs more CPU time."""

# The next interval after one in which the loop used less CPU time than this. Waking is most of an idle daemon's work.
IDLE_INTERVAL_SECONDS = 0.3
IDLE_CPU_SECONDS = 0.003

RELEASE_INTERVAL_SECONDS = 300.0
SMALL_HEAP_BLOCKS = 300_000
"""A heap with fewer blocks than this, besides those of the start, is collected in a few tens of milliseconds."""

# A heap of any size is collected once it has grown by both this many bytes and this fraction.
GARBAGE_BYTES = 24 << 20
GARBAGE_FRACTION = 0.25
GROWTH_CHECK_SECONDS = 1.0
REST_FACTOR = 10
"""The pause after a full collection, as a multiple of its duration. Load that comes and goes also looks like growth."""

M_ARENA_MAX = -8
"""The `mallopt` parameter for the number of heaps, from glibc's malloc.h."""
M_MMAP_THRESHOLD = -3
LARGE_BLOCK_BYTES = 64 * 1024
"""Includes the pieces of large responses, and the 256 KiB that uvloop allocates for each TLS connection."""
_USUAL = gc.get_threshold()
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
        gc.collect(0 if IS_INCREMENTAL else 1)
        interval = max(young_interval_seconds, IDLE_INTERVAL_SECONDS) if idle else young_interval_seconds
        loop.call_later(interval, collect_young, time.thread_time())

    collect_young(float("-inf"))
    release_memory_periodically()


def release_memory_periodically() -> None:
    """Empty the transient caches and collect old reference cycles, for the life of the running event loop."""
    import asyncio  # noqa: PLC0415 - as above

    _Releaser(asyncio.get_running_loop()).start()


class _Releaser:
    """Frees what a process no longer needs, whenever it has grown and every few minutes."""

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self._loop = loop
        self._small_blocks = sys.getallocatedblocks() + SMALL_HEAP_BLOCKS
        self._blocks = sys.getallocatedblocks()
        self._bytes = resident_bytes()
        self._rests_until = loop.time()

    def start(self) -> None:
        """Set the timers."""
        self._loop.call_later(GROWTH_CHECK_SECONDS, self._check_growth)
        self._loop.call_later(RELEASE_INTERVAL_SECONDS, self._release_unused)

    def _check_growth(self) -> None:
        self._loop.call_later(GROWTH_CHECK_SECONDS, self._check_growth)
        if self._loop.time() >= self._rests_until and self._has_grown():
            clear_transient()
            self._collect()

    def _has_grown(self) -> bool:
        # Blocks count too, because garbage that fills the gaps in a heap does not enlarge it.
        bytes_limit = self._bytes + max(GARBAGE_BYTES, self._bytes * GARBAGE_FRACTION)
        blocks_limit = self._blocks + max(SMALL_HEAP_BLOCKS, self._blocks * GARBAGE_FRACTION)
        return resident_bytes() > bytes_limit or sys.getallocatedblocks() > blocks_limit

    def _release_unused(self) -> None:
        self._loop.call_later(RELEASE_INTERVAL_SECONDS, self._release_unused)
        clear_transient()
        if sys.getallocatedblocks() < self._small_blocks:
            self._collect()
        else:  # the limits follow a process that has shrunk
            self._blocks = min(self._blocks, sys.getallocatedblocks())
            self._bytes = min(self._bytes, resident_bytes())

    def _collect(self) -> None:
        started = time.thread_time()
        gc.collect()
        _trim_heap()
        self._blocks = sys.getallocatedblocks()
        self._bytes = resident_bytes()
        self._rests_until = self._loop.time() + (time.thread_time() - started) * REST_FACTOR


def resident_bytes() -> int:
    """Return the memory that the process has written to. Without `/proc`, return 0."""
    try:
        with open("/proc/self/statm", "rb") as file:  # noqa: PTH123 - commands do without pathlib
            _, resident, from_files, *_ = file.read().split()
    except OSError:
        return 0
    return (int(resident) - int(from_files)) * os.sysconf("SC_PAGE_SIZE")


def use_one_heap() -> None:
    """Have all threads allocate from the main heap. Call it before the first thread starts.

    glibc gives each thread a heap of its own, and `malloc_trim` does not shrink those. Each keeps the largest block
    that its thread ever freed, such as an old copy of Python's table of interned strings.
    """
    _set_malloc_option(M_ARENA_MAX, 1)


def map_large_blocks() -> None:
    """Give each large block pages of its own, which take memory only from their first use until the block is freed.

    glibc soon takes such blocks from its heap instead, where a connection's buffer gets pages that are already dirty.
    It costs a few system calls for each read from a TLS connection.
    """
    _set_malloc_option(M_MMAP_THRESHOLD, LARGE_BLOCK_BYTES)


def _set_malloc_option(option: int, value: int) -> None:
    from windlass.libc import libc  # noqa: PLC0415 - imports ctypes

    if set_option := getattr(libc, "mallopt", None):
        set_option(option, value)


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


def collect_for_command() -> None:
    """Replace Python's threshold with `YOUNG`. A short command then exits before its first collection."""
    if gc.get_threshold() == _USUAL and _USUAL[0]:  # 0 is off
        gc.set_threshold(YOUNG)


def collect_as_usual() -> None:
    """Undo `collect_for_command`, unless something else has tuned the collector since."""
    if gc.get_threshold() == (YOUNG, *_USUAL[1:]):
        gc.set_threshold(*_USUAL)


@contextmanager
def seldom_collecting() -> Iterator[None]:
    """Collect cycles less often in a block, and restore the thresholds when the last such block exits.

    For a test cluster in the user's process, and for imports, which otherwise spend a tenth of their time collecting.
    """
    with _lock:
        _thresholds.append(gc.get_threshold())
        if _thresholds[0][0]:  # 0 is off
            gc.set_threshold(*map(max, _thresholds[0], (YOUNG_IN_BLOCKS, *OLDER), strict=False))
    try:
        yield
    finally:
        with _lock:
            first = _thresholds[0]
            _thresholds.pop()
            if not _thresholds:
                gc.set_threshold(*first)
