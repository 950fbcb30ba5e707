"""Probes, and the queries for unanswered connections, against a real kernel."""

import socket
import subprocess
from contextlib import ExitStack, closing

import pytest

from tests.support.waiting import wait_until
from windlass.tcp_probes import OPEN_ROUNDS, Probes, Target
from windlass.testing.netns import private_network
from windlass_hostlib.reachability.unanswered import unanswered_addresses

pytestmark = pytest.mark.root
RULES = """
table inet test {
    chain translate {
        type nat hook output priority -100
        ip daddr 10.0.0.4 dnat ip to 10.0.0.3
        ip6 daddr fd00::4 dnat ip6 to fd00::3
    }
    chain input { type filter hook input priority 0; th dport 81 drop; }
}
"""


@pytest.fixture(autouse=True)
def network():
    """A namespace with the addresses 1 to 4 of both families. Port 81 is silent, and address 4 is translated to 3."""
    with private_network():
        addresses = [one for n in range(1, 5) for one in (f"10.0.0.{n}/32", f"fd00::{n}/128 nodad")]
        commands = ["link set lo up", *(f"address add {one} dev lo" for one in addresses)]
        subprocess.run(["ip", "-batch", "-"], input="\n".join(commands), text=True, check=True)
        subprocess.run(["nft", "-f", "-"], input=RULES, text=True, check=True)
        yield


def family(address):
    return socket.AF_INET6 if ":" in address else socket.AF_INET


@pytest.mark.parametrize(("address", "unrouted"), [("10.0.0.1", "10.0.1.1"), ("fd00::1", "fd01::1")])
def test_the_kernel_responds_for_a_closed_port_and_for_a_process_that_does_not_accept(address, unrouted):
    responses = {}
    with socket.create_server((address, 80), family=family(address)), closing(Probes()) as probes:
        probes.send([Target(address, 9), Target(address, 80), Target(address, 81), Target(unrouted, 9)])
        wait_until(lambda: responses.update(probes.collect()) or len(responses) >= 2)
    assert responses == {(address, 9): False, (address, 80): True}


def test_a_late_response_counts():
    with closing(Probes()) as probes:
        probes.send([Target("10.0.0.1", 81)])
        assert probes.collect() == {}
        probes.send([])
        subprocess.run(["nft", "flush ruleset"], check=True)
        assert wait_until(probes.collect) == {("10.0.0.1", 81): False}


def test_silent_probes_are_closed_after_some_rounds():
    with closing(Probes()) as probes:
        probes.send([Target("10.0.0.1", 81)])
        for _ in range(OPEN_ROUNDS):
            assert unanswered_addresses() == {"10.0.0.1"}
            probes.send([])
        assert unanswered_addresses() == set()


@pytest.mark.parametrize("prefix", ["10.0.0.", "fd00::"])
def test_unanswered_connections_are_found_in_sockets_and_in_conntrack(prefix):
    with ExitStack() as stack:
        stack.enter_context(socket.create_server((f"{prefix}1", 80), family=family(prefix)))
        stack.enter_context(socket.create_connection((f"{prefix}1", 80)))
        direct = stack.enter_context(socket.socket(family(prefix), socket.SOCK_STREAM | socket.SOCK_NONBLOCK))
        direct.connect_ex((f"{prefix}2", 81))
        datagrams = stack.enter_context(socket.socket(family(prefix), socket.SOCK_DGRAM))
        datagrams.sendto(b"untranslated", (f"{prefix}1", 82))
        datagrams.sendto(b"translated", (f"{prefix}4", 82))
        assert unanswered_addresses() == {f"{prefix}2", f"{prefix}3"}
