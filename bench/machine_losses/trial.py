"""Applies faults one after another under steady writes, and collects the pauses and what went wrong."""

import itertools
import os
import threading
import time
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

from machine_losses.faults import KINDS, LEADER, PLACES, Fault
from tests.support.simulator.clients import NotYetError, expect, retry

STEADY_SECONDS = 2
"""How long writes must work again before a fault is repaired, and before the next one."""


class Writers:
    """A workload's writers, one for each place in the rig."""

    def __init__(self, rig, workload):
        self.workload = workload
        self.acknowledged = set()
        self._rig = rig
        self._numbers = itertools.count(1)
        self._writes = defaultdict(list)
        """The start and the end of each acknowledged write, by machine."""

    def write_until(self, stopped, place):
        last_error = ""
        while not stopped.wait(self.workload.interval_seconds):
            machine = self._rig.machines[place]
            number = next(self._numbers)
            began = time.monotonic()
            try:
                expect(machine.is_on, "it is off")
                self.workload.write(self._rig, machine, number)
            except (NotYetError, OSError) as error:
                if str(error) != last_error:
                    print(f"{time.strftime('%X')} {self.workload.name} on {machine.name}: {error}")
                last_error = str(error)
            else:
                self.acknowledged.add(number)
                self._writes[machine].append((began, time.monotonic()))

    def check_writing(self, machines, since):
        for machine in machines:
            has_written = any(began > since for began, _ in self._writes[machine][-1:])
            expect(has_written, f"{self.workload.name} cannot be written on {machine.name}")

    def longest_pause(self, machines, start, end):
        """Return the longest time in which one of the machines had no acknowledgement."""
        pauses = []
        for machine in machines:
            times = [start, *(at for _, at in self._writes[machine] if start < at < end), end]
            pauses += [(later - earlier, earlier, machine.name) for earlier, later in itertools.pairwise(times)]
        seconds, since, name = max(pauses)
        print(f"{self.workload.name}: the longest pause was on {name}, from {since - start:.1f} s after the fault")
        return seconds


class Trial:
    def __init__(self, rig, workloads, down_seconds, report):
        self.problems = []
        self.pauses = defaultdict(list)
        """Seconds, by workload and kind of fault."""
        self.finished = 0
        self._rig = rig
        self._writers = [Writers(rig, workload) for workload in workloads]
        self._down_seconds = down_seconds
        self._report = report

    def install(self, *, from_wheels):
        extensions = {name for writers in self._writers for name in writers.workload.extensions}
        self._rig.start(sorted(extensions), from_wheels=from_wheels)
        for writers in self._writers:
            writers.workload.install(self._rig)

    def run(self, seed, faults):
        remaining = list(faults)
        with self._writing():
            self._wait_until_healthy()
            while remaining:
                fault = remaining.pop(0)
                machines = self._machines_of(fault)
                same = Fault(fault.kind, PLACES[self._rig.machines.index(machines[0])])
                if fault.target == LEADER and same in remaining:
                    remaining.remove(same)
                self._apply(seed, fault, machines)
        for writers in self._writers:
            self._verify(seed, writers)
        self.finished += 1

    @contextmanager
    def _writing(self):
        stopped = threading.Event()
        with ThreadPoolExecutor(len(self._writers) * len(PLACES)) as pool:
            places = itertools.product(self._writers, range(len(PLACES)))
            threads = [pool.submit(writers.write_until, stopped, place) for writers, place in places]
            try:
                yield
            finally:
                stopped.set()
                for thread in threads:
                    thread.result()

    def _machines_of(self, fault):
        if not fault.target:
            return list(self._rig.machines)
        if fault.target != LEADER:
            return [self._rig.machines[PLACES.index(fault.target)]]
        leader = self._rig.gather_leaders()
        self._wait_until_healthy()
        return [leader]

    def _apply(self, seed, fault, machines):
        rig = self._rig
        title = f"seed {seed}: {fault.kind} {' '.join(machine.name for machine in machines)}"
        if fault.target == LEADER:
            title += " (leader)"
        print(f"=== {time.strftime('%X')} {title}")
        healthy = [machine for machine in rig.machines if machine not in machines]
        rig.struck = machines
        began = time.monotonic()
        with KINDS[fault.kind](rig, machines):
            if healthy:
                time.sleep(max(0, began + self._down_seconds - time.monotonic()))
                self._wait_for_writes(healthy)
            print(f"=== {time.strftime('%X')} repair")
        rig.struck = []
        self._wait_until_healthy()
        self._record(title, fault.kind, healthy or machines, began)

    def _record(self, title, kind, machines, began):
        """A pause during the repair counts too."""
        ended = time.monotonic()
        cells = []
        for writers in self._writers:
            workload = writers.workload
            seconds = writers.longest_pause(machines, began, ended)
            self.pauses[workload.name, kind].append(seconds)
            cells.append(f"{workload.name} {seconds:.1f} s")
            bound = workload.bounds_seconds.get(kind, seconds)
            if seconds > bound:
                self.problems.append(f"{title}: {workload.name} paused for {seconds:.1f} s, and the bound is {bound} s")
        self._report(f"{title}: {', '.join(cells)}; healthy after {ended - began:.0f} s; load {os.getloadavg()[0]:.1f}")

    def _wait_for_writes(self, machines):
        since = time.monotonic()
        for writers in self._writers:
            retry(writers.check_writing, machines, since)
        time.sleep(STEADY_SECONDS)

    def _wait_until_healthy(self):
        retry(self._rig.check_healthy)
        for writers in self._writers:
            retry(writers.workload.check_healthy, self._rig)
        self._wait_for_writes(self._rig.machines)

    def _verify(self, seed, writers):
        name = writers.workload.name
        lost = writers.acknowledged - retry(writers.workload.stored, self._rig, writers.acknowledged)
        self._report(f"seed {seed}: {name}: {len(lost)} of {len(writers.acknowledged)} acknowledged writes are lost")
        if lost:
            self.problems.append(f"seed {seed}: {name} has lost {sorted(lost)[:20]}")
        writers.acknowledged.clear()  # otherwise each seed would take longer than the last
