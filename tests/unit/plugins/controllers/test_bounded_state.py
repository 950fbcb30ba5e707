"""What controllers keep in mind of nodes and objects ends with them, and what they have told once they do not tell again."""

from types import SimpleNamespace

from windlass.apimachinery.resource import Resource
from windlass.apis.resources import LEASES, NODES, PODS
from windlass.controllers.garbagecollector.controller import GarbageCollector
from windlass.plugin.interfaces.controller import ControllerContext
from windlass_controllers.nodelifecycle.controller import NodeLifecycleController
from windlass_controllers.podgc.controller import PodGcController
from windlass_controllers.tainteviction.controller import TaintEvictionController

CONFIGMAPS = Resource("", "v1", "configmaps")
TAINT = {"key": "broken", "effect": "NoExecute"}


def start(cluster, build, told):
    recorder = SimpleNamespace(event=lambda _obj, _type, reason, _message: told.append(reason))
    controller = build(ControllerContext(cluster.client, cluster.informers, recorder, cluster.clock))
    cluster.start(controller.run())
    return controller


async def test_deleted_nodes_are_forgotten(cluster):
    cluster.tasks.pop().cancel()  # no kubelet ends their pods
    collector = start(cluster, PodGcController, [])
    lifecycle = start(cluster, NodeLifecycleController, [])
    eviction = start(cluster, TaintEvictionController, [])
    await cluster.client.create(PODS, {"metadata": {"name": "p"}, "spec": {
        "nodeName": "lost", "containers": [{"name": "c", "image": "i"}]}}, "default")  # fmt: skip
    await cluster.client.create(NODES, {"metadata": {"name": "n2"}, "spec": {"taints": [TAINT]}})
    lease = {"metadata": {"name": "n2"}, "spec": {"renewTime": "2026-01-01T00:00:00.000000Z"}}
    await cluster.client.create(LEASES, lease, "kube-node-lease")

    async def are_known():
        return collector._missing and "n2" in eviction._seen and "n2" in lifecycle._heartbeats

    async def are_forgotten():
        return not collector._missing and "n2" not in eviction._seen and "n2" not in lifecycle._heartbeats

    await cluster.eventually(are_known)
    await cluster.client.delete(PODS, "p", "default", grace_period_seconds=0)
    await cluster.client.delete(NODES, "n2")
    await cluster.client.delete(LEASES, "n2", "kube-node-lease")
    await cluster.eventually(lambda: cluster.is_gone(LEASES, "n2", "kube-node-lease"))
    await cluster.eventually(are_forgotten)


async def test_an_invalid_owner_is_reported_once(cluster):
    """The object is looked at again every few seconds: nothing has changed, and nothing is written."""
    told = []
    owner = await cluster.client.create(CONFIGMAPS, {"metadata": {"name": "owner"}}, "default")
    reference = {"apiVersion": "v1", "kind": "ConfigMap", "name": "owner", "uid": owner["metadata"]["uid"]}
    owned = await cluster.client.create(NODES, {"metadata": {"name": "owned", "ownerReferences": [reference]}})
    collector = start(cluster, GarbageCollector, told)

    async def was_told():
        return told

    await cluster.eventually(was_told)
    for _ in range(3):
        assert await collector.reconcile(owned["metadata"]["uid"])
    assert told == ["OwnerRefInvalidNamespace"]
