"""Snapshots in a whole cluster of pretended nodes: taken, restored where they are, removed; and why there is none."""

from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest

from windlass.errors import NotFoundError, VolumeDriverError
from windlass.testing.clock import FakeClock
from windlass_hostagent.provisioning.snapshots import NodeSnapshots
from windlass_kinds.rules.snapshots import BEING_DELETED, CONTENT_FINALIZER

SNAPSHOT = "volumesnapshots.snapshot.storage.k8s.io"
CONTENT = "volumesnapshotcontents.snapshot.storage.k8s.io"
GROUP = "snapshot.storage.k8s.io/v1"
NOW = {
    "apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": {"name": "now"}, "provisioner": "windlass.dev/hostpath",
}  # fmt: skip


def claim(name="data", size="1Gi", **spec):
    asked = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": size}}, "storageClassName": "now"}
    return {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": name}, "spec": {**asked, **spec}}


def snapshot(name="snap", source="data", **spec):
    body = {"source": {"persistentVolumeClaimName": source}, **spec}
    return {"apiVersion": GROUP, "kind": "VolumeSnapshot", "metadata": {"name": name}, "spec": body}


def ready(it):
    return it.get("status", {}).get("readyToUse")


def bound(it):
    return it.get("status", {}).get("phase") == "Bound"


@pytest.mark.windlass(nodes=3)
def test_a_snapshot_outlives_its_claim_and_is_restored_where_it_is(windlass_cluster):
    windlass_cluster.apply(NOW, claim(), snapshot())
    taken = windlass_cluster.wait_for(SNAPSHOT, "snap", ready)
    assert taken["status"]["restoreSize"] == "1Gi"
    node = windlass_cluster.get("persistentvolumeclaims", "data")["metadata"]["annotations"][
        "volume.kubernetes.io/selected-node"
    ]
    windlass_cluster.delete("persistentvolumeclaims", "data")
    windlass_cluster.wait_for("persistentvolumeclaims", "data", lambda it: not it)
    source = {"apiGroup": "snapshot.storage.k8s.io", "kind": "VolumeSnapshot", "name": "snap"}
    windlass_cluster.apply(claim("restored", dataSource=source))
    restored = windlass_cluster.wait_for("persistentvolumeclaims", "restored", bound)
    assert restored["metadata"]["annotations"]["volume.kubernetes.io/selected-node"] == node
    content = taken["status"]["boundVolumeSnapshotContentName"]
    windlass_cluster.delete(SNAPSHOT, "snap")
    windlass_cluster.wait_for(CONTENT, content, lambda it: not it, namespace="")


def test_a_missing_dependency_is_reported_and_picked_up_later(windlass_cluster):
    windlass_cluster.apply(snapshot(volumeSnapshotClassName="keep"))

    def says(words):
        return lambda it: words in it.get("status", {}).get("error", {}).get("message", "")

    windlass_cluster.wait_for(SNAPSHOT, "snap", says('persistentvolumeclaim "data" not found'))
    windlass_cluster.apply(NOW, claim())
    windlass_cluster.wait_for(SNAPSHOT, "snap", says('"keep" not found'))
    body = {"driver": "windlass.dev/hostpath", "deletionPolicy": "Retain"}
    windlass_cluster.apply({"apiVersion": GROUP, "kind": "VolumeSnapshotClass", "metadata": {"name": "keep"}, **body})
    taken = windlass_cluster.wait_for(SNAPSHOT, "snap", ready)
    assert "error" not in taken["status"]
    content = taken["status"]["boundVolumeSnapshotContentName"]
    windlass_cluster.delete(SNAPSHOT, "snap")
    windlass_cluster.wait_for(SNAPSHOT, "snap", lambda it: not it)
    windlass_cluster.delete(CONTENT, content, "")
    windlass_cluster.wait_for(CONTENT, content, lambda it: not it, namespace="")
    with pytest.raises(NotFoundError):
        windlass_cluster.get(CONTENT, content, "")


class Busy:
    """A driver and an API: the copy cannot be removed, and what is said about it is kept."""

    def __init__(self):
        self.told, self.fault = [], None

    async def create_snapshot(self, name, persistent_volume):
        raise NotImplementedError

    async def delete_snapshot(self, handle):
        raise self.fault

    async def patch(self, _resource, _name, patch, *, subresource):
        self.told.append((subresource, patch["status"]["error"]["message"]))


@pytest.mark.parametrize(
    ("fault", "why"),
    [
        (VolumeDriverError("it is busy"), "it is busy"),
        (KeyError("a bug"), "the driver failed: KeyError('a bug')"),
        (TimeoutError(), "timed out"),
    ],
)
async def test_a_failed_snapshot_deletion_is_reported(fault, why):
    """Whatever the driver raises."""
    busy = Busy()
    busy.fault = fault
    snapshots = NodeSnapshots(busy, FakeClock(), {"busy.example.com": busy}, lambda _name: None)
    metadata = {"name": "c", "deletionTimestamp": "now", "finalizers": [CONTENT_FINALIZER]}
    spec = {"driver": "busy.example.com", "deletionPolicy": "Delete", "source": {"volumeHandle": "v"}}
    spec["volumeSnapshotRef"] = {"namespace": "default", "name": "snap"}
    with pytest.raises(VolumeDriverError):
        await snapshots.reconcile({"metadata": metadata, "spec": spec})
    assert busy.told == [("status", f"Failed to delete snapshot: {why}")]


def test_what_is_retained_of_a_deleted_snapshot_does_not_stand_in_for_its_name(windlass_cluster):
    body = {"driver": "windlass.dev/hostpath", "deletionPolicy": "Retain"}
    keep = {"apiVersion": GROUP, "kind": "VolumeSnapshotClass", "metadata": {"name": "keep"}, **body}
    windlass_cluster.apply(NOW, keep, claim(), snapshot(volumeSnapshotClassName="keep"))
    windlass_cluster.wait_for(SNAPSHOT, "snap", ready)
    windlass_cluster.delete(SNAPSHOT, "snap")
    windlass_cluster.apply(snapshot(source="later"))
    windlass_cluster.wait_for(SNAPSHOT, "snap", lambda it: it.get("status", {}).get("error"))
    source = {"apiGroup": "snapshot.storage.k8s.io", "kind": "VolumeSnapshot", "name": "snap"}
    windlass_cluster.apply(claim("restored", dataSource=source), claim("behind-it"))
    windlass_cluster.wait_for("persistentvolumeclaims", "behind-it", bound)
    assert not windlass_cluster.get("persistentvolumeclaims", "restored")["metadata"].get("annotations")
    windlass_cluster.apply(claim("later"))
    content = windlass_cluster.wait_for(SNAPSHOT, "snap", ready)["status"]["boundVolumeSnapshotContentName"]
    restored = windlass_cluster.wait_for("persistentvolumeclaims", "restored", bound)
    assert restored["metadata"]["annotations"]["windlass.dev/snapshot-content"] == content


async def test_the_data_of_a_deleted_content_is_kept_while_its_snapshot_exists():
    driver = SimpleNamespace(create_snapshot=AsyncMock(), delete_snapshot=AsyncMock())
    snapshots = NodeSnapshots(AsyncMock(), FakeClock(), {"d.test": driver}, lambda _name: None)
    metadata = {"name": "c", "deletionTimestamp": "now", "finalizers": [CONTENT_FINALIZER]}
    spec = {"driver": "d.test", "deletionPolicy": "Delete", "volumeSnapshotRef": {"uid": "u"}}
    content = {"metadata": metadata, "spec": spec, "status": {"snapshotHandle": "copy"}}
    await snapshots.reconcile(content)
    driver.delete_snapshot.assert_not_called()
    metadata["annotations"] = {BEING_DELETED: "yes"}
    await snapshots.reconcile(content)
    driver.delete_snapshot.assert_called_once_with("copy")
