"""`windlass status` shows every Node, and why one is not Ready."""

import json
from types import SimpleNamespace

from windlass_cluster.cluster import Cluster
from windlass_cluster.doctor.node_states import describe_node, node_states

CLUSTER = Cluster("sqlite://", "docker", 6443, "here", "10.243.0.1", "")


def node(name, **ready):
    addresses = [{"type": "InternalIP", "address": "192.0.2.7"}]
    return {"metadata": {"name": name}, "status": {"addresses": addresses, "conditions": [{"type": "Ready", **ready}]}}


def api(*nodes):
    return SimpleNamespace(fetch=lambda _path: (200, json.dumps({"items": nodes}).encode()))


def test_other_machines_are_shown_after_this_one():
    lost = node("away", status="Unknown", reason="NodeStatusUnknown", message="no\nheartbeat")
    states = node_states(api(lost, node("here", status="True")), ["here"])
    assert [(one["local"], one["ready"]) for one in states] == [(True, True), (False, False)]
    assert [describe_node(one, CLUSTER) for one in states] == [
        "node here: Ready; runtime docker, network bridge, store sqlite",
        "node away: NotReady (NodeStatusUnknown: no heartbeat); on another machine, 192.0.2.7",
    ]


def test_a_missing_local_node_is_not_ready():
    (state,) = node_states(api(), ["here"])
    assert not state["ready"]
    assert "node here: NotReady (the Node does not exist)" in describe_node(state, CLUSTER)
