"""`up --api-address`: the values that it rejects, and the files that follow it. tests/e2e moves it between machines."""

import ipaddress
from dataclasses import replace

import pytest

from tests.support.privileges import simulate_root
from windlass.certificates import certified_hosts
from windlass.cli.local.api_access import ApiAccess
from windlass.cli.local.datadir import DataDir
from windlass.client.kubeconfig import Kubeconfig
from windlass.errors import ConfigError
from windlass_cluster.api_address import checks
from windlass_cluster.cluster import Cluster, issue_identities, publish_access

CLUSTER = Cluster("zookeeper", "process", 6443, "m1", "192.0.2.11", "")
FIRST, SECOND = (ApiAccess(address, (CLUSTER.server,)) for address in ("192.0.2.10", "192.0.2.20"))


@pytest.mark.parametrize(
    ("options", "address", "message"),
    [
        ({}, "192.0.2.11", "is this machine's own address"),
        ({}, "10.244.3.1", "is in the pod range 10.244.0.0/16"),
        ({}, "10.96.0.9", "is in the Service range"),
        ({}, "192.0.2.65", "is in the load balancer pool 192.0.2.64/28"),
        ({}, "198.51.100.1", "is not a host address in 192.0.2.0/24, the network of eth0"),
        ({}, "192.0.2.255", "is not a host address"),
        ({"auto_node_ip": True}, "192.0.2.10", "needs --node-ip"),
        ({"runtime": "hollow"}, "192.0.2.10", "needs a host agent"),
        ({"joined": "https://192.0.2.12:6443"}, "", "m1 is a worker"),
    ],
)
def test_an_address_that_cannot_work_is_rejected(tmp_path, monkeypatch, options, address, message):
    link = {"ifname": "eth0"}, ipaddress.ip_network("192.0.2.0/24")
    monkeypatch.setattr(checks.host_network, "link_with", lambda _address: link)
    simulate_root(monkeypatch)
    config = tmp_path / "config.toml"
    config.write_text('[plugins.config.windlass-network-loadbalancer]\npools = ["192.0.2.64/28"]')
    cluster = replace(CLUSTER, config=str(config))
    checks.check_possible(cluster, "192.0.2.10")
    with pytest.raises(ConfigError, match=message):
        checks.check_possible(replace(cluster, **options), address)


def published(data_dir):
    """Return the certified addresses in the LAN, and the servers of the administrator and of the manager."""
    hosts = certified_hosts((data_dir.pki / "apiserver.crt").read_bytes())
    servers = (Kubeconfig([data_dir.kubeconfig(user)]).server for user in ("admin", "manager"))
    return {host for host in hosts if host.startswith("192.")} - {CLUSTER.node_ip}, *servers


def test_the_certificate_and_the_administrators_kubeconfig_follow_the_address(tmp_path):
    data_dir = DataDir(tmp_path)
    issue_identities(data_dir, CLUSTER)
    publish_access(data_dir, CLUSTER, ApiAccess(), FIRST)
    (data_dir.pki / "apiserver.crt").unlink()
    issue_identities(data_dir, CLUSTER)
    assert published(data_dir) == ({"192.0.2.10"}, "https://192.0.2.10:6443", CLUSTER.server)
    publish_access(data_dir, CLUSTER, FIRST, SECOND)
    assert published(data_dir) == ({"192.0.2.20"}, "https://192.0.2.20:6443", CLUSTER.server)
    publish_access(data_dir, CLUSTER, SECOND, ApiAccess())
    assert published(data_dir) == (set(), CLUSTER.server, CLUSTER.server)


def test_a_removed_address_stays_in_the_certificate_as_a_tls_san(tmp_path):
    data_dir, cluster = DataDir(tmp_path), replace(CLUSTER, tls_sans=(FIRST.address,))
    issue_identities(data_dir, cluster)
    publish_access(data_dir, cluster, FIRST, ApiAccess())
    assert published(data_dir)[0] == {FIRST.address}
