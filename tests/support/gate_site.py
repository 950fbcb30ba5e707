"""A node with two links to other machines, on which tests compare published ports with those of a host process."""

import errno
import selectors
import socket
import time
from contextlib import ExitStack, asynccontextmanager, closing
from typing import NamedTuple

from tests.support.network_lab import sh
from windlass.plugin.interfaces.network import NodeNetworkConfig
from windlass.plugin.interfaces.proxy import NodeProxyConfig, PodPorts
from windlass.testing.netns import NetworkNamespaces
from windlass_hostlib.hostnet.namespaces import entered
from windlass_network.bridge.driver import BridgeDriver
from windlass_network.nftables.driver import NftablesProxy
from windlass_network.nftables.nft import Nft

PODS = ["10.244.0.0/16", "fd00:244::/48"]
OWN_PODS = ["10.244.1.0/24", "fd00:244:0:1::/64"]
SERVICES = ["10.96.0.0/12"]
HOST = "192.0.2.1"
HOST6 = "2001:db8::1"
CLIENTS = {
    "stranger": ("192.0.2.2", HOST),
    "friend": ("192.0.2.7", HOST),
    "stranger6": ("2001:db8::2", HOST6),
    "friend6": ("2001:db8::7", HOST6),
    "eth1": ("198.51.100.2", "198.51.100.1"),
}
"""The address of each client on the neighbour, and the host's address that it dials."""
POD_PORT = 8080
DROP_SECONDS = 0.15
"""The kernel handles a packet between namespaces while it is sent, so there is little to wait for."""


class Probe(NamedTuple):
    source: str
    address: str
    port: int
    protocol: str = "tcp"


def listen(stack, namespace, port):
    """Listen on a port for TCP and UDP in both IP families, and return the UDP socket."""
    with entered(namespace):
        stack.enter_context(
            socket.create_server(("::", port), family=socket.AF_INET6, dualstack_ipv6=True, backlog=999)
        )
        datagrams = stack.enter_context(socket.socket(socket.AF_INET6, socket.SOCK_DGRAM))
    datagrams.bind(("::", port))
    return datagrams


def outcomes(namespace, probes, receivers=()):
    """Send all probes at once, and return `open`, `dropped` or `rejected` for each. UDP arrives at the `receivers`."""
    found = ["dropped"] * len(probes)
    with ExitStack() as stack, selectors.DefaultSelector() as selector, entered(namespace):
        for receiver in receivers:
            selector.register(receiver, selectors.EVENT_READ)
        for index, probe in enumerate(probes):
            family = socket.AF_INET6 if ":" in probe.address else socket.AF_INET
            is_tcp = probe.protocol == "tcp"
            client = stack.enter_context(socket.socket(family, socket.SOCK_STREAM if is_tcp else socket.SOCK_DGRAM))
            client.setblocking(False)
            client.bind((probe.source, 0))
            assert client.connect_ex((probe.address, probe.port)) in {0, errno.EINPROGRESS}, probe
            if is_tcp:
                selector.register(client, selectors.EVENT_WRITE, index)
            else:
                client.send(str(index).encode())
        deadline = time.monotonic() + DROP_SECONDS
        while "dropped" in found and (events := selector.select(deadline - time.monotonic())):
            for key, _ in events:
                if key.data is None:
                    found[int(key.fileobj.recv(16))] = "open"
                else:
                    selector.unregister(key.fileobj)
                    found[key.data] = (
                        "rejected" if key.fileobj.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR) else "open"
                    )
    return found


class Site:
    """The namespaces `host`, `neighbour` and `pod`, and the host's drivers."""

    def __init__(self, stack):
        self.stack = stack
        self.new = stack.enter_context(closing(NetworkNamespaces()))
        self.host = self.new()
        self.neighbour = self.new()
        self.pod = self.new()
        self.bridge = BridgeDriver(namespace=self.host)
        self.proxy = NftablesProxy(Nft(namespace=self.host))
        self.config = NodeProxyConfig("node-1", [HOST, HOST6], [*PODS, *OWN_PODS], SERVICES, ["10.244.1.1"])
        self.pod_ips = ()
        self.pod_datagrams = None
        self._connect()

    def _connect(self):
        for namespace in (self.host, self.neighbour, self.pod):
            sh(namespace, "ip link set lo up; sysctl -qw net.ipv6.conf.default.accept_dad=0")
        for link in ("eth0", "eth1"):
            sh(self.host, f"ip link add {link} up type veth peer name {link} netns {self.neighbour.split('/')[2]}")
            sh(self.neighbour, f"ip link set {link} up")
        for name, (source, address) in CLIENTS.items():
            link = "eth1" if name == "eth1" else "eth0"
            suffix = f"/64 dev {link} nodad" if ":" in source else f"/24 dev {link}"
            sh(self.neighbour, f"ip address add {source}{suffix}")
            sh(self.host, f"ip address replace {address}{suffix}")

    async def start(self, state_dir):
        await self.bridge.setup(NodeNetworkConfig("node-1", HOST, OWN_PODS, PODS, SERVICES, str(state_dir)))
        await self.proxy.setup(self.config)
        self.pod_ips = (await self.bridge.add("pod", self.pod)).ips
        self.pod_datagrams = listen(self.stack, self.pod, POD_PORT)
        sh(self.host, f"busybox ping -qc1 {self.pod_ips[1]}")  # waits for neighbour discovery, as does the next
        sh(self.neighbour, f"for a in ::2 ::7; do busybox ping -qc1 -I 2001:db8$a {HOST6}; done")

    def host_ports(self, *ports, ips=None):
        """Return the state of a pod with these host ports, for TCP and UDP."""
        published = [
            {"containerPort": POD_PORT, "hostPort": port, "protocol": protocol}
            for port in ports
            for protocol in ("TCP", "UDP")
        ]
        pod = {
            "metadata": {"name": "web", "namespace": "default", "uid": "web"},
            "spec": {"containers": [{"name": "main", "ports": published}]},
            "status": {"phase": "Running", "podIPs": [{"ip": ip} for ip in ips or self.pod_ips]},
        }
        return {("default", "pod/web"): PodPorts(pod)}

    def reach(self, port, address=HOST, source="192.0.2.2"):
        """Return the outcome of one TCP connection from the neighbour."""
        return outcomes(self.neighbour, [Probe(source, address, port)])[0]


@asynccontextmanager
async def running_site(state_dir):
    with ExitStack() as stack:
        site = Site(stack)
        await site.start(state_dir)
        try:
            yield site
        finally:
            await site.proxy.teardown()
        assert "windlass-gate" not in sh(site.host, "nft list tables")
