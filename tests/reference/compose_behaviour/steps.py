"""Runs scenarios on a machine. A scenario's results map the numbers of its steps to what they printed."""

import os
import signal
import subprocess
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path

from tests.reference.compose_behaviour import images
from tests.reference.compose_behaviour.machines import ADDRESS, PROCESS
from tests.reference.compose_behaviour.scenarios import compose_file, patched
from tests.support.processes import has_exited
from tests.support.registries import packed

FUNCTIONS = Path(__file__).with_name("shell.sh")
FIRST_PORT = 11_000
"""Below the ports of `free_port`."""
STABLE_SECONDS = 15
"""How long an output must not change before it is recorded."""
TIMED_OUT = "timed out"


@dataclass
class Outcome:
    results: dict[int, str] = field(default_factory=dict)
    transcript: str = ""
    """The steps with all of their output, for a reader who looks for the cause of a difference."""


class Project:
    """One run of a scenario. Without `expected` results, it records."""

    def __init__(self, machine, scenario, number, expected, timeout_seconds):
        self.machine, self.scenario, self.expected = machine, scenario, expected
        self.timeout_seconds = timeout_seconds
        self.model = scenario.model
        name = scenario.name.replace("/", "-")
        self.directory = machine.root / "projects" / name / name
        self.variables = {
            "PWD": str(self.directory),
            "IMAGE": f"localhost/{name}:1",
            "REMOTE": f"{machine.registry.host}/{name}:1",
            "PRIVATE": f"{machine.private_registry.host}/{name}:1",
            "BUSYBOX": images.BUSYBOX,
            "PROJECT": name,
            "HOST": ADDRESS,
            "PORT": str(FIRST_PORT + 2 * number),
            "PORT2": str(FIRST_PORT + 2 * number + 1),
        }
        self.outcome = Outcome()
        self._last_output = ""

    def run(self, reboot):
        (self.directory / "out").mkdir(parents=True)
        (self.directory / "out").chmod(0o777)
        for path, content in {"compose.yaml": self.model, **self.scenario.files}.items():
            self._write(path, content)
        actions = {"edit": self._edit, "load": self._load, "push": self._push, "reboot": lambda _: reboot()}
        for number, (kind, argument) in enumerate(self.scenario.steps, start=1):
            if kind in actions:
                actions[kind](argument)
            else:
                self._observe(number, kind, argument)
        # Idle containers cost less than their removal, unless they have health checks or are Docker's by the hundred.
        if "healthcheck" in str(self.scenario) or not (self.machine.side == PROCESS or self.scenario.needs_docker):
            self._shell("compose --profile '*' down --remove-orphans --timeout 0")
        return self.outcome

    def _observe(self, number, kind, script):
        expected = None if self.expected is None else self.expected[number]
        if kind == "see":
            result = self._poll(script, expected)
        else:
            status, output = self._shell(script)
            result = f"{output}{status}" if kind == "out" else status
        self.outcome.results[number] = result
        self.outcome.transcript += f"[{number}] $ {script}\n{self._last_output}"
        if expected not in (None, result):
            self.timeout_seconds = min(self.timeout_seconds, 30)  # the later steps will probably differ as well

    def _poll(self, script, expected):
        started = changed = time.monotonic()
        seen, pause = None, 0.1
        while True:
            called = time.monotonic()
            output = self._shell(script)[1].rstrip("\n")
            now = time.monotonic()
            if output != seen:
                seen, changed = output, now
            is_final = now - changed > STABLE_SECONDS if expected is None else seen == expected
            if is_final or now - started > self.timeout_seconds:
                return seen
            pause = min(pause * 1.5, 1)
            time.sleep(max(pause, min(2 * (now - called), 3)))

    def _shell(self, script):
        """Return how a script ended, and its output with the names of the variables instead of their values."""
        # Files instead of pipes, which a process in the background would keep open.
        with tempfile.TemporaryFile("w+", errors="replace") as out, tempfile.TemporaryFile("w+") as errors:
            process = subprocess.Popen(
                ["sh", "-c", f'. "$0"; {script}', FUNCTIONS],
                cwd=self.directory,
                env=self.machine.environment | self.variables,
                stdin=subprocess.DEVNULL,
                stdout=out,
                stderr=errors,
                start_new_session=True,
            )
            status = self._wait(process)
            out.seek(0)
            errors.seek(0)
            output = out.read()
            self._last_output = output + errors.read()
        for name, value in self.variables.items():
            output = output.replace(value, f"${name}")
        return status, output

    def _wait(self, process):
        started = time.monotonic()
        while time.monotonic() - started < self.timeout_seconds:
            if has_exited(process.pid, timeout=1):
                return f"exit {process.wait()}"
        os.killpg(process.pid, signal.SIGKILL)
        process.wait()
        return TIMED_OUT

    def _write(self, path, content):
        (self.directory / path).parent.mkdir(parents=True, exist_ok=True)
        (self.directory / path).write_text(content if isinstance(content, str) else compose_file(content))

    def _edit(self, changes):
        self.model = patched(self.model, changes)
        self._write("compose.yaml", self.model)

    def _load(self, config):
        self.machine.load(images.image(self.variables["IMAGE"], config))

    def _push(self, config):
        image = images.image(self.variables["REMOTE"], config)
        layers = [packed(tar) for tar in image.layers]
        for registry in (self.machine.registry, self.machine.private_registry):
            registry.push(self.variables["PROJECT"], "1", image.image_config, layers)


@contextmanager
def running(machine, scenarios, expected, *, jobs, timeout_seconds):
    """Start the scenarios, and yield the futures of their outcomes by name. `expected` has their results, if any.

    Those with a reboot run first, all at once, and share it. The others start when the machine is up again.
    """
    ordered = sorted(scenarios, key=lambda one: not one.reboots)
    projects = [
        Project(machine, one, number, expected.get(one.name), timeout_seconds) for number, one in enumerate(ordered)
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
