"""A namespace's pods are deleted before the objects that protect or configure them."""

import asyncio

from tests.support.pods import pod_manifest
from windlass.apis.resources import CONFIGMAPS, JOBS, NAMESPACES, NETWORKPOLICIES, PODS
from windlass.controllers.namespace.controller import NamespaceController
from windlass.objects import find_condition
from windlass.plugin.interfaces.controller import ControllerContext
from windlass_controllers.job.controller import JobController
from windlass_controllers.podgc.controller import PodGcController

AT_ONCE = {"delay_seconds": 0}


async def test_other_objects_stay_until_the_last_pod_is_gone(cluster):
    client = cluster.client
    controller = NamespaceController(ControllerContext(client, cluster.informers, None, cluster.clock, AT_ONCE))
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


async def test_a_slow_resource_does_not_delay_the_others(cluster, monkeypatch):
    client = cluster.client
    controller = NamespaceController(ControllerContext(client, cluster.informers, None, cluster.clock, AT_ONCE))
    may_respond = asyncio.Event()
    list_objects = client.list

    async def list_slowly(resource, *arguments, **options):
        if resource == CONFIGMAPS:
            await may_respond.wait()
        return await list_objects(resource, *arguments, **options)

    monkeypatch.setattr(client, "list", list_slowly)
    await client.create(NAMESPACES, {"metadata": {"name": "brief"}})
    await client.create(NETWORKPOLICIES, {"metadata": {"name": "closed"}, "spec": {}}, "brief")
    await client.delete(NAMESPACES, "brief")
    cluster.start(controller.run())
    await cluster.eventually(lambda: cluster.is_gone(NETWORKPOLICIES, "closed", "brief"))
    assert not await cluster.is_gone(NAMESPACES, "brief", "")
    may_respond.set()
    await cluster.eventually(lambda: cluster.is_gone(NAMESPACES, "brief", ""))


async def test_a_job_that_waits_for_its_unscheduled_pod_does_not_block_the_deletion(cluster):
    """The Job outlives its pod now, and with this policy it keeps the pod's finalizer until the pod has failed."""
    client = cluster.client
    cluster.tasks[-1].cancel()  # the fake kubelet would bind the pod
    await client.create(NAMESPACES, {"metadata": {"name": "brief"}})
    spec = {"podReplacementPolicy": "Failed", "backoffLimit": 0, "template": {"spec": pod_manifest()["spec"]}}
    spec["template"]["spec"]["restartPolicy"] = "Never"
    await client.create(JOBS, {"metadata": {"name": "once"}, "spec": spec}, "brief")
    cluster.run_controllers(JobController, PodGcController)
    cluster.start(NamespaceController(ControllerContext(client, cluster.informers, None, cluster.clock, AT_ONCE)).run())
    await cluster.eventually(lambda: cluster.items(PODS, "brief"))
    await client.delete(NAMESPACES, "brief")
    await cluster.eventually(lambda: cluster.is_gone(NAMESPACES, "brief", ""))
