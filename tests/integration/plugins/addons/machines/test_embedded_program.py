"""`python3 BUNDLE install` and `load`, with a placeholder for Windlass. The interpreter sees no installed package."""

import json
import os
import shutil
import subprocess
import sys

import pytest

from tests.support.bundles import HERE, pip_wheel, placeholder_wheel, write_bundle
from tests.support.small_wheels import write_wheel
from windlass_cluster.wheelhouse import Platform, PluginWheels
from windlass_machines.bundling.images import SavedImages
from windlass_machines.embedded.contents import Bundle

PYTHON = (os.path.realpath(sys.executable), "-S")


@pytest.fixture(scope="module")
def bundles(tmp_path_factory):
    """By version. That of 2.0 has plugins and images."""
    folder = tmp_path_factory.mktemp("bundles")
    libraries = [pip_wheel(folder)]
    (folder / "web.tar").write_bytes(b"layers")
    compiled = [write_wheel(folder, "compiled", "3", tag=f"cp311-abi3-linux_{one}") for one in ("x86_64", "aarch64")]
    contents = {
        "plugins": [
            PluginWheels("pure", "1", ["more"], [write_wheel(folder, "pure", "1")], []),
            PluginWheels("compiled", "3", [], compiled, []),
        ],
        "images": [SavedImages(folder / "web.tar", [name], ["x86_64"]) for name in ("web:1", "api:1")],
    }
    return {
        "1.0": write_bundle(folder / "1.bundle", placeholder_wheel(folder, "1.0"), "1.0", libraries),
        "2.0": write_bundle(folder / "2.bundle", placeholder_wheel(folder, "2.0"), "2.0", libraries, **contents),
    }


class Machine:
    def __init__(self, root):
        self.prefix, self.bin = root / "opt with space", root / "bin"

    def run(self, bundle, *arguments, **variables):
        environment = {
            **os.environ,
            "PATH": f"{self.bin}:/usr/bin:/bin",
            "PIP_INDEX_URL": "http://127.0.0.1:9",
            **variables,
        }
        command = [*PYTHON, bundle, *arguments]
        return subprocess.run(command, env=environment, capture_output=True, text=True, check=False)

    def install(self, bundle, *options):
        return self.run(bundle, "install", "--prefix", self.prefix, "--bin-dir", self.bin, *options)

    def version(self):
        return subprocess.check_output([self.bin / "windlass", "version"], text=True).strip()

    def calls(self):
        path = self.prefix / "calls"
        calls = [json.loads(line) for line in path.read_text().splitlines()] if path.exists() else []
        path.unlink(missing_ok=True)
        return calls


@pytest.fixture
def machine(tmp_path):
    return Machine(tmp_path)


@pytest.fixture(scope="module")
def installed(tmp_path_factory, bundles):
    """A machine with 2.0, which finished an installation that had been interrupted."""
    machine = Machine(tmp_path_factory.mktemp("installed"))
    (machine.prefix / "bin").mkdir(parents=True)
    (machine.prefix / "bin/windlass").write_text("half")
    (machine.prefix / "left-over").touch()
    (machine.prefix / ".unfinished-installation").touch()
    done = machine.install(bundles["2.0"])
    assert done.returncode == 0, done.stderr
    return machine


def test_an_interrupted_installation_starts_again(installed):
    assert installed.version() == "windlass 2.0"
    assert not (installed.prefix / "left-over").exists()
    assert not (installed.prefix / ".unfinished-installation").exists()


def test_the_environment_keeps_an_installer_without_the_images(installed):
    kept = Bundle.read(installed.prefix / "windlass.bundle").manifest
    assert (kept.release, kept.images) == ("2.0", [])


def test_installing_again_keeps_the_environment(installed, bundles):
    (installed.prefix / "a-plugin").touch()
    assert installed.install(bundles["2.0"]).returncode == 0
    assert (installed.prefix / "a-plugin").exists()


def test_another_release_is_replaced_only_on_request(installed, bundles, tmp_path):
    rejected = installed.install(bundles["1.0"])
    assert rejected.returncode == 1
    assert "has Windlass 2.0, and the bundle has 1.0" in rejected.stderr
    assert installed.version() == "windlass 2.0"

    copy = Machine(tmp_path)
    shutil.copytree(installed.prefix, copy.prefix, symlinks=True)
    switch = next(copy.prefix.glob("lib/*/site-packages")) / "windlass-release.pth"
    switch.touch()
    assert "`windlass upgrade` is changing" in copy.install(bundles["1.0"], "--replace").stderr
    switch.unlink()
    assert copy.install(bundles["1.0"], "--replace").returncode == 0
    assert copy.version() == "windlass 1.0"


def test_a_directory_with_other_files_is_left_alone(machine, bundles):
    machine.prefix.mkdir()
    (machine.prefix / "notes").write_text("mine")
    done = machine.install(bundles["1.0"], "--replace")
    assert done.returncode == 1
    assert "has files that are not Windlass's" in done.stderr
    assert [path.name for path in machine.prefix.iterdir()] == ["notes"]


def test_another_command_of_that_name_is_left_alone(machine, bundles):
    machine.bin.mkdir()
    (machine.bin / "windlass").write_text("mine")
    assert "is not a link to" in machine.install(bundles["1.0"]).stderr
    assert (machine.bin / "windlass").read_text() == "mine"
    assert not machine.prefix.exists()


@pytest.mark.parametrize(
    ("platform", "advice"),
    [
        (Platform(HERE.machine, "3.99"), "install Python 3.99, and run the bundle with that"),
        (Platform("riscv64", HERE.python), f"write one with `--platform {HERE.machine}`"),
        (Platform(HERE.machine, HERE.python, "2.99"), "write one with `--glibc 2."),
    ],
)
def test_a_bundle_for_another_platform_names_the_remedy(machine, tmp_path, platform, advice):
    bundle = write_bundle(tmp_path / "other.bundle", placeholder_wheel(tmp_path, "1"), "1", platforms=[platform])
    assert advice in machine.install(bundle).stderr
    assert not machine.prefix.exists()


def run_as_version(minor, bundle, folder, *, in_environment=False):
    """Run `BUNDLE show` on a Python that reports another version. `folder` is the PATH."""
    program = f"""
import collections, runpy, sys
sys.version_info = collections.namedtuple("Version", "major minor")(3, {minor})
sys.version = "3.{minor}.2"
sys.prefix = {"'/environment'" if in_environment else "sys.base_prefix"}
del sys.argv[0]
runpy.run_path(sys.argv[0], run_name="__main__")
"""
    command = [*PYTHON, "-c", program, bundle, "show"]
    return subprocess.run(command, env={"PATH": str(folder)}, capture_output=True, text=True, check=False)


@pytest.fixture
def future_bundle(tmp_path):
    """A bundle for Python 3.99. The command `python3.99` in `tmp_path` reports that version, or else its arguments."""
    python = tmp_path / "python3.99"
    python.write_text('#!/bin/sh\nif [ "$1" = -c ]; then printf 3.99; else echo "python3.99 $*"; fi\n')
    python.chmod(0o755)
    platforms = [Platform(HERE.machine, "3.99")]
    return write_bundle(tmp_path / "future.bundle", placeholder_wheel(tmp_path, "1"), "1", platforms=platforms)


@pytest.mark.parametrize("minor", [11, 15])
def test_another_python_starts_the_one_that_the_bundle_is_for(future_bundle, tmp_path, minor):
    assert run_as_version(minor, future_bundle, tmp_path).stdout == f"python3.99 {future_bundle} show\n"


def test_an_old_python_names_the_version_if_no_command_runs_it(future_bundle, tmp_path):
    (tmp_path / "python3.99").write_text("#!/bin/sh\nexit 127\n")
    done = run_as_version(11, future_bundle, tmp_path)
    assert done.returncode == 1
    assert "is Python 3.11.2, but this release needs Python 3.14" in done.stderr


def test_the_python_of_an_environment_is_not_replaced(future_bundle, tmp_path):
    assert "is Python 3.11.2" in run_as_version(11, future_bundle, tmp_path, in_environment=True).stderr


def test_load_runs_the_three_commands_without_an_index(installed, bundles):
    done = installed.run(bundles["2.0"], "load", "--data-dir", "/data", "--no-backup")

    assert done.stdout == "Loaded the bundle's release, plugins and images\n"
    calls = installed.calls()
    assert {call["index"] for call in calls} == {None}
    scratch = calls[0]["links"].removeprefix("file://").removesuffix("/wheels")
    assert [" ".join(call["arguments"]).replace(scratch, "") for call in calls] == [
        "builtin:upgrade /wheels/windlass_orchestrator-2.0-py3-none-any.whl --if-outdated --data-dir=/data --no-backup",
        (
            f"plugins install --cluster --platform={HERE.machine} --python={HERE.python} --glibc=2.17 "
            "/wheels/pure-1-py3-none-any.whl[more] compiled==3 --data-dir=/data"
        ),
        "images push --imported /images/1.tar --data-dir=/data",
        "images push --imported /images/2.tar --data-dir=/data",
    ]
    assert not os.path.exists(scratch)  # noqa: PTH110


def test_another_release_gets_no_option_that_it_may_lack_and_keeps_its_installer(installed, bundles):
    installed.run(bundles["1.0"], "load")
    (call,) = installed.calls()
    assert call["arguments"][2:] == []
    assert Bundle.read(installed.prefix / "windlass.bundle").manifest.release == "2.0"


def test_a_failed_part_stops_the_others_and_names_them(installed, bundles):
    done = installed.run(bundles["2.0"], "load", FAILING_COMMAND="plugins")
    assert done.returncode == 1
    assert "cannot load the bundle's plugins, so its images were not loaded" in done.stderr
    assert [call["arguments"][0] for call in installed.calls()] == ["builtin:upgrade", "plugins"]


def test_a_damaged_image_is_found_before_the_cluster_changes(installed, bundles, tmp_path):
    damaged = tmp_path / "damaged.bundle"
    damaged.write_bytes(bundles["2.0"].read_bytes().replace(b"layers\0", b"Layers\0"))
    assert "is damaged at images/1.tar" in installed.run(damaged, "load").stderr
    assert installed.calls() == []


def test_an_image_that_fails_does_not_keep_the_others_from_loading(installed, bundles):
    done = installed.run(bundles["2.0"], "load", "--only=images", FAILING_COMMAND="images")
    assert done.returncode == 1
    assert "cannot store web:1 (linux/amd64); api:1 (linux/amd64)" in done.stderr
    assert len(installed.calls()) == 2


def test_load_finishes_without_a_reader(installed, bundles):
    reading, writing = os.pipe()
    os.close(reading)
    environment = {**os.environ, "PATH": str(installed.bin)}
    subprocess.run([*PYTHON, bundles["2.0"], "load"], env=environment, stdout=writing, stderr=writing, check=True)
    os.close(writing)
    assert len(installed.calls()) == 4


def test_upgrade_hands_a_bundle_and_its_options_to_load(bundles, tmp_path):
    command = [sys.executable, "-m", "windlass.cli", "upgrade", bundles["2.0"], "--if-outdated", "--no-backup"]
    done = subprocess.run([*command, f"--data-dir={tmp_path}"], capture_output=True, text=True, check=False)
    assert f"no readable kubeconfig at {tmp_path}/admin.kubeconfig" in done.stderr
    assert "cannot load the bundle's release, so its plugins and images were not loaded" in done.stderr


def test_upgrade_names_an_incomplete_bundle(bundles, tmp_path):
    (tmp_path / "cut.bundle").write_bytes(bundles["2.0"].read_bytes()[:-100])
    command = [sys.executable, "-m", "windlass.cli", "upgrade", tmp_path / "cut.bundle"]
    assert "is incomplete" in subprocess.run(command, capture_output=True, text=True, check=False).stderr


def test_an_environment_of_another_python_is_not_replaced(machine, bundles):
    (machine.prefix / "bin").mkdir(parents=True)
    (machine.prefix / "bin/windlass").touch()
    assert f"is not for Python {HERE.python}" in machine.install(bundles["1.0"], "--replace").stderr
