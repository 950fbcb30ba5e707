"""The ranges and the Node address of a local cluster hide no network of the host."""

import json
from dataclasses import asdict, replace

import pytest

from tests.support.privileges import simulate_root, simulate_user
from windlass.cli.local.datadir import DataDir
from windlass.cli.local.preflight import default_node_name
from windlass.errors import ConfigError
from windlass_cluster.cluster import Cluster
from windlass_cluster.doctor.degradations import note_auto_warning, of_nodes, of_options
from windlass_cluster.hosts import host_network
from windlass_cluster.hosts.addresses import UsedNetwork
from windlass_cluster.planning import ranges
from windlass_cluster.planning.drivers import Drivers

DEFAULT = Cluster("sqlite", "docker", 6443, "n1", "127.0.0.1", "", service_cidrs=(), auto_node_ip=True)


@pytest.fixture
def plan(monkeypatch, tmp_path):
    simulate_root(monkeypatch)

    def run(*networks, known=None, started=False, **options):
        used = [UsedNetwork.of(text, f"address {text}") for text in networks]
        monkeypatch.setattr(host_network, "used_networks", lambda: used)
        return ranges.plan_addresses(replace(DEFAULT, **options), known, DataDir(tmp_path), started=started)

    return run


@pytest.mark.parametrize(
    ("networks", "services", "pods", "node_ip"),
    [
        (["192.168.1.5/24"], "10.96.0.0/12", "10.244.0.0/16", "10.243.0.1"),
        (["0.0.0.0/1", "128.0.0.0/1", "fd00::1/64"], "10.96.0.0/12", "10.244.0.0/16", "10.243.0.1"),
        (["10.110.0.5/20"], "10.255.0.0/16", "10.244.0.0/16", "10.243.0.1"),
        (["10.244.200.7/24", "10.243.0.1/32"], "10.96.0.0/12", "10.255.0.0/16", "10.243.0.2"),
        (["10.0.0.0/8", "172.17.0.1/16"], "172.31.0.0/16", "172.30.0.0/16", "172.29.0.1"),
        (["10.0.0.0/8", "172.16.0.0/12"], "198.19.0.0/16", "198.18.0.0/16", "100.127.0.1"),
    ],
)
def test_a_new_cluster_gets_free_ranges(plan, networks, services, pods, node_ip):
    cluster = plan(*networks)
    assert (cluster.service_cidrs, cluster.pod_ranges[0], cluster.node_ip) == ((services,), pods, node_ip)
    assert cluster.server == "https://127.0.0.1:6443"


@pytest.mark.parametrize(
    ("options", "fix"),
    [
        ({"service_cidrs": ("192.168.0.0/16",)}, "--service-cidr"),
        ({"pod_cidr": "192.168.1.128/25"}, "--pod-cidr"),
        ({"cluster_cidrs": ("192.168.0.0/20",)}, "cluster_cidrs"),
    ],
)
def test_a_given_range_that_overlaps_the_host_is_rejected(plan, options, fix):
    with pytest.raises(ConfigError, match=f"overlaps this machine's address 192.168.1.5/24; choose another.*{fix}"):
        plan("192.168.1.5/24", **options)


def test_an_existing_cluster_keeps_its_ranges_and_address(plan):
    first = plan("10.110.0.5/20", "10.244.0.9/24")
    assert plan(known=first) == first
    assert plan(f"{first.node_ip}/32", "10.255.0.5/24", known=first, started=True) == first


def test_the_node_address_moves_out_of_a_network_that_the_machine_has_joined(plan):
    assert plan("10.243.0.77/16", known=plan()).node_ip == "10.255.0.1"


def test_a_cluster_of_the_first_release_gets_the_private_address(plan, tmp_path):
    record = asdict(Cluster("sqlite", "docker", 6443, "n1", "127.0.0.1", "10.244.0.0/24"))
    del record["auto_node_ip"], record["auto_runtime"]
    DataDir(tmp_path).cluster_file.write_text(json.dumps(record))
    known = Cluster.load(DataDir(tmp_path))
    assert known.auto_node_ip
    assert plan("10.110.0.5/20", known=known, started=True) == replace(known, node_ip="10.243.0.1")


@pytest.mark.parametrize("options", [{"runtime": "hollow"}, {"network": "none"}, {"auto_node_ip": False}])
def test_no_address_is_added_where_pods_need_none_or_one_was_given(plan, options):
    assert not plan(**options).has_private_address


def test_name_servers_and_the_ssh_client_count_as_used(monkeypatch, tmp_path):
    resolver = tmp_path / "resolv.conf"
    resolver.write_bytes(b"# \xff\nnameserver 10.100.0.2\r\nnameserver fe80::1%eth0\nnameserver bad\n")
    monkeypatch.setattr(host_network, "RESOLVER_FILES", (resolver, tmp_path / "missing"))
    monkeypatch.setattr(host_network, "query", lambda *_: [])
    monkeypatch.setenv("SSH_CONNECTION", "10.101.2.3 50000 192.0.2.1 22")
    assert [str(one.network) for one in host_network.used_networks()] == [
        "10.100.0.2/32",
        "fe80::1/128",
        "10.101.2.3/32",
    ]


@pytest.mark.parametrize(
    ("host", "name"),
    [
        ("Web1.Example.COM.", "web1.example.com"),
        ("Anns_MacBook (2).local", "anns-macbook-2"),
        ("instance-1.europe-west4-a.c.a-rather-long-project-name.internal", "instance-1"),
        ("x" * 63, "x" * 52),
        ("(none)", "none"),
        ("", "node"),
    ],
)
def test_the_default_node_name_is_valid_for_any_host_name(monkeypatch, host, name):
    monkeypatch.setattr("socket.gethostname", lambda: host)
    assert default_node_name() == name


def degradations(cluster, data_dir):
    note_auto_warning(cluster, data_dir, Drivers.recall(data_dir))
    return list(of_options(cluster, data_dir))


@pytest.mark.parametrize(
    ("options", "simulate", "consequence"),
    [
        ({"runtime": "hollow", "auto_runtime": True}, simulate_user, "only simulated"),
        ({"auto_node_ip": False}, simulate_root, "pods cannot reach the API server"),
    ],
)
def test_a_degraded_start_names_the_consequence_and_the_fix(monkeypatch, tmp_path, options, simulate, consequence):
    simulate(monkeypatch)
    monkeypatch.setenv("DOCKER_HOST", f"unix://{tmp_path}/none")
    (message,) = degradations(replace(DEFAULT, **options), DataDir(tmp_path))
    assert consequence in message
    assert "`windlass up" in message


def test_a_runtime_that_the_user_chose_is_no_degradation(tmp_path):
    assert degradations(replace(DEFAULT, runtime="hollow"), DataDir(tmp_path)) == []


def test_nodes_that_share_a_degraded_condition_get_one_line():
    def node(name, status):
        conditions = [{"type": "Ready", "status": "True"}, {"type": "XDegraded", "status": status, "message": "no nft"}]
        return {"metadata": {"name": name}, "status": {"conditions": conditions}}

    assert list(of_nodes([node("a", "True"), node("b", "False"), node("c", "True")])) == ["nodes a, c: no nft"]
