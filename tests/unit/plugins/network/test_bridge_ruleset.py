"""The rules of the bridge driver's nftables table."""

import re
from dataclasses import replace
from ipaddress import ip_network

import pytest

from windlass_network.bridge.ruleset import TablePlan, ruleset
from windlass_network.host_routes import HostRoutes, Route

PLAN = TablePlan("wl0", [ip_network("10.0.0.0/24")], ["10.0.0.0/22"], ["10.96.0.0/23", "fd96::/112"])
DEFAULTS = [Route(ip_network("0.0.0.0/0"), 2, "192.0.2.1"), Route(ip_network("::/0"), 2)]


def rules(chain, host=None, **changes):
    """Return a chain's rules, without its hook."""
    text = ruleset(replace(PLAN, **changes), host or HostRoutes())
    return re.search(rf"chain {chain} {{\n(.*?)\n}}", text, re.DOTALL)[1].splitlines()[1:]


def others(chain, host=None, **changes):
    """Return those that lead neither to the chain for the metadata nor to that for other machines."""
    return [rule for rule in rules(chain, host, **changes) if not rule.endswith(("metadata", "members-only"))]


def test_by_default_only_the_metadata_and_other_machines_are_filtered():
    assert rules("prerouting") == others("input") == others("forward") == rules("output") == []


def test_a_metadata_address_in_the_pods_range_belongs_to_a_pod():
    assert "fd00:42::42" in " ".join(rules("forward"))
    assert "fd00:42::42" not in " ".join(rules("forward", cluster_cidrs=["fd00:42::/56"]))


def test_pods_outside_the_bridge_are_guarded_by_address():
    found = set(rules("forward", is_unbridged=True)) - set(rules("forward"))
    assert {re.sub(r"daddr {.*169\.254\.0\.0/16.*}", "daddr METADATA", rule) for rule in found} == {
        'iifname "veth*" ip saddr { 10.0.0.0/24 } ip daddr METADATA jump metadata',
        'oifname "veth*" ip daddr { 10.0.0.0/24 } ct state invalid,untracked jump members-only',
        'oifname "veth*" ip daddr { 10.0.0.0/24 } ct status & dnat == 0 jump members-only',
    }


@pytest.mark.parametrize(("gateway", "is_guarded"), [("", False), ("192.0.2.9", True)])
def test_cluster_ips_are_guarded_unless_they_are_in_a_local_network(gateway, is_guarded):
    host = HostRoutes(specific=[Route(ip_network("10.96.0.0/16"), 2, gateway)])
    assert any("10.96.0.0/23" in rule for rule in rules("forward", host)) == is_guarded


def test_masquerading_can_be_disabled():
    assert rules("postrouting", masquerade=False) == []


@pytest.mark.parametrize(
    ("gateway", "pods"), [("", "10.0.0.0/23, 10.8.0.0/24"), ("192.0.2.9", "10.0.0.0/22, 10.8.0.0/24")]
)
def test_a_local_network_in_the_pod_range_is_masqueraded(gateway, pods):
    host = HostRoutes(specific=[Route(ip_network("10.0.2.0/23"), 2, gateway)])
    found = rules("postrouting", host, routed=[ip_network("10.8.0.0/24"), ip_network("fd00::/64")])
    assert found == [f'ip saddr {{ 10.0.0.0/24 }} ip daddr != {{ {pods} }} oifname != "wl0" masquerade']


@pytest.mark.parametrize("chain", ["forward", "output"])
def test_unassigned_cluster_addresses_do_not_reach_the_default_gateway(chain):
    host = HostRoutes(defaults=DEFAULTS)
    assert others(chain, host, routed=[ip_network("10.0.1.0/24")]) == [
        "ct state new ip daddr { 10.0.2.0/23, 10.96.0.0/23 } rt ip nexthop 192.0.2.1 goto unrouted"
    ]
    assert others(chain, host, cluster_cidrs=["10.0.0.0/24"], service_cidrs=[]) == []


@pytest.mark.parametrize("is_unbridged", [False, True])
def test_only_trusted_links_reach_the_node_address(is_unbridged):
    host = HostRoutes(specific=[Route(ip_network("fd96::/64"), 2)])
    found = rules(
        "prerouting", host, private_address="10.9.0.1", trusted_links=["lo", "wl0"], is_unbridged=is_unbridged
    )
    assert found == [
        *['iifname "veth*" ip saddr { 10.0.0.0/24 } accept'] * is_unbridged,
        'ip daddr 10.9.0.1 iifname != { "lo", "wl0" } drop',
    ]


def test_closed_links_forward_only_published_ports():
    """A name that nft would not read as plain text is left out."""
    between = 'meta nfproto ipv4 iifname { "eth0", "eth1" } oifname { "eth0", "eth1" }'
    found = others("forward", closed_links={4: ["eth0", 'a"b', "eth1"], 6: []})
    assert found == [f"{between} ct status dnat accept", f"{between} drop"]
