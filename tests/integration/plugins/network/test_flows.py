"""Which conntrack entries are deleted, and that a UDP sender that never pauses reaches every new frontend."""

import socket
import subprocess
from contextlib import ExitStack

import pytest
from pyroute2 import NFCTSocket

from tests.support.nftables import running_proxy
from windlass.plugin.interfaces.proxy import ServiceState
from windlass.testing.conformance import proxy as objects
from windlass_hostlib.hostnet.namespaces import entered
from windlass_network.nftables.flows import FlowTable, UdpFrontends
from windlass_network.nftables.ruleset import MARK_CONNECTION
from windlass_network.services.frontends import Endpoint, Frontend

pytestmark = pytest.mark.root
HERE, ONE, TWO = ("10.0.0.1", "fd00::1"), ("10.0.0.2", "fd00::2"), ("10.0.0.3", "fd00::3")
TRACKED = "add table inet t; add chain inet t out { type filter hook output priority 0; ct state new accept; }"
MARKED = f"insert rule inet t out meta l4proto tcp {MARK_CONNECTION}"
DROPPED = "add chain inet t in { type filter hook prerouting priority 0; tcp dport 81 drop; }"


def _flows():
    with NFCTSocket(nfgen_family=socket.AF_UNSPEC) as table:
        tuples = [entry.get_attr("CTA_TUPLE_ORIG") for entry in table.dump()]
    found = set()
    for one in tuples:
        ip, proto = one.get_attr("CTA_TUPLE_IP"), one.get_attr("CTA_TUPLE_PROTO")
        address = ip.get_attr("CTA_IP_V4_DST") or ip.get_attr("CTA_IP_V6_DST")
        kind = "udp" if proto.get_attr("CTA_PROTO_NUM") == socket.IPPROTO_UDP else "tcp"
        found.add((kind, address, proto.get_attr("CTA_PROTO_DST_PORT")))
    return found


@pytest.fixture
def tracked():
    """A namespace with a datagram to two ports of two addresses in each family, an answered and a dropped connection."""
    with subprocess.Popen(
        ["unshare", "--net", "sh", "-c", "echo in; exec sleep 600"], stdout=subprocess.PIPE
    ) as holder:
        assert holder.stdout.readline() == b"in\n"
        with entered(f"/proc/{holder.pid}/ns/net"):
            commands = ["ip link set lo up", *(f"ip addr add {ip} dev lo nodad" for ip in (*HERE, *ONE, *TWO))]
            for command in ([*one.split()] for one in commands):
                subprocess.run(command, check=True)
            subprocess.run(["nft", f"{TRACKED}; {DROPPED}; {MARKED}"], check=True)
            for family, source, *targets in zip((socket.AF_INET, socket.AF_INET6), HERE, ONE, TWO, strict=True):
                with socket.socket(family, socket.SOCK_DGRAM) as sender:
                    sender.bind((source, 0))
                    for target in targets:
                        for port in (53, 54):
                            sender.sendto(b"x", (target, port))
                with socket.create_server((targets[0], 80), family=family), socket.socket(family) as client:
                    client.connect((targets[0], 80))
                with socket.socket(family) as client:
                    client.setblocking(False)
                    client.connect_ex((targets[0], 81))
            yield _flows()
        holder.kill()


@pytest.mark.parametrize("filters", [True, False], ids=["filter", "list"])
@pytest.mark.parametrize("family", [0, 1], ids=["IPv4", "IPv6"])
def test_only_unanswered_connections_to_a_removed_endpoint_are_forgotten(tracked, filters, family):
    one, two = ONE[family], TWO[family]
    table = FlowTable()
    table._filters = filters
    table.forget_unanswered([("tcp", one, 80, one), ("tcp", one, 81, two)])
    assert _flows() == tracked
    table.forget_unanswered([("tcp", "", 81, one)])
    assert tracked - _flows() == {("tcp", one, 81)}
    table.close()


@pytest.mark.parametrize("ports", [{53}, {53, 54}, None])
@pytest.mark.parametrize(("family", "version"), [(0, 4), (1, 6)], ids=["IPv4", "IPv6"])
def test_a_node_port_forgets_only_flows_to_this_node(tracked, family, version, ports):
    table = FlowTable()
    node_port = Frontend(version, "", "udp", 53, (Endpoint(HERE[family], 5353),))
    table.forget_stale_udp(UdpFrontends([node_port], ONE), version, ports)
    assert tracked - _flows() == {("udp", ONE[family], 53)}
    table.close()


def udp_service(*pods):
    ports = [{"port": 53, "nodePort": 30053, "protocol": "UDP"}]
    service = objects.service(ports=ports, type="LoadBalancer", externalIPs=["203.0.113.5"])
    service["status"] = {"loadBalancer": {"ingress": [{"ip": "203.0.113.6"}]}}
    piece = objects.endpoint_slice(*map(objects.endpoint, pods), port=8082, protocol="UDP")
    return {objects.WEB: ServiceState(service, [piece])}


HOST_PORT = {("default", "pod/web-1"): objects.pod_ports(objects.ONE, containerPort=8082, protocol="UDP")}
TARGETS = [
    ("10.96.0.20", 53), ("203.0.113.5", 53), ("203.0.113.6", 53), (objects.NODE_IP, 30053), (objects.NODE_IP, 8088),
]  # fmt: skip


@pytest.fixture
def senders(network):
    """A socket outside the node for each kind of frontend. The node tracks flows even without Windlass's table."""
    network.run(network.node, "nft", TRACKED)
    network.run(network.node, "ip", "route", "replace", "default", "via", objects.TWO)
    with ExitStack() as stack:
        with entered(f"/proc/{network.client}/ns/net"):
            sockets = [stack.enter_context(socket.socket(type=socket.SOCK_DGRAM)) for _ in TARGETS]
        yield dict(zip(TARGETS, sockets, strict=True))


def send(senders):
    for target, sender in senders.items():
        sender.sendto(b"x", target)


def ask(senders):
    send(senders)
    for sender in senders.values():
        sender.settimeout(30)
    return [sender.recv(100).decode() for sender in senders.values()]


@pytest.mark.parametrize("history", ["new", "first endpoint", "table was missing"])
async def test_a_steady_sender_reaches_every_kind_of_frontend(network, senders, history):
    served = udp_service(objects.ONE) | HOST_PORT
    send(senders)
    async with running_proxy(network) as proxy:
        if history == "table was missing":
            await proxy.sync(served)
        else:
            await proxy.sync({})
            send(senders)
            await proxy.apply(udp_service() if history == "first endpoint" else {})
            await proxy.apply(served)
        assert ask(senders) == [objects.ONE] * len(TARGETS)


async def test_valid_flows_keep_their_endpoints_through_a_sync(network, senders):
    served = udp_service(objects.ONE, objects.TWO) | HOST_PORT
    async with running_proxy(network) as proxy:
        await proxy.sync(served)
        first = ask(senders)
        for _ in range(3):
            await proxy.sync(served)
            assert ask(senders) == first
