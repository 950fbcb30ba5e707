"""The commands of core alone. The guide's test runs them in an installation of their own, with real servers."""

import os
import sys
from contextlib import contextmanager
from unittest import mock

import click
import pytest

from tests.support.command_line import run_windlass
from tests.support.privileges import simulate_root
from windlass import version
from windlass.cli import plugin_commands
from windlass.cli.commands import control_plane
from windlass.cli.local.cluster import LocalCluster
from windlass.cli.local.datadir import DataDir
from windlass.cli.local.processes.table import ProcessTable
from windlass.cli.main import cli
from windlass.errors import ConfigError, PluginError, WindlassError
from windlass_cluster.cluster import Cluster
from windlass_cluster.commands import restart as whole_restart
from windlass_cluster.commands import up as whole_up
from windlass_cluster.rollouts.directory import RolloutDir


@pytest.fixture
def data_dir(tmp_path, monkeypatch):
    """A data directory whose servers are processes that only sleep."""

    def start(_cluster, _data_dir, processes, *names):
        for name in names:
            processes.start(name, ["sleep", "infinity"])

    monkeypatch.setattr(control_plane, "_start", start)
    monkeypatch.setattr(control_plane, "_wait", lambda *_: None)
    data_dir = DataDir(tmp_path / "data")
    with mock.patch.dict(os.environ, WINDLASS_DATA_DIR=str(data_dir.root)):
        yield data_dir
    processes = ProcessTable(data_dir.run, data_dir.logs)
    for record in processes.all():
        processes.stop(record.name, 0)
    processes.disconnect()


@contextmanager
def core_alone():
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(version, "find_spec", lambda _name: None)
        patch.setattr(plugin_commands, "own_entry_points", lambda _group: {})
        patch.setattr(plugin_commands, "has_third_parties", lambda _directories: False)
        yield


@pytest.fixture
def alone():
    with core_alone():
        yield


def run_whole(*arguments):
    result = run_windlass(arguments, raises=True)
    assert result.exit_code == 0, result.output
    return result.output


def run(*arguments):
    with core_alone():
        return run_whole(*arguments)


def pids(data_dir):
    return {record.name: record.pid for record in ProcessTable(data_dir.run, data_dir.logs).all() if record.running}


def test_the_whole_replaces_the_fallbacks():
    assert cli.get_command(click.Context(cli), "up") is whole_up.up


@pytest.mark.usefixtures("alone", "data_dir")
def test_core_reports_what_needs_a_full_installation(tmp_path):
    assert cli.get_command(click.Context(cli), "up") is control_plane.up
    assert "+core" in run("version")
    assert "hello" not in run("--help")
    unknown = run_windlass(["join"]).output
    assert "No such command 'join'" in unknown
    assert f"{sys.executable} -m pip install" in unknown
    assert "needs a full installation" in run("plugins", "new", "--type", "runtime", "--directory", tmp_path, "mine")
    for arguments in (["up", "--store", "zookeeper"], ["plugins", "install", "--cluster", "mine"]):
        with pytest.raises(WindlassError, match="needs a full installation"):
            run(*arguments)


def test_up_remembers_its_options_and_rejects_others_while_it_runs(data_dir, tmp_path):
    run("up", "--port", 7443)
    before = pids(data_dir)
    assert "https://127.0.0.1:7443" in run("up")
    with pytest.raises(ConfigError, match="another port; run `windlass down`"):
        run("up", "--port", 7444)
    (config := tmp_path / "windlass.toml").write_text('[apiserver]\nstore = "memory"\n')
    with pytest.raises(ConfigError, match="changes store, which a restart cannot do"):
        run("restart", "--config", config)
    assert pids(data_dir) == before
    run("restart", "manager")
    assert {name for name, pid in pids(data_dir).items() if pid != before[name]} == {"manager"}
    run("down")
    assert "store memory" in run("up", "--config", config)


@pytest.mark.long
@pytest.mark.parametrize("runner", [run, run_whole])
@pytest.mark.parametrize("command", ["up", "restart"])
def test_another_file_reports_the_dropped_settings(data_dir, tmp_path, monkeypatch, runner, command):
    for name in ("start_cluster", "report_degradations", "wait_for_address"):
        monkeypatch.setattr(whole_up, name, mock.Mock())
    for name in ("restart_processes", "report_degradations"):
        monkeypatch.setattr(whole_restart, name, mock.Mock())
    without_agent = '[plugins]\nblocked = ["windlass-hostagent"]\n'
    first = tmp_path / "first.toml"
    first.write_text(f"{without_agent}deadline_seconds = 20\n")
    second = tmp_path / "second.toml"
    second.write_text(without_agent)
    run("up", "--config", first)
    if command == "up":
        run("down")
    assert "are dropped: plugins.deadline_seconds;" in runner(command, "--config", second)
    assert LocalCluster.load(data_dir).config == str(second)


@pytest.mark.long
def test_restart_stops_nothing_if_a_safeguard_has_failed(data_dir, tmp_path, monkeypatch):
    config = tmp_path / "windlass.toml"
    config.write_text('[plugins]\nblocked = ["windlass-hostagent"]\n')
    run("up", "--config", config)
    before = pids(data_dir)
    assert before.keys() == {"apiserver", "manager"}
    restart_processes = mock.Mock()
    monkeypatch.setattr(whole_restart, "restart_processes", restart_processes)
    monkeypatch.setitem(sys.modules, "windlass_admission.plugin", None)
    with pytest.raises(PluginError, match=r"windlass-admission .*needs this plugin to check requests"):
        run_whole("restart")
    restart_processes.assert_not_called()
    assert pids(data_dir) == before


def test_restart_does_not_start_a_stopped_cluster(data_dir):
    data_dir.prepare()
    LocalCluster("sqlite", "", 6443, "one", "127.0.0.1", "").save(data_dir)
    with pytest.raises(ConfigError, match="no cluster is running"):
        run("restart")
    assert not pids(data_dir)


def test_up_starts_only_what_does_not_run(data_dir, monkeypatch):
    run("up")
    monkeypatch.setattr(control_plane, "_start", start := mock.Mock())
    run("up")
    assert start.call_args.args[3:] == ()


def test_a_failed_start_leaves_no_process(data_dir, monkeypatch):
    monkeypatch.setattr(control_plane, "_wait", mock.Mock(side_effect=WindlassError("not ready")))
    with pytest.raises(WindlassError, match="not ready"):
        run("up")
    assert not pids(data_dir)


def test_purge_keeps_what_windlass_did_not_create(data_dir):
    (data_dir.root / "rollouts").mkdir(parents=True)
    run("up")
    (data_dir.root / "scripts.yaml").touch()
    assert "did not create: rollouts, scripts.yaml" in run("down", "--purge")
    assert sorted(path.name for path in data_dir.root.iterdir()) == ["rollouts", "scripts.yaml"]


@pytest.mark.parametrize("command", [["up"], ["down"], ["down", "--purge"], ["status"], ["restart"]])
@pytest.mark.parametrize(("store", "runtime"), [("sqlite", "docker"), ("zookeeper", ""), ("options lost", "docker")])
def test_a_cluster_that_core_cannot_stop_is_left_alone(data_dir, command, store, runtime):
    data_dir.prepare()
    if store == "options lost":
        data_dir.agent("one").mkdir()
    else:
        LocalCluster(store, runtime, 6443, "one", "127.0.0.1", "").save(data_dir)
    before = sorted(data_dir.root.rglob("*"))
    with pytest.raises(ConfigError, match="needs a full installation of Windlass"):
        run(*command)
    assert sorted(data_dir.root.rglob("*")) == before


def test_the_whole_adds_a_host_agent_to_a_running_control_plane(data_dir, monkeypatch):
    simulate_root(monkeypatch)
    run("up", "--port", 7443)
    with pytest.raises(ConfigError, match="a restart cannot add; run `windlass up`"):
        run_whole("restart")
    running_at_start = []
    monkeypatch.setattr(whole_up, "start_cluster", lambda *_: running_at_start.append(pids(data_dir)))
    monkeypatch.setattr(whole_up, "report_degradations", lambda *_: None)
    monkeypatch.setattr(whole_up, "wait_for_address", lambda *_: None)
    assert "to add a host agent" in run_whole("up", "--runtime", "hollow")
    assert running_at_start == [{}]
    assert (Cluster.load(data_dir).runtime, Cluster.load(data_dir).port) == ("hollow", 7443)
    assert RolloutDir(data_dir).accepts({})
