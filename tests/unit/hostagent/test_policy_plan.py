"""Resolving a NetworkPolicy to the addresses and ports of one node."""

import cProfile
import ipaddress

import pytest
from hypothesis import given
from hypothesis import strategies as st

from windlass.plugin.interfaces.policy import Place, PolicyRule, PolicyState, PortRange
from windlass_hostagent.policies.plan import LocalPod, blocks_of, plan_policy


def test_of_slices_only_addresses_and_numbered_ports_reach_the_driver():
    slices = [
        {"addressType": "FQDN", "endpoints": [{"addresses": ["a.example"]}], "ports": [{"port": 80}]},
        {
            "addressType": "IPv6",
            "endpoints": [{"addresses": ["FD00::0.0.0.2"]}],
            "ports": [{"name": "any"}, {"port": 80}],
        },
    ]
    spec = {"policyTypes": ["Egress"], "egress": [{"to": [{"podSelector": {}}], "ports": [{"port": "http"}]}]}
    (rule,) = plan_policy({"spec": spec}, [LocalPod({"metadata": {}}, ("10.0.0.1",))], lambda _: slices).egress
    assert (rule.peers, rule.places) == ({"fd00::2"}, {Place("fd00::2", "TCP", 80)})


def test_exceptions_cost_in_proportion_to_their_number():
    def calls(count):
        with cProfile.Profile() as profile:
            blocks_of([{"cidr": "10.0.0.0/8", "except": [f"10.{n}.0.1/32" for n in range(count)]}])
        return sum(one.callcount for one in profile.getstats())

    assert calls(200) < 20 * calls(20)


@given(st.lists(st.builds("255.255.255.{}/{}".format, st.integers(0, 255), st.integers(25, 32))))
def test_a_block_is_all_but_its_exceptions(exceptions):
    def addresses(cidrs):
        return [one for text in cidrs for one in ipaddress.ip_network(text, strict=False)]

    whole = "255.255.255.0/24"
    found = addresses(blocks_of([{"cidr": whole, "except": exceptions}]))
    assert found == sorted(set(addresses([whole])) - set(addresses(exceptions)))


def local_pod(app, *addresses):
    ports = [
        {"name": "http", "containerPort": 8080},
        {"name": "dns", "containerPort": 53, "protocol": "UDP"},
    ]
    pod = {"metadata": {"labels": {"app": app}}, "spec": {"containers": [{"name": "bare"}, {"ports": ports}]}}
    return LocalPod(pod, addresses)


def plan(pods, slices=(), **spec):
    return plan_policy({"spec": {"podSelector": {"matchLabels": {"app": "web"}}, **spec}}, pods, lambda _: slices)


WEB = local_pod("web", "10.0.0.1")


@pytest.mark.parametrize(
    ("types", "ingress", "egress"),
    [(["Ingress"], (), None), (["Egress"], None, ()), (["Ingress", "Egress"], (), ())],
)
def test_a_policy_type_without_rules_denies_all_traffic(types, ingress, egress):
    state = plan([WEB, local_pod("db", "10.0.0.2")], policyTypes=types)
    on_node = None if egress is None else frozenset()
    assert state == PolicyState(frozenset({"10.0.0.1"}), ingress, egress, node_places=on_node)


def test_a_policy_without_a_selected_address_has_no_state():
    assert plan([local_pod("web"), local_pod("db", "10.0.0.2")], policyTypes=["Ingress"]) is None


BLOCK = {"ipBlock": {"cidr": "fd00::1/64"}}


@pytest.mark.parametrize(
    ("rule", "expected"),
    [
        ({}, PolicyRule()),
        ({"from": [BLOCK]}, PolicyRule(blocks=("fd00::/64",))),
        ({"from": [{"ipBlock": {"cidr": "10.0.0.9/32"}}]}, PolicyRule(blocks=("10.0.0.9/32",))),
        ({"from": [BLOCK, {"podSelector": {}}]}, PolicyRule(frozenset({"10.0.0.2"}), ("fd00::/64",))),
        ({"ports": [{"port": 80}]}, PolicyRule(ports=(PortRange("TCP", 80, 80),))),
        ({"ports": [{"port": 80, "endPort": 90}]}, PolicyRule(ports=(PortRange("TCP", 80, 90),))),
        ({"ports": [{"protocol": "UDP"}]}, PolicyRule(ports=(PortRange("UDP"),))),
        ({"ports": [{"port": "dns"}]}, PolicyRule(ports=(), places=frozenset())),
        (
            {"ports": [{"port": "dns", "protocol": "UDP"}, {"port": "http"}]},
            PolicyRule(ports=(), places=frozenset({Place("10.0.0.1", "UDP", 53), Place("10.0.0.1", "TCP", 8080)})),
        ),
    ],
)
def test_an_ingress_rule_resolves_to_addresses_and_ports(rule, expected):
    slices = [{"addressType": "IPv4"}, {"addressType": "IPv4", "endpoints": [{"addresses": ["10.0.0.2"]}]}]
    assert plan([WEB], slices, policyTypes=["Ingress"], ingress=[rule]).ingress == (expected,)


def test_a_named_egress_port_keeps_its_protocol_and_must_be_in_range():
    ports = [{"port": number, "protocol": "UDP"} for number in (0, 1, 65535, 65536)]
    endpoints = [{"addresses": ["10.0.0.2"]}]
    slices = [{"addressType": "IPv4", "endpoints": endpoints, "ports": listed} for listed in (ports, None)]
    (rule,) = plan([WEB], slices, policyTypes=["Egress"], egress=[{"ports": [{"port": "dns"}]}]).egress
    assert rule.places == {Place("10.0.0.2", "UDP", 1), Place("10.0.0.2", "UDP", 65535)}
