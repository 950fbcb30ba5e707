"""A third-party runtime gets the first-run help of a built-in one, and cannot take the commands away."""

import socket
import sys
from dataclasses import replace
from functools import partial

import pytest

from tests.support.command_line import run_windlass
from tests.support.privileges import simulate_root, simulate_user
from windlass.cli.local.datadir import DataDir
from windlass.config import PLUGINS_VARIABLE
from windlass.errors import ConfigError
from windlass.plugin.interfaces.prerequisites import Daemon
from windlass_cluster.cluster import Cluster
from windlass_cluster.commands import join, service
from windlass_cluster.lifecycle import daemons, sequence
from windlass_cluster.planning.drivers import Drivers
from windlass_cluster.processes import ProcessTable

PLUGIN = """
from windlass import DriverRegistration, hookimpl
from windlass.plugin.interfaces.prerequisites import Finding, Level, Prerequisites

@hookimpl
def register_runtimes():
    return [DriverRegistration({name!r}, lambda context: None, replaces={replaces!r})]

@hookimpl
def register_prerequisites():
    return [DriverRegistration("runtimes/mine", lambda context: {prerequisites})]
"""
FAILS = 'Prerequisites(lambda: [Finding(Level.FAILED, "mine", "no socket for " + context.node_name, "install it")])'
CLUSTER = Cluster("sqlite", "mine", 7443, "n1", "127.0.0.1", "", network="none", plugins_dirs="")


@pytest.fixture
def data_dir(tmp_path):
    return DataDir(tmp_path / "d")


@pytest.fixture
def install(tmp_path, monkeypatch):
    def install(prerequisites, name="mine", replaces=()):
        (tmp_path / "mine.py").write_text(PLUGIN.format(name=name, replaces=replaces, prerequisites=prerequisites))

    monkeypatch.setenv(PLUGINS_VARIABLE, str(tmp_path))
    monkeypatch.setattr("windlass.plugin.loading.discovery.probe_import", lambda *_, **__: None)
    monkeypatch.setattr(sequence, "_start", lambda *_: None)
    return install


def windlass(data_dir, *arguments):
    result = run_windlass([*arguments, "--data-dir", str(data_dir.root)])
    return result.output


def test_a_failed_check_stops_up_and_is_shown_by_doctor(install, data_dir):
    install(FAILS)
    output = windlass(data_dir, "up", "--runtime", "mine", "--network", "none", "--node-name", "n1")
    assert (output, data_dir.root.exists()) == ("windlass: no socket for n1; install it\n", False)
    data_dir.prepare()
    CLUSTER.save(data_dir)
    assert "FAILED   mine            no socket for n1\n" in windlass(data_dir, "doctor")


def test_auto_chooses_the_highest_priority_and_reports_its_warning(install, data_dir):
    install('Prerequisites(auto_priority=lambda: 40, auto_warning="mine is slow")')
    output = windlass(data_dir, "up", "--network", "none", "--no-restart")
    assert ("runtime mine" in output, "warning: mine is slow" in output) == (True, True)
    assert "mine is slow" not in windlass(data_dir, "up", "--runtime", "mine", "--no-restart")


def test_a_replacement_does_not_inherit_the_checks_of_a_built_in_runtime(install, data_dir, monkeypatch):
    install(FAILS, name="docker", replaces="docker")
    monkeypatch.setenv("DOCKER_HOST", f"unix://{data_dir.root}/none.sock")
    assert "is ready" in windlass(data_dir, "up", "--runtime", "docker", "--network", "none", "--no-restart")


def test_the_unit_has_the_runtimes_units_and_endpoint(install, data_dir):
    install('Prerequisites(systemd_units=["mine.service"], endpoint_variable="MINE")')
    lines = service.unit_text("windlass.service", CLUSTER, data_dir, {"MINE": "unix:///m"}).splitlines()
    assert {"After=network-online.target mine.service", "Environment=MINE=unix:///m"} <= set(lines)


@pytest.mark.parametrize("broken", ["1 / 0", "None", "Prerequisites(lambda: [1])", "Prerequisites(exit)", ")"])
def test_a_broken_plugin_leaves_doctor_status_and_down(install, data_dir, broken):
    install(broken)
    data_dir.prepare()
    CLUSTER.save(data_dir)
    findings = windlass(data_dir, "doctor").splitlines()
    assert any(line.startswith(("FAILED   mine", "warning  plugins")) and "mine" in line for line in findings)
    assert "no cluster is running" in "".join(findings)
    assert "Run `windlass up`" in windlass(data_dir, "status")
    assert windlass(data_dir, "down") == "Windlass is down\n"


def test_a_daemon_is_awaited_found_without_its_record_and_stopped(data_dir, tmp_path, monkeypatch):
    monkeypatch.setattr(daemons, "runtime_dir", lambda _: tmp_path / "run")
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    program = f"import signal, socket; server = socket.create_server(('127.0.0.1', {port})); signal.pause()"
    script, name = tmp_path / "run/n1/daemon.py", sys.executable.rpartition("/")[2]
    daemon = Daemon(name, [sys.executable, "-S", str(script)], f"tcp://127.0.0.1:{port}", {script: program})
    data_dir.prepare()
    processes = ProcessTable(data_dir.run, data_dir.logs)
    try:
        daemons.start_daemon(daemon, CLUSTER, data_dir, "n1", None, processes)
        socket.create_connection(("127.0.0.1", port)).close()
        record = processes.get(f"{name}-n1")
        (data_dir.run / f"{name}-n1.json").unlink()
        assert daemons.daemon_names(processes) == [record.name]
    finally:
        daemons.stop_daemons(CLUSTER, data_dir, "n1", processes)
    assert (record.running, (tmp_path / "run").exists(), (data_dir.root / "mine/n1").is_dir()) == (False, False, True)


@pytest.fixture
def docker_socket(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)  # the path of a socket has at most 107 bytes
    monkeypatch.setenv("DOCKER_HOST", "unix://docker.sock")
    monkeypatch.setattr(sequence, "_start", lambda *_: None)
    with socket.socket(socket.AF_UNIX) as listener:
        listener.bind("docker.sock")
        yield listener


def test_docker_without_root_is_rejected_unless_pods_need_no_network(docker_socket, data_dir, monkeypatch):
    docker_socket.listen()
    simulate_user(monkeypatch)
    drivers, cluster = Drivers.recall(data_dir), replace(CLUSTER, runtime="docker")
    drivers.require("runtimes/docker", cluster)
    with pytest.raises(ConfigError, match="pods on Docker would have no network; run the command with sudo"):
        drivers.require("runtimes/docker", replace(cluster, network="bridge"))


def test_a_forbidden_docker_socket_is_not_reported_as_a_stopped_daemon(docker_socket, data_dir, monkeypatch):
    def deny(*_):
        raise PermissionError

    simulate_user(monkeypatch)
    monkeypatch.setattr(socket.socket, "connect", deny)
    with pytest.raises(ConfigError, match=r"permission denied on Docker's socket unix://docker\.sock; run the"):
        Drivers.recall(data_dir).require("runtimes/docker", CLUSTER)


def test_a_simulating_cluster_reports_that_docker_has_become_usable(docker_socket, data_dir, monkeypatch):
    simulate_user(monkeypatch)
    drivers, cluster = Drivers.recall(data_dir), replace(CLUSTER, runtime="hollow", auto_runtime=True, network="bridge")
    docker_socket.listen()
    assert "run Windlass as root" in drivers.auto_warning(cluster)
    simulate_root(monkeypatch)
    assert drivers.auto_warning(cluster).endswith("simulated. Run `windlass down` and `windlass up --runtime docker`")


@pytest.mark.parametrize(
    ("options", "runtime"),
    [
        (("--allow-unisolated",), "process"),
        (("--allow-unisolated", "--runtime", "hollow"), "hollow"),
        (("--network", "none"), "docker"),
    ],
)
def test_root_in_a_container_gets_a_runtime_that_works_and_keeps_it(
    docker_socket, data_dir, monkeypatch, options, runtime
):
    docker_socket.listen()
    simulate_root(monkeypatch, without="CAP_SYS_ADMIN")
    output = windlass(data_dir, "up", "--no-restart", *options)
    assert f"runtime {runtime}, store" in output
    assert "as root" not in output
    assert f"runtime {runtime}, store" in windlass(data_dir, "up", "--no-restart", "--allow-unisolated")


@pytest.mark.parametrize(
    ("simulate", "advice"),
    [(simulate_user, "with sudo"), (partial(simulate_root, without="CAP_SYS_ADMIN"), "need CAP_SYS_ADMIN")],
)
def test_pods_are_not_simulated_unasked(docker_socket, data_dir, monkeypatch, simulate, advice):
    simulate(monkeypatch)
    result = run_windlass(["up", "--data-dir", data_dir.root])
    assert advice in str(result.error)
    assert "`--runtime hollow`" in str(result.error)
    assert not data_dir.cluster_file.exists()
    with pytest.raises(ConfigError, match=advice):
        join._plan({"config_path": None, "runtime": "auto"}, None, Drivers.recall(data_dir))


@pytest.mark.parametrize("runtime", ["hollow", "process"])
def test_a_cluster_that_fell_back_to_simulation_needs_a_choice(docker_socket, data_dir, monkeypatch, runtime):
    simulate_user(monkeypatch)
    windlass(data_dir, "up", "--no-restart", "--runtime", "hollow")
    replace(Cluster.load(data_dir), auto_runtime=True).save(data_dir)
    assert "To keep simulating, run `windlass up --runtime hollow`" in windlass(data_dir, "up", "--no-restart")
    for options in (["--runtime", runtime], []):
        assert f"runtime {runtime}, store" in windlass(data_dir, "up", "--no-restart", *options)
