"""Which flows the kernel forgets: those that are named, in either family, by a filter and by a list of all."""

import socket
import subprocess

import pytest
from pyroute2 import NFCTSocket

from windlass.plugin.hostnet.namespaces import entered
from windlass_network.nftables.flows import FlowTable

pytestmark = pytest.mark.root
HERE, ONE, TWO = ("10.0.0.1", "fd00::1"), ("10.0.0.2", "fd00::2"), ("10.0.0.3", "fd00::3")
TRACKED = "add table inet t; add chain inet t out { type filter hook output priority 0; ct state new accept; }"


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
    """A namespace with a datagram to two ports of two addresses in each family, and an answered connection."""
    with subprocess.Popen(
        ["unshare", "--net", "sh", "-c", "echo in; exec sleep 600"], stdout=subprocess.PIPE
    ) as holder:
        assert holder.stdout.readline() == b"in\n"
        with entered(f"/proc/{holder.pid}/ns/net"):
            commands = ["ip link set lo up", *(f"ip addr add {ip} dev lo nodad" for ip in (*HERE, *ONE, *TWO))]
            for command in ([*one.split()] for one in commands):
                subprocess.run(command, check=True)
            subprocess.run(["nft", TRACKED], check=True)
            for family, source, *targets in zip((socket.AF_INET, socket.AF_INET6), HERE, ONE, TWO, strict=True):
                with socket.socket(family, socket.SOCK_DGRAM) as sender:
                    sender.bind((source, 0))
                    for target in targets:
                        for port in (53, 54):
                            sender.sendto(b"x", (target, port))
                with socket.create_server((targets[0], 80), family=family), socket.socket(family) as client:
                    client.connect((targets[0], 80))
            yield _flows()
        holder.kill()


@pytest.mark.parametrize("filters", [True, False], ids=["filter", "list"])
@pytest.mark.parametrize("family", [0, 1], ids=["IPv4", "IPv6"])
def test_only_what_is_named_is_forgotten(tracked, filters, family):
    assert len(tracked) == 10
    one, two = ONE[family], TWO[family]
    table = FlowTable()
    table._filters = filters
    table.forget([("udp", one, 53, one), ("udp", one, 54, two), ("tcp", one, 80, one)])
    assert tracked - _flows() == {("udp", one, 53)}
    table.forget([("udp", "", 54, "")])
    assert tracked - _flows() == {("udp", one, 53), *(("udp", ip, 54) for ip in (*ONE, *TWO))}
    assert table._filters == filters
    table.close()
