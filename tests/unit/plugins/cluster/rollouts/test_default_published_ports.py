"""An upgrade names the published ports that a machine's firewall would close."""

from types import SimpleNamespace

import pytest

from tests.support.closed_ports import OPEN_8080, OUTSIDE, input_filter, node_with, published_pod, published_service
from windlass.plugin.interfaces.proxy import NODE_ADDRESSES
from windlass_cluster.rollouts.upgrade.defaults import conflicts, published_ports
from windlass_cluster.rollouts.upgrade.defaults.survey import ACCEPTED, RELEASE, Survey


@pytest.fixture
def found(monkeypatch):
    def find(obj, *rules, policy="DROP", tables="table inet windlass\n", nodes=0, version=4):
        filters = [input_filter(*rules, policy=policy, version=version)]
        monkeypatch.setattr(published_ports, "read_filters", lambda: filters)
        monkeypatch.setattr(published_ports, "read_outside", lambda _: OUTSIDE)
        monkeypatch.setattr(published_ports, "can", lambda _: True)
        monkeypatch.setattr(published_ports, "find_tool", str)
        monkeypatch.setattr(published_ports, "run_tool", lambda *_: tables)
        path = "/api/v1/services" if obj["kind"] == "Service" else "/api/v1/pods?fieldSelector=spec.nodeName%3Da"
        listed = {key: value for key, value in obj.items() if key not in ("apiVersion", "kind")}
        served = {"/api/v1/nodes": [node_with({}, "b", "198.51.100.11"), node_with({})], path: [listed]}
        api = SimpleNamespace(get=lambda path: {"items": served.get(path)})
        cluster = SimpleNamespace(node_name="a", nodes=nodes, runtime="process")
        return list(published_ports.find(Survey(cluster, None, api)))

    return find


@pytest.mark.parametrize("obj", [published_service(), published_pod(nodeName="a")])
def test_a_port_is_named_with_its_node_and_its_command(found, obj):
    kind = obj["kind"].lower()
    (message,) = found(obj, "-s 198.51.100.11/32 -j ACCEPT")
    assert message == (
        f"the firewall of node a would close port 8080/tcp of {kind} shop/web to other machines. Keep it open with "
        f"`{OPEN_8080}` there, or accept this with `kubectl annotate -n shop {kind} web {ACCEPTED}={RELEASE}`"
    )


def test_the_node_port_is_named_if_it_is_the_only_way_to_a_load_balancer(found):
    conditions = [{"type": NODE_ADDRESSES, "message": "172.31.0.1"}]
    private = published_service(status={"loadBalancer": {"ingress": [{"ip": "172.31.0.1"}]}, "conditions": conditions})
    (message,) = found(private)
    assert "would close port 30080/tcp of service shop/web" in message


def test_a_rule_for_the_port_is_the_remedy_even_if_it_names_a_source(found):
    assert found(published_service(), "-p tcp -m tcp --dport 8080 -j ACCEPT") == []
    assert found(published_service(), "-s 192.0.2.0/24 -p tcp -m tcp --dport 8080 -j ACCEPT") == []


def test_a_network_that_is_trusted_with_every_port_does_not_hide_the_change(found):
    (message,) = found(published_service(), "-s 100.64.0.0/10 -j ACCEPT")
    assert "to all but 100.64.0.0/10." in message


@pytest.mark.parametrize(("version", "tool"), [(4, "iptables"), (6, "ip6tables")])
def test_a_port_is_named_if_only_one_ip_version_would_close(found, version, tool):
    (message,) = found(published_service("NodePort", ipFamilies=["IPv4", "IPv6"]), version=version)
    assert f"with `{tool} -I INPUT -p tcp --dport 30080 -j ACCEPT` there" in message


def test_an_ipv6_address_does_not_hide_that_ipv4_would_close(found):
    (message,) = found(
        published_service("NodePort", ipFamilies=["IPv4", "IPv6"]), "-d 198.51.100.10/32 -j DROP", policy="ACCEPT"
    )
    assert "`iptables -I INPUT -p tcp --dport 30080 -j ACCEPT`" in message


def test_what_does_not_change_is_not_named(found):
    assert found(published_service(), policy="ACCEPT") == []
    assert found(published_service(), tables="table ip filter\n") == []
    assert found(published_service(), nodes=2) == []
    assert found(published_service(annotations={ACCEPTED: RELEASE})) == []
    assert found(published_pod(phase="Succeeded")) == []
    assert found(published_pod({"hostIP": "127.0.0.1"})) == []


def test_an_upgrade_runs_the_check():
    assert published_ports.find in conflicts.CHECKS
