"""Runs the scripts against a cluster in a network namespace of its own."""

import os
import subprocess
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

from windlass.testing.netns import private_network

FOLDER = Path(__file__).with_name("scripts")
SCRIPTS = sorted(path.name for path in FOLDER.iterdir() if path.is_file() and path.stem != "observe")
RESTARTING = ("plugins.sh", "lifecycle.sh")
"""These restart the cluster, so each runs alone, after the others."""
NODE_IP = "192.0.2.1"
"""A cluster without a LAN address issues no join token."""
AT_ONCE = 3
TIMEOUT_SECONDS = 400


@dataclass(frozen=True)
class Outcome:
    exit_code: int
    observations: list[str]
    messages: str


class Release:
    """`programs` is the directory with the release's `windlass` and `python`."""

    def __init__(self, programs, directory):
        self._command = programs / "windlass"
        self._directory = directory
        self._environment = os.environ | {
            "PATH": f"{programs}:{os.environ['PATH']}",
            "TERM": "xterm",
            "WINDLASS_DATA_DIR": str(directory / "data"),
            "WINDLASS_LOG_ROOT": str(directory / "logs"),
            "KUBECONFIG": str(directory / "data/admin.kubeconfig"),
        }

    def run_all(self, scripts):
        """Return each script's Outcome by its name."""
        together = [script for script in scripts if script not in RESTARTING]
        with private_network():
            subprocess.run(["ip", "address", "add", f"{NODE_IP}/32", "dev", "lo"], check=True)
            try:
                self._windlass("up", "--runtime=process", "--node-name=node1", f"--node-ip={NODE_IP}")
                self._windlass("hello")  # imports busybox:local
                self._windlass("delete", "deployment/hello")
                with ThreadPoolExecutor(AT_ONCE) as pool:  # its threads inherit the network
                    outcomes = dict(zip(together, pool.map(self._run_script, together), strict=True))
                return outcomes | {script: self._run_script(script) for script in RESTARTING if script in scripts}
            finally:
                self._windlass("down", "--purge", "--yes", "--grace=0")

    def _windlass(self, *arguments):
        """Run the command by its path. If it is broken, a search of the PATH could find another installation."""
        outcome = self._run([self._command, *arguments], self._directory / arguments[0])
        assert outcome.exit_code == 0, outcome.messages

    def _run_script(self, script):
        interpreter = "python" if script.endswith(".py") else "bash"
        return self._run([interpreter, FOLDER / script], self._directory / script)

    def _run(self, command, directory):
        """Run a command with an empty home and working directory. Its output goes to files, which a child may keep open."""
        for name in ("home", "work"):
            (directory / name).mkdir(parents=True)
        output = directory / "stdout"
        errors = directory / "stderr"
        with output.open("wb") as stdout, errors.open("wb") as stderr:
            exit_code = subprocess.call(
                ["timeout", "--signal=KILL", str(TIMEOUT_SECONDS), *command],  # kills the script's children too
                cwd=directory / "work",
                env=self._environment | {"HOME": str(directory / "home")},
                stdin=subprocess.DEVNULL,
                stdout=stdout,
                stderr=stderr,
            )
        return Outcome(exit_code, output.read_text().splitlines(), errors.read_text(errors="replace"))
