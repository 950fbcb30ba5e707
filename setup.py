"""Derive the metadata of the whole from its parts, and record the commit. Everything else is in pyproject.toml."""

import runpy
import sys
import sysconfig
import tomllib
from collections import defaultdict
from pathlib import Path
from typing import Any

from setuptools import setup
from setuptools.command.build_py import build_py
from setuptools.command.sdist import sdist

VERSION = runpy.run_path("core/windlass/version.py")
LOCK = "constraints.txt"


def _reject_former_distribution() -> None:
    """Stop the pip and the `windlass upgrade` of an earlier release. Neither would remove that release's files."""
    if any(Path(sysconfig.get_path("purelib")).glob("windlass-*.dist-info/entry_points.txt")):
        sys.exit(
            f"{sys.prefix} has the distribution `windlass`, which has been renamed `windlass-orchestrator`, so "
            "nothing was installed. Install this release into a new environment with Python 3.14, and run "
            '`windlass upgrade` or `windlass restart` from there: see "Upgrade from 0.6.0" in '
            "docs/operate/upgrading.md. If no cluster runs from this environment, run "
            f"`{sys.executable} -m pip uninstall windlass` instead, and repeat the command."
        )


def _read(path: Path) -> dict[str, Any]:
    return tomllib.loads(path.read_text(encoding="utf-8"))


def _is_built_in(path: Path) -> bool:
    return _read(path).get("tool", {}).get("windlass", {}).get("built-in", True)


OLDEST_PYTHON = _read(Path("pyproject.toml"))["project"]["requires-python"].removeprefix(">=")
PARTS = [Path("core/pyproject.toml"), *filter(_is_built_in, sorted(Path("plugins/addons").glob("*/pyproject.toml")))]


def _for_supported_python(requirement: str) -> str:
    """Hide a requirement from an older Python, whose pip would report a missing library instead of the real cause."""
    name, _, marker = requirement.partition("; ")
    supported = f"python_version >= '{OLDEST_PYTHON}'"
    return f"{name}; {supported} and ({marker})" if marker else f"{name}; {supported}"


def _metadata() -> dict[str, Any]:
    # The root is last, because its `windlass-auth` takes the place of the core's.
    tables = [*(_read(path)["project"] for path in PARTS), _read(Path("pyproject.toml"))["tool"]["windlass"]]
    requirements = set()
    entry_points = defaultdict(dict)
    for table in tables:
        requirements.update(map(_for_supported_python, table["dependencies"]))
        for group, entries in {"console_scripts": table.get("scripts", {}), **table["entry-points"]}.items():
            entry_points[group] |= {name: f"{name} = {target}" for name, target in entries.items()}
    lines = {group: list(entries.values()) for group, entries in entry_points.items()}
    return {"install_requires": sorted(requirements, key=str.lower), "entry_points": lines}


def _package_data() -> dict[str, list[str]]:
    tables = [_read(path)["tool"]["setuptools"] for path in PARTS]
    tables.append(_read(Path("pyproject.toml"))["tool"]["windlass"])
    merged = defaultdict(list)
    for table in tables:
        for package, patterns in table.get("package-data", {}).items():
            key = "" if package == "*" else package  # how `setup` spells "every package"
            merged[key] += [pattern for pattern in patterns if pattern not in merged[key]]
    return dict(merged)


def _write_commit(package: Path) -> None:
    package.mkdir(parents=True, exist_ok=True)
    (package / VERSION["COMMIT_FILE"]).write_text(VERSION["commit"]())


class _BuildPy(build_py):
    def run(self) -> None:
        super().run()
        _write_commit(Path(self.build_lib, "windlass"))
        if not self.editable_mode:  # `windlass upgrade` reads it from the wheel
            self.copy_file(LOCK, str(Path(self.build_lib, "windlass_cluster", LOCK)))


class _Sdist(sdist):
    def make_release_tree(self, base_dir: str, files: list[str]) -> None:
        super().make_release_tree(base_dir, [*files, LOCK, *map(str, PARTS)])
        _write_commit(Path(base_dir, "core", "windlass"))


_reject_former_distribution()
setup(cmdclass={"build_py": _BuildPy, "sdist": _Sdist}, package_data=_package_data(), **_metadata())
