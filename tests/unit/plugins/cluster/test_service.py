"""`windlass service`, with a recording systemctl. `make test-vm` runs it under systemd."""

import sys

import pytest

from tests.support.command_line import run_windlass
from windlass.cli.local.datadir import DataDir
from windlass.errors import WindlassError
from windlass_cluster.cluster import Cluster
from windlass_cluster.commands import service
from windlass_cluster.processes import ProcessTable


@pytest.fixture
def run(tmp_path, monkeypatch):
    def run(*arguments, directory='my "data" 100% $HOME'):
        data_dir = DataDir(tmp_path / directory)
        data_dir.prepare()
        Cluster("sqlite", "docker", 6443, "n1", "10.243.0.1", "").save(data_dir)
        return run_windlass(["service", *arguments, "--data-dir", str(data_dir.root)])

    run.calls = []
    monkeypatch.setattr(service, "UNIT_DIRECTORY", tmp_path)
    monkeypatch.setattr(service, "BOOTED", tmp_path)
    monkeypatch.setattr(service.os, "geteuid", lambda: 0)
    monkeypatch.setattr(service, "_systemctl", lambda *words: run.calls.append(words[0]) or "")
    return run


def test_install_writes_enables_and_starts_the_unit_and_uninstall_removes_it(run, tmp_path):
    assert run("install").exit_code == 0
    lines = (tmp_path / "windlass.service").read_text().splitlines()
    assert {"Type=notify", "KillMode=process", "After=network-online.target docker.service"} <= set(lines)
    (start,) = (line for line in lines if line.startswith("ExecStart="))
    assert start.endswith(f' up --foreground --data-dir "{tmp_path}/my \\"data\\" 100%% $$HOME"')
    assert [call for call in run.calls if call != "show"] == ["daemon-reload", "enable", "start"]
    assert "another data directory" in str(run("uninstall", directory="other").error)
    assert run("uninstall").exit_code == 0
    assert not (tmp_path / "windlass.service").exists()


@pytest.mark.parametrize("command", ["install", "uninstall"])
def test_a_third_party_unit_is_left_alone(run, tmp_path, command):
    (tmp_path / "windlass.service").write_text("[Unit]\n")
    assert "was not written by" in str(run(command).error)
    assert ((tmp_path / "windlass.service").read_text(), run.calls) == ("[Unit]\n", [])


def test_a_path_cannot_add_a_line(run):
    assert "control character" in str(run("install", "--print", directory="a\nExecStartPre=x").error)


def test_the_clusters_variables_reach_the_unit_in_a_private_file(run, tmp_path, monkeypatch):
    started_with = {"WINDLASS_ZOOKEEPER_CREDENTIALS": 'me:a"b$c\\', "WINDLASS_TOKEN": "client", "SSH_AUTH_SOCK": "x"}
    for running in (started_with, {}):  # the second time, the cluster is stopped
        monkeypatch.setattr(service, "running_environment", lambda _, running=running: running)
        assert run("install").exit_code == 0
        file, unit = tmp_path / "windlass.service.env", (tmp_path / "windlass.service").read_text()
        assert r'WINDLASS_ZOOKEEPER_CREDENTIALS="me:a\"b\$c\\"' in file.read_text().splitlines()
        assert ("WINDLASS_TOKEN" in file.read_text(), "SSH_AUTH_SOCK" in file.read_text()) == (False, False)
        assert (file.stat().st_mode & 0o777, f"EnvironmentFile=-{file}\n" in unit, "me:a" in unit) == (
            0o600,
            True,
            False,
        )
    run("uninstall")
    assert not file.exists()


def test_a_cluster_is_started_again_if_its_unit_fails(run, monkeypatch, tmp_path):
    def systemctl(*words):
        run.calls.append(words[0])
        if words[0] == "start":
            raise WindlassError("systemctl start failed")
        return ""

    monkeypatch.setattr(service, "_systemctl", systemctl)
    monkeypatch.setattr(service, "WINDLASS", ("/bin/sh", "-c", 'test "$0 $OF_A_PLUGIN" = "up set"'))
    data_dir = DataDir(tmp_path / "running")
    data_dir.prepare()
    processes = ProcessTable(data_dir.run, data_dir.logs)
    with monkeypatch.context() as earlier_shell:
        earlier_shell.setenv("OF_A_PLUGIN", "set")
        processes.start("manager", [sys.executable, "-Sc", "import signal; signal.pause()", "windlass.cli"])
    try:
        assert "the cluster runs as before" in str(run("install", directory="running").error)
    finally:
        processes.stop("manager", 0)
        processes.disconnect()
    assert run.calls[-1] == "disable"


def test_a_unit_of_another_environment_is_reported(run, tmp_path, monkeypatch, capsys):
    data_dir = DataDir(tmp_path / "data")
    monkeypatch.setattr(service, "WINDLASS", ("/opt/old 100%/bin/python3", "-m", "windlass.cli"))
    run("install", directory="data")
    service.report_other_installation(data_dir)
    assert capsys.readouterr().err == ""

    monkeypatch.setattr(service, "WINDLASS", ("/opt/new/bin/python", "-m", "windlass.cli"))
    service.report_other_installation(DataDir(tmp_path / "another cluster"))
    assert capsys.readouterr().err == ""
    service.report_other_installation(data_dir)
    warning = capsys.readouterr().err
    assert "would start Windlass with /opt/old 100%/bin/python3 again" in warning
    assert "`/opt/new/bin/windlass service install --name windlass " in warning
