import errno
import importlib
import math
import socket
from dataclasses import replace
from pathlib import Path

import pytest
from cryptography import x509

from tests.support.command_line import run_windlass
from windlass.cli.local.datadir import DataDir
from windlass.cli.main import main
from windlass.errors import ConfigError, PluginError, WindlassError
from windlass_cluster.cluster import Cluster, issue_identities
from windlass_cluster.commands.starting import supervised
from windlass_cluster.commands.up import _report_orphaned_nodes, up
from windlass_cluster.lifecycle import members
from windlass_cluster.planning.drivers import Drivers
from windlass_cluster.processes import ProcessTable


def test_version():
    assert run_windlass(["version"]).output.startswith("windlass ")


@pytest.mark.parametrize("store", ["etcd://x", "zookeeper://", "../x"])
def test_up_rejects_an_unknown_store_before_anything_is_created(store, tmp_path):
    result = run_windlass(["up", "--store", store, "--data-dir", str(tmp_path / "d")])
    assert result.exit_code == 2
    assert "sqlite, memory, zookeeper, zookeeper://" in result.output
    assert not (tmp_path / "d").exists()


@pytest.mark.parametrize("server", ["http://192.0.2.1", "192.0.2.1:99999", "192.0.2.1:x", "[::1", "192.0.2.1/api"])
def test_join_rejects_an_invalid_server(server, tmp_path):
    options = ["--token", "t", "--ca-cert-hash", "h", "--data-dir", str(tmp_path / "d")]
    result = run_windlass(["join", server, *options])
    assert isinstance(result.error, ConfigError)
    assert "expected the API server's address" in str(result.error)


@pytest.mark.parametrize("option", ["--service-cidr", "--cluster-cidr"])
@pytest.mark.parametrize("value", ["10.96.0/12", "10.96.0.0/12,fd00::/108"])
def test_join_rejects_an_invalid_range_before_anything_is_created(option, value, tmp_path):
    options = ["--token", "t", "--ca-cert-hash", "h", "--data-dir", str(tmp_path / "d")]
    result = run_windlass(["join", "127.0.0.1:1", option, value, *options])
    assert result.exit_code == 2
    assert f"'{option}': '{value}': expected a range" in result.output
    assert not (tmp_path / "d").exists()


def test_an_agent_that_hangs_in_cleanup_is_reported(tmp_path, monkeypatch):
    monkeypatch.setattr(members, "CLEANUP_SECONDS", 0)
    cluster = Cluster("sqlite", "hollow", 6443, "n1", "127.0.0.1", "10.244.0.0/24")
    data_dir = DataDir(tmp_path)
    (problem,) = members.remove_members(
        cluster, data_dir, ProcessTable(data_dir.run, data_dir.logs), Drivers.recall(data_dir)
    )
    assert problem == "the cleanup of node n1 made no progress for 0 s"


def test_kubeconfig_without_a_cluster_names_the_fix(tmp_path):
    result = run_windlass(["kubeconfig", "--data-dir", str(tmp_path)])
    assert isinstance(result.error, ConfigError)
    assert "windlass up" in str(result.error)


def test_our_errors_are_one_line(capsys):
    def run(prog_name):
        raise ConfigError("what, where, why")

    with pytest.raises(SystemExit, match="1"):
        main(run)
    assert capsys.readouterr().err == "windlass: what, where, why\n"


def test_identities_of_a_cluster(tmp_path):
    data_dir = DataDir(tmp_path / "d")
    data_dir.prepare()
    cluster = Cluster("sqlite", "hollow", 6443, "n1", "127.0.0.1", "10.244.0.0/24")
    issue_identities(data_dir, cluster)
    cluster.save(data_dir)
    assert Cluster.load(data_dir) == cluster
    result = run_windlass(["kubeconfig", "--data-dir", str(data_dir.root)])
    assert result.output.strip() == str(data_dir.kubeconfig("admin"))


def test_status_without_a_cluster_exits_1(tmp_path):
    result = run_windlass(["status", "--data-dir", str(tmp_path)])
    assert (result.exit_code, "windlass up" in result.output) == (1, True)


def test_status_needs_no_action_for_processes_that_the_supervisor_restarts(tmp_path, monkeypatch):
    Cluster("sqlite", "hollow", 6443, "n", "127.0.0.1", "").save(DataDir(tmp_path))
    monkeypatch.setattr(ProcessTable, "supervisor_pid", lambda _: 1)
    monkeypatch.setattr(ProcessTable, "kept", lambda _: ["apiserver", "manager", "hostagent"])
    assert "The supervisor will restart" in run_windlass(["status", "--data-dir", str(tmp_path)]).output


def test_an_interrupted_start_says_how_to_go_on(tmp_path, capsys):
    with pytest.raises(KeyboardInterrupt), supervised(DataDir(tmp_path), foreground=False, no_restart=False):
        raise KeyboardInterrupt
    assert "Run the command again to finish, or `windlass down`" in capsys.readouterr().err


def test_status_explains_how_to_start_stopped_processes(tmp_path):
    Cluster("sqlite", "hollow", 6443, "n", "127.0.0.1", "").save(DataDir(tmp_path))
    result = run_windlass(["status", "--data-dir", str(tmp_path)])
    assert result.exit_code == 1
    assert "not running" in result.output
    assert result.output.endswith("Run `windlass up` to start the stopped processes\n")


def test_up_rejects_a_runtime_that_is_not_installed_before_anything_is_created(tmp_path):
    result = run_windlass(["up", "--runtime", "nosuch", "--data-dir", str(tmp_path / "d")])
    assert isinstance(result.error, PluginError)
    assert "choose from auto, containerd, cri, docker, hollow, process" in str(result.error)
    assert not (tmp_path / "d").exists()


@pytest.mark.parametrize(
    ("options", "why"),
    [
        (["--service-cidr", "10.244.7.0/24"], "pod range 10.244.0.0/16 overlaps service range 10.244.7.0/24"),
        (["--pod-cidr", "10.96.0.0/24"], "pod range 10.96.0.0/24 overlaps service range 10.96.0.0/12"),
        (["--node-ip", "10.96.0.9"], "own address 10.96.0.9 lies in service range"),
        (["--service-cidr", "10.96.0.0/16", "--service-cidr", "10.97.0.0/16"], "at most one service range of each"),
        (["--service-cidr", "10.96.0.1/12"], "has host bits set"),
    ],
)
def test_up_rejects_conflicting_ranges_before_anything_is_created(tmp_path, options, why):
    result = run_windlass(["up", "--runtime", "hollow", *options, "--data-dir", str(tmp_path / "d")])
    assert isinstance(result.error, ConfigError)
    assert why in str(result.error)
    assert not (tmp_path / "d").exists()


def test_the_api_certificate_names_its_service_in_both_families(tmp_path):
    data_dir = DataDir(tmp_path / "d")
    data_dir.prepare()
    ranges = ("10.50.0.0/16", "fd00:50::/108")
    issue_identities(data_dir, Cluster("sqlite", "hollow", 6443, "n1", "127.0.0.1", "", service_cidrs=ranges))
    certificate = x509.load_pem_x509_certificate((data_dir.pki / "apiserver.crt").read_bytes())
    names = certificate.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    assert {"10.50.0.1", "fd00:50::1"} <= {str(one) for one in names.get_values_for_type(x509.IPAddress)}


def test_down_where_nothing_ran_is_harmless(tmp_path):
    data_dir = DataDir(tmp_path / "d")
    data_dir.prepare()
    Cluster("sqlite", "nosuch", 6443, "n1", "127.0.0.1", "10.244.0.0/24").save(data_dir)
    for arguments in ([], [], ["--purge"]):
        result = run_windlass(["down", "--data-dir", str(data_dir.root), *arguments])
        assert result.exit_code == 0, result.output
    assert not data_dir.root.exists()


def test_what_a_failed_clean_up_left_is_the_next_downs(tmp_path, monkeypatch):
    """The second must not say that all is down because no process is."""
    data_dir = DataDir(tmp_path / "d")
    data_dir.prepare()
    Cluster("sqlite", "hollow", 7443, "n1", "127.0.0.1", "").save(data_dir)
    ProcessTable(data_dir.run, data_dir.logs).start("hostagent", ["true"])
    answers = iter([["n1: a container stays"], []])
    monkeypatch.setattr(
        importlib.import_module("windlass_cluster.commands.down"), "remove_members", lambda *_, **__: next(answers)
    )
    first, second, third = (run_windlass(["down", "--data-dir", str(data_dir.root)]) for _ in range(3))
    assert "a container stays" in str(first.error)
    assert (second.exit_code, third.exit_code) == (0, 0)
    assert next(answers, "all asked for") == "all asked for"


def test_what_a_failed_start_left_is_the_next_downs(tmp_path, monkeypatch):
    """The agent may have started pods before another part failed."""
    data_dir = DataDir(tmp_path / "d")

    def start(_cluster, _data_dir, processes, _drivers, _running):
        for name in ("apiserver", "hostagent"):
            processes.start(name, ["sleep", "60"])
        raise WindlassError("the manager is not up")

    monkeypatch.setattr("windlass_cluster.lifecycle.sequence._start", start)
    result = run_windlass(["up", "--runtime", "hollow", "--network", "none", "--data-dir", str(data_dir.root)])
    assert "the manager is not up" in str(result.error)
    assert [(left.name, left.running) for left in ProcessTable(data_dir.run, data_dir.logs).all()] == [
        ("hostagent", False)
    ]


def test_a_plugin_that_keeps_the_agent_from_starting_does_not_keep_it_from_cleaning_up(tmp_path):
    (tmp_path / "wrong.py").write_text(
        "import windlass\n\n@windlass.hookimpl\ndef register_runtime():\n    return []\n"
    )
    config = tmp_path / "windlass.toml"
    config.write_text(f'[plugins]\ndirectories = ["{tmp_path}"]\n')
    drivers = ["--runtime", "hollow", "--network", "none"]
    node = ["--config", str(config), "--data-dir", str(tmp_path / "d")]
    result = run_windlass(["hostagent", "--cleanup", *node, *drivers])
    assert result.exit_code == 0, result.error


@pytest.mark.parametrize(("options", "longest"), [([], math.inf), (["--cleanup-grace=0"], 0)])
def test_a_cleanup_gives_pods_their_whole_grace_period_by_default(tmp_path, monkeypatch, options, longest):
    limits = []
    monkeypatch.setattr(
        "windlass_hostagent.last_start.run_cleanup", lambda _config, grace_seconds, report: limits.append(grace_seconds)
    )
    run_windlass(["hostagent", "--cleanup", "--data-dir", str(tmp_path), *options])
    assert limits == [longest]


def test_purge_keeps_what_the_directory_held_before_the_cluster(tmp_path):
    (tmp_path / "thesis.tex").touch()
    data_dir = DataDir(tmp_path)
    for _ in range(2):
        data_dir.prepare()
        Cluster("sqlite", "hollow", 7443, "n1", "127.0.0.1", "").save(data_dir)
    result = run_windlass(["down", "--purge", "--data-dir", str(tmp_path)])
    assert (result.exit_code, list(tmp_path.iterdir())) == (0, [tmp_path / "thesis.tex"])
    assert "was kept because it contains files that predate" in result.output


def test_purge_leaves_a_mount_point_empty(tmp_path, monkeypatch):
    data_dir = DataDir(tmp_path / "d")
    data_dir.prepare()
    Cluster("sqlite", "hollow", 7443, "n1", "127.0.0.1", "").save(data_dir)

    def busy(path, rmdir=Path.rmdir):
        if path != data_dir.root:
            return rmdir(path)
        raise OSError(errno.EBUSY, "Device or resource busy")

    monkeypatch.setattr(Path, "rmdir", busy)
    result = run_windlass(["down", "--purge", "--data-dir", str(data_dir.root)])
    assert (result.exit_code, result.output) == (0, "Windlass is down and its data removed\n")
    assert list(data_dir.root.iterdir()) == []


@pytest.mark.parametrize("ports", ["80", "80:x", "0:443", "80:70000"])
def test_up_rejects_invalid_ingress_ports(ports, tmp_path):
    result = run_windlass(["up", "--ingress", ports, "--data-dir", str(tmp_path / "d")])
    assert (result.exit_code, "such as 80:443" in result.output) == (2, True)


def test_up_takes_the_options_of_the_cluster_that_was_there(tmp_path):
    """After `down`, a cluster of three hosts comes up as one; a new option counts all the same."""
    before = Cluster("sqlite", "hollow", 7443, "n1", "127.0.0.1", "", nodes=3, ingress="80:443", max_pods=20)
    data_dir = DataDir(tmp_path)
    before.save(data_dir)
    chosen = up.make_context("up", ["--max-pods", "30", "--data-dir", str(tmp_path)]).params
    assert {name: chosen[name] for name in ("runtime", "port", "nodes", "ingress", "max_pods", "service_cidr")} == {
        "runtime": "hollow", "port": 7443, "nodes": 3, "ingress": "80:443", "max_pods": 30,
        "service_cidr": before.service_cidrs,
    }  # fmt: skip


def test_up_names_the_nodes_that_have_no_host_any_more(tmp_path, monkeypatch, capsys):
    """Those that are still in the cluster: node2 has been deleted."""
    monkeypatch.setattr("windlass_cluster.commands.up.admin_context", lambda _: None)
    monkeypatch.setattr(
        "windlass_cluster.commands.up.fetch",
        lambda _server, path, _context: (404 if path.endswith("node2") else 200, b""),
    )
    three = Cluster("sqlite", "hollow", 6443, "n1", "127.0.0.1", "", nodes=3, underlay="10.88.0.0/24")
    one = replace(three, nodes=1)
    for former in (None, one, three):
        _report_orphaned_nodes(former, one, DataDir(tmp_path))
    assert (
        capsys.readouterr().out
        == "node node3 no longer has a host; run `windlass delete node node3` so that its pods are rescheduled\n"
    )


@pytest.mark.parametrize(
    ("options", "environment", "why"),
    [
        (["--node-name", "My_Host"], {}, "not a valid Node name"),
        (["--node-ip", "eth0"], {}, "not an IP address"),
        (["--node-ip", "203.0.113.9"], {}, "not an address of this machine"),
        (["--runtime", "docker"], {"DOCKER_HOST": "unix:///nonexistent"}, "no Docker daemon responds"),
        (["--runtime", "auto"], {"DOCKER_HOST": "ssh://build.example"}, "unset DOCKER_HOST"),
    ],
)
def test_up_rejects_what_cannot_work_before_anything_is_created(tmp_path, options, environment, why):
    arguments = ["up", "--runtime", "hollow", "--network", "none", *options, "--data-dir", str(tmp_path / "d")]
    result = run_windlass(arguments, env=environment)
    assert why in result.output
    assert not (tmp_path / "d").exists()


def test_up_rejects_a_port_in_use_before_it_starts_a_process(tmp_path):
    with socket.create_server(("127.0.0.1", 0)) as taken:
        port = str(taken.getsockname()[1])
        result = run_windlass(["up", "--runtime", "hollow", "--port", port, "--data-dir", str(tmp_path)])
    assert f"127.0.0.1:{port}: the port is in use or privileged; choose another with --port" in str(result.error)
    assert list(DataDir(tmp_path).logs.iterdir()) == []
