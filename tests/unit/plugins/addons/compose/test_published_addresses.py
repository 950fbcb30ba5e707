"""A port that is published on one address is served on no other, from the Compose file to the node's proxy."""

import pytest

from tests.support.compose import of_kind, translated
from windlass.plugin.interfaces.proxy import NodeProxyConfig, PodPorts
from windlass_hostagent.pods.steps.network import network_pod
from windlass_network.nftables.node_ports import plan_node_ports
from windlass_network.services.frontends import plan_frontends

NODE_IP = "192.0.2.1"
NODE = NodeProxyConfig("node1", [NODE_IP], ["10.244.0.0/24"], ["10.96.0.0/12"])


def pod_publishing(**address):
    port = {"target": 5432, "published": "15432", "mode": "host", **address}
    translation = translated({"services": {"db": {"image": "db:1", "ports": [port]}}})
    assert not [name for name in of_kind(translation, "Service") if name.endswith("published")]
    (workload,) = of_kind(translation, "Deployment").values()
    status = {"podIPs": [{"ip": "10.244.0.5"}, {"ip": "fd00::5"}]}
    metadata = {"name": "db", "namespace": "shop", "uid": "db"}
    return {"metadata": metadata, "spec": workload["spec"]["template"]["spec"], "status": status}


def served_addresses(pod):
    """Return where the proxy serves the pod's host port. The empty address stands for all."""
    frontends, problems = plan_frontends(PodPorts(pod), NODE)
    assert problems == []
    plan = plan_node_ports(("shop", "pod/db"), frontends, (), NODE)
    return {frontend.address for frontend in (*plan.rules, *plan.sockets.values())}


@pytest.mark.parametrize("address", ["127.0.0.1", "127.0.0.2", "::1", NODE_IP])
def test_a_host_mode_port_is_served_only_on_its_address(address):
    pod = pod_publishing(host_ip=address)
    assert served_addresses(pod) == {address}
    assert [(port.host_ip, port.host_port) for port in network_pod(pod).port_mappings] == [(address, 15432)]


@pytest.mark.parametrize("address", [{}, {"host_ip": "0.0.0.0"}, {"host_ip": "::"}])
def test_a_host_mode_port_without_an_address_is_served_on_all(address):
    assert served_addresses(pod_publishing(**address)) >= {"", NODE_IP, "127.0.0.1"}


@pytest.mark.parametrize("mode", ["host", "ingress"])
@pytest.mark.parametrize(("address", "is_open"), [("127.0.0.1", False), (NODE_IP, True)])
def test_a_loopback_port_is_not_opened_to_other_networks(mode, address, is_open):
    port = {"target": 5432, "published": "15432", "mode": mode, "host_ip": address}
    services = {"db": {"image": "db:1", "ports": [port], "networks": ["back"]}, "web": {"image": "web:1"}}
    policies = of_kind(translated({"services": services, "networks": {"back": {}}}), "NetworkPolicy")
    rules = [rule for policy in policies.values() for rule in policy["spec"].get("ingress") or ()]
    assert rules
    assert any("from" not in rule for rule in rules) is is_open
