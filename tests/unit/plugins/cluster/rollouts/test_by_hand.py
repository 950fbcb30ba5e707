"""`windlass restart` checks a machine before it replaces another release, or processes of another Python."""

import os
import sys
from dataclasses import replace
from types import SimpleNamespace

import pytest

from tests.support.command_line import run_windlass
from windlass.cli.local.datadir import DataDir
from windlass.cli.local.processes.records import ProcessRecord
from windlass.config.cluster_plugins import FILE_VARIABLE
from windlass.errors import ConfigError
from windlass.version import __version__
from windlass_cluster.api import Api, running_release
from windlass_cluster.cluster import Cluster
from windlass_cluster.commands import restart
from windlass_cluster.processes import ProcessTable
from windlass_cluster.rollouts.machine import by_hand, inspection, releases
from windlass_cluster.rollouts.model import RolloutError

SIMULATING = replace(Cluster("sqlite", "hollow", 6443, "node1", "127.0.0.1", ""), auto_runtime=True)
CONFLICT = "node node1 simulates its pods"
RESTARTED = "the restart has begun"


def api_of(server, agent=""):
    served = {"/version": {"gitVersion": f"v1.36.0+windlass.{server}"}} if server else {}
    if agent:
        served["/api/v1/nodes/node1"] = {"status": {"nodeInfo": {"kubeletVersion": f"v1.36.0+windlass.{agent}"}}}
    return SimpleNamespace(get=lambda path: served.get(path, {}), visible=lambda *_: [], close=dict)


@pytest.fixture
def run(tmp_path, monkeypatch):
    """Return a function that runs the command on a machine with some release, and returns its error or its output."""
    data_dir = DataDir(tmp_path / "data")
    data_dir.prepare()

    def inspect(_host, _title, command, *_):
        try:
            inspection.main(*command[-2:])
        except SystemExit as stopped:
            raise RolloutError(stopped.code) from None

    def begin(*_):
        raise ConfigError(RESTARTED)

    monkeypatch.setenv(FILE_VARIABLE, str(data_dir.cluster_plugins))
    monkeypatch.setattr(
        inspection, "PluginManager", lambda config: SimpleNamespace(load=dict, config=config, records={})
    )
    monkeypatch.setattr(inspection, "find_problems", lambda _manager: [])
    monkeypatch.setattr(releases, "run_child", inspect)
    monkeypatch.setattr(by_hand, "Connection", lambda *_: SimpleNamespace(close=dict, chunks=None, labels=None))
    monkeypatch.setattr(restart, "plan_again", begin)
    monkeypatch.setattr(restart, "inherit_settings", lambda _processes: None)
    monkeypatch.setattr(ProcessRecord, "running", True)

    def run(*arguments, running="0.6.0", cluster=SIMULATING, python=sys.executable):
        cluster.save(data_dir)
        record = ProcessRecord("apiserver", os.getpid(), 1, command=[str(python), "-m", "windlass.cli"])
        ProcessTable(data_dir.run, data_dir.logs).save(record)
        monkeypatch.setattr(Api, "of", lambda *_: api_of(running))
        result = run_windlass(["restart", *arguments, "--data-dir", str(data_dir.root)])
        return str(result.error) if result.exit_code else result.stdout

    return run


@pytest.mark.parametrize("arguments", [(), ("apiserver",), ("--dry-run",)])
def test_work_that_a_new_default_would_stop_is_named_first(run, arguments):
    assert CONFLICT in run(*arguments)


def test_without_such_work_only_a_dry_run_restarts_nothing(run):
    asked = replace(SIMULATING, auto_runtime=False)
    assert run(cluster=asked) == RESTARTED
    assert run("--dry-run", cluster=asked) == f"Windlass {__version__} can restart node1 (dry run)\n"


@pytest.mark.parametrize("arguments", [(), ("apiserver",), ("--dry-run",)])
def test_a_release_before_the_preceding_one_is_not_taken_over(run, arguments):
    assert "the API server runs Windlass 0.5.0" in run(*arguments, running="0.5.0")


def test_the_check_that_an_upgrade_runs_rejects_that_release_too(run):
    run("--dry-run", running="0.5.0")
    with pytest.raises(SystemExit, match=r"the API server runs Windlass 0\.5\.0"):
        inspection.main(os.devnull)


def test_the_same_release_and_a_rollout_are_not_checked(run, tmp_path):
    assert run(running=__version__) == RESTARTED
    assert run("--reason-file", str(tmp_path / "reason")) == RESTARTED


def test_without_the_api_server_only_a_dry_run_fails(run):
    assert run(running="") == RESTARTED
    assert "the API server does not respond" in run("--dry-run", running="")


def test_a_dry_run_is_for_one_machine():
    assert "run it on each machine" in run_windlass(["restart", "--dry-run", "--cluster"]).stderr


def test_a_plugin_that_only_the_running_environment_has_is_named(run, tmp_path):
    for name, group in (("windlass", "windlass"), ("policies", "windlass"), ("library", "console_scripts")):
        info = tmp_path / f"old/lib/python3.11/site-packages/{name}-1.0.dist-info"
        info.mkdir(parents=True)
        (info / "METADATA").write_text(f"Name: {name}\nVersion: 1.0\n")
        (info / "entry_points.txt").write_text(f"[{group}]\n{name} = {name}\n")
    assert "lacks: policies. Install" in run(running=__version__, python=tmp_path / "old/bin/python3")


def test_a_worker_has_its_own_release_under_an_upgraded_control_plane():
    worker = SimpleNamespace(joined=True, node_name="node1")
    assert running_release(worker, api_of("0.7.0", "0.6.0")) == "0.6.0"
    assert running_release(SIMULATING, api_of("0.7.0", "0.6.0")) == "0.7.0"
