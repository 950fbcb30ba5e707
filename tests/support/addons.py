"""Installations of Windlass that have no built-in add-on, and add-ons that are installed there as third parties' packages."""

import shutil
import subprocess
import sys
import sysconfig
import tomllib
import zipfile
from collections import defaultdict
from importlib import metadata
from pathlib import Path

from tests.support.environments import SCRIPT, empty_environment
from tests.support.repository import ROOT
from windlass.version import OWN_DISTRIBUTION

ADDONS = ROOT / "plugins/addons"
NAMES = sorted(path.parent.name for path in ADDONS.glob("*/pyproject.toml"))


def project_of(folder):
    return tomllib.loads((folder / "pyproject.toml").read_text())


def packages_of(folder):
    return sorted(path.parent for path in folder.glob("windlass*/__init__.py"))


def build_wheel(name, directory):
    """Build an add-on from a copy of its folder alone. No installer runs, so no index is queried."""
    source = directory / name
    shutil.copytree(ADDONS / name, source, ignore=shutil.ignore_patterns("__pycache__", "build", "*.egg-info"))
    command = [sys.executable, "-m", "tests.support.wheels", source / "dist", source]
    built = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
    assert built.returncode == 0, built.stdout + built.stderr
    (wheel,) = (source / "dist").glob("*.whl")
    return wheel


def environment_without_addons(prefix, wheels=()):
    """Create a virtual environment with `wheels` and with Windlass less its add-ons, and return its Python.

    Windlass's packages and the libraries are links, so they are already compiled.
    """
    site = empty_environment(prefix)
    for entry in Path(sysconfig.get_path("purelib")).iterdir():
        if not entry.name.startswith(("windlass", "__editable__")):
            (site / entry.name).symlink_to(entry)
    folders = [ROOT / where for where in project_of(ROOT)["tool"]["setuptools"]["packages"]["find"]["where"]]
    packages = [package for folder in folders if folder.parent != ADDONS for package in packages_of(folder)]
    for package in packages:
        (site / package.name).symlink_to(package)
    _write_metadata(site, {package.name for package in packages})
    for wheel in wheels:
        with zipfile.ZipFile(wheel) as archive:
            archive.extractall(site)
    python, script = prefix / "bin/python", prefix / "bin/windlass"
    script.write_text(SCRIPT.format(python=python))
    script.chmod(0o755)
    return python


def _write_metadata(site, packages):
    whole, groups = metadata.distribution(OWN_DISTRIBUTION), defaultdict(str)
    for entry in whole.entry_points:
        if entry.module.partition(".")[0] in packages:
            groups[entry.group] += f"{entry.name} = {entry.value}\n"
    info = site / f"windlass_orchestrator-{whole.version}.dist-info"
    info.mkdir()
    (info / "METADATA").write_text(f"Metadata-Version: 2.1\nName: {whole.name}\nVersion: {whole.version}\n")
    (info / "entry_points.txt").write_text("\n".join(f"[{group}]\n{lines}" for group, lines in groups.items()))
