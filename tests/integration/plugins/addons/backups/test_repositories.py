"""A repository's keys, schedule, catalog and maintenance."""

import asyncio
import base64
import threading
from dataclasses import replace

import pytest
from prometheus_client import REGISTRY

from tests.support.backup_cluster import PASSWORD, FakeRepository, backup_manifest, manifest, restoring
from windlass.clock import parse_rfc3339
from windlass.errors import InvalidError
from windlass.objects import annotations_of
from windlass_backups.controllers import running
from windlass_backups.controllers.cluster import Cluster
from windlass_backups.names import BACKUPS, OTHER_WRITER, RESTORE_NOW

SYNC_SECONDS = 30


def stored(backups):
    return [snapshot.tags["name"] for snapshot in backups.storage.snapshots]


def node_password(backups):
    secret = backups.until("secrets", "backup-nodes-main", namespace="kube-system")
    return base64.b64decode(secret["data"]["password"]).decode()


def test_repository_is_initialized_once_and_nodes_get_their_own_key(backups):
    backups.add_repository()
    assert backups.storage.keys == [PASSWORD, node_password(backups)]
    backups.delete("backuprepositories", "main")
    backups.until_gone("secrets", "backup-nodes-main", "kube-system")
    backups.add_repository()
    assert backups.storage.keys == [PASSWORD, node_password(backups)]

    backups.add_application()
    backups.set_password("wrong")
    backups.condition("Ready", "WrongPassword")
    backups.apply(backup_manifest("first"))
    backups.status("volumebackups", "first", phase="Failed", reason="WrongPassword")
    backups.delete("secrets", "main", "kube-system")
    backups.condition("Ready", "SecretNotFound")
    backups.storage.keys = []
    backups.set_password(PASSWORD)
    backups.condition("Ready", "NotARepository")
    assert backups.storage.keys == []


def test_controller_is_not_built_until_a_repository_exists(backups, monkeypatch):
    built = []
    monkeypatch.setattr(running, "Cluster", lambda context: built.append(context) or Cluster(context))
    backups.add_application()
    assert not built
    backups.add_repository()
    assert len(built) == 1


def test_invalid_repositories_are_rejected(backups):
    mistakes = {"url": "rclone:x", "schedule": "0 0 30 2 *", "timeZone": "Mars", "secretName": "backup-nodes-main"}
    for field, value in mistakes.items():
        spec = {"url": "/backups", "secretName": "main", field: value}
        with pytest.raises(InvalidError, match=f"spec.{field}"):
            backups.apply(manifest("BackupRepository", "main", "", BACKUPS.api_version, spec=spec))


@pytest.mark.long
def test_schedule_neither_overlaps_nor_piles_up(backups):
    backups.add_application(metadata={"labels": {"backup": "yes"}})
    backups.add_application("unselected")
    backups.add_repository(schedule="* * * * *", claimSelector={"matchLabels": {"backup": "yes"}})
    labels = {"namespace": "default", "persistentvolumeclaim": "data"}
    metric = "windlass_volume_backup_last_success_timestamp_seconds"
    assert REGISTRY.get_sample_value(metric, labels) == 0
    backups.advance(61)
    (first,) = backups.unfinished()
    backups.advance(60)
    assert backups.names("volumebackups") == [first]
    taken = backups.complete(first)["status"]["pointInTime"]
    backups.patch("backuprepositories", "main", {"spec": {"suspend": True}})
    backups.advance(180)
    assert backups.unfinished() == []
    assert REGISTRY.get_sample_value(metric, labels) == parse_rfc3339(taken).timestamp()
    backups.patch("backuprepositories", "main", {"spec": {"suspend": False}})
    backups.advance(1)
    assert len(backups.names("volumebackups")) == 2


def test_retention_spares_what_a_restore_needs_and_other_clusters(backups):
    backups.add_repository(retention={"manual": 1})
    backups.add_application()
    for name in ("foreign", "wanted", "old", "new"):
        backups.back_up(name)
        backups.advance(1)
    foreign = backups.storage.snapshots[0]
    backups.storage.snapshots[0] = replace(foreign, tags={**foreign.tags, "cluster": "another"})
    backups.add_claim("copy", **restoring("wanted"))
    backups.advance(SYNC_SECONDS)
    assert stored(backups) == ["foreign", "wanted", "new"]
    listed = {
        found["metadata"]["name"]: annotations_of(found).get(OTHER_WRITER) for found in backups.list("volumebackups")
    }
    assert listed == {"foreign": "another", "new": None, "wanted": None}


def test_nothing_is_deleted_while_a_snapshot_is_unreadable(backups):
    backups.add_repository()
    backups.add_application()
    for name in ("old", "new", "unreadable"):
        snapshot_id = backups.back_up(name)["status"]["snapshotID"]
    backups.storage.unreadable = {snapshot_id}
    spec = {"retention": {"manual": 1}, "checkSchedule": "@every 1s"}
    backups.advance(2)
    backups.patch("backuprepositories", "main", {"spec": spec})
    backups.condition("Listed", "Unreadable")
    backups.advance(1)
    assert not {"forget", "prune"} & set(backups.storage.calls)
    assert backups.names("volumebackups") == ["new", "old", "unreadable"]

    backups.storage.unreadable = set()
    backups.synchronize()
    assert stored(backups) == ["unreadable"]


@pytest.mark.parametrize("change", ["unreadable", "takeover"])
def test_the_repository_is_listed_again_after_the_wait_for_its_lock(backups, change):
    backups.add_repository()
    backups.add_application()
    for name in ("old", "new"):
        backups.back_up(name)
    backups.apply(backup_manifest("running"))
    backups.status("volumebackups", "running", phase="Assigned")
    backups.patch("backuprepositories", "main", {"spec": {"retention": {"manual": 1}}})
    backups.until_gone("volumebackups", "old")
    if change == "takeover":
        backups.record_takeover()
    else:
        backups.storage.unreadable = {"a" * 64}
    backups.complete("running")
    backups.advance(3)
    assert "forget" not in backups.storage.calls


def test_a_restore_waits_while_the_repository_is_pruned(backups, monkeypatch):
    is_pruned = threading.Event()

    async def prune(_repository, _is_own):
        backups.storage.calls.append("prune")
        while not is_pruned.is_set():
            await asyncio.sleep(0.01)

    monkeypatch.setattr(FakeRepository, "prune", prune)
    backups.add_repository()
    backups.add_application()
    backups.back_up("first")
    backups.advance(2)
    backups.patch("backuprepositories", "main", {"spec": {"checkSchedule": "@every 1s"}})
    backups.condition("Checked", "Checked")
    backups.patch("backuprepositories", "main", {"spec": {"checkSchedule": "@every 240h"}})
    claim = backups.add_claim("copy", metadata={"annotations": {RESTORE_NOW: "true"}}, **restoring("first"))
    restore = f"copy-{claim['metadata']['uid'][:8]}"
    backups.status("volumerestores", restore, phase="Pending", reason="RepositoryBusy")
    is_pruned.set()
    backups.status("volumerestores", restore, phase="Assigned")


def test_deleting_objects_keeps_the_backups(backups):
    backups.add_repository()
    backups.apply(manifest("Namespace", "team"))
    backups.add_application(namespace="team")
    status = backups.back_up("first", namespace="team")["status"]
    backups.delete("volumebackups", "first", "team")
    backups.status("volumebackups", "first", "team", phase="Succeeded", snapshotID=status["snapshotID"])

    backups.delete("backuprepositories", "main")
    backups.add_repository("second")
    backups.status("volumebackups", "first", "team", repository="second")

    backups.delete("namespaces", "team")
    backups.until_gone("namespaces", "team")
    backups.apply(manifest("Namespace", "team"))
    backups.advance(SYNC_SECONDS)
    assert (backups.names("volumebackups", "team"), stored(backups)) == ([], ["first"])

    backups.patch("backuprepositories", "second", {"spec": {"formerNamespaces": {status["namespaceUID"]: "default"}}})
    backups.status("volumebackups", "first", phase="Succeeded", namespaceUID=status["namespaceUID"])
    backups.patch("backuprepositories", "second", {"spec": {"formerNamespaces": None}})
    backups.until_gone("volumebackups", "first")


def test_upload_that_its_node_could_not_report_is_listed(backups):
    backups.add_repository()
    backups.add_application()
    backups.apply(backup_manifest("first"))
    snapshot_id = backups.upload(backups.status("volumebackups", "first", phase="Assigned"))["snapshotID"]
    backups.stop_node("node1")
    backups.status("volumebackups", f"first-{snapshot_id[:8]}", phase="Succeeded")


@pytest.mark.long
def test_maintenance_and_backups_wait_for_each_other(backups):
    backups.add_repository()
    backups.add_application()
    backups.add_application("other")
    backups.apply(backup_manifest("long"))
    long = backups.status("volumebackups", "long", phase="Assigned")
    backups.advance(2)
    backups.patch("backuprepositories", "main", {"spec": {"checkSchedule": "@every 1s"}})
    backups.advance(70)
    backups.report(long, heartbeatTime="2001-01-01T00:00:00Z")
    backups.apply(backup_manifest("short", "other"))
    backups.status("volumebackups", "short", reason="RepositoryBusy")
    backups.complete("short")
    assert "check" not in backups.storage.calls
    backups.complete("long")
    backups.condition("Pruned", "Pruned")
    assert backups.storage.calls.index("check") < backups.storage.calls.index("prune")


@pytest.mark.long
def test_damaged_repository_is_reported_and_loses_nothing(backups, monkeypatch):
    monkeypatch.setattr("windlass_backups.controllers.repositories.MAX_POSTPONED_SECONDS", 50)
    backups.storage.failures["check"] = "Damaged"
    backups.add_repository(checkSchedule="@every 20s", retention={"manual": 1})
    backups.condition("Checked", "Damaged")
    labels = {"repository": "main", "condition": "Checked"}
    backups.add_application()
    assert REGISTRY.get_sample_value("windlass_backup_repository_condition", labels) == 0
    backups.back_up("first")
    backups.back_up("second")
    backups.advance(SYNC_SECONDS)
    assert not {"forget", "prune"} & set(backups.storage.calls)

    backups.storage.failures = {"forget": "Locked"}
    backups.condition("Pruned", "Pruned")
    backups.condition("Pruned", "Locked")
    backups.storage.failures = {}
    backups.condition("Pruned", "Pruned")
    assert stored(backups) == ["second"]


@pytest.mark.long
def test_namespace_is_limited(backups, monkeypatch):
    monkeypatch.setattr("windlass_backups.controllers.backups.HOUR_SECONDS", 30)
    backups.add_repository(maxClaimsPerNamespace=1, maxRequestsPerHour=1)
    backups.add_application()
    backups.add_application("other")
    backups.back_up("first")
    for name, claim, limit in (("again", "data", "maxRequestsPerHour"), ("other", "other", "maxClaimsPerNamespace")):
        backups.apply(backup_manifest(name, claim))
        assert limit in backups.status("volumebackups", name, phase="Failed")["status"]["message"]
    backups.advance(30)
    backups.back_up("later")
