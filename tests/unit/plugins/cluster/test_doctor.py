"""Each check of `windlass doctor` reports what is wrong together with its fix."""

import asyncio
import shutil
import signal
import socket
from datetime import UTC, datetime
from types import SimpleNamespace

import click
import pytest

from windlass.cli.local.datadir import DataDir
from windlass.errors import ConfigError
from windlass.plugin.hostfs.packages import install_command, install_hint
from windlass.plugin.interfaces.prerequisites import Level
from windlass_cluster.cluster import Cluster
from windlass_cluster.commands import doctor
from windlass_cluster.doctor import clocks, host, network
from windlass_cluster.doctor.connectivity import plan_probes, read_results
from windlass_cluster.doctor.drivers import check_drivers
from windlass_cluster.hosts import host_network
from windlass_cluster.hosts.addresses import UsedNetwork
from windlass_cluster.images import busybox
from windlass_cluster.planning.drivers import Drivers

CLUSTER = Cluster("sqlite", "docker", 6443, "n1", "10.243.0.1", "10.244.0.0/24", auto_node_ip=True)


def test_an_old_kernel_fails(monkeypatch):
    monkeypatch.setattr("platform.release", lambda: "4.19.0-26-amd64")
    finding = host.check_kernel()
    assert (finding.level, finding.fix) == (Level.FAILED, "install Linux 5.3 or later")


def test_a_missing_cgroup_controller_is_named(tmp_path):
    (tmp_path / "cgroup.controllers").write_text("cpuset cpu io pids\n")
    finding = host.check_cgroups(tmp_path)
    assert finding.level is Level.WARNING
    assert "cgroup_enable=memory`" in finding.fix


@pytest.mark.parametrize(("cluster", "level"), [(CLUSTER, Level.FAILED), (None, Level.WARNING)])
def test_an_absent_docker_daemon_fails_only_a_cluster_that_uses_it(monkeypatch, tmp_path, cluster, level):
    monkeypatch.setenv("DOCKER_HOST", f"unix://{tmp_path}/none.sock")
    findings = list(check_drivers(cluster, Drivers.recall(DataDir(tmp_path), thorough=True)))
    (finding,) = (one for one in findings if one.check == "docker")
    assert all(one.level is not Level.FAILED for one in findings if one is not finding)
    assert finding.level is level
    assert "systemctl start docker" in finding.fix


@pytest.mark.parametrize(("free", "level"), [(9, Level.FAILED), (14, Level.WARNING), (15, Level.OK)])
def test_free_space_is_compared_with_the_eviction_thresholds(monkeypatch, tmp_path, free, level):
    monkeypatch.setattr(shutil, "disk_usage", lambda _: SimpleNamespace(total=100, free=free))
    assert host.check_disk(tmp_path / "not/yet").level is level


def test_a_machine_without_nft_fails(monkeypatch):
    monkeypatch.setattr(host, "find_program", lambda _: None)
    finding = network.check_nftables()
    assert (finding.level, finding.fix) == (Level.FAILED, install_command("nftables"))


def test_ranges_are_compared_with_every_link_but_the_clusters_own(monkeypatch):
    used = [UsedNetwork.of(text, "the bridge", "wl0") for text in ("10.244.0.1/24", "10.244.0.1")]
    monkeypatch.setattr(host_network, "used_networks", lambda: used)
    assert network.check_ranges(CLUSTER, {"10.244.0.1"}).level is Level.OK
    used.append(UsedNetwork.of("10.110.0.5/20", "LAN", "eth0"))
    finding = network.check_ranges(CLUSTER, {"10.244.0.1"})
    assert (finding.level, finding.detail) == (
        Level.WARNING,
        "the cluster's range 10.96.0.0/12 overlaps this machine's LAN",
    )


def test_a_port_in_use_fails_unless_the_api_server_has_it():
    with socket.create_server(("127.0.0.1", 0)) as taken:
        cluster = Cluster("sqlite", "docker", taken.getsockname()[1], "n1", "127.0.0.1", "")
        assert network.check_ports(cluster, ()).level is Level.FAILED
        assert network.check_ports(cluster, {"apiserver"}).level is Level.OK


@pytest.mark.parametrize("running", [(), {"apiserver"}])
def test_a_lost_node_address_is_not_taken_for_a_port_in_use(monkeypatch, running):
    monkeypatch.setattr(network, "is_local_address", lambda _: False)
    finding = network.check_ports(Cluster("sqlite", "docker", 6443, "n1", "192.0.2.10", ""), running)
    assert (finding.level, finding.detail) == (Level.FAILED, "this machine no longer has the Node address 192.0.2.10")


def test_a_lost_node_address_is_the_first_finding(monkeypatch, tmp_path):
    monkeypatch.setattr(doctor.Cluster, "load", lambda _: Cluster("sqlite", "hollow", 6443, "n1", "192.0.2.10", ""))
    monkeypatch.setattr(doctor.degradations, "is_local_address", lambda _: False)
    first = next(doctor._findings(DataDir(tmp_path)))
    assert (first.level, first.detail) == (Level.FAILED, "this machine no longer has the Node address 192.0.2.10")
    assert "windlass up --node-ip ADDRESS" in first.fix


@pytest.mark.parametrize(
    ("response", "expected"), [((0, b"connection refused"), ": connection refused"), ((200, b"{}"), "lists no Node")]
)
def test_nodes_that_cannot_be_read_are_not_said_to_be_missing(monkeypatch, tmp_path, response, expected):
    api = SimpleNamespace(fetch=lambda _path: response, close=lambda: None)
    monkeypatch.setattr(doctor.Api, "of", lambda *_: api)
    assert next(doctor._cluster(CLUSTER, DataDir(tmp_path), [])).detail.endswith(expected)


def test_a_machine_without_name_servers_gets_a_warning(monkeypatch):
    monkeypatch.setattr(host_network, "RESOLVER_FILES", ())
    assert network.check_dns().level is Level.WARNING


def test_a_probe_without_a_line_of_success_has_failed():
    servers = [{"spec": {"nodeName": f"n{n}"}, "status": {"podIP": f"10.244.{n}.2"}} for n in (1, 2)]
    findings = read_results(plan_probes(servers, {"spec": {"clusterIP": "10.96.0.9"}}), "ok 0\nfailed 1\nok 3\nok 2\n")
    failed = {finding.detail: finding.fix for finding in findings if finding.level is Level.FAILED}
    assert list(failed) == ["no response from 10.244.2.2 on n2", "no response from Service kubernetes"]
    assert "8472" in failed["no response from 10.244.2.2 on n2"]


def test_a_dynamic_busybox_is_rejected(monkeypatch):
    monkeypatch.setattr(busybox, "find_program", lambda _: "/bin/sh")
    with pytest.raises(ConfigError, match=install_hint("busybox-static")):
        busybox.busybox_archive()


@pytest.mark.parametrize("during", ["namespaces", "serviceaccounts"])
def test_sigterm_deletes_the_namespace(monkeypatch, tmp_path, during):
    deleted = []

    class Client:
        def __init__(self, _transport): ...

        async def create(self, resource, *_):
            if resource.plural == during:
                signal.raise_signal(signal.SIGTERM)
            if resource.plural != "namespaces":
                await asyncio.Event().wait()
            return {"metadata": {"name": "temporary"}}

        async def delete(self, _resource, name):
            deleted.append(name)

        async def close(self): ...

    monkeypatch.setattr(doctor, "Client", Client)
    for name in ("load_kubeconfig", "ensure_busybox", "admin_context"):
        monkeypatch.setattr(doctor, name, lambda *_: None)
    with pytest.raises(click.Abort):
        doctor._pods(CLUSTER, DataDir(tmp_path), ["n1"])
    assert deleted == ["temporary"]


@pytest.mark.parametrize(("count", "stores_copy"), [(10, True), (11, False)])
def test_the_cluster_gets_the_image_only_if_every_node_is_probed(monkeypatch, tmp_path, count, stores_copy):
    calls = []

    def ensure_busybox(_server, _context, nodes, store_copy):
        calls.append((len(nodes), store_copy is not None))
        raise ConfigError("no busybox")

    monkeypatch.setattr(doctor, "admin_context", lambda _data_dir: None)
    monkeypatch.setattr(doctor, "ensure_busybox", ensure_busybox)
    doctor._pods(CLUSTER, DataDir(tmp_path), [f"n{number}" for number in range(count)])
    assert calls == [(10, stores_copy)]


def test_the_clocks_of_ready_nodes_are_compared_with_this_machines():
    times = {"right": "11:59:30", "fast": "13:00:00", "slow": "11:50:00", "off": "01:00:00"}
    leases = [
        {"metadata": {"name": name}, "spec": {"renewTime": f"2026-01-01T{time}Z", "leaseDurationSeconds": 40}}
        for name, time in times.items()
    ]
    now = datetime(2026, 1, 1, 12, tzinfo=UTC)
    assert clocks.check_clocks(leases, {"right"}, now).level is Level.OK
    found = clocks.check_clocks(leases, {"right", "fast", "slow"}, now)
    assert found.detail == "fast is 60 min ahead of this machine; slow is 10 min behind this machine"
