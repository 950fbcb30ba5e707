"""Installs older programs into `build/reference` on first use. `outside` is the fixture of that name."""

import subprocess
import sys
import tempfile
from importlib import metadata
from pathlib import Path

from tests.support.environments import write_wheel

ROOT = Path(__file__).parents[3]
INSTALLED = ROOT / "build/reference"
PREVIOUS_RELEASE = "0e32517e"
RELEASE_0_5_0 = "e11779a9"
WRITTEN_BY_PIP = ("INSTALLER", "RECORD", "REQUESTED", "direct_url.json")


def previous_windlass(outside, release=PREVIOUS_RELEASE):
    """Return the `windlass` command of an earlier release, which is built from this repository's history."""
    prefix = INSTALLED / f"windlass-{release}"
    if not (prefix / "bin/windlass").exists():
        with tempfile.NamedTemporaryFile(suffix=".tar.gz") as source:
            archive = ["git", "archive", "--prefix=windlass/", f"--output={source.name}", release]
            subprocess.run(archive, cwd=ROOT, check=True)
            subprocess.run([sys.executable, "-m", "venv", prefix], check=True)
            subprocess.run([*outside, prefix / "bin/pip", "install", "--quiet", source.name], check=True)
    return prefix / "bin/windlass"


def previous_wheel(outside, directory, release):
    """Pack the installed files of an earlier release as a wheel, for environments that a test may change."""
    site = next(previous_windlass(outside, release).parents[1].glob("lib/*/site-packages"))
    (installed,) = metadata.distributions(name="windlass", path=[str(site)])
    paths = [path for path in installed.files if ".." not in path.parts and path.suffix != ".pyc"]
    files = {str(path): path.read_binary() for path in paths if path.name not in WRITTEN_BY_PIP}
    return write_wheel(directory, "windlass", installed.version, files, installed.read_text("METADATA"))


def kubectl(outside, version):
    """Return conda-forge's kubectl of a minor version."""
    prefix = INSTALLED / f"kubectl-{version}"
    if not (prefix / "bin/kubectl").exists():
        create = ["micromamba", "create", "--yes", "--quiet", f"--prefix={prefix}", "--override-channels"]
        subprocess.run([*outside, *create, "--channel=conda-forge", f"kubernetes-client={version}"], check=True)
    return prefix / "bin/kubectl"
