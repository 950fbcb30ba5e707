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


def test_by_default_nothing_is_filtered():
    assert rules("prerouting") == rules("forward") == rules("output") == []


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
    assert rules(chain, host, routed=[ip_network("10.0.1.0/24")]) == [
        "ct state new ip daddr { 10.0.2.0/23, 10.96.0.0/23 } rt ip nexthop 192.0.2.1 goto unrouted"
    ]
    assert rules(chain, host, cluster_cidrs=["10.0.0.0/24"], service_cidrs=[]) == []


@pytest.mark.parametrize("is_unbridged", [False, True])
def test_only_trusted_links_reach_the_node_address_and_cluster_ips(is_unbridged):
    host = HostRoutes(specific=[Route(ip_network("fd96::/64"), 2)])
    found = rules(
        "prerouting", host, private_address="10.9.0.1", trusted_links=["lo", "wl0"], is_unbridged=is_unbridged
    )
    assert found == [
        *['iifname "veth*" ip saddr 10.0.0.0/24 accept'] * is_unbridged,
        'ip daddr 10.9.0.1 iifname != { "lo", "wl0" } drop',
        'ip daddr { 10.96.0.0/23 } iifname != { "lo", "wl0" } ct state new fib daddr type != local drop',
    ]


def test_closed_links_forward_only_published_ports():
    """A name that nft would not read as plain text is left out."""
    between = 'meta nfproto ipv4 iifname { "eth0", "eth1" } oifname { "eth0", "eth1" }'
    found = rules("forward", closed_links={4: ["eth0", 'a"b', "eth1"], 6: []})
    assert found == [f"{between} ct status dnat accept", f"{between} drop"]
