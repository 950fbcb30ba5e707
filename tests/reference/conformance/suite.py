"""Calls the user's `e2e.test`, always without a cloud provider."""

import os
import re
import signal
import subprocess
from dataclasses import dataclass
from pathlib import Path

from tests.reference.conformance.results import read_report
from windlass.testing.netns import private_network

TITLE = "Kubernetes e2e suite"
"""Ginkgo puts it before a spec's name when it matches a pattern."""
NO_CLOUD = "--provider=skeleton"
NAMES_PER_PATTERN = 200
"""Linux limits an argument to 128 KiB."""


def is_serial(name):
    return "[Serial]" in name or "[Disruptive]" in name


def patterns_for(names):
    """Return regular expressions that together match exactly these specs."""
    escaped = [re.escape(name) for name in sorted(names)]
    groups = [escaped[start : start + NAMES_PER_PATTERN] for start in range(0, len(escaped), NAMES_PER_PATTERN)]
    return [f"^{TITLE} (?:{'|'.join(group)})$" for group in groups]


@dataclass(frozen=True)
class Suite:
    """Reports and logs are written to `folder`."""

    e2e_test: Path
    ginkgo: Path
    kubectl: Path
    folder: Path

    def select(self, focus, skip):
        """Return the names of the specs that match `focus`, and none of `skip`."""
        report = self.folder / "selection"
        command = [self.e2e_test, NO_CLOUD, "--kubeconfig=/dev/null", "--ginkgo.dry-run", "--ginkgo.silence-skips"]
        command += [f"--ginkgo.json-report={report}", f"--ginkgo.focus={focus}"]
        command += [f"--ginkgo.skip={pattern}" for pattern in skip]
        with private_network():
            done = subprocess.run(command, capture_output=True, text=True, check=False)
        if done.returncode != 0:
            raise SystemExit(f"{self.e2e_test} cannot list its specs:\n{done.stdout[-2000:]}{done.stderr[-2000:]}")
        names = sorted({result.name for result in read_report(report)})
        report.unlink()
        return names

    def run(self, part, names, kubeconfig, processes):
        """Run specs, write `PART.log` and `PART.json`, and return whether Ginkgo has succeeded."""
        command = [self.ginkgo, f"--procs={processes}", "--timeout=24h", "-v", "--no-color", "--silence-skips"]
        command += [f"--output-dir={self.folder}", f"--json-report={part}.json"]
        command += [f"--focus={pattern}" for pattern in patterns_for(names)]
        command += [self.e2e_test, "--", NO_CLOUD, f"--kubeconfig={kubeconfig}", f"--kubectl-path={self.kubectl}"]
        command += ["--num-nodes=2"]  # without it, a spec that needs two nodes skips itself
        path = self.folder / f"{part}.log"
        print(f"running {len(names)} {part} specs; their output is in {path}")
        with path.open("wb") as log:
            process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, process_group=0)
        try:
            return process.wait() == 0
        except KeyboardInterrupt:
            print("interrupted; waiting for Ginkgo's report")
            if process.poll() is None:
                os.killpg(process.pid, signal.SIGINT)
            process.wait()
            raise
        finally:
            if process.poll() is None:
                os.killpg(process.pid, signal.SIGKILL)
                process.wait()
