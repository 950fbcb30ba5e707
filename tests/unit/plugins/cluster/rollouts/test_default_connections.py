"""An upgrade names the tracked connections that could not be opened again. The flows here are only data."""

import socket
from types import SimpleNamespace

import pytest

from windlass_cluster.rollouts.upgrade.defaults import connections
from windlass_cluster.rollouts.upgrade.defaults.connections import LOCAL, Machine, find_in
from windlass_cluster.rollouts.upgrade.defaults.egress import has_no_way_out
from windlass_cluster.rollouts.upgrade.defaults.survey import ACCEPTED, RELEASE
from windlass_hostlib.host_access import METADATA_NAMESPACES, TRUSTED_SOURCES
from windlass_hostlib.hostnet.inbound.iptables_rules import read_iptables
from windlass_hostlib.hostnet.traffic import Port
from windlass_network.nftables.flows import Flow
from windlass_network.services.frontends import Endpoint

HOST, POD, VIP, NEIGHBOUR = "192.0.2.1", "10.244.0.2", "10.96.0.5", "192.0.2.7"
REMOTE_POD, PEER = "10.244.2.0", "192.0.2.2"
LINKS = {HOST: LOCAL, "172.17.0.2": "docker0", REMOTE_POD: "wlw0123abcd", PEER: "wlw0123abcd"}
FIREWALL = "-P INPUT DROP\n-A INPUT -s 10.244.0.0/16 -p tcp -m tcp --dport 6379 -j ACCEPT\n"


def found(sender, address, port, *, receiver="", rules=FIREWALL, on_pod=None, on_system=None, is_confined=False):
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
        link_to=lambda address: LINKS.get(address, "eth0"),
        is_confined=lambda _pod: is_confined,
    )
    target = Endpoint(address, port)
    flow = Flow(socket.IPPROTO_TCP, Endpoint(sender, 40000), target, Endpoint(receiver or address, port))
    return list(find_in([flow, flow], machine))


def test_a_pod_that_uses_a_denied_port_of_the_host_is_named():
    (message,) = found(POD, HOST, 5432)
    assert message.startswith(
        "pod shop/web: the firewall of node n1 would deny connections to the host's port 5432/tcp"
    )
    assert "`iptables -I INPUT -s 10.244.0.0/16 -p tcp --dport 5432 -j ACCEPT`" in message


@pytest.mark.parametrize("rules", [FIREWALL, "-P INPUT ACCEPT\n"])
def test_no_firewall_rule_is_offered_for_a_pod_without_a_network(rules):
    (message,) = found(POD, HOST, 5432, rules=rules, is_confined=True)
    assert "a network instead of `network_mode: none`" in message
    assert "iptables" not in message
    assert found(POD, HOST, 53, is_confined=True) == found(POD, NEIGHBOUR, 5432, is_confined=True) == []


@pytest.mark.parametrize(
    ("policies", "is_confined"),
    [
        ([("shop", "Egress", [])], True),
        ([("shop", "Egress", []), ("shop", "Egress", [{}])], False),
        ([("shop", "Ingress", []), ("other", "Egress", [])], False),
    ],
)
def test_only_egress_policies_without_rules_confine_a_pod(policies, is_confined):
    stored = [
        {"metadata": {"namespace": namespace}, "spec": {"policyTypes": [direction], "egress": rules}}
        for namespace, direction, rules in policies
    ]
    survey = SimpleNamespace(everything=lambda _path: stored)
    assert has_no_way_out(survey, running_pod("web", POD)) == is_confined


def test_so_are_pods_that_use_it_through_an_encrypted_tunnel():
    (message,) = found(REMOTE_POD, HOST, 5432)
    assert message.startswith("pods of other nodes: the firewall of node n1 would deny")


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
        ((REMOTE_POD, HOST, 5432), {"on_system": {ACCEPTED: RELEASE}}),
        ((REMOTE_POD, HOST, 10250), {}),
        ((PEER, HOST, 5432), {}),
        (("10.244.1.5", HOST, 5432), {}),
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


def running_pod(name, ip, phase="Running", ports=(), **spec):
    return {
        "metadata": {"namespace": "shop", "name": name, "uid": name},
        "spec": {"containers": [{"ports": [{"protocol": "TCP", **port} for port in ports]}], **spec},
        "status": {"phase": phase, "podIPs": [{"ip": ip}]},
    }


def node(name, number):
    status = {
        "addresses": [{"type": "InternalIP", "address": f"192.0.2.{number}"}],
        "daemonEndpoints": {"kubeletEndpoint": {"Port": 10250 + number}},
    }
    return {"metadata": {"name": name}, "spec": {"podCIDRs": [f"10.244.{number - 1}.0/24"]}, "status": status}


@pytest.mark.parametrize(
    ("tables", "simulated", "is_checked"),
    [("table inet windlass-bridge-wl0", 0, True), ("table inet windlass-bridge-wl0", 2, False), ("", 0, False)],
)
def test_the_ports_that_stay_open_are_read_from_the_cluster(monkeypatch, tables, simulated, is_checked):
    balanced = {"type": "LoadBalancer", "ports": [{"protocol": "TCP", "port": 8000, "nodePort": 30080}]}
    objects = {
        "nodes": [node("n2", 2), node("n1", 1)],
        "services": [{"spec": balanced}],
        "pods": [
            running_pod("web", POD, ports=[{"containerPort": 5432}, {"containerPort": 80, "hostPort": 8080}]),
            running_pod("ended", POD, "Succeeded"),
            running_pod("exporter", HOST, ports=[{"containerPort": 9100}], hostNetwork=True),
        ],
    }
    survey = SimpleNamespace(
        cluster=SimpleNamespace(nodes=simulated, node_name="n1", ingress=""),
        everything=lambda path: objects.get(path.partition("?")[0].rpartition("/")[2], []),
    )
    flows = [
        Flow(protocol, Endpoint(sender, 40000), Endpoint(HOST, port), Endpoint(HOST, port))
        for protocol in (socket.IPPROTO_TCP, socket.IPPROTO_ICMP)
        for sender in (POD, HOST)
        for port in (5432, 8000, 8080, 9100, 10251, 30080)
    ]
    monkeypatch.setattr(connections, "run_tool", lambda tool, *_: tables if tool == "nft" else '[{"type": "local"}]')
    monkeypatch.setattr(connections, "read_filters", lambda: [read_iptables(FIREWALL, "iptables-nft", "filter", 4)])
    monkeypatch.setattr(connections, "answered_flows", lambda: flows)
    messages = list(connections.find(survey))
    assert len(messages) == is_checked
    for message in messages:
        assert message.startswith("pod shop/web:")
        assert "-s 10.244.0.0/24 -p tcp --dport 5432 " in message
