"""The process that copies. Its arguments are `SOURCE STORE MIRROR SPARE_BYTES [paused|live [BASELINE]]`.

It prints a line when it is ready for the pause, reads one when the application is paused, and prints another when that
may resume. It exits as soon as its standard input closes, because the agent has died. With a baseline, it
replaces that file, and leaves a survey in the store.
"""

import json
import math
import os
import resource
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import asdict
from pathlib import Path
from tempfile import TemporaryFile

from windlass.plugin.hostfs import trees
from windlass_hostlib.copying import content
from windlass_hostlib.copying.baseline import OUTDATED_EXIT_CODE, SURVEY, Baseline
from windlass_hostlib.copying.building import build_tree
from windlass_hostlib.copying.passes import OutdatedError, Passes

MAX_LIVE_PASSES = 6
SHORT_PASS_SECONDS = 0.05
LEAST_GAIN = 0.8
"""Another pass is worthwhile after one that took less than this share of the previous one's time."""
STALL_SECONDS = 600.0
LEAST_PROGRESS_SECONDS = 0.01
MAX_THREADS = 4
MAX_MEMORY_BYTES = 3 << 30
"""Enough for the listings and the baselines of about a million files."""
MIB = 1 << 20


def _can_clone(source: str, store: Path) -> bool:
    with TemporaryFile(dir=store) as first, TemporaryFile(dir=store) as second:
        return Path(source).stat().st_dev == store.stat().st_dev and content.clone(first.fileno(), second.fileno())


def check_space(source: str, store: Path, spare_bytes: int) -> None:
    """Raise OSError unless the copy fits."""
    needed = 0 if _can_clone(source, store) else trees.measure(os.path.realpath(source)).bytes
    if needed > spare_bytes:
        raise OSError(
            f"the copy needs {math.ceil(needed / MIB)} MiB in {store.parent}, but only {spare_bytes // MIB} MiB can be "
            "spared; use a StorageClass with snapshots, or free some space, for example with `windlass volumes discard`"
        )


def _converge(passes: Passes, baseline: Baseline) -> None:
    previous_seconds = math.inf
    for _ in range(MAX_LIVE_PASSES):
        started = time.monotonic()
        before = passes.listing
        passes.run_live()
        moved = baseline.find_moved(passes.listing) if passes.listing.entries != before.entries else None
        if moved:
            passes.require(moved)
            passes.run_live()
        seconds = time.monotonic() - started
        if not passes.inodes_read or seconds < SHORT_PASS_SECONDS or seconds > previous_seconds * LEAST_GAIN:
            return
        previous_seconds = seconds


def _follow_agent(is_paused: threading.Event) -> None:
    while os.read(sys.stdin.fileno(), 1):
        is_paused.set()
    os._exit(1)


def _exit_on_stall(is_ready: threading.Event) -> None:
    """Exit if the live passes stop using the processor, as when a file server is down. The pause has its own limit."""
    used_seconds = time.process_time()
    while not is_ready.wait(STALL_SECONDS):
        if time.process_time() - used_seconds < LEAST_PROGRESS_SECONDS:
            os.write(sys.stderr.fileno(), f"it has not responded for {STALL_SECONDS:g} s".encode())
            os._exit(1)
        used_seconds = time.process_time()


def _copy(source: str, store: Path, mirror: Path, spare_bytes: int, baseline_path: str, *, is_live: bool) -> None:
    is_ready = threading.Event()
    is_paused = threading.Event()
    threading.Thread(target=_exit_on_stall, args=(is_ready,), daemon=True).start()
    threading.Thread(target=_follow_agent, args=(is_paused,), daemon=True).start()
    baseline = Baseline.load(Path(baseline_path)) if baseline_path else Baseline({})
    passes = Passes(source, store, baseline.settled_ctimes())
    check_space(source, store, spare_bytes)
    if not is_live:
        _converge(passes, baseline)
    is_ready.set()
    os.write(sys.stdout.fileno(), b"ready\n")
    is_paused.wait()
    if is_live:
        threading.Thread(target=_exit_on_stall, args=(threading.Event(),), daemon=True).start()
        passes.run_once()
    else:
        with ThreadPoolExecutor(min(MAX_THREADS, len(os.sched_getaffinity(0)))) as threads:
            passes.run_paused(threads)
    os.write(sys.stdout.fileno(), b"copied\n")
    if baseline_path:
        survey = baseline.advance(passes.listing, store, Path(baseline_path))
        (store / SURVEY).write_text(json.dumps(asdict(survey)))
    build_tree(passes.listing, store, mirror)


def _main(source: str, store: str, mirror: str, spare_bytes: str, mode: str = "paused", baseline: str = "") -> None:
    resource.setrlimit(resource.RLIMIT_DATA, (MAX_MEMORY_BYTES, MAX_MEMORY_BYTES))
    try:
        _copy(source, Path(store), Path(mirror), int(spare_bytes), baseline, is_live=mode == "live")
    except OutdatedError:
        os._exit(OUTDATED_EXIT_CODE)  # at once, because the application may be paused
    except PermissionError as error:
        sys.exit(f"{error}. An NFS server must export the volume with no_root_squash")
    except OSError as error:
        sys.exit(str(error))
    except MemoryError:
        sys.exit("it has too many files; use a StorageClass with snapshots")


if __name__ == "__main__":
    _main(*sys.argv[1:])
