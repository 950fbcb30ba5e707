"""No machine joins, moves or stays unreported where strangers could read its pods' traffic."""

import json
from dataclasses import replace
from types import SimpleNamespace

import pytest

from windlass.apimachinery.names import CONTROL_PLANE_LABEL
from windlass.cli.local.datadir import DataDir
from windlass.errors import ConfigError
from windlass_cluster import clear_text
from windlass_cluster.api import Api
from windlass_cluster.clear_text import Protection
from windlass_cluster.cluster import Cluster
from windlass_cluster.encryption import choice
from windlass_cluster.encryption.paths import Paths
from windlass_cluster.hosts import host_network
from windlass_cluster.joining import node_address, resuming
from windlass_cluster.joining.bootstrap import JoinError, NotYetError
from windlass_cluster.rollouts.upgrade.defaults import conflicts
from windlass_hostlib.encryption import SETTING, TRUSTED, Setting, Stage
from windlass_kinds.core.v1.nodes.annotations import JOIN_KEY

ROUTED = {"dst": "default", "gateway": "10.0.0.1"}
ON_LINK = {"dst": "10.0.0.0/24"}
TUN = {"linkinfo": {"info_kind": "tun"}, "link_type": "none", "flags": ["POINTOPOINT"]}
WIREGUARD = TUN | {"linkinfo": {"info_kind": "wireguard"}}
TAP = {"linkinfo": {"info_kind": "tun"}, "link_type": "ether"}
CONTROL_PLANE = Cluster("sqlite", "process", 6443, "first", "10.0.0.2", "")
FAR = "https://10.9.0.2:6443"
WORKER = Cluster("", "process", 0, "worker", "10.0.0.2", "", joined=FAR)
CHOICES = "run `windlass up --encrypt`, or `windlass up --no-encrypt` if you trust that network"


@pytest.mark.parametrize(
    ("own", "peer", "route", "link", "expected"),
    [
        ("10.0.0.2", "10.0.0.3", ON_LINK, {}, ""),
        ("10.0.0.2", "10.0.0.3", {"dst": "10.0.0.3"}, {}, ""),
        ("fd00::2", "fd00::3", {"dst": "fd00::/64"}, {}, ""),
        ("127.0.0.1", "10.9.0.3", ROUTED, {}, ""),
        ("93.184.216.2", "93.184.216.3", {"type": "local", "dst": "93.184.216.3"}, {}, ""),
        ("100.64.0.2", "100.70.0.3", {"dst": "100.70.0.3"}, TUN, ""),
        ("10.0.0.2", "10.9.0.3", ROUTED, WIREGUARD, ""),
        ("10.0.0.2", "10.0.0.3", ON_LINK, TAP, ""),
        ("10.0.0.2", "10.9.0.3", ROUTED, TAP, "a router is between 10.0.0.2 and 10.9.0.3"),
        ("10.0.0.2", "10.0.0.3", ON_LINK | {"gateway": "10.0.0.1"}, {}, "a router"),
        ("10.0.0.2", "10.0.0.3", ON_LINK | {"via": {"host": "fe80::1"}}, {}, "a router"),
        ("10.0.0.2", "10.0.0.3", ON_LINK | {"nexthops": []}, {}, "a router"),
        ("10.0.0.2", "10.9.0.3", {"dst": "default"}, {}, "a router"),
        ("10.0.0.2", "10.9.0.3", {"dst": "0.0.0.0/1"}, {}, "a router"),
        ("10.0.0.2", "10.0.0.3", ON_LINK, {"flags": ["POINTOPOINT"]}, "a router"),
        ("fd00::2", "fd01::3", {"dst": "default", "gateway": "fe80::1"}, {}, "a router"),
        ("10.0.0.2", "10.0.0.3", ON_LINK, {"linkinfo": {"info_kind": "vxlan"}}, "eth0 is a tunnel without"),
        ("10.0.0.2", "10.0.0.3", ON_LINK, {"addr_info": [{"local": "10.0.0.9"}]}, "10.0.0.2 is not on the link"),
        ("10.0.0.2", "10.9.0.3", ROUTED, WIREGUARD | {"addr_info": []}, "a router"),
        ("10.0.0.2", "10.9.0.3", None, {}, "there is no route"),
        ("93.184.216.2", "93.184.216.3", {"dst": "93.184.216.0/24"}, {}, "93.184.216.2 is a public address"),
        ("2606:2800::2", "2606:2800::3", {"dst": "2606:2800::/64"}, {}, "2606:2800::2 is a public address"),
        ("10.0.0.2", "93.184.216.3", {"dst": "default"}, WIREGUARD, "93.184.216.3 is a public address"),
        ("100.64.0.2", "100.64.0.3", {"dst": "100.64.0.0/24"}, {}, "100.64.0.2 is in a provider's shared range"),
    ],
)
def test_only_a_private_link_or_a_vpn_is_safe(own, peer, route, link, expected):
    def query(*arguments):
        if arguments[0] != "route":
            return [{}, {"ifname": "eth0", "addr_info": [{}, {"local": own}], **link}]  # `ip` may print empty entries
        if route is None:
            raise ConfigError("Network is unreachable")
        return [{"dev": "eth0", **route}]

    found = Paths(query).exposure(own, peer)
    assert found.startswith(expected)
    assert bool(found) == bool(expected)


def query_lan(*arguments):
    """Respond as a machine with the address 10.0.0.2/24 and a default route."""
    if arguments[0] == "route":
        return [{"dev": "eth0", **(ON_LINK if arguments[3].startswith("10.0.0.") else ROUTED)}]
    return [{"ifname": "eth0", "addr_info": [{"local": "10.0.0.2"}]}]


def node(name, address, stage=Stage.OFF, runtime="process"):
    annotations = {JOIN_KEY: "key"} | ({} if stage is Stage.OFF else {SETTING: str(Setting(stage))})
    addresses = [{"type": "InternalIP", "address": address}]
    status = {"addresses": addresses, "nodeInfo": {"containerRuntimeVersion": f"{runtime}://1"}}
    return {"metadata": {"name": name, "annotations": annotations}, "status": status}


class FakeApi:
    server = FAR
    visible = Api.visible

    def __init__(self):
        self.nodes = []
        self.annotations = {}
        self.code = 200

    def get(self, path):
        namespaces = [{"metadata": {"annotations": self.annotations}}]
        return {"/api/v1/nodes": {"items": self.nodes}, choice.NAMESPACE_LIST: {"items": namespaces}}.get(path, {})

    def fetch(self, _path):
        return self.code, json.dumps(self.nodes[0]).encode()

    def close(self):
        pass


@pytest.fixture
def api(monkeypatch):
    fake = FakeApi()
    for module in (choice, node_address):
        monkeypatch.setattr(module, "Paths", lambda: Paths(query_lan))
    monkeypatch.setattr(Api, "of", lambda *_: fake)
    monkeypatch.setattr(resuming, "node_api", lambda *_: fake)
    monkeypatch.setattr(host_network, "used_networks", list)
    monkeypatch.setattr(node_address, "check_wireguard", lambda: None)
    return fake


@pytest.fixture
def data_dir(tmp_path):
    made = DataDir(tmp_path)
    CONTROL_PLANE.save(made)
    return made


def join(view, *, server=FAR, published=FAR, worker=WORKER, known=None):
    def preview(_address):
        if view is None:
            raise JoinError("the token has expired")
        return view

    joining = SimpleNamespace(server=server, preview=preview, published_server=lambda: published)
    return node_address.with_node_address(worker, known, joining, may_hide=True)


@pytest.mark.parametrize("view", [{}, {"encryption": str(Setting(Stage.PREPARED))}, {"trustedNetwork": "false"}])
@pytest.mark.parametrize("known", [None, WORKER])
def test_a_join_from_another_network_fails_with_the_two_choices(api, view, known):
    with pytest.raises(NotYetError, match=f"worker would cross .*: a router is between .*{CHOICES}"):
        join(view, known=known)


@pytest.mark.parametrize("view", [{"encryption": str(Setting(Stage.ON))}, {"trustedNetwork": "true"}])
def test_either_choice_admits_it(api, view):
    assert join(view) == WORKER


def test_a_node_without_a_pod_network_needs_no_choice(api):
    hollow = replace(WORKER, runtime="hollow")
    assert join({}, worker=hollow) == hollow


def test_another_network_driver_is_not_offered_encryption(api):
    with pytest.raises(NotYetError, match=r"needs the network driver bridge\. If cni encrypts by itself"):
        join({}, worker=replace(WORKER, network="cni"))


def test_the_path_to_the_node_address_decides(api):
    near = "https://10.0.0.3:6443"
    assert join({}, published=near) == WORKER
    with pytest.raises(NotYetError, match="a router"):
        join({}, server=near)
    with pytest.raises(NotYetError, match="no route"):
        join({}, worker=replace(WORKER, node_ip="fd00::2"), published=near)


def test_a_nat_is_found_although_its_lan_has_the_control_planes_range(api):
    near = "https://10.0.0.3:6443"
    with pytest.raises(NotYetError, match="behind a NAT"):
        join({"source": "203.0.113.9"}, published=near)
    assert join({"source": "10.0.0.4"}, server="https://10.0.0.4:6443", published=near) == WORKER


def test_a_failed_preview_admits_no_new_machine(api):
    with pytest.raises(JoinError, match="expired"):
        join(None)
    assert join(None, known=WORKER) == WORKER


def test_a_worker_moves_to_another_network_only_after_a_choice(api, data_dir, monkeypatch):
    moved = []
    monkeypatch.setattr(resuming, "move_node", lambda worker, *_: moved.append(worker.node_ip))
    monkeypatch.setattr(resuming, "end_node_processes", lambda _: None)
    resumption = resuming.Resumption(replace(WORKER, node_ip="10.9.0.7"), data_dir, None, wait_seconds=0)
    api.nodes = [node("worker", "10.9.0.7")]
    with pytest.raises(NotYetError, match=CHOICES):
        resumption._move(WORKER)
    api.code = 503
    api.annotations = {TRUSTED: "true"}
    with pytest.raises(NotYetError, match="cannot read node"):
        resumption._move(WORKER)
    assert moved == []
    api.code = 200
    resumption._move(WORKER)
    api.annotations = {}
    api.nodes = [node("worker", "10.9.0.7", Stage.ON)]
    resumption._move(WORKER)
    assert moved == ["10.0.0.2"] * 2


@pytest.mark.parametrize(
    ("worker", "code"),
    [
        (replace(WORKER, joined="https://10.0.0.3:6443"), 503),
        (replace(WORKER, runtime="hollow"), 503),
        (WORKER, 401),
        (WORKER, 404),
    ],
    ids=["same link", "no pod network", "revoked", "deleted"],
)
def test_a_move_that_no_choice_would_change_does_not_wait_for_one(api, data_dir, monkeypatch, worker, code):
    def move_node(*_):
        raise JoinError("the move was requested")

    monkeypatch.setattr(resuming, "move_node", move_node)
    api.nodes = [node("worker", "10.0.0.7")]
    api.code = code
    with pytest.raises(JoinError, match="the move was requested"):
        resuming.Resumption(worker, data_dir, None, wait_seconds=0)._move(worker)


def test_nodes_on_one_link_are_not_reported(api, data_dir):
    assert not list(choice.report_clear_text(CONTROL_PLANE, data_dir, [node("near", "10.0.0.3")]))


def test_exposed_nodes_are_named_until_the_network_is_trusted(api, data_dir):
    other = node("other", "10.8.0.2")
    other["metadata"] = {"name": "other", "labels": {CONTROL_PLANE_LABEL: ""}}
    invented = node("invented", "10.7.0.2") | {"metadata": {"name": "invented"}}
    safe = [node("near", "10.0.0.3"), node("on", "10.9.0.4", Stage.ON), node("sim", "10.9.0.5", runtime="hollow")]
    nodes = [node("far", "10.9.0.3"), other, invented, *safe]
    (message,) = choice.report_clear_text(CONTROL_PLANE, data_dir, nodes)
    assert "nodes far, other crosses another network in clear text: a router is between" in message
    assert message.endswith(CHOICES)
    (message,) = choice.report_clear_text(WORKER, data_dir, [node("worker", "10.0.0.2")])
    assert "node worker crosses" in message
    for unreached in (replace(CONTROL_PLANE, auto_node_ip=True), replace(CONTROL_PLANE, runtime="hollow")):
        assert not list(choice.report_clear_text(unreached, data_dir, nodes))
    api.annotations = {TRUSTED: "true"}
    assert not list(choice.report_clear_text(CONTROL_PLANE, data_dir, nodes))


def test_an_upgrade_names_them_with_a_remedy_that_the_earlier_release_has(api, data_dir):
    api.nodes = [node("far", "10.9.0.3")]
    (message,) = (text for text in conflicts.find_conflicts(data_dir) if "clear text" in text)
    assert "node far" in message
    assert f"`windlass up --encrypt`, or `kubectl annotate namespace kube-system {TRUSTED}=true`" in message


def test_another_machine_is_checked_from_a_control_plane(api, data_dir):
    assert clear_text.find_exposure(data_dir, query_lan, "10.0.0.2") == ""
    assert "a router" in clear_text.find_exposure(data_dir, query_lan, "10.0.0.2", via=FAR)
    api.nodes = [node("first", "10.0.0.2", Stage.PREPARED)]
    assert clear_text.read_protection(data_dir) is Protection.UNDECIDED
    api.annotations = {TRUSTED: "true"}
    assert clear_text.read_protection(data_dir) is Protection.TRUSTED
    api.nodes = [node("first", "10.0.0.2", Stage.ON)]
    assert clear_text.read_protection(data_dir) is Protection.ENCRYPTED


def test_only_a_control_plane_checks_another_machine(api, data_dir):
    WORKER.save(data_dir)
    for other in (data_dir, DataDir(data_dir.root / "empty")):
        with pytest.raises(ConfigError, match="is not the data directory of a control plane"):
            clear_text.read_protection(other)
