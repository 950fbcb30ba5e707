"""`kubectl delete -f` deletes an install file's Namespace first, and fails if the rest is deleted before it gets there."""

import pytest

from windlass.apis.resources import CONFIGMAPS, ENDPOINTS, NAMESPACES, SECRETS, SERVICEACCOUNTS
from windlass.controllers.namespace.controller import DELAY_SECONDS, NamespaceController
from windlass.plugin.interfaces.controller import ControllerContext
from windlass.testing.clock import FakeClock

OWNER = {"apiVersion": "v1", "kind": "Node", "name": "n1", "uid": "n1"}


@pytest.fixture
def clock():
    return FakeClock()


@pytest.fixture
async def controller(cluster, clock):
    return NamespaceController(ControllerContext(cluster.client, cluster.informers, None, clock))


async def delete_namespace_with(cluster, *objects):
    await cluster.client.create(NAMESPACES, {"metadata": {"name": "addon"}})
    for resource, metadata in objects:
        await cluster.client.create(resource, {"metadata": metadata}, "addon")
    uid = (await cluster.client.delete(NAMESPACES, "addon"))["metadata"]["uid"]

    async def is_cached():
        metadata = (cluster.informers.informer(NAMESPACES).get("", "addon") or {}).get("metadata", {})
        return metadata.get("uid") == uid and metadata.get("deletionTimestamp")

    await cluster.eventually(is_cached)


@pytest.mark.parametrize(
    ("resource", "metadata"),
    [(SECRETS, {"name": "addon"}), (SERVICEACCOUNTS, {"name": "default", "annotations": {"applied": "yes"}})],
)
async def test_declared_objects_stay_for_five_seconds(cluster, controller, clock, resource, metadata):
    for _ in range(2):  # a new namespace of the same name gets its own delay
        await delete_namespace_with(cluster, (resource, metadata))
        assert await controller.reconcile("addon") == DELAY_SECONDS == 5
        await clock.advance(4)
        assert await controller.reconcile("addon") == 1
        assert not await cluster.is_gone(resource, metadata["name"], "addon")
        await clock.advance(1)
        assert await controller.reconcile("addon") is None
        assert await cluster.is_gone(NAMESPACES, "addon", "")


async def test_a_namespace_with_only_generated_objects_is_deleted_at_once(cluster, controller):
    await delete_namespace_with(
        cluster,
        (SERVICEACCOUNTS, {"name": "default"}),
        (CONFIGMAPS, {"name": "kube-root-ca.crt"}),
        (ENDPOINTS, {"name": "web", "labels": {"endpoints.kubernetes.io/managed-by": "endpoint-controller"}}),
        (SECRETS, {"name": "owned", "ownerReferences": [OWNER]}),
    )
    assert await controller.reconcile("addon") is None
    assert await cluster.is_gone(NAMESPACES, "addon", "")
