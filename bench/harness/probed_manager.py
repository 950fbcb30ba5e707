"""`windlass manager` with a probe in its event loop. SIGUSR1 writes the figures to `stalls.json` and resets them."""

import asyncio
import gc
import json
import runpy
import signal
import time
from pathlib import Path

from windlass.manager import main

TICK_SECONDS = 0.001


class Probe:
    """Measures the CPU time of the loop's thread between the ticks of a timer."""

    def __init__(self):
        self.longest = self.longest_without_gc = self.gc_seconds = 0.0
        self.ticked = self.gc_began = time.thread_time()

    def tick(self):
        now = time.thread_time()
        self.longest = max(self.longest, now - self.ticked)
        self.longest_without_gc = max(self.longest_without_gc, now - self.ticked - self.gc_seconds)
        self.ticked = now
        self.gc_seconds = 0.0
        asyncio.get_running_loop().call_later(TICK_SECONDS, self.tick)

    def note_collection(self, phase, _info):
        if phase == "start":
            self.gc_began = time.thread_time()
        elif asyncio._get_running_loop():
            self.gc_seconds += time.thread_time() - self.gc_began

    def report(self):
        Path("stalls.tmp").write_text(json.dumps([self.longest, self.longest_without_gc]))
        Path("stalls.tmp").rename("stalls.json")
        self.longest = self.longest_without_gc = 0.0


def start_probe(calm_collector=main.calm_collector):
    calm_collector()
    probe = Probe()
    gc.callbacks.append(probe.note_collection)
    asyncio.get_running_loop().add_signal_handler(signal.SIGUSR1, probe.report)
    probe.tick()


if __name__ == "__main__":
    main.calm_collector = start_probe
    runpy.run_module("windlass.cli", run_name="__main__")
