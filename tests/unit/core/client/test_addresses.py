"""The addresses with which `apply --wait` ends."""

import pytest

from tests.support.workloads import ingress, service
from windlass.client.rollout.addresses import ingress_addresses, service_addresses


def balanced(obj, **balancer):
    return obj | {"status": {"loadBalancer": {"ingress": [balancer]}}}


def with_port(cluster_ip="10.96.0.9", **port):
    found = service(ports=[port], clusterIP=cluster_ip)
    found["metadata"]["namespace"] = "shop"
    return found


@pytest.mark.parametrize(
    ("obj", "node", "expected"),
    [
        (with_port(port=80), "", ["http://10.96.0.9 on the nodes, http://web.shop in pods"]),
        (with_port(port=5432), "", ["10.96.0.9:5432 on the nodes, web.shop:5432 in pods"]),
        (with_port(port=80, cluster_ip="None"), "", []),
        (with_port(port=9000, name="https-api", nodePort=30001), "192.0.2.7", ["https://192.0.2.7:30001"]),
        (balanced(with_port(port=8080, nodePort=30001), ip="2001:db8::1"), "", ["http://[2001:db8::1]:8080"]),
        (balanced(with_port(port=53, protocol="UDP"), hostname="lb.example.org"), "", ["lb.example.org:53 (UDP)"]),
    ],
)
def test_a_service_has_the_outermost_address_of_each_port(obj, node, expected):
    assert list(service_addresses(obj, node)) == expected


def test_an_ingress_has_the_url_of_each_host():
    secure = ingress(tls=[{"hosts": ["web.example.org"]}])
    ports = [{"port": 8080}, {"port": 8443}]
    assert list(ingress_addresses(balanced(secure, ip="192.0.2.7", ports=ports))) == [
        "https://web.example.org:8443/ (the name must resolve to 192.0.2.7)"
    ]
    assert list(ingress_addresses(balanced(ingress(rules=[]), ip="192.0.2.7"))) == ["http://192.0.2.7/"]
