"""The records, the option and the advice of `up --single-process`. tests/e2e runs the real servers."""

import json
import sys
from dataclasses import replace
from unittest.mock import Mock

import pytest

from windlass.cli.local.command_lines import WINDLASS
from windlass.cli.local.datadir import DataDir
from windlass.cli.local.processes.records import SINGLE_PROCESS_MODULE
from windlass.config.cluster_plugins import NODE_VARIABLE
from windlass.errors import ConfigError
from windlass_cluster.cluster import Cluster
from windlass_cluster.doctor import memory
from windlass_cluster.lifecycle.single_process import (
    check_single_process,
    shareable_processes,
    start_single_process,
)
from windlass_cluster.processes import ProcessTable
from windlass_cluster.processes import table as table_module

SEPARATE = Cluster("sqlite", "process", 6443, "node1", "127.0.0.1", "10.244.0.0/24")
SINGLE = replace(SEPARATE, single_process=True)
SERVERS = {"apiserver", "manager", "hostagent"}
SLEEPER = [sys.executable, "-S", "-c", "import signal; signal.pause()"]
COMMANDS = {name: [*WINDLASS, name, "--config", "/a b/it's.toml"] for name in ("apiserver", "hostagent", "manager")}


@pytest.fixture
def table(tmp_path, monkeypatch):
    monkeypatch.setattr(table_module, "SINGLE_PROCESS", [*SLEEPER, SINGLE_PROCESS_MODULE])
    data_dir = DataDir(tmp_path)
    data_dir.prepare()
    table = ProcessTable(data_dir.run, data_dir.logs)
    table.start_together(list(COMMANDS.values()), {NODE_VARIABLE: "node1"})
    yield table
    for record in table.all():
        table.stop(record.name, 0)
    table.disconnect()


def test_every_server_runs_with_the_same_pid(table):
    assert table.running() == SERVERS
    assert len({table.get(name).pid for name in SERVERS}) == 1


def test_the_supervisor_keeps_one_process_for_all(table):
    assert table.supervised() == set()
    table.keep_running("manager")
    assert table.kept() == ["apiserver"]
    assert table.supervised() == SERVERS


def test_stopping_one_server_leaves_the_records_that_down_needs(table):
    table.keep_running()
    table.stop("manager", 10)
    assert table.running() == set()
    assert table.kept() == []
    assert {record.name: record.command for record in table.all()} == {
        name: COMMANDS[name] for name in ("apiserver", "hostagent")
    }
    assert [record.variables[NODE_VARIABLE] for record in table.all()] == ["", "node1"]


def test_an_exit_is_not_blamed_on_one_server(table):
    table.get("manager").stop(10)
    assert "any of apiserver, hostagent, manager may be the cause" in table.exit_reason("apiserver")


def test_a_server_that_runs_alone_is_not_taken_for_a_part_of_a_crashed_process(table):
    table.get("apiserver").stop(10)
    agent = table.start("hostagent", SLEEPER)
    assert agent.command == SLEEPER
    assert table.running() == {"hostagent"}


@pytest.mark.parametrize("cluster", [SINGLE, SEPARATE])
def test_the_option_is_remembered_where_an_earlier_release_ignores_it(tmp_path, cluster):
    data_dir = DataDir(tmp_path)
    SINGLE.save(data_dir)
    cluster.save(data_dir)
    assert Cluster.load(data_dir) == cluster
    assert "single_process" not in json.loads(data_dir.cluster_file.read_text())


def test_a_control_plane_that_became_a_worker_has_no_use_for_the_option(tmp_path):
    replace(SINGLE, joined="https://192.0.2.1:6443").save(DataDir(tmp_path))
    assert not Cluster.load(DataDir(tmp_path)).single_process


@pytest.mark.parametrize(
    ("changes", "names"),
    [
        ({}, ["apiserver", "manager", "hostagent"]),
        ({"nodes": 2}, ["apiserver", "manager"]),
        ({"runtime": ""}, ["apiserver", "manager"]),
        ({"joined": "https://192.0.2.1:6443"}, []),
    ],
)
def test_which_servers_share_the_process(changes, names):
    assert shareable_processes(replace(SINGLE, **changes)) == names


@pytest.mark.parametrize(
    ("changes", "message"),
    [({"joined": "https://192.0.2.1:6443"}, "a worker runs only"), ({"store": "zookeeper"}, "--no-single-process")],
)
def test_the_option_is_rejected_where_it_cannot_work(changes, message):
    check_single_process(replace(SEPARATE, **changes))
    with pytest.raises(ConfigError, match=message):
        check_single_process(replace(SINGLE, **changes))


@pytest.mark.parametrize(
    ("cluster", "running", "starts"),
    [(SINGLE, set(), 1), (SINGLE, {"ingress"}, 1), (SINGLE, {"manager"}, 0), (SEPARATE, set(), 0)],
)
def test_the_process_starts_only_with_the_option_and_beside_none_of_its_servers(tmp_path, cluster, running, starts):
    processes = Mock(running=lambda: running)
    start_single_process(replace(cluster, runtime=""), DataDir(tmp_path), processes, drivers=None)
    assert processes.start_together.call_count == starts


def test_several_workers_are_rejected(tmp_path):
    config = tmp_path / "windlass.toml"
    config.write_text("[apiserver]\nworkers = 2")
    with pytest.raises(ConfigError, match="remove that key"):
        check_single_process(replace(SINGLE, config=str(config)))


@pytest.mark.parametrize(
    ("mebibytes", "cluster", "command"),
    [
        (1024, None, "`windlass up --single-process`"),
        (1024, SEPARATE, "`windlass restart --single-process`"),
        (1025, SEPARATE, None),
        (512, SINGLE, None),
        (512, replace(SEPARATE, store="zookeeper"), None),
        (512, replace(SEPARATE, joined="https://192.0.2.1:6443"), None),
    ],
)
def test_a_small_machine_is_advised_to_use_the_option(monkeypatch, mebibytes, cluster, command):
    monkeypatch.setattr(memory, "machine_memory_bytes", lambda: mebibytes << 20)
    finding = memory.check_memory(cluster)
    assert (finding and finding.fix.partition(" leaves")[0]) == command


def test_a_containers_limit_counts_as_its_memory(tmp_path):
    (tmp_path / "memory.max").write_text("1048576\n")
    assert memory.machine_memory_bytes(tmp_path) == 1 << 20
    (tmp_path / "memory.max").write_text("max\n")
    assert memory.machine_memory_bytes(tmp_path) > 1 << 20
