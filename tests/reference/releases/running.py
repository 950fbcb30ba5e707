"""Check out a release's tests beside today's code, and run them."""

import json
import os
import shutil
import subprocess
import sys
from collections.abc import Mapping, Sequence
from pathlib import Path

from tests.reference.releases import recorder
from tests.reference.releases.comparison import Outcome
from tests.reference.releases.release import Release
from tests.support.preloading import fork_server
from tests.support.repository import ROOT

OF_THE_RELEASE = ("tests", "docs", "examples", "README.md")
OF_TODAY = ("core", "plugins", "hostagent", "pyproject.toml", "setup.py", "constraints.txt", "LICENSE")
"""A test that installs Windlass from its checkout must get today's code as well."""
PYTEST_SETTINGS = "release.toml"
VARIABLES = {"TZ": "UTC", "LANG": "C.UTF-8", "PYTHONHASHSEED": "0", "WINDLASS_DISK_WARNING": "0"}


def check_out(release: Release, checkout: Path) -> None:
    """Fill an empty directory. It gets none of the release's own code."""
    archive = subprocess.check_output(["git", "archive", release.commit, "pyproject.toml", *OF_THE_RELEASE], cwd=ROOT)
    subprocess.run(["tar", "-x", "-C", checkout], input=archive, check=True)
    (checkout / "pyproject.toml").rename(checkout / PYTEST_SETTINGS)
    for name in OF_TODAY:
        (checkout / name).symlink_to(ROOT / name)
    shutil.copy(recorder.__file__, checkout / "conftest.py")
    for path in (checkout / "tests").rglob("*.py"):
        original = path.read_text()
        text = original
        for former, current in release.moved.items():
            text = text.replace(former, current)
        if text != original:
            path.write_text(text)
    for page, replacements in release.transcripts.items():
        _update_transcripts(checkout / "docs" / page, replacements)


def _update_transcripts(page: Path, replacements: Mapping[str, str]) -> None:
    text = page.read_text()
    for former, current in replacements.items():
        if text.count(former) != 1:
            raise ValueError(f"{page.name} must contain {former!r} exactly once")
        text = text.replace(former, current)
    page.write_text(text)


def run_tests(release: Release, checkout: Path, targets: Sequence[str], jobs: int, log: Path) -> int:
    """Run files or single tests, write their outcomes to `log`, and return pytest's exit code."""
    log.write_text("")
    command = [sys.executable, "-m", "pytest", "-c", PYTEST_SETTINGS, "--continue-on-collection-errors"]
    command += ["--tb=short", "--no-summary"]
    if jobs > 1:
        command += [f"--numprocesses={jobs}", "--dist=loadgroup", "--no-loadscope-reorder"]
    command += [f"tests/{target}" for target in targets]
    environment = {name: value for name, value in os.environ.items() if not name.startswith(("LC_", "LANG"))}
    environment |= VARIABLES
    with fork_server(environment | release.variables) as variables:
        environment |= variables
        environment[recorder.OUTCOMES_VARIABLE] = str(log)
        return subprocess.run(command, cwd=checkout, env=environment, check=False).returncode


def read_outcomes(log: Path) -> list[Outcome]:
    return [Outcome(**json.loads(line)) for line in log.read_text().splitlines()]
