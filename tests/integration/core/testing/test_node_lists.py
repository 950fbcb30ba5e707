"""The test kit's nodes with options of their own, and its choice of built-in plugins."""

import pytest

from tests.support.pods import pod_manifest
from windlass.apimachinery.meta import is_ready
from windlass.errors import ConfigError, NotFoundError
from windlass.testing.cluster import NodeOptions

GPU = "nvidia.com/gpu"


def training(name):
    container = {"name": "main", "image": "train:1", "resources": {"limits": {GPU: 2}}}
    return pod_manifest(name, containers=[container], tolerations=[{"key": "gpu", "operator": "Exists"}])


def test_nodes_have_their_own_capacity_labels_taints_and_devices(windlass_cluster_factory):
    labels = {"node-role.kubernetes.io/gpu": ""}
    gpu = NodeOptions("gpu", cpu="64", labels=labels, taints=["gpu=true:NoSchedule"], devices={GPU: 2})
    cluster = windlass_cluster_factory(nodes=[{"pods": 5}, gpu], cpu="2", virtual_clock=True)
    small, large = cluster.get("nodes", "node1"), cluster.get("nodes", "gpu")
    assert {"cpu": "2", "pods": "5"}.items() <= small["status"]["allocatable"].items()
    assert {"cpu": "64", GPU: "2"}.items() <= large["status"]["allocatable"].items()
    assert labels.items() <= large["metadata"]["labels"].items()
    cluster.apply(pod_manifest("web"), training("first"))
    assert cluster.wait_for("pods", "web", is_ready)["spec"]["nodeName"] == "node1"
    assert cluster.wait_for("pods", "first", is_ready)["spec"]["nodeName"] == "gpu"
    cluster.apply(training("second"))
    with pytest.raises(TimeoutError, match=f"Insufficient {GPU}"):
        cluster.wait_for("pods", "second", is_ready, seconds=15)
    assert cluster.get("nodes", "gpu")["spec"]["taints"] == [{"key": "gpu", "value": "true", "effect": "NoSchedule"}]


@pytest.mark.parametrize(
    ("nodes", "message"),
    [
        ([{"name": "node2"}, {}], "two nodes are named 'node2'"),
        ([{"name": "Big_One"}], "node 'Big_One': name: "),
        ([{"cpus": 2}], "mapping with the keys name, cpu"),
        ([{"memory": "lots"}], "memory: 'lots' must be a quantity"),
        ([{"labels": {"ssd": True}}], "label ssd: the value must be a string"),
        ([{"taints": ["gpu=true"]}], "taint gpu: the effect must be one of"),
        ([{"devices": {"gpu": 1}}], "devices: gpu: expected an extended resource"),
    ],
)
def test_an_invalid_node_is_named(windlass_cluster_factory, nodes, message):
    with pytest.raises(ConfigError, match=message):
        windlass_cluster_factory(nodes=nodes)


def test_plugins_are_blocked_and_registrations_disabled(windlass_cluster_factory):
    disabled = ["controllers/nodelifecycle", "controllers/job"]
    cluster = windlass_cluster_factory(blocked=["windlass-diagnosis"], disabled=disabled, virtual_clock=True)
    template = {"spec": {**pod_manifest("any")["spec"], "restartPolicy": "Never"}}
    cluster.apply(
        {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "idle"}, "spec": {"template": template}}
    )
    with pytest.raises(TimeoutError, match=r"(?s)events: none\nhint: .*\nno further details"):
        cluster.wait_for("jobs", "idle", lambda it: it["status"]["active"], seconds=2)


def test_built_in_gives_a_minimal_cluster(windlass_cluster_factory):
    with pytest.raises(ConfigError, match="pass nodes=0"):
        windlass_cluster_factory(built_in=[])
    cluster = windlass_cluster_factory(built_in=[], nodes=0)
    assert cluster.get("namespaces", "default")
    with pytest.raises(NotFoundError, match="does not serve deployments"):
        cluster.list("deployments")
