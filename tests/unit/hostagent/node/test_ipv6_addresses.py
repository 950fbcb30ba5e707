"""A node publishes the IPv6 addresses beside its own, and the others count them as that node's."""

import asyncio
import json
from types import SimpleNamespace
from unittest.mock import AsyncMock, Mock

import pytest

from windlass import NetworkDriverError
from windlass_hostagent.node import ipv6_addresses
from windlass_hostagent.node.ipv6_addresses import (
    IPV6_ADDRESSES,
    addresses_beside,
    publish_ipv6_addresses,
    source_addresses,
)

PODS = ["10.244.1.0/24", "fd00:244:0:1::/64"]
UPLINK = [
    {"local": "192.0.2.7"},
    {"local": "192.168.1.5"},
    {"local": "2001:db8::7"},
    {"local": "2001:db8::abc", "temporary": True},
    {"local": "2001:db8::30", "deprecated": True},
    {},
]
BRIDGE = [{"local": "10.244.1.1"}, {"local": "fd00:244:0:1::1"}]
LINKS = [{}, {"addr_info": UPLINK}, {"addr_info": BRIDGE}, {"addr_info": [{"local": "2001:db8:9::1"}]}]


@pytest.mark.parametrize(
    ("node_ip", "expected"),
    [("192.0.2.7", ["2001:db8::7", "2001:db8::abc"]), ("2001:db8::7", ["2001:db8::abc"]), ("10.244.1.1", [])],
)
def test_only_the_ipv6_addresses_of_the_nodes_link_are_published(node_ip, expected):
    assert addresses_beside(node_ip, LINKS, PODS) == expected


def test_only_single_ipv6_addresses_are_read():
    node = {
        "metadata": {"annotations": {IPV6_ADDRESSES: "::/0,192.168.1.5,fe80::1%eth0 accept,,2001:DB8::7"}},
        "status": {"addresses": [{"type": "InternalIP", "address": "192.0.2.7"}]},
    }
    assert source_addresses(node) == ["192.0.2.7", "2001:db8::7"]


async def test_the_node_is_written_when_its_addresses_change(monkeypatch):
    outputs = [NetworkDriverError("ip failed"), json.dumps(LINKS), json.dumps(LINKS), "[]"]
    monkeypatch.setattr(ipv6_addresses, "run_tool", Mock(side_effect=outputs))
    sleep = AsyncMock(side_effect=[None, None, None, asyncio.CancelledError])
    monkeypatch.setattr(ipv6_addresses, "housekeeping", lambda _clock: SimpleNamespace(sleep=sleep))
    written = []

    def note_node(node):
        context.node = node
        written.append(node["metadata"]["annotations"][IPV6_ADDRESSES])

    client = SimpleNamespace(patch=AsyncMock(side_effect=lambda _resource, _name, patch: patch))
    context = Mock(client=client, node=None, host_ips=["192.0.2.7"], note_node=note_node)
    with pytest.raises(asyncio.CancelledError):
        await publish_ipv6_addresses(context, PODS)
    assert written == ["2001:db8::7,2001:db8::abc", None]


async def test_a_cluster_without_ipv6_does_nothing():
    context = Mock(spec=[])
    assert await publish_ipv6_addresses(context, PODS[:1]) is None
