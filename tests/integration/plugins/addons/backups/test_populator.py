"""A claim that names a backup stays Pending until its volume is whole."""

import pytest

from tests.support.backup_cluster import backup_manifest, manifest, restoring
from tests.support.volume_moves import CLAIM_SPEC
from windlass.apis.resources import PERSISTENTVOLUMECLAIMS
from windlass.errors import ForbiddenError
from windlass_backups import names
from windlass_kinds.objects.volumes import SELECTED_NODE


@pytest.fixture
def snapshot_id(backups):
    backups.add_repository()
    backups.add_application()
    return backups.back_up("good", size_bytes=5000)["status"]["snapshotID"]


def restore_of(backups, claim, **status):
    name = f"{claim['metadata']['name']}-{claim['metadata']['uid'][:8]}"
    return backups.status("volumerestores", name, **status)


def assert_pending(backups, name="copy"):
    backups.advance(5)
    assert "volumeName" not in backups.get("persistentvolumeclaims", name)["spec"]


def finish(backups, restore):
    assert_pending(backups)
    backups.report(restore, phase="Succeeded")
    claim = backups.status("persistentvolumeclaims", "copy", phase="Bound")
    assert claim["spec"]["volumeName"] == restore["status"]["volumeName"]
    return claim


def test_restore_waits_for_a_consumer_and_is_retried_on_a_new_volume(backups, snapshot_id):
    claim = backups.add_claim("copy", **restoring("good"))
    restore_of(backups, claim, reason="WaitingForConsumer")
    backups.add_pod("reader", "copy", "node2")
    failed = restore_of(backups, claim, phase="Assigned", node="node2", snapshotID=snapshot_id)
    backups.report(failed, phase="Failed", reason="Unreachable", message="no route")
    restore_of(backups, claim, phase="Failed")
    restore = restore_of(backups, claim, phase="Assigned")
    assert restore["status"]["volumeName"] != failed["status"]["volumeName"]
    assert finish(backups, restore)["metadata"]["annotations"][SELECTED_NODE] == "node2"
    backups.status("pods", "reader", phase="Running")
    backups.assert_no_temporaries()
    assert {"RestoreFailed", "Restoring", "Restored"} <= backups.event_reasons("copy")


@pytest.mark.parametrize("mode", ["Immediate", "WaitForFirstConsumer"])
def test_restore_without_a_pod_keeps_the_reclaim_policy(backups, snapshot_id, mode):
    fields = {"provisioner": "windlass.dev/hostpath", "reclaimPolicy": "Retain", "volumeBindingMode": mode}
    backups.apply(manifest("StorageClass", "kept", "", "storage.k8s.io/v1", **fields))
    annotations = {} if mode == "Immediate" else {names.RESTORE_NOW: "true"}
    claim = backups.add_claim(
        "copy", metadata={"annotations": annotations}, **restoring("good", storageClassName="kept")
    )
    claim = finish(backups, restore_of(backups, claim, phase="Assigned", snapshotID=snapshot_id))
    backups.assert_no_temporaries()
    volume = backups.get("persistentvolumes", claim["spec"]["volumeName"])
    assert volume["spec"]["persistentVolumeReclaimPolicy"] == "Retain"
    assert SELECTED_NODE in claim["metadata"]["annotations"]


@pytest.mark.usefixtures("snapshot_id")
def test_no_container_can_mount_a_volume_that_is_being_filled(backups):
    claim = backups.add_claim("copy", metadata={"annotations": {names.RESTORE_NOW: "true"}}, **restoring("good"))
    restore = restore_of(backups, claim, phase="Assigned")
    with pytest.raises(ForbiddenError, match="is being filled from a backup; use copy"):
        backups.add_pod("intruder", names.temporary_name(restore), "node2")


def test_existing_volume_is_bound_only_after_it_is_filled(backups, snapshot_id):
    spec = {"accessModes": ["ReadWriteOnce"], "storageClassName": "nfs", "nfs": {"server": "nfs.invalid", "path": "/"}}
    backups.apply(manifest("PersistentVolume", "free", spec={**spec, "capacity": CLAIM_SPEC["resources"]["requests"]}))
    claim = backups.add_claim("copy", **restoring("good", storageClassName="nfs"))
    finish(backups, restore_of(backups, claim, phase="Assigned", snapshotID=snapshot_id, volumeName="free"))
    unchanged = {"storageClassName": "nfs", "volumeName": "free", **CLAIM_SPEC, **restoring("good")}
    replaced = manifest("PersistentVolumeClaim", "copy", "default", spec=unchanged)
    backups.run(lambda client: client.update(PERSISTENTVOLUMECLAIMS, replaced))
    assert backups.get("persistentvolumes", "free")["spec"]["persistentVolumeReclaimPolicy"] == "Retain"


@pytest.mark.usefixtures("snapshot_id")
def test_unusable_sources_are_reported_and_give_no_volume(backups):
    backups.apply(backup_manifest("bad", "typo"))
    source = restoring("good")["dataSourceRef"]
    with pytest.raises(ForbiddenError, match="its own namespace"):
        backups.add_claim("foreign", dataSourceRef={**source, "namespace": "other"})
    cases = {
        "missing": (restoring("typo"), "BackupNotFound"),
        "failed": (restoring("bad"), "RestoreFailed"),
        "small": (restoring("good", resources={"requests": {"storage": "1Ki"}}), "RestoreFailed"),
        "other-kind": ({"dataSourceRef": {**source, "kind": "VolumeMove"}}, "RestoreFailed"),
        "old-field": ({"dataSource": {**source, "name": "typo"}}, "BackupNotFound"),
    }
    for name, (spec, _) in cases.items():
        backups.add_claim(name, **spec)
        backups.add_pod(name, name)
    backups.advance(90)
    for name, (_, reason) in cases.items():
        assert reason in backups.event_reasons(name)
    assert len(backups.list("persistentvolumes", "")) == 1
    reasons = {restore["spec"]["claimName"]: restore["status"]["reason"] for restore in backups.list("volumerestores")}
    assert (reasons["failed"], reasons["small"]) == ("BackupFailed", "ClaimTooSmall")


@pytest.mark.usefixtures("snapshot_id")
@pytest.mark.long
def test_restore_moves_on_from_a_lost_node_and_ends_with_its_claim(backups):
    claim = backups.add_claim("copy", metadata={"annotations": {names.RESTORE_NOW: "true"}}, **restoring("good"))
    lost = restore_of(backups, claim, phase="Assigned")["status"]["node"]
    backups.stop_node(lost)
    restore_of(backups, claim, reason="NodeLost")
    assert restore_of(backups, claim, phase="Assigned")["status"]["node"] != lost
    backups.delete("persistentvolumeclaims", "copy")
    backups.advance(10)
    assert backups.names("volumerestores") == []
    assert backups.names("persistentvolumeclaims") == ["data"]


def test_claim_is_told_that_there_is_no_backup_even_without_a_repository(backups):
    restore_of(backups, backups.add_claim("copy", **restoring("good")), reason="BackupNotFound")
