"""NetworkPolicies in nftables against the suite of all enforcements, with real traffic between network namespaces."""

import asyncio
import subprocess
import sys
from dataclasses import replace

import pytest

from windlass.errors import NetworkDriverError
from windlass.plugin.interfaces.policy import Place, PolicyRule, PolicyState, PortRange
from windlass.testing.conformance.policy import AWAY, KEY, LATE, ONE, SOON, TWO, PolicyConformance, closed, taking
from windlass_hostagent.pods.steps.loopback import leave_only_loopback
from windlass_hostagent.policies.limit import RECORD, LimitTable
from windlass_hostagent.policies.limit_rules import LimitPlan
from windlass_hostlib.hostnet.namespaces import entered
from windlass_network.nftables.nft import Nft
from windlass_network.policy.driver import NftablesPolicies
from windlass_network.policy.ruleset import table_of

pytestmark = pytest.mark.root
ONE6, TWO6 = "fd00:201:7::2", "fd00:201:7::3"
POD = """
import socket, socketserver, sys, threading
class Tcp(socketserver.BaseRequestHandler):
    def handle(self):
        while data := self.request.recv(100):
            self.request.sendall(data)
class Udp(socketserver.BaseRequestHandler):
    def handle(self):
        self.request[1].sendto(b"x", self.client_address)
class Server(socketserver.ThreadingTCPServer):
    address_family, allow_reuse_address, daemon_threads = socket.AF_INET6, True, True
class UdpServer(socketserver.UDPServer):
    address_family = socket.AF_INET6
for port in (8080, 8081):
    threading.Thread(target=Server(("::", port), Tcp).serve_forever, daemon=True).start()
threading.Thread(target=UdpServer(("::", 8082), Udp).serve_forever, daemon=True).start()
kept = {}
print("in", flush=True)
for line in sys.stdin:
    target, port, protocol, seconds = line.split()
    family = socket.AF_INET6 if ":" in target else socket.AF_INET
    key = (target, port) if protocol == "KEPT" else None
    try:
        one = kept.get(key) or socket.socket(family, socket.SOCK_DGRAM if protocol == "UDP" else socket.SOCK_STREAM)
        one.settimeout(float(seconds))
        if key not in kept:
            one.connect((target, int(port)))
        if key:
            kept[key] = one
        one.send(b"x")
        print(one.recv(1) == b"x", flush=True)
    except OSError:
        print(False, flush=True)
    if not key:
        one.close()
"""


class Pod:
    """A namespace whose process answers, and asks others when told to."""

    def __init__(self):
        command = ["unshare", "--net", "sh", "-c", 'ip link set lo up; exec "$@"', "sh", sys.executable, "-c", POD]
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        assert self.process.stdout.readline() == "in\n"

    def ask(self, *words):
        self.process.stdin.write(" ".join(map(str, words)) + "\n")
        self.process.stdin.flush()
        return self.process.stdout.readline() == "True\n"

    def close(self):
        self.process.kill()
        self.process.communicate()


class Network:
    """A node with two pods on its bridge, and a third pod behind another link. `node` is a pod, too: it can ask."""

    def __init__(self):
        self.node = Pod()
        self.pods = {ip: Pod() for ip in (ONE, TWO, AWAY)}
        for command in (
            "ip link add wl0 type bridge", "ip link set wl0 up", "ip addr add 10.201.7.1/24 dev wl0",
            "ip addr add fd00:201:7::1/64 dev wl0 nodad", "sysctl -qw net.ipv4.ip_forward=1",
            "sysctl -qw net.bridge.bridge-nf-call-iptables=0 net.bridge.bridge-nf-call-ip6tables=0",
        ):  # fmt: skip
            self.run(self.node, command)
        for ip, link in ((ONE, "v1"), (TWO, "v2"), (AWAY, "v3")):
            pod = self.pods[ip]
            self.run(self.node, f"ip link add {link} type veth peer name eth0 netns {pod.process.pid}")
            self.run(self.node, f"ip link set {link} up" + (" master wl0" if ip != AWAY else ""))
            self.run(pod, f"ip addr add {ip}/24 dev eth0")
            self.run(pod, "ip link set eth0 up")
            self.run(pod, f"ip route add default via {ip.rpartition('.')[0]}.1")
        self.run(self.node, "ip addr add 10.201.8.1/24 dev v3")
        for ip, address in ((ONE, ONE6), (TWO, TWO6)):
            self.run(self.pods[ip], f"ip addr add {address}/64 dev eth0 nodad")

    def enter(self, pod):
        return ["nsenter", f"--net=/proc/{pod.process.pid}/ns/net"]

    def run(self, pod, command):
        done = subprocess.run([*self.enter(pod), *command.split()], capture_output=True, text=True, check=False)
        assert done.returncode == 0, f"{command}: {done.stderr}"
        return done.stdout

    def close(self):
        for pod in (self.node, *self.pods.values()):
            pod.close()


class OnNode(NftablesPolicies):
    """The driver of a node that is a namespace."""

    def __init__(self, namespace):
        super().__init__("node-1", Nft(table=table_of("node-1"), namespace=namespace))


@pytest.fixture(scope="module")
def network():
    network = Network()
    yield network
    network.close()


@pytest.fixture
async def policies(network):
    driver = OnNode(f"/proc/{network.node.process.pid}/ns/net")
    await driver.setup()
    yield driver
    await driver.teardown()
    assert "windlass" not in network.run(network.node, "nft list tables")


@pytest.fixture
def reach(network):
    async def connect(source, target, port, protocol, seconds):
        return await asyncio.to_thread(network.pods[source].ask, target, port, protocol, seconds)

    return connect


class TestNftables(PolicyConformance):
    """The suite, and what only a real network shows."""

    async def test_a_node_reaches_its_own_pods_and_they_reach_it(self, policies, network):
        """Probes and logs work whatever a policy says."""
        await policies.sync({KEY: closed(ONE, egress=True)})
        assert network.node.ask(ONE, 8080, "TCP", LATE)
        assert network.pods[ONE].ask("10.201.7.1", 8080, "TCP", LATE)

    @pytest.mark.parametrize(
        "dns", [Place("10.201.7.1", "UDP", 8082), Place("10.201.7.1", "TCP", 8081), Place("fd00:201:7::1", "UDP", 8082)]
    )
    async def test_the_nodes_dns_is_blocked_if_all_egress_policies_deny_it(self, policies, network, dns):
        query = dns.address, dns.port, dns.protocol
        denying = PolicyState(frozenset({ONE, ONE6}), egress=(), denied_dns=frozenset({dns}))
        await policies.sync({KEY: denying, ("default", "ingress"): closed(ONE, ONE6)})
        assert not network.pods[ONE].ask(*query, SOON)
        assert network.pods[ONE].ask(dns.address, 8080, "TCP", LATE)
        assert network.pods[TWO].ask(*query, LATE)
        await policies.apply({("default", "dns"): PolicyState(denying.pods, egress=())})
        assert network.pods[ONE].ask(*query, LATE)

    async def test_another_resolver_of_the_node_needs_an_egress_rule(self, policies, network):
        denied = frozenset({Place("10.201.7.1", "TCP", 8081)})
        await policies.sync({KEY: PolicyState(frozenset({ONE}), egress=(), denied_dns=denied)})
        assert not network.pods[ONE].ask("10.201.8.1", 8081, "TCP", SOON)
        assert network.pods[ONE].ask("10.201.8.1", 8080, "TCP", LATE)
        rule = PolicyRule(blocks=("10.201.8.1/32",))
        await policies.apply({KEY: PolicyState(frozenset({ONE}), egress=(rule,), denied_dns=denied)})
        assert network.pods[ONE].ask("10.201.8.1", 8081, "TCP", LATE)

    @pytest.mark.parametrize(("pod", "node"), [(ONE, "10.201.7.1"), (ONE6, "fd00:201:7::1")])
    async def test_a_confined_pod_reaches_only_the_named_ports_of_its_node(self, policies, network, pod, node):
        places = frozenset({Place(node, "TCP", 8081)})
        await policies.sync({KEY: PolicyState(frozenset({ONE, ONE6}), egress=(), node_places=places)})
        network.run(network.pods[ONE], "ip neigh flush all")
        assert network.pods[ONE].ask(node, 8081, "TCP", LATE)
        assert not network.pods[ONE].ask(node, 8080, "TCP", SOON)
        assert network.pods[TWO].ask(node, 8080, "TCP", LATE)
        assert network.node.ask(pod, 8080, "TCP", LATE)

    async def test_established_connections_continue(self, policies, network):
        await policies.sync({})
        assert network.pods[TWO].ask(ONE, 8080, "KEPT", LATE)
        await policies.apply({KEY: closed(ONE)})
        assert network.pods[TWO].ask(ONE, 8080, "KEPT", LATE)
        assert not network.pods[TWO].ask(ONE, 8080, "TCP", SOON)

    async def test_ipv6(self, policies, network):
        """Closed pods still find each other's addresses; a block of one family says nothing of the other."""
        await policies.sync({KEY: closed(ONE, ONE6)})
        network.run(network.node, "ip neigh flush all")
        assert not network.pods[TWO].ask(ONE6, 8080, "TCP", SOON)
        for rule in (PolicyRule(peers=frozenset({TWO6})), PolicyRule(blocks=("fd00:201:7::/64",))):
            await policies.apply({KEY: taking(rule, pods=(ONE, ONE6))})
            assert network.pods[TWO].ask(ONE6, 8080, "TCP", LATE)
            assert not network.pods[TWO].ask(ONE, 8080, "TCP", SOON)

    async def test_a_change_of_pods_writes_no_rule(self, policies, network):
        """Rules keep their handles while members of sets come and go."""

        def rules():
            listed = network.run(network.node, f"nft -a -t list table {table_of('node-1')}")
            return [line for line in listed.splitlines() if "accept" in line or "jump" in line]

        rule = PolicyRule(peers=frozenset({TWO}), ports=(PortRange("TCP", 80, 90),))
        await policies.sync({KEY: taking(rule)})
        before = rules()
        rule = PolicyRule(peers=frozenset({TWO, AWAY}), ports=rule.ports)
        await policies.apply({KEY: PolicyState(frozenset({ONE, TWO}), (rule,))})
        assert rules() == before

    async def test_a_third_party_change_is_noticed_and_repaired(self, policies, network, reach):
        """Other tables stay as they are."""
        network.run(network.node, "nft add table inet foreign")
        await policies.sync({KEY: closed(ONE)})
        network.run(network.node, f"nft flush table {table_of('node-1')}")
        with pytest.raises(NetworkDriverError, match="was changed or removed by another program"):
            await policies.check()
        await policies.sync({KEY: closed(ONE)})
        await policies.check()
        assert not await reach(TWO, ONE, 8080, "TCP", SOON)
        assert "inet foreign" in network.run(network.node, "nft list tables")
        network.run(network.node, "nft delete table inet foreign")


def test_an_egress_limit_leaves_only_the_cluster_and_what_it_names(network, tmp_path):
    """`AWAY` stands for another machine here."""
    pod = network.pods[ONE]
    node = f"/proc/{network.node.process.pid}/ns/net"
    table = LimitTable(tmp_path)
    plan = LimitPlan(["10.201.7.0/24", ONE6], [TWO6], places=[Place("10.201.7.1", "TCP", 8081)])
    try:
        with entered(node):
            table.apply(plan)
            network.run(network.node, f"nft flush table inet {(tmp_path / RECORD).read_text()}")
            table.apply(plan)
        for target in (AWAY, "10.201.7.1", "10.201.8.1", "fd00:201:7::1"):
            assert not pod.ask(target, 8080, "TCP", SOON)
        for target, port in ((TWO, 8080), (TWO6, 8080), ("10.201.7.1", 8081)):
            assert pod.ask(target, port, "TCP", LATE)
        for client, target in ((network.node, ONE), (network.node, "10.201.7.1"), (network.pods[AWAY], ONE)):
            assert client.ask(target, 8080, "TCP", LATE)
        with entered(node):
            table.apply(replace(plan, allowed=[f"{AWAY}/32"]))
        assert pod.ask(AWAY, 8080, "TCP", LATE)
    finally:
        with entered(node):
            LimitTable(tmp_path).remove()
    assert "windlass" not in network.run(network.node, "nft list tables")


def test_a_sandbox_without_a_network_loses_the_interface_of_its_runtime(network):
    pod = Pod()
    try:
        network.run(network.node, f"ip link add v4 type veth peer name eth0 netns {pod.process.pid}")
        leave_only_loopback(f"/proc/{pod.process.pid}/ns/net")
        assert "eth0" not in network.run(pod, "ip -o link")
        assert pod.ask("127.0.0.1", 8080, "TCP", LATE)
        for path in ("", "/proc/thread-self/ns/net"):  # the node's own links must stay
            with entered(f"/proc/{pod.process.pid}/ns/net"), pytest.raises(NetworkDriverError, match="namespace"):
                leave_only_loopback(path)
    finally:
        pod.close()
