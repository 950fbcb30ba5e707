"""What a node makes of the others' reports, which it must not trust, and how it finds a path."""

import base64
import ipaddress
import json
from dataclasses import replace

import pytest

from windlass_hostlib.encryption import REPORT, Report, Setting, Stage, report_of
from windlass_network.host_routes import HostRoutes, Route
from windlass_network.wireguard.device import Session
from windlass_network.wireguard.keys import load_key
from windlass_network.wireguard.paths import Path
from windlass_network.wireguard.plan import Endpoint, allowed_ranges, hidden_control_planes, member_of, plan_peers

LAN = Route(ipaddress.ip_network("192.168.1.0/24"), 2)
HOME = HostRoutes(["192.168.1.10"], [LAN], [Route(ipaddress.ip_network("0.0.0.0/0"), 2, "192.168.1.1")])


def key(number):
    return base64.b64encode(bytes([number]) * 32).decode()


def node(number, address="", *, relay=False, cidr="", **report):
    report = Report(**{"key": key(number), "is_private": not address, "addresses": [address] * bool(address), **report})
    metadata = {"name": f"n{number}", "creationTimestamp": f"2030-01-0{number}", "annotations": {REPORT: str(report)}}
    return {
        "metadata": metadata | {"labels": {"node-role.kubernetes.io/control-plane": ""} if relay else {}},
        "spec": {"podCIDRs": [cidr or f"10.244.{number}.0/24"]},
        "status": {"addresses": [{"type": "InternalIP", "address": address or f"10.243.1.{number}"}]},
    }


def peers(*others, own=None, api=()):
    return {peer.name: peer for peer in plan_peers(member_of(own or node(5)), others, HOME, api, ["10.244.0.0/16"])}


def test_a_peer_sends_only_from_its_own_ranges_and_a_relay_adds_only_relay_addresses():
    planned = peers(node(1, "203.0.113.1", relay=True), node(2, relays=["n1"]), own=node(5, relays=["n1"]))
    assert allowed_ranges(list(planned.values())) == {
        "n1": ["10.244.1.0/24", "250.244.1.1/32", "203.0.113.1/32", "250.244.1.0/32", "250.244.2.0/32"],
        "n2": ["10.244.2.0/24", "250.244.2.1/32", "10.243.1.2/32"],
    }


def test_only_a_labelled_node_that_both_reach_is_a_relay():
    relays = node(1, "203.0.113.1"), node(2, "203.0.113.2", relay=True), node(3, "203.0.113.3", relay=True)
    own = node(5, relays=["n1", "n2", "n3"])
    assert peers(*relays, node(4, relays=["n1", "n3"]), own=own)["n4"].relay == "n3"
    assert peers(*relays, node(4, relays=["n1"]), own=own)["n4"].relayed is None
    assert peers(*relays, node(4, relays=["n2", "n3"]), own=node(5, relays=["n3"]))["n4"].relay == "n3"


@pytest.mark.parametrize(
    "thief",
    [
        node(2, key=key(1)),
        node(2, key=key(5)),
        node(2, key=key(1)[:-2] + "F="),  # the same bytes
        node(2, key="short"),
        node(2, port=0),
        node(2, port=65536),
        node(2, cidr="10.244.1.128/25"),
        node(2, cidr="10.244.5.128/25"),
        node(2, cidr="26.244.1.0/24"),  # the same relay address
        node(2, cidr="192.168.1.0/25"),
        node(2, cidr="10.243.1.0/30"),  # it contains the other's address
        node(2, cidr="10.244.2.0/31"),
    ],
)
def test_a_newer_node_gets_no_key_or_range_that_is_taken(thief):
    assert list(peers(thief, node(1))) == ["n1"]


@pytest.mark.parametrize(
    "address", ["10.243.1.1", "10.243.1.5", "192.168.1.1", "10.244.1.7", "250.244.1.0", "127.0.0.1"]
)
def test_an_address_that_is_taken_is_not_routed(address):
    planned = peers(node(2, address), node(1))
    assert (planned["n1"].address, planned["n2"].address) == ("10.243.1.1", "")


def test_a_node_without_an_address_is_a_peer_beside_one_with_a_range_of_its_own_choice():
    assert list(peers(node(1, "127.0.0.1"), node(2, cidr="172.30.0.0/24"))) == ["n1", "n2"]


def test_candidates_are_in_this_lan_or_public():
    seen = {"n2": ["203.0.113.9", 4000], "n3": ["10.244.1.9", 1], "n4": ["203.0.113.9", 0]}
    planned = peers(
        node(1, "10.0.0.5", relay=True, seen=seen),
        node(2, addresses=["192.168.1.11", "192.168.1.10", "172.16.0.2", "fd00::1%\nx=1"], seen={"n3": ["8.8.4.4", 1]}),
        node(3, addresses=[7, "127.0.0.1", None]),
        node(4),
        api=["203.0.113.1"],
    )
    assert {name: list(map(str, peer.candidates)) for name, peer in planned.items()} == {
        "n1": ["203.0.113.1:8473", "10.0.0.5:8473"],
        "n2": ["192.168.1.11:8473", "203.0.113.9:4000", "203.0.113.9:8473"],
        "n3": [],
        "n4": [],
    }


def test_the_address_of_the_api_is_tried_only_for_a_control_plane_that_may_have_it():
    relay = node(3, "203.0.113.3")
    relay["metadata"]["labels"] = {"node-role.kubernetes.io/relay": ""}
    others = node(1, "203.0.113.1", relay=True), node(2, "203.0.113.2", relay=True), relay
    tried = lambda api: [[one.address for one in peer.candidates] for peer in peers(*others, api=[api]).values()]
    assert tried("203.0.113.1") == [["203.0.113.1"], ["203.0.113.2"], ["203.0.113.3"]]
    assert tried("203.0.113.9") == [["203.0.113.9", "203.0.113.1"], ["203.0.113.9", "203.0.113.2"], ["203.0.113.3"]]


def test_a_control_plane_is_hidden_if_a_node_behind_a_nat_reaches_the_api_elsewhere():
    nodes, home = [node(1, "10.0.0.5", relay=True), node(2, "10.0.0.6")], member_of(node(5))
    assert hidden_control_planes(home, nodes, ["203.0.113.1"]) == ["10.0.0.5"]
    assert hidden_control_planes(home, nodes, ["10.0.0.5"]) == hidden_control_planes(home, nodes, []) == []
    assert hidden_control_planes(member_of(nodes[1]), nodes, ["203.0.113.1"]) == []


@pytest.mark.parametrize("text", ["", "[]", "{", '{"port": "1"}', '{"seen": []}', "[" * 100_000])
def test_a_damaged_report_is_empty(text):
    assert report_of({"metadata": {"annotations": {REPORT: text}}}) == Report()


def test_a_setting_that_cannot_be_read_keeps_the_network_encrypted():
    assert Setting.parse("").stage is Stage.OFF
    assert Setting.parse(json.dumps({"stage": "later", "rotation": 0, "plain_ports": []})).stage is Stage.ON


def test_a_key_is_private_and_lasts_until_its_owner_changes(tmp_path):
    first = load_key(tmp_path / "key", "uid 0")
    assert (load_key(tmp_path / "key", "uid 0"), (tmp_path / "key").stat().st_mode & 0o777) == (first, 0o600)
    assert load_key(tmp_path / "key", "uid 1").public != first.public


DIRECT, OTHER = Endpoint("192.168.1.11", 8473), Endpoint("203.0.113.9", 4000)
PEER = replace(member_of(node(2)), candidates=(DIRECT, OTHER), relay="n1")


class Device:
    """A peer that responds on the paths in `open`."""

    def __init__(self, *open_paths, prefers_relay=False):
        self.open, self.prefers_relay = set(open_paths), prefers_relay
        self.path, self.session, self.now, self.steps = Path(), None, 0, []

    def run(self, seconds):
        self.steps = []
        for self.now in range(self.now + 1, self.now + 1 + seconds):  # noqa: B020
            step = self.path.step(self.now, PEER, self.session, prefers_relay=self.prefers_relay)
            self.steps.append(step)
            self.session = Session(step.endpoint) if step.restarts else self.session
            for endpoint in step.tries or [self.session.endpoint] * step.probes:
                if endpoint in self.open:
                    self.session = Session(endpoint, self.session.received_bytes + 100, 1)
        return self.path.is_up(self.now) and self.path.working


def test_a_path_that_works_is_left_alone():
    device = Device(DIRECT)
    assert (device.run(2), device.run(600)) == (DIRECT, DIRECT)
    assert not any(step.restarts or step.tries for step in device.steps)


def test_a_silent_path_gives_way_to_the_relay_and_is_taken_again_when_it_works():
    device = Device(DIRECT, PEER.relayed, prefers_relay=True)
    assert (device.run(1), device.steps[0].endpoint, device.run(3)) == (False, PEER.relayed, DIRECT)
    device.open = {PEER.relayed}
    assert device.run(9) == device.run(3600) == PEER.relayed
    assert 12 <= sum(bool(step.tries) for step in device.steps) <= 25
    device.open.add(OTHER)
    assert device.run(302) == OTHER


def test_a_peer_that_was_off_for_long_is_found_soon():
    device = Device()
    assert device.run(3600) is False
    device.open = {OTHER}
    assert device.run(17) == OTHER


def test_a_new_key_is_tried_where_the_old_one_worked():
    device = Device(OTHER)
    assert device.run(5) == OTHER
    device.session = None
    assert device.run(2) == OTHER
