"""A namespace's pods are deleted before the objects that protect or configure them."""

from tests.support.pods import pod_manifest
from windlass.apis.resources import NAMESPACES, NETWORKPOLICIES, PODS
from windlass.objects import find_condition
from windlass.plugin.interfaces.controller import ControllerContext
from windlass_controllers.namespace.controller import NamespaceController


async def test_other_objects_stay_until_the_last_pod_is_gone(cluster):
    client = cluster.client
    controller = NamespaceController(ControllerContext(client, cluster.informers, None, cluster.clock))
    await client.create(NAMESPACES, {"metadata": {"name": "brief"}})
    await client.create(NETWORKPOLICIES, {"metadata": {"name": "closed"}, "spec": {}}, "brief")
    await client.create(PODS, pod_manifest() | {"metadata": {"name": "web", "finalizers": ["example.org/a"]}}, "brief")
    await client.delete(NAMESPACES, "brief")
    cluster.start(controller.run())

    async def remaining():
        conditions = (await client.get(NAMESPACES, "brief"))["status"].get("conditions")
        return find_condition(conditions, "NamespaceContentRemaining")

    assert (await cluster.eventually(remaining))["message"].endswith(": pods has 1 resource instances")
    assert "deletionTimestamp" not in (await client.get(NETWORKPOLICIES, "closed", "brief"))["metadata"]
    await client.patch(PODS, "web", {"metadata": {"finalizers": None}}, "brief")
    await cluster.eventually(lambda: cluster.is_gone(NAMESPACES, "brief", ""))
    assert await cluster.is_gone(NETWORKPOLICIES, "closed", "brief")
