"""A data directory after `mv` and `cp -a`."""

import json
import shutil

import pytest

from tests.support.command_line import run_windlass
from windlass.cli.local.datadir import DataDir
from windlass.cli.local.processes import location
from windlass.cli.local.recall import recorded_options
from windlass_cluster.cluster import Cluster
from windlass_cluster.commands import service
from windlass_cluster.processes import ProcessTable

OPTIONS = ("sqlite", "hollow", 6443, "n1", "127.0.0.1", "")


def copy(old, new):
    shutil.copytree(old, new, ignore=shutil.ignore_patterns("*.sock"))


@pytest.fixture
def old(tmp_path):
    data_dir = DataDir(tmp_path / "old")
    data_dir.prepare()
    (data_dir.pki / "ca.crt").write_text("the CA")
    Cluster(*OPTIONS).save(data_dir)
    return data_dir


@pytest.fixture
def new(tmp_path):
    return DataDir(tmp_path / "new")


@pytest.fixture
def processes(old):
    table = ProcessTable(old.run, old.logs)
    record = table.start("manager", ["sleep", "infinity"])
    yield table
    record.stop(0)
    table.disconnect()


@pytest.mark.parametrize("relocate", [shutil.move, copy])
def test_recorded_paths_into_the_directory_follow_it(old, new, tmp_path, relocate):
    for directory in (old.root / "plugins", tmp_path / "plugins"):
        directory.mkdir()
    (old.root / "config.toml").touch()
    old.inherited.touch()

    def paths(root):
        directories = f"{root}/plugins:{tmp_path}/plugins"
        return {"config": f"{root}/config.toml", "inherited": f"{root}/inherited.json", "plugins_dirs": directories}

    Cluster(*OPTIONS, **paths(old.root)).save(old)
    relocate(old.root, new.root)
    assert {name: getattr(Cluster.load(new), name) for name in paths("")} == paths(new.root)
    assert {name: recorded_options(new)[name] for name in paths("")} == paths(new.root)


def test_a_file_in_another_clusters_directory_is_not_replaced(old, new):
    (old.root / "config.toml").touch()
    Cluster(*OPTIONS, config=f"{old.root}/config.toml").save(old)
    copy(old.root, new.root)
    (new.pki / "ca.crt").write_text("another CA")
    assert Cluster.load(new).config == f"{old.root}/config.toml"


@pytest.mark.parametrize("command", [["up"], ["restart"], ["down", "--purge"]])
def test_a_copy_of_a_running_cluster_leaves_the_original_alone(old, new, processes, command):
    copy(old.root, new.root)
    result = run_windlass([*command, "--data-dir", str(new.root)])
    assert f"was copied from {old.root}" in result.output
    assert processes.running() == {"manager"}


def test_a_copy_is_usable_once_the_original_is_stopped(old, new, processes):
    copy(old.root, new.root)
    processes.stop("manager", 0)
    assert run_windlass(["down", "--keep-pods", "--data-dir", str(new.root)]).exit_code == 0


def test_a_directory_that_was_moved_under_its_pods_is_rejected_until_a_reboot(old, new):
    location.record_location(old.run)
    old.pods_kept.touch()
    old.root.rename(new.root)
    result = run_windlass(["up", "--data-dir", str(new.root)])
    assert f"was moved from {old.root}" in result.output
    (new.run / location.FILE).write_text(json.dumps({"dataDir": str(old.root), "bootId": "an earlier boot"}))
    location.check_not_moved_live(new)


@pytest.mark.parametrize("relocate", [shutil.move, copy])
def test_a_unit_that_starts_the_former_directory_is_reported(old, new, tmp_path, monkeypatch, capsys, relocate):
    monkeypatch.setattr(service, "UNIT_DIRECTORY", tmp_path)
    (tmp_path / "windlass.service").write_text(service.unit_text("windlass.service", Cluster.load(old), old, {}))
    service.report_outdated_units(old)
    assert not capsys.readouterr().err
    relocate(old.root, new.root)
    service.report_outdated_units(new)
    assert f"service uninstall --name windlass --data-dir {old.root}" in capsys.readouterr().err
