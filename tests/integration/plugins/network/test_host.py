"""The bridge, the proxy and the policies together, on hosts as users have them: with firewalls and networks of their own."""

import contextlib
import ipaddress
import os
import shutil
import socket

import pytest

from tests.support.needs import unavailable
from tests.support.network_lab import DROP_SECONDS, PODS, PRIVATE, SERVICES, VIP, Lab, connect, sh, state_of
from windlass.errors import NetworkDriverError
from windlass.plugin.interfaces.network import NodeNetworkConfig, NodePeer
from windlass.plugin.interfaces.policy import PolicyState
from windlass.plugin.interfaces.proxy import NodeProxyConfig
from windlass_cluster.hosts.simulated import Underlay, create_hosts, remove_hosts
from windlass_hostlib.host_access import HostAccess
from windlass_hostlib.hostnet.namespaces import entered
from windlass_hostlib.hostnet.tools import find_tool
from windlass_hostlib.hostnet.traffic import Port
from windlass_network.bridge.driver import BridgeDriver
from windlass_network.nftables.nft import Nft
from windlass_network.policy.driver import NftablesPolicies
from windlass_network.policy.ruleset import table_of
from windlass_network.userspace.driver import UserspaceProxy

pytestmark = pytest.mark.root


def drop_by_default(namespace, backend):
    if not find_tool(f"iptables-{backend}"):
        unavailable(f"needs iptables-{backend}")
    for command in (f"iptables-{backend}", f"ip6tables-{backend}"):
        sh(
            namespace,
            f"{command} -P FORWARD DROP; {command} -A INPUT -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT; "
            f"{command} -A INPUT -p icmpv6 -j ACCEPT; {command} -A INPUT -j REJECT",
        )
    return lambda: sh(namespace, f"iptables-{backend} -S; ip6tables-{backend} -S")


@pytest.mark.parametrize(("backend", "mode"), [("nft", "vxlan"), ("legacy", "host-gw")])
async def test_cluster_traffic_passes_a_firewall_that_drops_by_default(lab, backend, mode):
    rules = drop_by_default(lab.host, backend)
    drop_by_default(lab.neighbour, backend)
    sh(lab.neighbour, f"iptables-{backend} -I INPUT -p tcp --dport 8080 -s 192.0.2.1 -j ACCEPT")
    before = rules(), state_of(lab.host)
    one, two = (
        await lab.node(lab.host, "192.0.2.1", mode=mode),
        await lab.node(lab.neighbour, "192.0.2.2", 2, mode=mode),
    )
    for node, other in ((one, two.config), (two, one.config)):
        peers = [NodePeer(other.node_name, [other.node_ip], other.pod_cidrs)]
        await node.bridge.set_peers(peers)
        await node.proxy.set_peers(peers)
    (client, _), (_, near), (_, far) = await lab.pod(one), await lab.pod(one), await lab.pod(two)

    for target in (*near, *far[: 2 if mode == "vxlan" else 1], "192.0.2.2"):
        assert connect(client, target) == "open", target
    lab.listen(lab.host, 53)
    assert connect(client, "10.244.1.1", 53) == connect(client, "fd00:244:0:1::1", 53) == "open"
    for target in ("10.244.1.1", "fd00:244:0:1::1", "192.0.2.1"):
        assert connect(client, target) == "rejected", "pods get only the ports that the cluster needs"
    for target in (near[0], far[0]):
        await one.serve(target)
        assert connect(client, VIP, 80) == connect(lab.host, VIP, 80) == "open"
        assert connect(lab.neighbour, "192.0.2.1", 30080) == "open"
    assert connect(lab.neighbour, "192.0.2.1") == "rejected", "the host's own ports stay closed"
    assert await one.reasons() == []

    policies = NftablesPolicies("n1", Nft(table=table_of("n1"), namespace=lab.host))
    await policies.setup()
    await policies.sync({("default", "deny"): PolicyState(frozenset(near), ingress=[])})
    assert connect(client, near[0], timeout=DROP_SECONDS) == "dropped"
    await policies.teardown()

    opened = rules()
    sh(lab.host, f"iptables-{backend} -F FORWARD; iptables-{backend} -F WINDLASS-IN-wl0")
    await one.bridge.status()
    assert rules() == opened
    await one.stop()
    assert (rules(), state_of(lab.host)) == before


async def test_a_private_node_address_is_hidden_from_neighbours(lab):
    sh(lab.host, "ip link set eth0 mtu 1400; ip link add windlass-node up type bridge")
    sh(lab.host, f"ip address add {PRIVATE}/32 dev windlass-node")
    sh(lab.neighbour, "ip route add default via 192.0.2.1")
    assert connect(lab.neighbour, PRIVATE) == "open"
    node = await lab.node(lab.host, PRIVATE)
    pod, _ = await lab.pod(node)
    await node.serve(PRIVATE)
    assert "mtu 1400" in sh(pod, "ip link show eth0")
    assert "vxlan" not in sh(lab.host, "ip -d link")
    for target in ((PRIVATE, 8080), (VIP, 80)):
        assert connect(pod, *target) == connect(lab.host, *target) == "open"
        assert connect(lab.neighbour, *target, timeout=DROP_SECONDS) == "dropped"
    assert connect(lab.neighbour, "192.0.2.1", 30080) == connect(pod, "192.0.2.2") == "open"


async def test_forwarding_serves_pods_only_and_is_undone(lab):
    behind = lab.new()
    sh(
        lab.host,
        f"ip link add eth1 up type veth peer name eth0 netns {behind.split('/')[2]}; ip address add 198.51.100.1/24 dev eth1",
    )
    sh(behind, "ip link set eth0 up; ip address add 198.51.100.2/24 dev eth0; ip route add default via 198.51.100.1")
    sh(lab.neighbour, "ip route add default via 192.0.2.1")
    before = state_of(lab.host)
    node = await lab.node(lab.host, "192.0.2.1")
    assert connect(behind, "192.0.2.2", timeout=DROP_SECONDS) == "dropped"
    assert sh(
        lab.host, "cd /proc/sys/net; cat ipv6/conf/eth0/accept_ra ipv6/conf/wl0/accept_ra bridge/*-iptables"
    ).split() == ["2", "0", "0"]
    await node.proxy.teardown()
    cleaner = BridgeDriver(namespace=lab.host)  # `down` runs in a new process
    await cleaner.setup(node.config)
    await cleaner.teardown()
    assert state_of(lab.host) == before

    await cleaner.setup(node.config)
    sh(lab.host, "ip link add docker0 type bridge")
    await cleaner.teardown()
    assert sh(lab.host, "cat /proc/sys/net/ipv4/ip_forward") == "1\n", "Docker started meanwhile and relies on it"


async def test_a_hand_written_ruleset_is_reported_with_a_command_that_works(lab):
    chain = "add chain inet filter {0} {{ type filter hook {0} priority 0; policy drop; }}"
    sh(lab.host, f"nft 'add table inet filter; {chain.format('forward')}; {chain.format('input')}'")
    sh(lab.host, "nft add rule inet filter input ct state established accept")
    node = await lab.node(lab.host, "192.0.2.1")
    pod, ips = await lab.pod(node)
    (degradation,) = await node.bridge.degradations()
    sh(lab.host, degradation.message.split("`")[3])
    await node.bridge.status()
    assert await node.reasons() == []
    lab.listen(lab.host, 53)
    assert connect(pod, "192.0.2.2") == connect(pod, "10.244.1.1", 53) == connect(pod, "fd00:244:0:1::1", 53) == "open"
    assert connect(lab.host, ips[0]) == "open"
    assert connect(pod, "192.0.2.1", timeout=DROP_SECONDS) == "dropped"
    await node.bridge.set_access(HostAccess(ports=(Port("tcp", 8080),)))
    assert connect(pod, "192.0.2.1") == "open", "the same rules serve a port that is needed later"
    assert connect(lab.neighbour, "192.0.2.1", timeout=DROP_SECONDS) == "dropped"
    await node.stop()
    assert sh(lab.host, "nft list tables") == "table inet filter\n"


@pytest.mark.parametrize(("network", "ranges"), [("10.110.0.{}/20", 1), ("10.244.128.{}/20", 1), ("10.110.0.{}/8", 2)])
async def test_the_host_keeps_a_network_that_overlaps_a_range(lab, network, ranges):
    node = await lab.node(lab.host, "192.0.2.1")
    pod, ips = await lab.pod(node)
    await node.serve(ips[0])
    mine, theirs = (network.format(number).partition("/")[0] for number in (5, 9))
    sh(lab.host, f"ip address add {network.format(5)} dev eth0")
    sh(lab.neighbour, f"ip address add {network.format(9)} dev eth0")
    assert connect(lab.host, theirs) == connect(lab.neighbour, mine) == "open", "before the drivers have noticed"

    await node.bridge.status()
    with contextlib.suppress(NetworkDriverError):
        await node.proxy.check()
    await lab.set_up_proxy(node)
    await node.serve(ips[0])
    await node.proxy.check()
    assert await node.reasons() == ["RangeOverlap"] * ranges
    assert connect(lab.host, theirs) == connect(lab.neighbour, mine) == connect(pod, theirs) == "open"
    assert connect(pod, VIP, 80) == connect(lab.neighbour, mine, 30080) == "open"
    if network.startswith("10.110."):
        await node.serve(ips[0], cluster_ip=theirs)
        assert (connect(lab.host, theirs, 80), connect(pod, theirs, 80)) == ("rejected", "open")
        await node.serve(ips[0], cluster_ip=mine)
        assert connect(lab.neighbour, mine, 80) == connect(pod, mine, 80) == "rejected"


@pytest.mark.parametrize("remote", ["10.100.0.7", "10.244.200.7"])
async def test_clients_behind_the_gateway_keep_their_connections(lab, remote):
    """Their addresses are in the cluster's ranges, to which no new connection may leak."""
    sh(lab.neighbour, f"ip address add {remote}/32 dev lo")
    server = lab.listen(lab.host, 22)

    def log_in():
        with entered(lab.neighbour):
            client = socket.create_connection(("192.0.2.1", 22), 20, source_address=(remote, 0))
        return lab.stack.enter_context(client), lab.stack.enter_context(server.accept()[0])

    earlier = log_in()
    node = await lab.node(lab.host, "192.0.2.1")
    pod, ips = await lab.pod(node)
    await node.serve(ips[0])
    for client, session in (earlier, log_in()):
        session.sendall(b"prompt")
        assert client.recv(100) == b"prompt"
    assert connect(pod, remote) == connect(lab.host, remote) == "rejected"


async def test_the_bridge_yields_to_a_gateway_in_its_own_range(lab):
    node = await lab.node(lab.host, "192.0.2.1")
    pod, _ = await lab.pod(node)
    sh(lab.host, "ip address add 10.244.1.50/24 dev eth0")
    sh(lab.neighbour, "ip address add 10.244.1.1/24 dev eth0")
    for call in (node.bridge.status, lambda: node.bridge.setup(node.config)):
        with pytest.raises(NetworkDriverError, match=r"contains 10\.244\.1\.50"):
            await call()
    assert await node.reasons() == ["RangeOverlap"]
    assert connect(lab.neighbour, "10.244.1.50") == "open"
    sh(lab.host, "ip address delete 10.244.1.50/24 dev eth0")
    await node.bridge.setup(node.config)
    assert await node.reasons() == []
    assert connect(pod, "10.244.1.1") == "open"


async def test_an_offline_host_reaches_services_after_its_bridge_was_recreated(lab):
    sh(lab.host, "ip route delete default")
    node = await lab.node(lab.host, "192.0.2.1")
    _, ips = await lab.pod(node)
    await node.serve(ips[0])
    sh(lab.host, "ip link delete wl0; ip route flush table default")
    await node.bridge.setup(node.config)
    await node.proxy.check()
    assert connect(lab.host, VIP, 80) == "open"


async def test_without_nft_the_bridge_works_and_reports_what_is_missing(lab, monkeypatch):
    which = shutil.which
    monkeypatch.setattr(shutil, "which", lambda name, **options: None if name == "nft" else which(name, **options))
    bridge = BridgeDriver(namespace=lab.host)
    await bridge.setup(NodeNetworkConfig("n1", "192.0.2.1", ["10.244.1.0/24"], PODS, SERVICES, str(lab.directory)))
    await bridge.status()
    (degradation,) = await bridge.degradations()
    assert "cannot reach addresses outside the cluster" in degradation.message
    assert "Install the package nftables" in degradation.message
    await bridge.teardown()


async def test_the_userspace_proxy_spares_the_hosts_network(lab):
    sh(lab.host, "ip address add 10.110.0.5/20 dev eth0")
    sh(lab.neighbour, "ip address add 10.110.0.9/20 dev eth0")
    lab.listen(lab.neighbour, 22)
    before = state_of(lab.host)
    with entered(lab.host):
        proxy = UserspaceProxy()
        await proxy.setup(NodeProxyConfig("n1", ["192.0.2.1"], PODS, SERVICES))
        await proxy.check()
        assert connect(lab.host, "10.110.0.9", 22) == "open"
        assert connect(lab.host, VIP, 22) == "rejected"
        assert [one.reason for one in await proxy.degradations()] == ["RangeOverlap"]
        await proxy.teardown()
    assert state_of(lab.host) == before


def test_simulated_hosts_pass_the_machines_firewall(tmp_path):
    with contextlib.ExitStack() as stack:
        lab = Lab(tmp_path, stack)
        rules = drop_by_default(lab.host, "nft")
        sh(lab.host, "sysctl -qw net.bridge.bridge-nf-call-iptables=1")
        before = rules()
        underlay = Underlay(f"{os.getpid():06x}"[-6:], ipaddress.IPv4Network("10.88.0.0/24"))
        hosts = underlay.hosts(2)
        one, two = (f"/run/netns/{host.namespace}" for host in hosts)
        with entered(lab.host):
            try:
                assert create_hosts(underlay, hosts, 6443) == []
                lab.listen(two)
                lab.listen(lab.host, 6443)
                assert connect(one, hosts[1].ip) == connect(one, underlay.address, 6443) == "open"
                assert connect(one, underlay.address) == "rejected"
            finally:
                assert remove_hosts(underlay, hosts) == []
        assert rules() == before
