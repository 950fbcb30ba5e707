"""Tests the policy in an in-process cluster."""

import pytest
from windlass_cost_aware import plugin

TYPES = {"node1": "large", "node2": "unheard-of", "node3": "spot"}
PRICES = {"cost-aware": {"cents_per_core_hour": {"large": 4.1, "spot": 1.3}}}


def pod(name, cpu):
    container = {"name": "main", "image": "web:1", "resources": {"requests": {"cpu": cpu}}}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": {"containers": [container]}}


@pytest.mark.windlass(
    nodes=3,
    cpu="4",
    plugins=[plugin],
    config=PRICES,
    labels={name: {plugin.INSTANCE_TYPE: kind} for name, kind in TYPES.items()},
)
def test_the_cheapest_nodes_fill_first(windlass_cluster):
    places = []
    for name in ("first", "second", "third"):
        windlass_cluster.apply(pod(name, "3"))
        placed = windlass_cluster.wait_for("pods", name, lambda it: it["spec"]["nodeName"])
        places.append(placed["spec"]["nodeName"])
    assert places == ["node3", "node1", "node2"]
