"""What the snapshot controller does for the sidecar of a CSI driver, and when it leaves that to Kubernetes' own."""

from datetime import timedelta
from functools import partial
from unittest.mock import Mock

import pytest

from windlass.apis.resources import DEPLOYMENTS, LEASES, VOLUMESNAPSHOTCONTENTS, VOLUMESNAPSHOTS
from windlass.clock import rfc3339
from windlass.objects import annotations_of
from windlass.plugin.interfaces.controller import ControllerContext
from windlass_controllers.volumesnapshot.controller import TAKEOVER_SECONDS, VolumeSnapshotController
from windlass_controllers.volumesnapshot.plan import BEING_CREATED, BEING_DELETED
from windlass_kinds.objects.volumes import CONTENT_FINALIZER, MADE_BY_NODE

COPY = {"readyToUse": True, "snapshotHandle": "copy-1"}


@pytest.fixture
async def steps(cluster):
    """Return a function that lets the controller take every due step for the snapshot `s` and the content `c`."""

    async def is_cached(resource, informer):
        return _versions(informer.list()) == _versions(await cluster.items(resource, ""))

    async def take():
        for _ in range(4):
            resources = (VOLUMESNAPSHOTS, VOLUMESNAPSHOTCONTENTS, LEASES, DEPLOYMENTS)
            informers = (controller._snapshots, controller._contents, *controller._other.informers)
            for pair in zip(resources, informers, strict=False):
                await cluster.eventually(partial(is_cached, *pair))
            waits = [await controller.reconcile(key) for key in ("content:c", "default/s")]
        return waits

    controller = VolumeSnapshotController(ControllerContext(cluster.client, cluster.informers, Mock(), cluster.clock))
    return take


def _versions(objects):
    return {one["metadata"]["resourceVersion"] for one in objects}


async def import_snapshot(cluster, policy="Delete", status=None, marks=None):
    reference = {"namespace": "default", "name": "s"}
    spec = {"driver": "d.test", "deletionPolicy": policy, "source": {"snapshotHandle": "copy-1"}}
    content = {"metadata": {"name": "c", "annotations": marks or {}}, "spec": {**spec, "volumeSnapshotRef": reference}}
    await cluster.client.create(VOLUMESNAPSHOTCONTENTS, content)
    await cluster.client.patch(VOLUMESNAPSHOTCONTENTS, "c", {"status": status or {}}, subresource="status")
    spec = {"source": {"volumeSnapshotContentName": "c"}, "volumeSnapshotClassName": "gold"}
    return await cluster.client.create(VOLUMESNAPSHOTS, {"metadata": {"name": "s"}, "spec": spec}, "default")


async def content(cluster):
    return next(iter(await cluster.items(VOLUMESNAPSHOTCONTENTS, "")), None)


async def test_a_content_that_was_created_in_advance_is_bound(cluster, steps):
    snapshot = await import_snapshot(cluster, status=COPY)
    await steps()
    bound = await content(cluster)
    assert bound["spec"]["volumeSnapshotRef"]["uid"] == snapshot["metadata"]["uid"]
    assert (bound["spec"]["volumeSnapshotClassName"], bound["metadata"]["finalizers"]) == ("gold", [CONTENT_FINALIZER])
    assert BEING_DELETED not in annotations_of(bound)
    assert (await cluster.client.get(VOLUMESNAPSHOTS, "s", "default"))["status"]["readyToUse"]


@pytest.mark.parametrize(
    ("policy", "status", "marks"),
    [("Delete", COPY, None), ("Delete", None, {BEING_CREATED: "yes"}), ("Retain", COPY, None)],
)
async def test_the_content_of_a_deleted_snapshot_is_left_to_the_sidecar(cluster, steps, policy, status, marks):
    await import_snapshot(cluster, policy, status, marks)
    await steps()
    await cluster.client.delete(VOLUMESNAPSHOTS, "s", "default")
    await steps()
    metadata = (await content(cluster))["metadata"]
    assert (metadata["annotations"][BEING_DELETED], metadata["finalizers"]) == ("yes", [CONTENT_FINALIZER])
    assert ("deletionTimestamp" in metadata) == (policy == "Delete")


async def test_a_content_without_a_copy_does_not_wait_for_a_sidecar(cluster, steps):
    await import_snapshot(cluster)
    await steps()
    await cluster.client.delete(VOLUMESNAPSHOTS, "s", "default")
    await steps()
    assert await content(cluster) is None


async def hold_lease(cluster, age_seconds):
    renewed = rfc3339(cluster.clock.now() - timedelta(seconds=age_seconds)).replace("Z", ".000000Z")
    spec = {"holderIdentity": "other", "leaseDurationSeconds": 3600, "renewTime": renewed}
    await cluster.client.create(
        LEASES, {"metadata": {"name": "snapshot-controller-leader"}, "spec": spec}, "kube-system"
    )


async def deploy(cluster, image, ready):
    template = {"metadata": {"labels": {"a": "b"}}, "spec": {"containers": [{"name": "main", "image": image}]}}
    spec = {"selector": {"matchLabels": {"a": "b"}}, "template": template}
    await cluster.client.create(DEPLOYMENTS, {"metadata": {"name": "any"}, "spec": spec}, "default")
    status = {"status": {"replicas": 1, "readyReplicas": ready}}
    await cluster.client.patch(DEPLOYMENTS, "any", status, "default", subresource="status")


@pytest.mark.parametrize(
    ("install", "arguments", "marks", "steps_back"),
    [
        (hold_lease, [0], None, True),
        (hold_lease, [7200], None, False),
        (hold_lease, [0], {MADE_BY_NODE: "n1"}, False),
        (deploy, ["mirror.test:5000/sig-storage/snapshot-controller:v8", 1], None, True),
        (deploy, ["mirror.test:5000/sig-storage/snapshot-controller:v8", 0], None, False),
        (deploy, ["mirror.test:5000/sig-storage/csi-snapshotter:v8", 1], None, False),
    ],
)
async def test_another_controller_serves_all_but_windlass_own_volumes(
    cluster, steps, install, arguments, marks, steps_back
):
    await install(cluster, *arguments)
    await import_snapshot(cluster, marks=marks)
    assert await steps() == [TAKEOVER_SECONDS if steps_back else None] * 2
    assert ("uid" in (await content(cluster))["spec"]["volumeSnapshotRef"]) != steps_back
