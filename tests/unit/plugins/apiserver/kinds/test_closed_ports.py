"""Which published ports are reported as closed, from the record that an agent computes."""

from types import SimpleNamespace

import pytest

from tests.support.closed_ports import (
    ADDRESS,
    OPEN_8080,
    input_filter,
    node_with,
    published_pod,
    published_service,
    record_of,
)
from windlass.apimachinery.names import HOST_ADDRESS
from windlass.plugin.interfaces.proxy import NODE_ADDRESSES
from windlass_kinds.rules.firewalls import CLOSED_PORTS, MAX_CLOSURES, Closure, NodeFirewalls

DENY_ALL = record_of(input_filter())
PRIVATE = "172.31.0.1"
POOL = "198.51.100.64"


def closures(obj, *nodes):
    reader = SimpleNamespace(changed=lambda *_: (1, None), list=lambda _: nodes or [node_with(DENY_ALL)])
    return NodeFirewalls(reader).closures(obj)


def ports(obj, *nodes):
    return [closure.port for closure in closures(obj, *nodes)]


def balanced(address, *, is_of_node=False, **entry):
    conditions = [{"type": NODE_ADDRESSES, "message": address}] if is_of_node else []
    return published_service(status={"loadBalancer": {"ingress": [{"ip": address, **entry}]}, "conditions": conditions})


def workload(api_version, kind, spec):
    return {"apiVersion": api_version, "kind": kind, "metadata": {}, "spec": spec}


@pytest.mark.parametrize(
    ("obj", "expected"),
    [
        (published_service("NodePort"), ["30080/tcp"]),
        (published_service(), ["8080/tcp"]),
        (balanced(ADDRESS, is_of_node=True), ["8080/tcp"]),
        (balanced(POOL), ["8080/tcp"]),
        (published_service("ClusterIP", externalIPs=[POOL]), ["8080/tcp"]),
        (published_service("ClusterIP", annotations={HOST_ADDRESS: ADDRESS}), ["8080/tcp"]),
        (published_pod(), ["8080/tcp"]),
        (published_pod({"protocol": "UDP", "hostIP": ADDRESS}, nodeName="a"), ["8080/udp"]),
        (workload("apps/v1", "Deployment", {"template": published_pod()}), ["8080/tcp"]),
        (workload("batch/v1", "CronJob", {"jobTemplate": {"spec": {"template": published_pod()}}}), ["8080/tcp"]),
        (workload("example.org/v1", "Deployment", {"template": published_pod()}), []),
        (published_service("ClusterIP"), []),
        (published_service("ClusterIP", annotations={HOST_ADDRESS: "127.0.0.1"}), []),
        (published_service("ClusterIP", clusterIP="None", externalIPs=[POOL]), []),
        (published_service(loadBalancerClass="example.org/cloud"), []),
        (balanced(POOL, ipMode="Proxy"), ["30080/tcp"]),
        (balanced("", hostname="balancer.example.org"), ["30080/tcp"]),
        (balanced("198.51.100.11", is_of_node=True), []),
        (published_pod({"hostPort": 0}), []),
        (published_pod({"hostIP": "127.0.0.1"}), []),
        (published_pod({"hostIP": "::"}), []),
        (published_pod({"hostIP": "no address"}), []),
        (published_pod(hostNetwork=True), []),
        (published_pod(nodeName="b"), []),
        (published_pod(nodeSelector={"name": "b"}), []),
    ],
)
def test_what_a_firewall_that_denies_all_closes(obj, expected):
    assert ports(obj) == expected


def test_a_load_balancer_with_a_private_address_is_not_closed_by_the_firewall():
    node = node_with(DENY_ALL, address=PRIVATE)
    assert ports(published_service(), node) == []
    assert ports(balanced(PRIVATE, is_of_node=True), node) == []
    assert ports(published_service(annotations={HOST_ADDRESS: "0.0.0.0"}), node) == ["8080/tcp"]


@pytest.mark.parametrize(
    ("rule", "is_closed"),
    [
        ("-p tcp -m tcp --dport 8080 -j ACCEPT", False),
        ("-p tcp -m tcp --dport 8000:8080 -j ACCEPT", False),
        ("-p tcp -m tcp --dport 8080:9000 -j ACCEPT", False),
        ("-s 192.0.2.0/24 -p tcp -m tcp --dport 8080 -j ACCEPT", False),
        (f"-d {ADDRESS}/32 -p tcp -m tcp --dport 8080 -j ACCEPT", False),
        (f"-d {POOL}/32 -p tcp -m tcp --dport 8080 -j ACCEPT", True),
        ("-p udp -m udp --dport 8080 -j ACCEPT", True),
        ("-p tcp -m multiport --dports 8079,8081 -j ACCEPT", True),
        ("-s 10.244.1.0/24 -j ACCEPT", True),
        ("-s 198.51.100.11/32 -j ACCEPT", True),
        ("-i lo -j ACCEPT", True),
    ],
)
def test_a_rule_for_the_port_ends_the_report(rule, is_closed):
    record = record_of(input_filter(rule), cluster=["10.244.0.0/16", "198.51.100.11"])
    assert closures(published_pod(), node_with(record)) == [Closure("8080/tcp", ["a"], (OPEN_8080,))] * is_closed


def test_a_rule_for_a_pool_address_counts_only_for_that():
    node = node_with(record_of(input_filter(f"-d {POOL}/32 -j ACCEPT")))
    assert ports(balanced(POOL), node) == []
    assert ports(balanced("198.51.100.65"), node) == ["8080/tcp"]


def test_each_ip_version_that_is_served_gets_its_command():
    record = record_of(input_filter(), input_filter(version=6))
    dual = node_with(record, pod_ranges=["10.244.0.0/24", "fd00::/64"])
    assert closures(published_pod(), dual)[0].commands == (OPEN_8080, OPEN_8080.replace("ipt", "ip6t"))
    assert closures(published_pod(), node_with(record))[0].commands == (OPEN_8080,)


def test_nodes_with_the_same_command_are_named_together():
    other = {CLOSED_PORTS: DENY_ALL[CLOSED_PORTS].replace("iptables", "iptables-legacy")}
    nodes = [node_with(DENY_ALL, name) for name in "abcdefg"] + [node_with({}, "open"), node_with(other, "old")]
    most, old = closures(published_pod(), *nodes)
    assert most.cause == "port 8080/tcp is closed to other machines by the firewall of nodes a, b, c, d, e and 2 more"
    assert old.remedy == "run `iptables-legacy -I INPUT -p tcp --dport 8080 -j ACCEPT` as root on node old"


def test_no_node_is_read_for_an_object_that_publishes_nothing():
    assert NodeFirewalls(reader=None).closures(published_service("ClusterIP")) == []


def test_a_large_range_of_ports_gives_a_few_reports():
    service = published_service(ports=[{"port": port} for port in range(1000, 2000)])
    assert len(ports(service)) == MAX_CLOSURES


@pytest.mark.parametrize(
    "text",
    [
        *("", "[]", "{}", '{"addresses": 1, "closed": []}', '{"addresses": ["x"], "closed": [null]}'),
        DENY_ALL[CLOSED_PORTS].replace("iptables", r"\u001b[2J"),
        DENY_ALL[CLOSED_PORTS].replace("0.0.0.0", "nowhere"),
    ],
)
def test_an_invalid_record_of_one_node_affects_no_other(text):
    (closure,) = closures(published_pod(), node_with({CLOSED_PORTS: text}, "b"), node_with(DENY_ALL))
    assert closure.nodes == ["a"]


def test_a_port_that_only_one_ip_version_reaches_is_reported():
    dual = node_with(record_of(input_filter(version=6)), pod_ranges=["10.244.0.0/24", "fd00::/64"])
    assert closures(published_pod(), dual)[0].commands == (OPEN_8080.replace("ipt", "ip6t"),)
