"""Replacing distributions in a real virtual environment: every new process gets one whole version."""

import itertools
import os
import subprocess
import sys
import zipfile
from pathlib import Path

import pytest

from tests.support.environments import empty_environment, write_wheel
from windlass_cluster.processes.rollout_helper import HELPER_COMMAND
from windlass_cluster.resolving.resolution import Resolution
from windlass_cluster.resolving.wheels import Wheel
from windlass_cluster.rollouts.machine.wheels import unpack_wheel
from windlass_cluster.rollouts.upgrade import installation as module
from windlass_cluster.rollouts.upgrade.former_name import add_replacement, remove_replacement
from windlass_cluster.rollouts.upgrade.installation import Installation, find_problem

PREVIOUS = HELPER_COMMAND[1:3]
PROBE = "import app.part, library, plugin; print(app.VERSION, app.part.VERSION, library.VERSION, plugin.VERSION)"
OLD, NEW = "1 1 1 1", "2 2 2 1"


def unpack(target, name, version, *paths):
    wheel = write_wheel(target.parent / "wheels", name, version, dict.fromkeys(paths, f"VERSION = {version}\n"))
    with zipfile.ZipFile(wheel) as archive:
        archive.extractall(target)


def staged(prefix):
    site = empty_environment(prefix)
    unpack(site, "app", "1", "app/__init__.py", "app/part.py", "app/removed/__init__.py")
    unpack(site, "Some_Library", "1", "library.py")
    unpack(site, "plugin", "1", "plugin.py", "app/extension.py")
    (prefix / "bin/app").touch()
    with (site / "app-1.dist-info/RECORD").open("a") as record:
        record.write("\n../../../bin/app,,\n")
    installation = Installation(prefix, site)
    with installation.staging("new") as directory:
        unpack(directory, "app", "2", "app/__init__.py", "app/part.py")
        unpack(directory, "some_library", "2", "library.py")
    return installation


@pytest.fixture
def installation(tmp_path):
    return staged(tmp_path / "venv é")


def python(installation, code, *options):
    command = [installation.prefix / "bin/python", "-B", *options, "-c", code]
    return subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)


def versions(installation, *options):
    return python(installation, PROBE, *options).communicate()[0].strip()


def test_an_unconfirmed_trial_ends_with_its_block(installation):
    assert versions(installation) == OLD
    with installation.trial("new"):
        assert versions(installation) == NEW
        assert versions(installation, *PREVIOUS) == OLD
    assert versions(installation) == OLD


def test_a_trial_has_no_effect_after_its_process_has_died(installation):
    with installation.trial("new"):
        left_behind = installation.switch.read_text()
    installation.switch.write_text(left_behind)
    assert versions(installation) == OLD
    installation.settle()
    assert versions(installation) == OLD


def test_a_running_process_keeps_its_version_and_its_files(installation):
    waiting = f"import app; print(flush=True); input(); {PROBE}"
    old = python(installation, waiting)
    old.stdout.readline()
    with installation.trial("new"):
        installation.confirm("new")
    new = python(installation, waiting)
    new.stdout.readline()
    assert old.communicate("\n")[0].strip() == OLD
    installation.revert()
    installation.collect()
    assert versions(installation) == OLD
    assert new.communicate("\n")[0].strip() == NEW
    installation.collect()
    assert not list(installation.releases.glob("new*"))


def test_settling_leaves_a_regular_installation(installation):
    installation.confirm("new")
    installation.settle()
    installation.collect()
    site = installation.site
    assert versions(installation, *PREVIOUS) == NEW
    assert not installation.switch.exists()
    assert {path.stem for path in site.glob("*.dist-info")} == {"app-2", "some_library-2", "plugin-1"}
    assert {path.name for path in (site / "app").iterdir()} == {"__init__.py", "part.py", "extension.py"}
    assert "../../../bin/app" in (site / "app-2.dist-info/RECORD").read_text()
    assert (installation.prefix / "bin/app").exists()


def test_a_release_cannot_claim_files_outside_site_packages(installation):
    with installation.staging("other") as directory:
        unpack(directory, "app", "3", "app/__init__.py")
        with (directory / "app-3.dist-info/RECORD").open("a") as record:
            record.write("../../../bin/python,,\n")
    record = (installation.releases / "other/app-3.dist-info/RECORD").read_text().split()
    assert [row for row in record if "bin/" in row] == ["../../../bin/app,,"]
    assert len(record) == len(set(record))
    assert not [row for row in record if "removed" in row]


def test_the_release_that_the_switch_names_is_not_collected(installation):
    installation.confirm("new")
    installation.collect()
    assert (installation.releases / "new").is_dir()


def test_settling_cleans_only_the_directories_of_what_it_replaces(installation):
    (installation.site / "__pycache__").mkdir(exist_ok=True)
    installation.confirm("new")
    installation.settle()
    assert (installation.site / "__pycache__").exists()


def test_settling_survives_a_crash_at_every_change(tmp_path, monkeypatch):
    monkeypatch.setattr(Installation, "_flush", lambda _self: None)
    monkeypatch.setattr(os, "fsync", lambda _descriptor: None)

    def crashing(function, calls):
        def call(*arguments, **options):
            if next(calls) == crash_at:
                raise KeyboardInterrupt
            return function(*arguments, **options)

        return call

    for crash_at in itertools.count():
        installation = staged(tmp_path / str(crash_at))
        installation.confirm("new")
        calls = itertools.count()
        try:
            with monkeypatch.context() as patch:
                patch.setattr(os, "unlink", crashing(os.unlink, calls))
                patch.setattr(os, "link", crashing(os.link, calls))
                installation.settle()
            break
        except KeyboardInterrupt:
            installation.revert()  # too late
            assert versions(installation, *PREVIOUS) == NEW
        installation.settle()
        assert not (installation.site / "app/removed").exists()
        assert (installation.site / "app/part.py").read_text() == "VERSION = 2\n"
    assert crash_at > 20


def test_installations_that_cannot_be_managed_are_explained(installation, monkeypatch):
    run_dir = Path("/var/lib/windlass/run")
    monkeypatch.setattr(sys, "prefix", str(installation.prefix))
    assert "editable" in find_problem(installation, run_dir)
    monkeypatch.setattr(module.windlass, "__file__", str(installation.site / "windlass/__init__.py"))
    assert find_problem(installation, run_dir) == ""
    monkeypatch.setattr(module, "_supervised", lambda _installation: [run_dir, Path("/srv/other/run")])
    assert "the cluster in /srv/other also runs from" in find_problem(installation, run_dir)
    monkeypatch.setattr(os, "access", lambda *_arguments: False)
    assert "read-only" in find_problem(installation, run_dir)
    monkeypatch.setattr(sys, "prefix", sys.base_prefix)
    assert "the system's Python" in find_problem(installation, run_dir)


def test_a_release_replaces_the_distribution_of_the_former_name(tmp_path):
    site = empty_environment(tmp_path / "venv")
    installation = Installation(tmp_path / "venv", site)
    unpack(site, "windlass", "0.6.0", "app/__init__.py", "app/removed.py")
    with (site / "windlass-0.6.0.dist-info/RECORD").open("a") as record:
        record.write("../../../bin/windlass,,\n")
    release = Resolution([Wheel.read(write_wheel(tmp_path, "windlass_orchestrator", "9", {"app/__init__.py": ""}))])
    add_replacement(release, {"distributions": {"windlass": "0.6.0"}}, tmp_path)
    with installation.staging("new") as directory:
        for wheel in release.wheels:
            unpack_wheel(wheel.path, directory)
    installation.confirm("new")
    remove_replacement(installation)
    assert (site / "windlass-0.6.0.dist-info").exists()  # for the way back

    installation.settle()
    remove_replacement(installation)
    (info,) = site.glob("*.dist-info")
    assert info.name == "windlass_orchestrator-9.dist-info"
    assert "\n../../../bin/windlass,,\n" in (info / "RECORD").read_text()
    assert [path.name for path in (site / "app").iterdir()] == ["__init__.py"]
