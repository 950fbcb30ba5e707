"""Encryption, and then the API's shared address, are switched in a dual-stack cluster of two servers. The tests run in order."""

import socket
from contextlib import ExitStack
from ipaddress import ip_address
from types import SimpleNamespace

import pytest

from tests.support.sites import MARKER, SERVER, Servers, simulated_internet
from tests.support.waiting import wait_until
from windlass_hostlib.hostnet.namespaces import entered

pytestmark = [pytest.mark.long, pytest.mark.wireguard, pytest.mark.busybox]
REQUESTS = "while :; do wget -qO- http://web/small || echo failed; sleep 0.02; done"
FIREWALL = (
    "iptables -I INPUT -i lo -j ACCEPT; iptables -I INPUT -m conntrack --ctstate ESTABLISHED -j ACCEPT; "
    "iptables -I INPUT -i eth0 -p tcp --dport 6443 -j ACCEPT; iptables -P INPUT DROP"
)
CONFIG = '[plugins.config.windlass-controllers]\ncluster_cidrs = ["10.244.0.0/16", "fd00:244::/48"]\n'


@pytest.fixture(scope="module")
def sites(tmp_path_factory):
    root = tmp_path_factory.mktemp("switch")
    (root / "windlass.toml").write_text(CONFIG)
    with simulated_internet(root) as net:
        cp, worker = net.server("cp"), net.server("worker")
        ranges = ("--service-cidr=10.96.0.0/12", "--service-cidr=fd00:96::/108")
        cluster = net.start(cp, f"--config={root}/windlass.toml", *ranges)
        with pytest.raises(AssertionError, match=r"a router is between .*`windlass up --encrypt`.*--no-encrypt"):
            net.join(cp, worker)
        assert not list(worker.data_dir.glob("pki/*"))
        cp.windlass("up", "--no-encrypt")
        net.join(cp, worker)
        worker.sh("iptables -P FORWARD DROP")  # as Docker does
        yield SimpleNamespace(net=net, cp=cp, worker=worker, cluster=cluster, pods=Servers(cluster, cp, worker))


def is_in_clear_text(sites):
    with sites.net.capture() as packets:
        sites.pods.wait_connected()
        assert MARKER in sites.cp.sh(f"busybox wget -qO- http://{sites.worker.address}:30080/small")
    return MARKER.encode() in packets


def mtu_of_pods(sites):
    """Return the pods' MTU, after a packet of that size has passed."""
    [mtu] = {int(sites.pods.sh(name, "cat /sys/class/net/eth0/mtu")) for name in sites.pods.names}
    address = sites.pods.addresses("worker")[0]
    assert " 0% packet loss" in sites.cp.sh(f"busybox ping -c 1 -s {mtu - 28} {address}")
    return mtu


def check_behind_firewalls(sites):
    """The tunnel carries exec and metrics, and opens no other port of a machine to pods."""

    def reaches(pod, host, port):
        return sites.pods.sh(pod, f"nc -w 2 {host.address} {port} -e true && echo open || echo closed")

    machines = sites.cp, sites.worker
    with ExitStack() as stack:
        for host in machines:
            with entered(f"/run/netns/{host.namespace}"):
                stack.enter_context(socket.create_server((host.address, 5432)))
        assert reaches("worker", sites.cp, 5432) == "open"
        for host in machines:
            stack.callback(host.sh, "iptables -P INPUT ACCEPT")
            host.sh(FIREWALL)
        for pod, host, port in (("worker", sites.cp, 6443), ("worker", sites.cp, 10257), ("cp", sites.worker, 10250)):
            wait_until(lambda pod=pod, host=host, port=port: reaches(pod, host, port) == "open")
        assert [reaches(pod, host, 5432) for pod in sites.pods.names for host in machines] == ["closed"] * 4


def test_plain_vxlan_is_accepted_only_from_nodes(sites):
    assert (is_in_clear_text(sites), sites.cp.traces(), mtu_of_pods(sites)) == (True, [], 1450)
    stranger, address = sites.net.server("stranger"), sites.pods.addresses("cp")[0]
    mac = sites.cp.sh("ip -br link show wl0-vx").split()[2]
    stranger.ip(
        f"link add vx up type vxlan id 1 dstport 8472 remote {sites.cp.address}", "address add 10.244.1.9/16 dev vx"
    )
    stranger.ip(f"neighbour add {address} lladdr {mac} dev vx")
    sites.cp.nft("table ip seen { chain out { type filter hook postrouting priority 0; udp dport 7777 counter; }; }")
    for host in (stranger, sites.worker):
        host.sh(f"bash -c 'echo >/dev/udp/{address}/7777'")
    wait_until(lambda: "packets 0 " not in sites.cp.sh("nft list table ip seen"))
    assert "packets 1 " in sites.cp.sh("nft list table ip seen")


def test_it_is_turned_on_and_off_without_restarting_a_pod(sites):
    pods, containers = sites.pods, sites.pods.containers()
    pods.create("client", "worker", REQUESTS)
    sites.cluster.wait_ready("default", "client")

    def responses():
        return sites.cluster.logs("default", "client").split()

    wait_until(lambda: MARKER in responses())
    first = len(responses())
    assert "The network between the nodes is encrypted" in sites.cp.windlass("up", "--encrypt")
    assert (is_in_clear_text(sites), mtu_of_pods(sites)) == (False, 1420)

    policy = {
        "podSelector": {"matchLabels": {"app": "guarded"}},
        "ingress": [{"from": [{"podSelector": {"matchLabels": {"app": "web"}}}]}],
    }
    sites.cluster.create(
        "default",
        {"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": {"name": "p"}, "spec": policy},
    )
    pods.create("guarded", "cp", SERVER, labels={"app": "guarded"})
    sites.cluster.wait_ready("default", "guarded")
    wait_until(lambda: pods.fetches("worker", pods.addresses("guarded")[0]))
    assert not pods.fetches("client", pods.addresses("guarded")[0])

    assert "is not encrypted" in sites.cp.windlass("up", "--no-encrypt")
    assert (is_in_clear_text(sites), mtu_of_pods(sites)) == (True, 1450)
    assert sites.cp.traces() == sites.worker.traces() == []
    during = responses()[first:]
    assert (during.count("failed"), len(during) > 10, pods.containers()) == (0, True, containers)
    print(f"{len(during)} requests")


def test_behind_firewalls_the_tunnel_opens_only_the_ports_that_the_cluster_needs(sites):
    sites.cp.windlass("up", "--encrypt")
    try:
        check_behind_firewalls(sites)
    finally:
        sites.cp.windlass("up", "--no-encrypt")


def test_the_api_responds_at_its_shared_address_until_that_is_removed(sites):
    """test_disasters_on_three_machines.py moves the address between control planes."""
    address = str(ip_address(sites.cp.address) + 5)
    request = f"kubectl --kubeconfig={sites.cp.data_dir}/admin.kubeconfig --request-timeout=10s get --raw=/livez"

    sites.cp.windlass("up", "--api-address", address)
    assert f"server: https://{address}:" in (sites.cp.data_dir / "admin.kubeconfig").read_text()
    wait_until(lambda: sites.worker.sh(request, check=False) == "ok")

    sites.cp.windlass("up", "--no-api-address")
    wait_until(lambda: f"{address}/" not in sites.cp.sh("ip address"))
    wait_until(lambda: sites.worker.sh(request, check=False) == "ok")
