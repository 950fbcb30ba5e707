"""0.6.0, whose distribution is `windlass`, becomes `windlass-orchestrator` on a machine that keeps its Python.

The steps are those of "Upgrade from 0.6.0" in docs/operate/upgrading.md. test_newer_python.py has a second environment.
"""

import json
import os
import shutil
import subprocess
import sys
from importlib import metadata
from pathlib import Path

import pytest
from uv import find_uv_bin

from tests.reference.upgrade.programs import INSTALLED, PREVIOUS_RELEASE, ROOT
from tests.reference.upgrade.test_rolling_upgrade import identities
from tests.support.pods import pod_manifest
from tests.support.waiting import wait_until
from windlass.version import __version__

pytestmark = [pytest.mark.root, pytest.mark.busybox]
UPGRADE = "--settle-seconds 1"


def build_wheels(outside, commit, folder):
    """Put a commit's source into `folder/source`, and its wheel and those of its libraries beside it."""
    source = folder / "source"
    source.mkdir(parents=True, exist_ok=True)
    archive = subprocess.check_output(["git", "archive", commit], cwd=ROOT)
    subprocess.run(["tar", "-x"], input=archive, cwd=source, check=True)
    command = [sys.executable, "-m", "pip", "wheel", "-qq", "-w", folder, "-c", source / "constraints.txt"]
    subprocess.run([*outside, *command, source, "pip", "setuptools"], check=True)


@pytest.fixture(scope="module")
def releases(outside, tmp_path_factory):
    """The variables that name both releases, and that make their folders the only index."""
    old, new = INSTALLED / f"wheels-{PREVIOUS_RELEASE}", tmp_path_factory.mktemp("release")
    if not any(old.glob("windlass-*.whl")):
        build_wheels(outside, PREVIOUS_RELEASE, old)
    uncommitted = subprocess.check_output(["git", "stash", "create"], cwd=ROOT, text=True).strip()
    build_wheels(outside, uncommitted or "HEAD", new)
    return {
        "OLD": str(next(old.glob("windlass-*.whl"))),
        "NEW": str(next(new.glob("windlass_orchestrator-*.whl"))),
        "CLONE": str(new / "source"),
        "PIP_NO_INDEX": "1",
        "PIP_FIND_LINKS": f"{old} {new}",
        "UV_OFFLINE": "1",
        "UV_LINK_MODE": "copy",
        "UV_FIND_LINKS": f"{old},{new}",
        "UV_PYTHON": os.path.realpath(sys.executable),
        "UV_CACHE_DIR": str(new / "cache"),
    }


class Machine:
    """Call it with a shell command. `windlass` is 0.6.0, which uv has installed as a tool into `prefix`."""

    def __init__(self, home, releases):
        self.home, self.prefix = home, home / "tools/windlass"
        self.environment = releases | {
            "PATH": f"{home}/bin:{Path(find_uv_bin()).parent}:/usr/sbin:/usr/bin:/sbin:/bin",
            "HOME": str(home),
            "UV_TOOL_DIR": str(home / "tools"),
            "UV_TOOL_BIN_DIR": str(home / "bin"),
            "PREFIX": str(self.prefix),
            "WINDLASS_DATA_DIR": str(home / "data"),
            "WINDLASS_LOG_ROOT": os.environ["WINDLASS_LOG_ROOT"],
        }
        self("uv tool install --quiet --with pip $OLD")
        (self.site,) = self.prefix.glob("lib/*/site-packages")
        self.add_process_calls()

    def add_process_calls(self):
        calls = Path(shutil.copy(Path(__file__).with_name("process_calls.py"), self.site))
        launcher = self.site / "windlass_runtime/process/launcher.py"  # it runs without site-packages
        launcher.write_text(f"exec({calls.read_text()!r}, {{}})\n{launcher.read_text()}")
        (self.site / "process_calls.pth").write_text("import process_calls\n")

    def __call__(self, script, exit_code=0):
        command = ["sh", "-ec", f"exec 2>&1 </dev/null; {script}"]
        done = subprocess.run(command, cwd=self.home, env=self.environment, capture_output=True, text=True, check=False)
        print(f"$ {script}\n{done.stdout}")
        assert done.returncode == exit_code, done.stdout
        return done.stdout

    def pods(self):
        pod = json.loads(self("windlass get pod sleeper -o json 2>/dev/null"))
        return identities({"sleeper": pod})

    def wait_for(self, version):
        wait_until(lambda: f"+windlass.{version}" in self("windlass get nodes"))
        wait_until(lambda: "1/1" in self("windlass get pod sleeper"))

    def check_sole_owner(self, name):
        """One distribution has Windlass's files, which are all there, and the command. No other file is left."""
        wait_until(lambda: not (self.site / "windlass-release.pth").exists())
        wait_until(lambda: len(list(self.site.glob("windlass*.dist-info"))) == 1)
        (owner,) = metadata.distributions(name=name, path=[str(self.site)])
        recorded = {row.partition(",")[0] for row in owner.read_text("RECORD").splitlines()}
        found = {str(path.relative_to(self.site)) for path in self.site.glob("windlass*/**/*.py")}
        assert found == {path for path in recorded if path.endswith(".py")}
        assert "../../../bin/windlass" in recorded


@pytest.fixture
def machine(tmp_path, releases):
    """It runs a pod, which must not have been restarted when the test calls `check_upgraded`."""
    machine = Machine(tmp_path, releases)
    container = {"command": ["busybox", "sleep", "3600"]}
    pod = pod_manifest("sleeper", image="host", container=container, terminationGracePeriodSeconds=1)
    (tmp_path / "pod.json").write_text(json.dumps(pod))
    try:
        machine("windlass up --runtime process --node-name node1; windlass apply -f pod.json")
        machine.wait_for("0.6.0")
        machine.before = machine.pods()
        yield machine
    finally:
        machine(f"cat data/logs/rollout.log || true; {sys.executable} -m windlass.cli down --purge --yes")


def check_upgraded(machine):
    machine.wait_for(__version__)
    assert __version__ in machine("windlass version")
    assert machine.pods() == machine.before


def write_bundle(machine):
    machine("uvx --from $NEW windlass bundle $NEW -o next.bundle")


def test_upgrade_and_the_way_back(machine):
    assert 'see "Upgrade from 0.6.0"' in machine("windlass upgrade $CLONE", exit_code=1)
    machine(f"uvx --from $NEW windlass upgrade $NEW {UPGRADE}")
    check_upgraded(machine)
    machine.check_sole_owner("windlass-orchestrator")

    machine("windlass down")
    machine("$PREFIX/bin/pip uninstall --yes windlass-orchestrator; $PREFIX/bin/pip install $OLD")
    machine.add_process_calls()
    machine("windlass up")
    machine.wait_for("0.6.0")
    machine.check_sole_owner("windlass")
    machine("windlass restore --dry-run --passphrase-file data/state.key data/before-upgrade-*.backup")


def test_upgrade_with_a_bundle(machine):
    write_bundle(machine)
    machine(f"windlass upgrade next.bundle {UPGRADE}")
    check_upgraded(machine)
    machine.check_sole_owner("windlass-orchestrator")


def test_a_bundle_replaces_the_installation_and_the_earlier_one_goes_back(machine):
    install = "install --prefix $PREFIX --bin-dir bin"
    write_bundle(machine)
    machine("windlass bundle $OLD --python 3.14 -o earlier.bundle")
    machine(f"$UV_PYTHON next.bundle {install} --replace; windlass restart")
    check_upgraded(machine)
    machine.check_sole_owner("windlass-orchestrator")

    machine(f"windlass down; mv $PREFIX aside; aside/bin/python earlier.bundle {install}")  # it has the calls
    machine.add_process_calls()
    machine("windlass up")
    machine.wait_for("0.6.0")


def test_pip_names_the_missing_step(machine):
    assert 'see "Upgrade from 0.6.0"' in machine("$PREFIX/bin/pip install --force-reinstall $CLONE", exit_code=1)
    machine.check_sole_owner("windlass")

    machine("$PREFIX/bin/pip install $NEW")  # nothing of Windlass runs while pip installs a wheel
    remedy = machine("windlass restart", exit_code=1).split("`")[1]
    machine(f"{remedy} --yes; $PREFIX/bin/pip install $NEW; windlass restart")
    check_upgraded(machine)
    machine.check_sole_owner("windlass-orchestrator")


def test_uv_installs_a_second_tool_and_goes_back(machine):
    machine("uv tool install --force $NEW; windlass restart")
    check_upgraded(machine)
    machine.check_sole_owner("windlass")

    machine("windlass down; ln -sf $PREFIX/bin/windlass bin/windlass; windlass up")
    machine.wait_for("0.6.0")
