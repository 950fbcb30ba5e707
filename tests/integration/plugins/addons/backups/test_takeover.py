"""A restored cluster and the original share a repository, and only one of them changes it."""

import pytest

from tests.support.backup_cluster import PASSWORD, backup_manifest, restoring
from windlass import WindlassError
from windlass_backups.names import RESTORE_NOW
from windlass_backups.writers.line import GENERATION

READS = {"snapshots", "exists"}
EAGER = {"retention": {"manual": 1}, "schedule": "@every 1s", "checkSchedule": "@every 1s"}


def stored(backups):
    return [snapshot.tags.get("name") or snapshot.tags[GENERATION] for snapshot in backups.storage.snapshots]


@pytest.fixture
def used(backups):
    backups.add_repository()
    backups.add_application()
    for name in ("old", "new"):
        backups.back_up(name)
    return backups


@pytest.mark.parametrize("reason", ["Standby", "Replaced"])
def test_a_cluster_that_has_not_taken_over_only_reads(used, reason):
    if reason == "Standby":
        used.put_on_standby()
    else:
        used.record_takeover()
        used.synchronize()
        used.condition("Writable", reason)
    used.storage.calls.clear()
    used.patch("backuprepositories", "main", {"spec": EAGER})
    used.apply(backup_manifest("requested"))
    failed = used.status("volumebackups", "requested", phase="Failed", reason=reason)
    assert "windlass volumes take-over" in failed["status"]["message"]
    claim = used.add_claim("copy", metadata={"annotations": {RESTORE_NOW: "true"}}, **restoring("new"))
    used.status("volumerestores", f"copy-{claim['metadata']['uid'][:8]}", phase="Assigned")
    used.advance(5)
    assert set(used.storage.calls) <= READS
    assert used.names("volumebackups") == ["new", "requested"]

    used.take_over()
    used.condition("Writable", "Writable")


def test_after_a_takeover_the_cluster_writes_as_itself_and_prunes_what_it_inherited(used):
    original = used.writer().id
    used.put_on_standby()
    used.take_over()
    used.take_over()
    used.advance(1)
    assert used.back_up("own")["status"]["clusterID"] == used.writer().id != original
    used.patch("backuprepositories", "main", {"spec": {"retention": {"manual": 2}}})
    used.advance(3)
    assert stored(used) == ["new", "1", "own"]


def test_a_backup_that_the_original_had_started_is_not_continued(used):
    used.apply(backup_manifest("running"))
    used.status("volumebackups", "running", phase="Assigned")
    used.put_on_standby()
    used.status("volumebackups", "running", phase="Failed", reason="Interrupted")


def test_a_drill_creates_no_repository_and_no_key_and_does_not_take_over(backups):
    backups.add_repository()
    backups.put_on_standby("Drill")
    with pytest.raises(WindlassError, match="is a drill"):
        backups.take_over()
    backups.storage.keys = [PASSWORD]
    backups.synchronize()
    backups.condition("Ready", "WrongPassword")
    backups.storage.keys = []
    backups.delete("backuprepositories", "main")
    backups.add_repository(state="NotARepository")
    backups.condition("Writable", "Drill")
    assert backups.storage.keys == []

    backups.storage.failures["initialize"] = "Unreachable"
    with pytest.raises(WindlassError, match="is taken over once it can be opened"):
        backups.take_over(force=True)
