"""`windlass status` shows every Node, and why one is not Ready."""

import json
from types import SimpleNamespace

from windlass_cluster.cluster import Cluster
from windlass_cluster.doctor.node_states import report_nodes

CLUSTER = Cluster("sqlite://", "docker", 6443, "here", "10.243.0.1", "")


def node(name, **ready):
    addresses = [{"type": "InternalIP", "address": "192.0.2.7"}]
    return {"metadata": {"name": name}, "status": {"addresses": addresses, "conditions": [{"type": "Ready", **ready}]}}


def api(*nodes):
    return SimpleNamespace(fetch=lambda _path: (200, json.dumps({"items": nodes}).encode()))


def test_other_machines_are_shown_but_do_not_fail_this_one(capsys):
    lost = node("away", status="Unknown", reason="NodeStatusUnknown", message="no\nheartbeat")
    assert report_nodes(CLUSTER, api(lost, node("here", status="True")), ["here"])
    assert capsys.readouterr().out.splitlines() == [
        "node here: Ready; runtime docker, network bridge, store sqlite",
        "node away: NotReady (NodeStatusUnknown: no heartbeat); on another machine, 192.0.2.7",
    ]


def test_a_missing_local_node_is_not_ready(capsys):
    assert not report_nodes(CLUSTER, api(), ["here"])
    assert "node here: NotReady (the Node does not exist)" in capsys.readouterr().out
