"""Installs older programs into `build/reference` on first use. `outside` is the fixture of that name."""

import subprocess
import sys
import tempfile
from pathlib import Path

from tests.support.needs import unavailable

ROOT = Path(__file__).parents[3]
INSTALLED = ROOT / "build/reference"
PREVIOUS_RELEASE = "0e32517e"
RUNS_EARLIER_RELEASES = "import os, sys; os.pidfd_open; assert (3, 11) <= sys.version_info < (3, 15)"


def earlier_python():
    """Return a Python on which earlier releases can run a cluster. Their users mostly have the distribution's."""
    for python in ("/usr/bin/python3", sys.executable):
        if subprocess.run([python, "-c", RUNS_EARLIER_RELEASES], capture_output=True, check=False).returncode == 0:
            return python
    return unavailable("earlier releases need a Python from 3.11 to 3.14 with os.pidfd_open, such as Debian's")


def previous_windlass(outside, release=PREVIOUS_RELEASE):
    """Return the `windlass` command of an earlier release, which is built from this repository's history."""
    prefix = INSTALLED / f"windlass-{release}"
    if not (prefix / "bin/windlass").exists():
        with tempfile.NamedTemporaryFile(suffix=".tar.gz") as source:
            archive = ["git", "archive", "--prefix=windlass/", f"--output={source.name}", release]
            subprocess.run(archive, cwd=ROOT, check=True)
            subprocess.run([earlier_python(), "-m", "venv", "--clear", prefix], check=True)
            subprocess.run([*outside, prefix / "bin/pip", "install", "--quiet", source.name], check=True)
    return prefix / "bin/windlass"


def kubectl(outside, version):
    """Return conda-forge's kubectl of a minor version."""
    prefix = INSTALLED / f"kubectl-{version}"
    if not (prefix / "bin/kubectl").exists():
        create = ["micromamba", "create", "--yes", "--quiet", f"--prefix={prefix}", "--override-channels"]
        subprocess.run([*outside, *create, "--channel=conda-forge", f"kubernetes-client={version}"], check=True)
    return prefix / "bin/kubectl"
