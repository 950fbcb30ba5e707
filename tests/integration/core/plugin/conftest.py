"""Environments that see Windlass and what it needs without installing either again, so that tests are quick."""

import os
import subprocess
import sys
import sysconfig
from pathlib import Path

import pytest

from tests.support.cluster import SHORT_LIVED_GO
from tests.support.repository import ROOT


class SharedEnvironment:
    """A new virtual environment over the packages of this one."""

    def __init__(self, root):
        self.root = Path(root)
        self.variables = {
            key: value for key, value in os.environ.items() if not key.startswith(("PYTEST", "PYTHON", "WINDLASS"))
        }
        self.variables |= {"PYTEST_ADDOPTS": os.environ["PYTEST_ADDOPTS"], **SHORT_LIVED_GO}
        self.variables["PATH"] = f"{self.root / 'bin'}{os.pathsep}{self.variables['PATH']}"
        self.run(sys.executable, "-m", "venv", "--without-pip", root)
        (packages,) = self.root.glob("lib/python*/site-packages")
        below = dict.fromkeys(path for path in (sysconfig.get_path("purelib"), *sys.path) if "site-packages" in path)
        lines = [f"import site; site.addsitedir({path!r})\n" for path in below]
        (packages / "shared.pth").write_text("".join(lines))
        self.script("windlass", "windlass.cli.main:main")
        self.script("pytest", "pytest:main")
        self.script("pip", "pip._internal.cli.main:main")

    def script(self, name, target):
        """Write a command as pip does."""
        module, function = target.split(":")
        path = self.root / "bin" / name
        path.write_text(
            f"#!{self.root}/bin/python\nimport sys\nfrom {module} import {function}\nsys.exit({function}())\n"
        )
        path.chmod(0o755)

    def run(self, *command, check=True, cwd=None, **variables):
        """Run a command of this environment; return what it said."""
        done = subprocess.run(
            [str(part) for part in command],
            capture_output=True, text=True, check=False, timeout=580, cwd=cwd, env={**self.variables, **variables},
        )  # fmt: skip
        assert not check or done.returncode == 0, f"{command}\n{done.stdout}{done.stderr}"
        return done

    def install(self, *wheels):
        """Install these distributions, and nothing else."""
        return self.run("pip", "install", "--no-deps", "--disable-pip-version-check", "-q", *wheels)

    def test(self, *directories):
        """Run the tests of several distributions in one pytest, each with what `pip install` brought."""
        config = ("-c", directories[0] / "pyproject.toml", "--import-mode=importlib", "-p", "no:cacheprovider")
        return self.run("pytest", *config, *(directory / "tests" for directory in directories), cwd=self.root).stdout


@pytest.fixture(scope="module")
def build_wheels(tmp_path_factory):
    """Return a function that builds source directories, in which it leaves files, and returns their wheels."""

    def build(*sources):
        target = tmp_path_factory.mktemp("wheels")
        command = [sys.executable, "-m", "tests.support.wheels", target, *sources]
        done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stdout + done.stderr
        return sorted(target.glob("*.whl"))

    return build


@pytest.fixture(scope="module")
def environment(tmp_path_factory):
    return SharedEnvironment(tmp_path_factory.mktemp("environment"))
