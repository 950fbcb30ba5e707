"""The bridge, the proxy and the policies together, on hosts as users have them: with firewalls and networks of their own."""

import contextlib
import ipaddress
import os
import socket
import subprocess
from dataclasses import dataclass

import pytest

from tests.support.needs import unavailable
from windlass.errors import NetworkDriverError
from windlass.plugin.interfaces.network import NodeNetworkConfig, NodePeer
from windlass.plugin.interfaces.policy import PolicyState
from windlass.plugin.interfaces.proxy import NodeProxyConfig, ServiceState
from windlass.testing.conformance.proxy import endpoint, endpoint_slice, keyed, service
from windlass.testing.netns import NetworkNamespaces
from windlass_cluster.hosts.simulated import Underlay, create_hosts, remove_hosts
from windlass_hostlib.hostnet.namespaces import entered
from windlass_hostlib.hostnet.tools import find_tool
from windlass_network.bridge.driver import BridgeDriver
from windlass_network.nftables.driver import NftablesProxy
from windlass_network.nftables.nft import Nft
from windlass_network.policy.driver import NftablesPolicies
from windlass_network.policy.ruleset import table_of
from windlass_network.userspace.driver import UserspaceProxy

pytestmark = pytest.mark.root
PODS, SERVICES = ["10.244.0.0/16", "fd00:244::/48"], ["10.96.0.0/12"]
VIP, PRIVATE = "10.96.0.20", "172.30.255.1"
NODE_PORT = [{"port": 80, "protocol": "TCP", "nodePort": 30080}]
DROP_SECONDS = 0.3


def sh(namespace, script):
    with entered(namespace):
        done = subprocess.run(["sh", "-ec", script], capture_output=True, text=True, check=False)
    assert done.returncode == 0, f"{script}: {done.stderr}"
    return done.stdout


def connect(namespace, address, port=8080, timeout=10):
    """Return `open`, `dropped` or `rejected`. The kernel completes the handshake, so the server need not accept."""
    try:
        with entered(namespace), socket.create_connection((address, port), timeout):
            return "open"
    except TimeoutError:
        return "dropped"
    except OSError:
        return "rejected"


def state_of(namespace):
    """Return everything that a node may change on its host."""
    return sh(
        namespace,
        "ip -br link | cut -d' ' -f1; ip -4 route show table all | sed 's/ linkdown//'; nft -s list ruleset; "
        "cd /proc/sys/net; grep . bridge/bridge-nf-call-* ipv[46]/conf/*/forwarding ipv[46]/conf/*/accept_r*",
    )


@dataclass
class Node:
    namespace: str
    config: NodeNetworkConfig
    bridge: BridgeDriver
    proxy: NftablesProxy

    async def reasons(self):
        return [one.reason for driver in (self.bridge, self.proxy) for one in await driver.degradations()]

    async def serve(self, pod_ip, cluster_ip=VIP):
        web = service("web", cluster_ip, type="NodePort", ports=NODE_PORT)
        await self.proxy.sync(keyed(ServiceState(web, [endpoint_slice(endpoint(pod_ip))])))

    async def stop(self):
        await self.proxy.teardown()
        await self.bridge.teardown()


class Lab:
    """A host and its neighbour on one link. The neighbour is also the host's default gateway."""

    def __init__(self, directory, stack):
        self.directory, self.stack = directory, stack
        self.new = stack.enter_context(contextlib.closing(NetworkNamespaces()))
        self.nodes = []
        self.host, self.neighbour = self.new(), self.new()
        sh(self.host, f"ip link add eth0 type veth peer name eth0 netns {self.neighbour.split('/')[2]}")
        for number, namespace in enumerate((self.host, self.neighbour), 1):
            sh(
                namespace,
                f"ip link set lo up; ip link set eth0 up; ip address add 192.0.2.{number}/24 dev eth0; "
                "sysctl -qw net.ipv4.ip_forward=0 net.bridge.bridge-nf-call-iptables=0 net.bridge.bridge-nf-call-ip6tables=0",
            )
            self.listen(namespace)
        sh(self.host, "ip route add default via 192.0.2.2")

    def listen(self, namespace, port=8080):
        with entered(namespace):
            server = socket.create_server(("::", port), family=socket.AF_INET6, dualstack_ipv6=True)
        return self.stack.enter_context(server)

    async def node(self, namespace, address, number=1, **options):
        own = [f"10.244.{number}.0/24", f"fd00:244:0:{number}::/64"]
        config = NodeNetworkConfig(f"node-{number}", address, own, PODS, SERVICES, str(self.directory / str(number)))
        node = Node(
            namespace, config, BridgeDriver(namespace=namespace, **options), NftablesProxy(Nft(namespace=namespace))
        )
        self.nodes.append(node)
        await node.bridge.setup(config)
        await self.set_up_proxy(node)
        return node

    async def set_up_proxy(self, node):
        config = node.config
        await node.proxy.setup(
            NodeProxyConfig(config.node_name, [config.node_ip], PODS, SERVICES, node.bridge.node_addresses())
        )

    async def pod(self, node):
        namespace = self.new()
        ips = (await node.bridge.add(namespace, namespace)).ips
        self.listen(namespace)
        return namespace, ips


@pytest.fixture
async def lab(tmp_path):
    with contextlib.ExitStack() as stack:
        lab = Lab(tmp_path, stack)
        yield lab
        for node in lab.nodes:
            await node.proxy.teardown()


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
        await node.bridge.set_peers([NodePeer(other.node_name, [other.node_ip], other.pod_cidrs)])
    (client, _), (_, near), (_, far) = await lab.pod(one), await lab.pod(one), await lab.pod(two)

    for target in (*near, *far[: 2 if mode == "vxlan" else 1], "10.244.1.1", "192.0.2.1", "192.0.2.2"):
        assert connect(client, target) == "open", target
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
    pod, _ = await lab.pod(node)
    (degradation,) = await node.bridge.degradations()
    sh(lab.host, degradation.message.split("`")[3])
    await node.bridge.status()
    assert await node.reasons() == []
    assert connect(pod, "192.0.2.2") == connect(pod, "192.0.2.1") == "open"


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
    monkeypatch.setattr(
        "windlass_hostlib.hostnet.tools.find_tool", lambda name: None if name == "nft" else find_tool(name)
    )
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
                assert create_hosts(underlay, hosts) == []
                lab.listen(two)
                assert connect(one, hosts[1].ip) == connect(one, underlay.address) == "open"
            finally:
                assert remove_hosts(underlay, hosts) == []
        assert rules() == before
