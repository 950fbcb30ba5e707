"""The agent records what its firewall closes, and costs nothing without one."""

import asyncio
from types import SimpleNamespace
from unittest.mock import AsyncMock, Mock

import pytest

from tests.support.closed_ports import OUTSIDE, input_filter, node_with, record_of
from windlass import NetworkDriverError
from windlass.clock import SystemClock
from windlass_hostagent.services import closed_ranges, firewall_record
from windlass_hostlib.hostnet.inbound.outside import Outside, outside_of
from windlass_kinds.rules.firewalls import CLOSED_PORTS
from windlass_network.nftables.gate import keeper as gate


class Node:
    """The agent's context, the proxy and the API server in one."""

    node_name = "a"

    def __init__(self):
        self.node = node_with({})
        self.host_filters = []
        self.host_filters_changed = asyncio.Event()
        self.written = asyncio.Queue()
        self.clock = SystemClock()
        self.client = SimpleNamespace(patch=AsyncMock(side_effect=self._patched))
        self.read_outside = Mock(return_value=OUTSIDE)
        self.record = firewall_record.FirewallRecord(self, self, [], list)

    def note_node(self, node):
        self.node = node
        self.written.put_nowait(node["metadata"]["annotations"])

    def _patched(self, _resource, _name, patch):
        return node_with({key: value for key, value in patch["metadata"]["annotations"].items() if value})

    async def synced(self, filters):
        self.host_filters = filters
        await self.record.sync()
        return self.node["metadata"]["annotations"]


@pytest.fixture
def node(monkeypatch):
    node = Node()
    monkeypatch.setattr(firewall_record, "read_outside", node.read_outside)
    return node


async def test_nothing_is_read_or_written_without_a_firewall(node):
    assert await node.synced([]) == {}
    assert (node.read_outside.call_count, node.client.patch.call_count) == (0, 0)


async def test_the_record_follows_the_firewall_with_one_write_for_each_change(node):
    allowing = input_filter("-p tcp -m tcp --dport 80 -j ACCEPT")
    for found in (input_filter(), input_filter(), allowing, allowing):
        assert await node.synced([found]) == record_of(found)
    assert await node.synced(gate.CLOSED) == record_of(allowing)
    assert await node.synced([]) == {}
    assert node.client.patch.call_count == 3


async def test_a_change_is_recorded_without_polling_and_after_a_failure(node, monkeypatch):
    monkeypatch.setattr(firewall_record, "REFRESH_SECONDS", None)
    monkeypatch.setattr(firewall_record, "RETRY_SECONDS", 0)
    node.read_outside.side_effect = [NetworkDriverError("ip failed"), OUTSIDE]
    node.host_filters = [input_filter()]
    async with asyncio.TaskGroup() as group:
        running = group.create_task(node.record.run())
        assert await node.written.get() == record_of(input_filter())
        node.host_filters = []
        node.host_filters_changed.set()
        assert await node.written.get() == {}
        assert not node.host_filters_changed.is_set()
        running.cancel()


async def test_a_firewall_that_only_bans_some_clients_leaves_no_record(node):
    assert await node.synced([input_filter("-s 192.0.2.7/32 -j DROP", policy="ACCEPT")]) == {}


async def test_a_new_address_of_the_host_is_recorded(node):
    await node.synced([input_filter()])
    node.read_outside.return_value = Outside(["eth0"], ["203.0.113.5"])
    assert "203.0.113.5" in (await node.synced([input_filter()]))[CLOSED_PORTS]


async def test_another_proxy_removes_the_record(node):
    await node.synced([input_filter()])
    await firewall_record.FirewallRecord(node, object(), [], list).run()
    assert node.node["metadata"]["annotations"] == {}


def test_what_was_not_tried_is_not_called_closed(monkeypatch):
    monkeypatch.setattr(closed_ranges, "MAX_TRIES", 1)
    found = input_filter("-d 10.0.0.1/32 -p tcp -m tcp --dport 80 -j ACCEPT")
    (ranges,) = closed_ranges.summarize([found], OUTSIDE, []).closed
    assert (ranges.addresses, ranges.ports) == ([("10.0.0.2", "223.255.255.255")], ((1, 79),))


def test_rules_for_multicast_and_for_port_0_do_not_extend_the_ranges():
    found = input_filter("-d 239.255.255.250/32 -p udp -m udp --dport 0:1900 -j ACCEPT")
    for ranges in closed_ranges.summarize([found], OUTSIDE, []).closed:
        assert (ranges.addresses, ranges.ports) == ([("0.0.0.0", "223.255.255.255")], ((1, 65535),))


def test_only_links_to_other_machines_are_outside():
    def link(name, address, *flags, **entry):
        return {"ifname": name, "flags": flags, "addr_info": [{}, {"local": address, **entry}]}

    links = [
        *(link("wlp2s0", "192.0.2.1"), link("br-lan", "2001:db8::1"), {}),
        *(link("wl0", "10.244.0.1"), link("wlw0", "240.0.0.1"), link("windlass-node", "172.31.0.1")),
        *(
            link("docker0", "172.17.0.1"),
            link("br-0123456789ab", "172.18.0.1"),
            link("virbr0", "10.0.0.1", "NO-CARRIER"),
        ),
        *(link("eth1", "192.0.2.64", deprecated=True), link("eth2", "2001:db8::2", temporary=True)),
    ]
    assert outside_of(links, ["10.244.0.0/16"]) == Outside(["wlp2s0", "br-lan"], ["192.0.2.1", "2001:db8::1"])
