"""Pods that end on a silent node are let go when an operator vouches that it does not run, and not before."""

from windlass.apis.resources import NODES, PODS
from windlass_controllers.podgc.controller import PodGcController

TAINT = {"key": "node.kubernetes.io/out-of-service", "value": "nodeshutdown", "effect": "NoExecute"}


async def test_only_the_taint_frees_pods_of_an_unreachable_node(cluster):
    cluster.tasks.pop().cancel()  # no kubelet ends them
    for name in ("silent", "off"):
        await cluster.client.create(NODES, {"apiVersion": "v1", "kind": "Node", "metadata": {"name": name}})
        spec = {"nodeName": name, "containers": [{"name": "main", "image": "i"}]}
        await cluster.client.create(
            PODS, {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": spec}, "default"
        )
        await cluster.client.delete(PODS, name, "default")
    cluster.run_controllers(PodGcController)
    node = await cluster.client.get(NODES, "off")
    await cluster.client.update(NODES, {**node, "spec": {**node["spec"], "taints": [TAINT]}})
    await cluster.eventually(lambda: cluster.is_gone(PODS, "off"))
    assert (await cluster.client.get(PODS, "silent", "default"))["metadata"]["deletionTimestamp"]
