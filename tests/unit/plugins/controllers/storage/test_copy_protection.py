"""The source of a snapshot, a clone or a restore is kept until the copy exists, and no longer."""

import pytest

from windlass.apis.resources import (
    EVENTS,
    PERSISTENTVOLUMECLAIMS,
    PERSISTENTVOLUMES,
    VOLUMESNAPSHOTCLASSES,
    VOLUMESNAPSHOTCONTENTS,
    VOLUMESNAPSHOTS,
)
from windlass_controllers.persistentvolume.controller import PersistentVolumeBinder
from windlass_controllers.storageprotection.controller import ClaimProtection
from windlass_controllers.storageprotection.plan import CLAIM_FINALIZER, SNAPSHOT_SOURCE_FINALIZER
from windlass_controllers.volumesnapshot.controller import VolumeSnapshotController
from windlass_controllers.volumesnapshot.plan import BOUND_FINALIZER, RESTORE_FINALIZER, has_lost_snapshot
from windlass_kinds.objects.volumes import CONTENT_FINALIZER, MADE_BY_NODE, PROVISIONED_BY, STORAGE_PROVISIONER

CLAIMS, SNAPSHOTS, CONTENTS = PERSISTENTVOLUMECLAIMS, VOLUMESNAPSHOTS, VOLUMESNAPSHOTCONTENTS
FROM_SNAPSHOT = {"apiGroup": "snapshot.storage.k8s.io", "kind": "VolumeSnapshot", "name": "s"}
BUILT_IN = {MADE_BY_NODE: "n1"}


class Storage:
    """A cluster with the controllers, in which the test acts as the driver."""

    def __init__(self, cluster):
        self.cluster, self.client = cluster, cluster.client

    async def claim(self, name, metadata=None, **spec):
        spec |= {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
        claim = {"metadata": {"name": name, **(metadata or {})}, "spec": {**spec, "storageClassName": name}}
        await self.client.create(CLAIMS, claim, "default")

    async def volume(self, name, marks=None):
        spec = {"accessModes": ["ReadWriteOnce"], "capacity": {"storage": "1Gi"}, "storageClassName": name}
        spec["csi"] = {"driver": "d.test", "volumeHandle": name}
        metadata = {"name": name, "annotations": {PROVISIONED_BY: "d.test", **(marks or {})}}
        await self.client.create(PERSISTENTVOLUMES, {"metadata": metadata, "spec": spec})

    async def source(self, marks=None, finalizers=(CLAIM_FINALIZER,)):
        await self.volume("data", marks)
        await self.claim("data", {"finalizers": list(finalizers)})
        await self.until(CLAIMS, "data", lambda claim: claim["status"]["phase"] == "Bound")

    async def snapshot(self, class_name="gold", finalizers=()):
        spec = {"source": {"persistentVolumeClaimName": "data"}, "volumeSnapshotClassName": class_name}
        metadata = {"name": "s", "finalizers": list(finalizers)}
        await self.client.create(SNAPSHOTS, {"metadata": metadata, "spec": spec}, "default")

    async def finish_snapshot(self):
        (content,) = await self.cluster.eventually(lambda: self.cluster.items(CONTENTS, ""))
        name, status = content["metadata"]["name"], {"readyToUse": True, "snapshotHandle": "copy-1"}
        await self.client.patch(CONTENTS, name, {"status": status}, subresource="status")
        await self.until(SNAPSHOTS, "s", lambda snapshot: snapshot.get("status", {}).get("readyToUse"))
        return name

    async def until(self, resource, name, condition):
        async def holds():
            return condition(await self.client.get(resource, name, "" if resource is CONTENTS else "default"))

        await self.cluster.eventually(holds)

    async def delete_and_expect_wait(self, resource, name, text):
        async def is_reported():
            return any(text in event["message"] for event in await self.cluster.items(EVENTS))

        await self.client.delete(resource, name, "default")
        await self.cluster.eventually(is_reported)

    async def expect_gone(self, resource, name):
        await self.cluster.eventually(lambda: self.cluster.is_gone(resource, name))


@pytest.fixture
async def storage(cluster):
    cluster.run_controllers(PersistentVolumeBinder, ClaimProtection, VolumeSnapshotController)
    gold = {"metadata": {"name": "gold"}, "driver": "d.test", "deletionPolicy": "Delete"}
    await cluster.client.create(VOLUMESNAPSHOTCLASSES, gold)
    return Storage(cluster)


def is_terminating(obj):
    return "deletionTimestamp" in obj["metadata"]


@pytest.mark.parametrize("marks", [None, BUILT_IN])
@pytest.mark.parametrize("is_abandoned", [False, True])
async def test_a_claim_is_kept_until_its_snapshot_is_ready_or_deleted(storage, marks, is_abandoned):
    await storage.source(marks)
    await storage.snapshot()
    await storage.delete_and_expect_wait(CLAIMS, "data", "until VolumeSnapshot s is ready")
    assert not await storage.cluster.is_gone(CLAIMS, "data")
    if is_abandoned:
        await storage.client.delete(SNAPSHOTS, "s", "default")
    else:
        await storage.finish_snapshot()
    await storage.expect_gone(CLAIMS, "data")


async def test_a_snapshot_that_cannot_start_keeps_no_claim(storage):
    await storage.source()
    await storage.snapshot("no-such-class")
    await storage.client.delete(CLAIMS, "data", "default")
    await storage.expect_gone(CLAIMS, "data")


@pytest.mark.parametrize("is_abandoned", [False, True])
async def test_a_claim_is_kept_until_its_clone_is_bound_or_deleted(storage, is_abandoned):
    await storage.source(BUILT_IN)
    await storage.claim("clone", dataSource={"kind": "PersistentVolumeClaim", "name": "data"})
    await storage.delete_and_expect_wait(CLAIMS, "data", "until claim clone is bound")
    assert not await storage.cluster.is_gone(CLAIMS, "data")
    if is_abandoned:
        await storage.client.delete(CLAIMS, "clone", "default")
    else:
        await storage.volume("clone")
    await storage.expect_gone(CLAIMS, "data")


async def test_the_clones_of_a_csi_volume_are_left_to_its_provisioner(storage):
    await storage.source()
    await storage.claim("clone", dataSource={"kind": "PersistentVolumeClaim", "name": "data"})
    await storage.client.delete(CLAIMS, "data", "default")
    await storage.expect_gone(CLAIMS, "data")


@pytest.mark.parametrize("marks", [None, BUILT_IN])
async def test_a_snapshot_is_kept_until_it_is_restored(storage, marks):
    await storage.source(marks)
    await storage.snapshot()
    content = await storage.finish_snapshot()
    await storage.claim("restored", dataSource=FROM_SNAPSHOT)
    await storage.until(SNAPSHOTS, "s", lambda found: found["metadata"].get("finalizers") == [RESTORE_FINALIZER])
    await storage.delete_and_expect_wait(SNAPSHOTS, "s", "until claim restored is bound")
    assert not is_terminating(await storage.client.get(CONTENTS, content))
    await storage.volume("restored")
    await storage.expect_gone(SNAPSHOTS, "s")
    await storage.until(CONTENTS, content, is_terminating)


async def test_a_content_is_kept_for_a_restore_that_began_before_its_snapshot_was_protected(storage):
    await storage.claim("restored", {"annotations": {STORAGE_PROVISIONER: "d.test"}}, dataSource=FROM_SNAPSHOT)
    await storage.until(CLAIMS, "restored", lambda claim: claim["metadata"].get("finalizers"))
    spec = {"driver": "d.test", "deletionPolicy": "Delete", "source": {"volumeHandle": "data"}}
    spec["volumeSnapshotRef"] = {"namespace": "default", "name": "s", "uid": "deleted"}
    metadata = {"name": "c", "annotations": BUILT_IN, "finalizers": [CONTENT_FINALIZER]}
    await storage.client.create(CONTENTS, {"metadata": metadata, "spec": spec})

    async def is_reported():
        return any(event["reason"] == "SnapshotDeletePending" for event in await storage.cluster.items(EVENTS))

    await storage.cluster.eventually(is_reported)
    assert not is_terminating(await storage.client.get(CONTENTS, "c"))
    await storage.volume("restored")
    await storage.until(CONTENTS, "c", is_terminating)


async def test_the_finalizers_of_an_uninstalled_snapshot_controller_are_removed(storage):
    await storage.source(finalizers=[CLAIM_FINALIZER, SNAPSHOT_SOURCE_FINALIZER])
    await storage.snapshot(finalizers=[RESTORE_FINALIZER, BOUND_FINALIZER])
    for resource, name in ((SNAPSHOTS, "s"), (CLAIMS, "data")):
        await storage.client.delete(resource, name, "default")
        await storage.expect_gone(resource, name)


async def test_a_content_gets_its_finalizer_back(storage):
    await storage.source()
    await storage.snapshot()
    content = await storage.finish_snapshot()
    await storage.client.patch(CONTENTS, content, {"metadata": {"finalizers": None}})
    await storage.until(CONTENTS, content, lambda found: found["metadata"].get("finalizers") == [CONTENT_FINALIZER])


def test_a_content_from_another_cluster_is_not_taken_for_an_orphan():
    spec = {"source": {"snapshotHandle": "copy-1"}, "volumeSnapshotRef": {"uid": "from-elsewhere"}}
    assert not has_lost_snapshot({"metadata": {}, "spec": spec}, None)
    assert has_lost_snapshot({"metadata": {"finalizers": [CONTENT_FINALIZER]}, "spec": spec}, None)
