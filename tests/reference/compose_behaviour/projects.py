"""A scenario's directory and images on a machine, and the shell that runs its steps."""

import os
import signal
import subprocess
import tempfile
import time
from pathlib import Path

from tests.reference.compose_behaviour import images
from tests.reference.compose_behaviour.machines import ADDRESS
from tests.reference.compose_behaviour.scenarios import compose_file, patched
from tests.support.processes import has_exited
from tests.support.registries import packed

FUNCTIONS = Path(__file__).with_name("shell.sh")
FIRST_PORT = 11_000
"""Below the ports of `free_port`."""
TIMED_OUT = "timed out"


class Project:
    """`number` is unique on the machine. `timeout_seconds` limits each script, and may be lowered while one runs."""

    def __init__(self, machine, scenario, number, timeout_seconds):
        self.machine = machine
        self.scenario = scenario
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
        self.last_output = ""

    def write_files(self):
        (self.directory / "out").mkdir(parents=True)
        (self.directory / "out").chmod(0o777)
        for path, content in {"compose.yaml": self.model, **self.scenario.files}.items():
            self._write(path, content)

    def shell(self, script):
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
            self.last_output = output + errors.read()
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

    def edit(self, changes):
        self.model = patched(self.model, changes)
        self._write("compose.yaml", self.model)

    def load(self, config):
        self.machine.load(images.image(self.variables["IMAGE"], config))

    def push(self, config):
        image = images.image(self.variables["REMOTE"], config)
        layers = [packed(tar) for tar in image.layers]
        for registry in (self.machine.registry, self.machine.private_registry):
            registry.push(self.variables["PROJECT"], "1", image.image_config, layers)
