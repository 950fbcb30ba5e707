"""A host and its neighbour as network namespaces, with the real network drivers."""

import contextlib
import socket
import subprocess
from dataclasses import dataclass

from windlass.plugin.interfaces.network import NodeNetworkConfig
from windlass.plugin.interfaces.proxy import NodeProxyConfig, ServiceState
from windlass.testing.conformance.proxy import endpoint, endpoint_slice, keyed, service
from windlass.testing.netns import NetworkNamespaces
from windlass_hostlib.hostnet.namespaces import entered
from windlass_network.bridge.driver import BridgeDriver
from windlass_network.nftables.driver import NftablesProxy
from windlass_network.nftables.nft import Nft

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
