"""A VolumeBackup's way to a node, and every way in which it fails."""

from datetime import timedelta
from types import SimpleNamespace

import pytest

from tests.support.backup_cluster import backup_manifest, manifest
from tests.support.volume_moves import CLAIM_SPEC
from windlass.errors import InvalidError
from windlass_backups import names
from windlass_backups.controllers.snapshots import execute

SNAPSHOT_CLASS = manifest(
    "VolumeSnapshotClass", "loop", "", "snapshot.storage.k8s.io/v1", driver="windlass.dev/loop", deletionPolicy="Delete"
)
COMMANDS = {names.BEFORE_COMMAND: "freeze", names.AFTER_COMMAND: "thaw"}


def add_shared_claim(backups, **spec):
    common = {"accessModes": ["ReadWriteMany"], "storageClassName": "nfs", **spec}
    source = {"nfs": {"server": "nfs.invalid", "path": "/"}, "capacity": CLAIM_SPEC["resources"]["requests"]}
    backups.apply(manifest("PersistentVolume", "shared", spec=common | source))
    backups.add_claim("data", **common)
    backups.status("persistentvolumeclaims", "data", phase="Bound")


def failure(backups, name="first"):
    return backups.status("volumebackups", name, phase="Failed")["status"]


def test_backup_is_assigned_to_the_volume_s_node_through_a_holder(backups):
    backups.add_repository()
    backups.add_application()
    backups.apply(manifest("ResourceQuota", "cpu", "default", spec={"hard": {"requests.cpu": "0"}}))
    backups.apply(backup_manifest("first"), backup_manifest("second"))
    status = backups.status("volumebackups", "first", phase="Assigned")["status"]
    assert (status["node"], status["method"], status["claim"]["storage"]) == ("node1", "Copy", "1Mi")
    assert status["namespaceUID"] == backups.get("namespaces", "default")["metadata"]["uid"]
    backups.until("pods", status["pod"]["name"], lambda pod: names.TASK in pod["metadata"]["annotations"])
    backups.status("volumebackups", "second", reason="WaitingForTurn")
    backups.complete("first")
    backups.delete("pods", "data")
    backups.status("volumebackups", "second", phase="Assigned", node="node1")
    backups.delete("volumebackups", "second")
    backups.assert_no_temporaries()


def test_claim_for_one_pod_is_read_through_that_pod(backups):
    backups.add_repository()
    backups.add_application(accessModes=["ReadWriteOncePod"])
    backups.apply(backup_manifest("first"))
    backups.until("pods", "data", lambda pod: names.TASK in pod["metadata"].get("annotations", {}))
    assert backups.complete("first")["status"]["pod"]["name"] == "data"
    backups.until("pods", "data", lambda pod: names.TASK not in pod["metadata"].get("annotations", {}))


@pytest.mark.long
def test_node_that_does_not_finish_fails_the_backup(backups):
    backups.add_repository()
    backups.add_application()
    backups.apply(backup_manifest("first"))
    assert failure(backups)["reason"] == "NodeUnsupported"

    backups.apply(backup_manifest("second"))
    second = backups.status("volumebackups", "second", phase="Assigned")
    for minute in range(3):
        backups.report(second, phase="Running", heartbeatTime=f"2001-01-01T00:0{minute}:00Z")
        backups.advance(60)
    assert backups.unfinished() == ["second"]
    assert failure(backups, "second")["reason"] == "NodeSilent"
    with pytest.raises(InvalidError, match="immutable"):
        backups.report(second, phase="Succeeded")

    backups.apply(backup_manifest("third"))
    backups.status("volumebackups", "third", phase="Assigned")
    backups.stop_node("node1")
    assert failure(backups, "third")["reason"] == "NodeLost"
    backups.apply(backup_manifest("fourth"))
    assert failure(backups, "fourth")["message"] == "node node1 is not Ready"
    backups.assert_no_temporaries()
    assert backups.names("volumebackups") == ["fourth", "second", "third"]
    assert "BackupFailed" in backups.event_reasons("data")


def test_claims_that_cannot_be_backed_up(backups, monkeypatch):
    monkeypatch.setattr("windlass_backups.controllers.backups.FAILURE_LIFETIME", timedelta(seconds=20))
    backups.add_repository()
    backups.add_claim("unused")
    for claim, reason in {"unused": "ClaimNotBound", "typo": "ClaimNotFound"}.items():
        backups.apply(backup_manifest(claim, claim))
        assert failure(backups, claim)["reason"] == reason
    backups.advance(30)
    assert backups.names("volumebackups") == ["unused"]


def test_shared_volume_is_copied_only_while_one_node_writes(backups):
    backups.add_repository()
    add_shared_claim(backups)
    backups.back_up("idle")
    backups.add_pod("a", "data", "node2")
    backups.status("pods", "a", phase="Running")
    backups.apply(backup_manifest("first"))
    first = backups.status("volumebackups", "first", phase="Assigned", node="node2")
    backups.add_pod("b", "data", "node1")
    assert failure(backups)["reason"] == "SharedVolume"
    backups.upload(first)
    backups.apply(backup_manifest("second"))
    assert "node1, node2" in failure(backups, "second")["message"]
    backups.advance(30)
    assert [snapshot.tags["name"] for snapshot in backups.storage.snapshots] == ["idle"]


@pytest.fixture
def with_snapshots(backups, monkeypatch):
    """Treats the hollow driver as one whose snapshots are a point in time. Returns the commands that have run."""
    ran = []

    async def execute(cluster, pod, _container, command):
        ran.append((command[-1], bool(cluster.snapshots.list())))
        return "exit code 1" if pod["metadata"]["name"] == "failing" and command[-1] == "freeze" else ""

    monkeypatch.setattr("windlass_backups.controllers.placement.LOOP_DRIVER", "windlass.dev/hostpath")
    monkeypatch.setattr("windlass_backups.controllers.snapshots.execute", execute)
    backups.apply({**SNAPSHOT_CLASS, "driver": "windlass.dev/hostpath"})
    backups.add_repository()
    return ran


def test_snapshot_is_taken_between_the_commands_and_read_through_a_clone(backups, with_snapshots):
    storage_class = {"provisioner": "windlass.dev/hostpath", "reclaimPolicy": "Retain"}
    storage_class["volumeBindingMode"] = "WaitForFirstConsumer"
    backups.apply(manifest("StorageClass", "kept", "", "storage.k8s.io/v1", **storage_class))
    backups.add_application(annotations=COMMANDS, storageClassName="kept")
    status = backups.back_up("first")["status"]
    assert (status["method"], status["node"]) == ("Snapshot", "node1")
    assert status["volumeName"] != backups.get("persistentvolumeclaims", "data")["spec"]["volumeName"]
    assert with_snapshots == [("freeze", False), ("thaw", True)]
    backups.assert_no_temporaries()
    assert backups.list("volumesnapshotcontents", "") == []

    backups.patch("persistentvolumeclaims", "data", {"metadata": {"annotations": {names.METHOD: "Copy"}}})
    assert backups.back_up("second")["status"]["method"] == "Copy"


def test_second_command_runs_after_a_failure_or_an_interruption(backups, with_snapshots):
    backups.add_application("failing", annotations=COMMANDS)
    backups.apply(backup_manifest("first", "failing"))
    status = failure(backups)
    assert status["reason"] == "CommandFailed"
    assert with_snapshots == [("freeze", False), ("thaw", False)]

    # The state that a manager leaves if it dies between the commands.
    (left,) = backups.apply(backup_manifest("second", "failing", annotations={names.IMPORTED: "not yet"}))
    backups.report(left, **status | {"phase": "Pending", "reason": "TakingSnapshot"})
    backups.patch("volumebackups", "second", {"metadata": {"annotations": None}})
    assert failure(backups, "second")["reason"] == "Interrupted"
    assert with_snapshots[2:] == [("thaw", False)]


async def test_commands_report_their_exit_code_through_the_api(backups):
    backups.add_application(annotations={"hollow.windlass.dev/exec-exit-code.false": "3"})
    pod, client = backups.get("pods", "data"), backups.client()
    container = pod["spec"]["containers"][0]["name"]
    try:
        assert await execute(SimpleNamespace(client=client), pod, container, ["true"]) == ""
        assert "exit status 3" in await execute(SimpleNamespace(client=client), pod, container, ["false"])
    finally:
        await client.close()
