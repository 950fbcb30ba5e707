"""Node n1 probes the others, in a simulated network and on a simulated clock."""

import asyncio
import errno

import pytest
from prometheus_client import REGISTRY

from tests.support.reachability import (
    SimulatedNetwork,
    addresses_of,
    cluster_caches,
    endpoint_slice,
    host_ip,
    node,
    pod_ip,
    pod_on,
)
from windlass.tcp_probes import ROUND_SECONDS
from windlass.testing.clock import FakeClock
from windlass_hostlib.reachability.detector import ROUTINE_PEERS, URGENT_PEERS, State
from windlass_hostlib.reachability.monitor import ReachabilityMonitor
from windlass_hostlib.reachability.verdicts import FILE, read_verdicts

DEADLINE_SECONDS = 4
"""Leaves a second of the promised five for the proxy."""


class Node:
    def __init__(self, directory):
        self.directory, self.clock, self.network = directory, FakeClock(), SimulatedNetwork()
        self.unanswered, self.changes, self.task = set(), [], None

    async def join(self, size, *, silent=(), **options):
        self.nodes, self.slices = cluster_caches(self.clock, size, **options)
        self.network.responding = addresses_of(*range(1, size + 1)) - set(silent)
        await self.restart()
        await self.clock.advance(ROUND_SECONDS * (2 + size // ROUTINE_PEERS))

    async def restart(self):
        await self.stop()
        self.monitor = ReachabilityMonitor(self.nodes, self.slices, self.clock, directory=self.directory, own_name="n1")
        self.monitor.on_change(lambda slices: self.changes.append({one["metadata"]["name"] for one in slices}))
        self.task = asyncio.create_task(self.monitor.run())
        await self.clock.settle()

    async def stop(self):
        if self.task is not None:
            self.task.cancel()
            with pytest.raises(asyncio.CancelledError):
                await self.task

    async def silence(self, addresses, seconds=DEADLINE_SECONDS):
        self.network.responding -= set(addresses)
        await self.clock.advance(seconds)

    def usable(self, name="web-0"):
        (found,) = self.monitor.usable([self.slices.get("default", name)])
        return [one.get("nodeName") or one["addresses"][0] for one in found["endpoints"]]


@pytest.fixture
async def n1(tmp_path, monkeypatch):
    async def inline(function, *arguments):
        return function(*arguments)

    found = Node(tmp_path)
    monkeypatch.setattr("windlass_hostlib.reachability.monitor.Probes", found.network.probes)
    monkeypatch.setattr("windlass_hostlib.reachability.monitor.unanswered_addresses", lambda: found.unanswered)
    monkeypatch.setattr(asyncio, "to_thread", inline)  # the simulated clock does not wait for threads
    yield found
    await found.stop()


@pytest.mark.parametrize("phase", [0.01, 0.4, 0.79])
async def test_a_dead_node_loses_its_traffic_in_time_and_gets_it_back(n1, phase):
    await n1.join(3, api_servers=(1, 2, 3))
    await n1.clock.advance(phase)
    await n1.silence(addresses_of(2))
    assert n1.usable() == ["n1", "n3"]
    assert n1.usable("kubernetes") == [host_ip(1), host_ip(3)]
    assert n1.changes == [{"web-0", "kubernetes"}]
    assert REGISTRY.get_sample_value("windlass_hostagent_peers", {"state": "unreachable"}) == 1
    n1.network.responding |= addresses_of(2)
    await n1.clock.advance(2 * ROUND_SECONDS)
    assert n1.usable() == ["n1", "n2", "n3"]
    assert len(n1.changes) == 2


async def test_a_single_node_sends_and_writes_nothing_until_a_second_joins(n1):
    await n1.join(1)
    assert (n1.network.rounds, n1.clock.sleepers(), list(n1.directory.iterdir())) == ([], 0, [])
    n1.nodes.put(node(2))
    await n1.clock.settle()
    assert {target.address for target in n1.network.rounds[0]} == {pod_ip(2, 1), host_ip(2)}


async def test_a_healthy_cluster_costs_one_probe_per_peer_and_no_write(n1):
    await n1.join(3)
    (n1.directory / FILE).unlink()
    await n1.clock.advance(10)
    assert n1.network.rounds[-1] == {(pod_ip(2, 1), 9), (pod_ip(3, 1), 9)}
    assert not (n1.directory / FILE).exists()


async def test_losing_two_probes_of_three_changes_nothing(n1):
    await n1.join(3)
    await n1.clock.advance(ROUND_SECONDS / 2)
    for _ in range(10):
        await n1.silence(addresses_of(2), 2 * ROUND_SECONDS)
        n1.network.responding |= addresses_of(2)
        await n1.clock.advance(ROUND_SECONDS)
    assert n1.changes == []


async def test_a_stall_of_this_process_is_not_blamed_on_a_peer(n1):
    await n1.join(3)
    await n1.silence(addresses_of(2), ROUND_SECONDS)
    n1.clock.move(60)
    n1.network.responding |= addresses_of(2)
    await n1.clock.advance(10)
    assert n1.changes == []


async def test_a_node_that_never_responds_keeps_its_traffic(n1):
    """A firewall drops the probes, and a NetworkPolicy admits only pods."""
    await n1.join(3, silent=addresses_of(2))
    await n1.clock.advance(30)
    assert n1.changes == []
    assert n1.monitor.statistics() == {State.UNKNOWN: 1, State.REACHABLE: 1}


async def test_a_new_firewall_that_passes_pod_traffic_changes_nothing_and_the_pods_are_left_alone(n1):
    await n1.join(3)
    await n1.silence({pod_ip(2, 1), host_ip(2)}, 30)
    assert n1.changes == []
    assert read_verdicts(n1.directory)["n2"] == (State.UNKNOWN, "")
    assert sum((pod_ip(2), 8080) in targets for targets in n1.network.rounds) == 2


async def test_a_broken_tunnel_counts_although_the_machine_responds(n1):
    await n1.join(3, api_servers=(1, 2))
    await n1.silence({pod_ip(2, 1), pod_ip(2)}, 30)
    assert n1.usable() == ["n1", "n3"]


async def test_without_a_pod_gateway_the_nodes_address_is_probed(n1):
    await n1.join(3, silent={pod_ip(2, 1)})
    await n1.silence(addresses_of(2))
    assert n1.usable() == ["n1", "n3"]


async def test_a_rebooted_node_whose_pods_are_silent_must_respond_for_a_while(n1):
    await n1.join(3)
    await n1.silence(addresses_of(2))
    n1.network.responding |= {pod_ip(2, 1), host_ip(2)}
    await n1.clock.advance(4)
    assert n1.usable() == ["n1", "n3"]
    await n1.clock.advance(2)
    assert n1.usable() == ["n1", "n2", "n3"]


async def test_verdicts_survive_a_restart_even_before_the_nodes_are_listed(n1):
    await n1.join(3)
    await n1.silence(addresses_of(2), DEADLINE_SECONDS + ROUND_SECONDS)
    await n1.stop()
    n1.network.responding -= addresses_of(3)
    n1.nodes, _ = cluster_caches(n1.clock, 0)
    n1.nodes.has_synced = False
    await n1.restart()
    assert n1.usable() == ["n1", "n3"]
    for number in (1, 2, 3):
        n1.nodes.put(node(number))
    n1.nodes.has_synced = True
    await n1.clock.advance(DEADLINE_SECONDS)
    assert n1.usable() == ["n1"]


@pytest.mark.parametrize(
    "text", ["", "[]", '{"n2": 1}', '{"n2": ["dead", ""]}', '{"n2": ["unreachable", "a.example"]}']
)
async def test_damaged_verdicts_are_discarded(n1, text):
    (n1.directory / FILE).write_text(text)
    await n1.join(2)
    assert read_verdicts(n1.directory) == {"n2": (State.REACHABLE, pod_ip(2, 1))}


async def test_a_deleted_node_stays_excluded_until_its_endpoints_are_deleted(n1):
    await n1.join(2)
    await n1.silence(addresses_of(2), 1)
    n1.nodes.drop("n2")
    await n1.clock.advance(10)
    assert n1.usable() == ["n1"]
    n1.slices.put(endpoint_slice("web", [pod_on(1)], name="web-0"))
    await n1.clock.advance(2)
    assert (n1.monitor.statistics(), n1.clock.sleepers(), list(n1.directory.iterdir())) == ({}, 0, [])


async def test_an_api_server_without_a_node_is_probed_too(n1):
    await n1.join(2, api_servers=(1, 9))
    n1.network.responding.add(host_ip(9))
    await n1.clock.advance(2)
    await n1.silence({host_ip(9)})
    assert n1.usable("kubernetes") == [host_ip(1)]


async def test_running_out_of_sockets_is_not_blamed_on_a_peer(n1, monkeypatch):
    def fail(_self, _targets):
        raise OSError(errno.EMFILE, "Too many open files")

    await n1.join(3)
    monkeypatch.setattr(type(n1.network.probes()), "send", fail)
    await n1.clock.advance(30)
    assert n1.changes == []


async def test_among_5000_nodes_the_probes_are_bounded_and_those_with_traffic_are_found_in_time(n1):
    await n1.join(5000)
    assert n1.monitor.statistics() == {State.REACHABLE: 4999}
    assert len(n1.network.rounds[-1]) <= 2 * ROUTINE_PEERS
    await n1.silence(addresses_of(*range(1000, 2000)), 120)  # a zone, to which this node sends nothing
    assert n1.monitor.statistics()[State.UNREACHABLE] == 1000
    in_use = range(2500, 5000, 100)
    n1.unanswered = {pod_ip(number) for number in in_use}
    await n1.silence(addresses_of(*in_use))
    assert all(n1.monitor.is_unreachable(f"n{number}") for number in in_use)
    assert max(map(len, n1.network.rounds)) <= 2 * (ROUTINE_PEERS + URGENT_PEERS)


async def test_a_pinned_peer_does_not_wait_for_its_turn(n1):
    await n1.join(1000)
    n1.monitor.pinned = {"n900"}
    await n1.silence(addresses_of(900))
    assert n1.monitor.is_unreachable("n900")
