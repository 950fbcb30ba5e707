"""Garbage collector settings."""

import asyncio
import gc
import itertools
import mmap
import subprocess
import sys
import weakref
from functools import lru_cache
from types import SimpleNamespace

import pytest

from windlass import gc_tuning
from windlass.caches import transient
from windlass.gc_tuning import OLDER, YOUNG_IN_BLOCKS, seldom_collecting


def test_thresholds_come_back_with_the_end_of_the_last_block():
    before = gc.get_threshold()
    one, other = seldom_collecting(), seldom_collecting()
    try:
        gc.set_threshold(700, 10, 10)
        one.__enter__()
        other.__enter__()
        assert gc.get_threshold() == (YOUNG_IN_BLOCKS, *OLDER)
        one.__exit__(None, None, None)
        assert gc.get_threshold() == (YOUNG_IN_BLOCKS, *OLDER)
        other.__exit__(None, None, None)
        assert gc.get_threshold() == (700, 10, 10)
        gc.set_threshold(0)
        with seldom_collecting():
            assert gc.get_threshold()[0] == 0, "a disabled collector stays disabled"
    finally:
        gc.set_threshold(*before)


@pytest.fixture
def fire(monkeypatch):
    """Call `calm_collector` on a fake loop. Returns a function that runs the timer with a given delay."""
    before, timers, elapsed = gc.get_threshold(), {}, []
    loop = SimpleNamespace(call_later=lambda delay, *call: timers.update({delay: call}), time=lambda: sum(elapsed))
    with monkeypatch.context() as patch:
        patch.setattr(asyncio, "get_running_loop", lambda: loop)
        patch.setattr(gc, "freeze", lambda: None)
        gc_tuning.calm_collector()

    def run(delay):
        function, *args = timers.pop(delay)
        elapsed.append(delay)
        function(*args)

    yield run
    gc.set_threshold(*before)


class Cycle:
    def __init__(self):
        self.cycle = self


def test_young_generations_are_emptied_although_allocations_and_deallocations_cancel_out(fire, monkeypatch):
    monkeypatch.setattr(gc_tuning, "IDLE_CPU_SECONDS", 0)
    cache = [[] for _ in range(20_000)]
    for _ in range(2):
        for index in range(len(cache)):
            cache[index] = []
        fire(gc_tuning.YOUNG_INTERVAL_SECONDS)
        assert len(gc.get_objects(0)) + len(gc.get_objects(1)) < len(cache) / 2


def test_an_idle_loop_is_woken_less_often_until_it_has_work(fire, monkeypatch):
    monkeypatch.setattr("time.thread_time", lambda: 0.0)
    fire(gc_tuning.YOUNG_INTERVAL_SECONDS)
    fire(gc_tuning.IDLE_INTERVAL_SECONDS)
    monkeypatch.setattr("time.thread_time", lambda: 1.0)
    fire(gc_tuning.IDLE_INTERVAL_SECONDS)
    fire(gc_tuning.YOUNG_INTERVAL_SECONDS)


def old_garbage():
    garbage = Cycle()
    gc.collect()
    return weakref.ref(garbage)


def test_a_small_heap_is_collected_and_transient_caches_are_emptied(fire):
    cache = transient(lru_cache(str))
    cache(1)
    alive = old_garbage()
    fire(gc_tuning.RELEASE_INTERVAL_SECONDS)
    assert alive() is None
    assert cache.cache_info().currsize == 0


@pytest.fixture
def heap(monkeypatch):
    """The size that a large process reports. Request it before `fire`."""
    size = SimpleNamespace(bytes=1 << 30, blocks=10**7)
    monkeypatch.setattr(gc_tuning, "resident_bytes", lambda: size.bytes)
    monkeypatch.setattr("sys.getallocatedblocks", lambda: size.blocks)
    monkeypatch.setattr("time.thread_time", lambda: 0.0)
    return size


def is_collected_at_next_check(fire):
    alive = old_garbage()
    fire(gc_tuning.GROWTH_CHECK_SECONDS)
    return alive() is None


@pytest.mark.long
@pytest.mark.parametrize("measure", ["bytes", "blocks"])
def test_a_large_heap_is_collected_once_it_has_grown_by_a_quarter(heap, fire, measure):
    cache = transient(lru_cache(str))
    cache(1)
    start = getattr(heap, measure)
    setattr(heap, measure, start * 1.2)
    assert not is_collected_at_next_check(fire)
    setattr(heap, measure, start * 1.3)
    assert is_collected_at_next_check(fire)
    assert cache.cache_info().currsize == 0
    assert not is_collected_at_next_check(fire), "what is left is in use"


@pytest.mark.long
def test_a_slow_collection_is_followed_by_a_rest(heap, fire, monkeypatch):
    seconds = itertools.count(step=0.15)
    monkeypatch.setattr("time.thread_time", lambda: next(seconds))
    heap.bytes *= 2
    assert is_collected_at_next_check(fire)
    heap.bytes *= 2
    assert not is_collected_at_next_check(fire)
    assert is_collected_at_next_check(fire)


@pytest.mark.long
def test_the_limit_follows_a_heap_that_has_shrunk(heap, fire):
    heap.blocks *= 1.1
    heap.bytes //= 2
    fire(gc_tuning.RELEASE_INTERVAL_SECONDS)
    heap.bytes *= 1.3
    assert is_collected_at_next_check(fire)


def test_resident_bytes_counts_what_is_written():
    before = gc_tuning.resident_bytes()
    with mmap.mmap(-1, 40 << 20, flags=mmap.MAP_PRIVATE) as block:  # malloc may reuse pages that are already resident
        for offset in range(0, len(block), mmap.PAGESIZE):
            block[offset] = 1
        assert gc_tuning.resident_bytes() - before == pytest.approx(len(block), rel=0.2)


FREED_BY_A_THREAD = """
import threading
from pathlib import Path
from windlass import gc_tuning

def resident_pages():
    gc_tuning._trim_heap()
    return int(Path("/proc/self/statm").read_text().split()[1])

gc_tuning.use_one_heap()
b"x" * (16 << 20)  # glibc maps a large block separately only until one of that size has been freed
before = resident_pages()
thread = threading.Thread(target=bytearray, args=[8 << 20])
thread.start()
thread.join()
print(resident_pages() - before)
"""


def test_memory_that_another_thread_freed_is_returned_to_the_kernel():
    assert int(subprocess.check_output([sys.executable, "-c", FREED_BY_A_THREAD])) < 256


@pytest.mark.parametrize(("command", "is_tuned"), [("get", True), ("apiserver", False), ("up", False)])
def test_only_a_client_keeps_the_threshold_of_commands(command, is_tuned):
    program = (
        "import atexit, gc; usual = gc.get_threshold(); atexit.register(lambda: print(gc.get_threshold() != usual))\n"
        "from windlass.cli.main import main; main()"
    )
    done = subprocess.run([sys.executable, "-c", program, command, "--help"], capture_output=True, check=True)
    assert done.stdout.split()[-1].decode() == str(is_tuned)
