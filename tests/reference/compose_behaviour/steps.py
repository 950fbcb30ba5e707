"""Runs scenarios on a machine. A scenario's results map the numbers of its steps to what they printed."""

import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import dataclass, field

from tests.reference.compose_behaviour.machines import PROCESS
from tests.reference.compose_behaviour.projects import Project

STABLE_SECONDS = 15
"""How long an output must not change before it is recorded."""


@dataclass
class Outcome:
    results: dict[int, str] = field(default_factory=dict)
    transcript: str = ""
    """The steps with all of their output, for a reader who looks for the cause of a difference."""


class Run(Project):
    """One run of a scenario. Without `expected` results, it records."""

    def __init__(self, machine, scenario, number, expected, timeout_seconds):
        super().__init__(machine, scenario, number, timeout_seconds)
        self.expected = expected
        self.outcome = Outcome()

    def run(self, reboot):
        self.write_files()
        actions = {"edit": self.edit, "load": self.load, "push": self.push, "reboot": lambda _: reboot()}
        for number, (kind, argument) in enumerate(self.scenario.steps, start=1):
            if kind in actions:
                actions[kind](argument)
            else:
                self._observe(number, kind, argument)
        # Idle containers cost less than their removal, unless they have health checks or are Docker's by the hundred.
        if "healthcheck" in str(self.scenario) or not (self.machine.side == PROCESS or self.scenario.needs_docker):
            self.shell("compose --profile '*' down --remove-orphans --timeout 0")
        return self.outcome

    def _observe(self, number, kind, script):
        expected = None if self.expected is None else self.expected[number]
        if kind == "see":
            result = self._poll(script, expected)
        else:
            status, output = self.shell(script)
            result = f"{output}{status}" if kind == "out" else status
        self.outcome.results[number] = result
        self.outcome.transcript += f"[{number}] $ {script}\n{self.last_output}"
        if expected not in (None, result):
            self.timeout_seconds = min(self.timeout_seconds, 30)  # the later steps will probably differ as well

    def _poll(self, script, expected):
        started = changed = time.monotonic()
        seen, pause = None, 0.1
        while True:
            called = time.monotonic()
            output = self.shell(script)[1].rstrip("\n")
            now = time.monotonic()
            if output != seen:
                seen, changed = output, now
            is_final = now - changed > STABLE_SECONDS if expected is None else seen == expected
            if is_final or now - started > self.timeout_seconds:
                return seen
            pause = min(pause * 1.5, 1)
            time.sleep(max(pause, min(2 * (now - called), 3)))


@contextmanager
def running(machine, scenarios, expected, *, jobs, timeout_seconds):
    """Start the scenarios, and yield the futures of their outcomes by name. `expected` has their results, if any.

    Those with a reboot run first, all at once, and share it. The others start when the machine is up again.
    """
    ordered = sorted(scenarios, key=lambda one: not one.reboots)
    projects = [
        Run(machine, one, number, expected.get(one.name), timeout_seconds) for number, one in enumerate(ordered)
    ]
    rebooting = sum(one.reboots for one in scenarios)
    is_up = threading.Event()
    barrier = threading.Barrier(rebooting or 1, machine.reboot)

    def reboot():
        barrier.wait()
        is_up.set()

    def run(project):
        if rebooting and not project.scenario.reboots:
            is_up.wait()
        try:
            return project.run(reboot)
        finally:
            if not is_up.is_set():  # it has failed, so the others must not wait for it
                barrier.abort()
                is_up.set()

    pool = ThreadPoolExecutor(max(jobs, rebooting))
    try:
        yield {project.scenario.name: pool.submit(run, project) for project in projects}
    finally:
        for project in projects:
            project.timeout_seconds = 0  # after an interruption, those that still run end at once
        pool.shutdown(cancel_futures=True)
