"""An upgrade names the tracked connections that could not be opened again. The flows here are only data."""

import socket

import pytest

from windlass_cluster.rollouts.upgrade.defaults.connections import LOCAL, Machine, find_in
from windlass_cluster.rollouts.upgrade.defaults.survey import ACCEPTED, RELEASE
from windlass_hostlib.host_access import METADATA_NAMESPACES, TRUSTED_SOURCES
from windlass_hostlib.hostnet.inbound.iptables_rules import read_iptables
from windlass_hostlib.hostnet.traffic import Port
from windlass_network.nftables.flows import Flow
from windlass_network.services.frontends import Endpoint

HOST, POD, VIP, NEIGHBOUR = "192.0.2.1", "10.244.0.2", "10.96.0.5", "192.0.2.7"
FIREWALL = "-P INPUT DROP\n-A INPUT -s 10.244.0.0/16 -p tcp -m tcp --dport 6379 -j ACCEPT\n"


def found(sender, address, port, *, receiver="", rules=FIREWALL, on_pod=None, on_system=None):
    pod = {"metadata": {"namespace": "shop", "name": "web", "uid": "1", "annotations": on_pod}}
    machine = Machine(
        "n1",
        "wl0",
        pods={POD: pod},
        members=["10.244.0.0/16", "192.0.2.2"],
        cluster_ips={VIP},
        needed={Port("tcp", 10250), Port("tcp", 9100, HOST)},
        filters=[read_iptables(rules, "iptables-nft", "filter", 4)],
        system={"metadata": {"name": "kube-system", "annotations": on_system}},
        link_to=lambda address: {HOST: LOCAL, "172.17.0.2": "docker0"}.get(address, "eth0"),
    )
    target = Endpoint(address, port)
    flow = Flow(socket.IPPROTO_TCP, Endpoint(sender, 40000), target, Endpoint(receiver or address, port))
    return list(find_in([flow, flow], machine))


def test_a_pod_that_uses_a_denied_port_of_the_host_is_named():
    (message,) = found(POD, HOST, 5432)
    assert message.startswith(
        "pod shop/web: the firewall of node n1 would deny connections to the host's port 5432/tcp"
    )
    assert "`iptables -I INPUT -p tcp --dport 5432 -j ACCEPT`" in message


def test_a_pod_that_uses_the_metadata_is_named():
    (message,) = found(POD, "100.100.100.200", 80, on_system={METADATA_NAMESPACES: "backup"})
    assert message.startswith("pod shop/web: the cloud's metadata service would be blocked")
    assert f"namespace kube-system {METADATA_NAMESPACES}=backup,shop`" in message


@pytest.mark.parametrize("target", [POD, VIP])
def test_a_machine_that_routes_to_pods_is_named(target):
    (message,) = found(NEIGHBOUR, target, 80, receiver=POD, on_system={TRUSTED_SOURCES: "198.51.100.0/24"})
    assert f"{TRUSTED_SOURCES}={NEIGHBOUR},198.51.100.0/24`" in message


@pytest.mark.parametrize(
    ("flow", "options"),
    [
        ((POD, HOST, 5432), {"rules": "-P INPUT ACCEPT\n"}),
        ((POD, HOST, 5432), {"on_pod": {ACCEPTED: RELEASE}}),
        ((POD, HOST, 6379), {}),
        ((POD, HOST, 10250), {}),
        ((POD, HOST, 9100), {}),
        ((POD, HOST, 30080), {"receiver": "10.244.0.3"}),
        ((POD, NEIGHBOUR, 5432), {}),
        ((POD, "100.100.100.200", 53), {}),
        ((POD, "100.100.100.200", 80), {"on_system": {METADATA_NAMESPACES: "shop"}}),
        ((NEIGHBOUR, HOST, 30080), {"receiver": POD}),
        ((NEIGHBOUR, POD, 80), {"on_system": {TRUSTED_SOURCES: "192.0.2.0/24"}}),
        ((NEIGHBOUR, POD, 80), {"on_system": {ACCEPTED: RELEASE}}),
        (("192.0.2.2", POD, 80), {}),
        (("10.244.1.5", POD, 80), {}),
        (("172.17.0.2", POD, 80), {}),
        ((HOST, VIP, 80), {"receiver": POD}),
    ],
)
def test_a_connection_that_stays_possible_or_is_accepted_is_not_named(flow, options):
    assert found(*flow, **options) == []
