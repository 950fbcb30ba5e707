"""Record the commit in the distributions that are built from a checkout. Everything else is in pyproject.toml."""

import runpy
from pathlib import Path

from setuptools import setup
from setuptools.command.build_py import build_py
from setuptools.command.sdist import sdist

VERSION = runpy.run_path("core/windlass/version.py")


def _write_commit(package: Path) -> None:
    package.mkdir(parents=True, exist_ok=True)
    (package / VERSION["COMMIT_FILE"]).write_text(VERSION["commit"]())


class _BuildPy(build_py):
    def run(self) -> None:
        super().run()
        _write_commit(Path(self.build_lib, "windlass"))


class _Sdist(sdist):
    def make_release_tree(self, base_dir: str, files: list[str]) -> None:
        super().make_release_tree(base_dir, files)
        _write_commit(Path(base_dir, "core", "windlass"))


setup(cmdclass={"build_py": _BuildPy, "sdist": _Sdist})
