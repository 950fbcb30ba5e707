"""Backups and moves of a claim that reports files which its server lacks."""

import errno
import os
from contextlib import nullcontext
from datetime import timedelta
from types import SimpleNamespace
from unittest.mock import AsyncMock, Mock

import pytest

from tests.support.backup_caches import Caches
from tests.support.move_states import NOW, Namespace, outcome, verbs
from windlass import WindlassError
from windlass.clock import rfc3339
from windlass.plugin.node_workers import ClaimMount, holder_pod_spec
from windlass.testing.clock import FakeClock
from windlass_backups import names, tags
from windlass_backups.commands import move, restore
from windlass_backups.controllers.backups import Backups
from windlass_backups.controllers.catalog import Observed, plan_catalog
from windlass_backups.last_good import last_good
from windlass_backups.moves.model import LEFT_UNSENT
from windlass_backups.node import backup as node_backup
from windlass_backups.node.task import Task
from windlass_backups.restic.repository import Snapshot
from windlass_hostlib.copying import mirror

CONDITION = {"type": "unsent.windlass.dev/node2", "status": "True", "message": "Node node2 has not uploaded dump."}
REPORT = CONDITION["message"]
INCOMPLETE = {"reason": "UnsentWrites", "message": REPORT, "snapshotID": "a" * 64}


def report_unsent(claim):
    claim["status"]["conditions"] = [CONDITION]


def moving(phase, *, seconds=0, **spec):
    state = Namespace(phase, **spec)
    report_unsent(state.claims["data"])
    if seconds:
        state.move["status"]["phaseTime"] = rfc3339(NOW - timedelta(seconds=seconds))
    return state


@pytest.mark.parametrize(
    ("spec", "phase"),
    [
        ({}, "Failed"),
        ({"fromBackup": True}, "Failed"),
        ({"backupName": "good"}, "Failed"),
        ({"force": True}, "Preparing"),
        ({"fromBackup": True, "force": True}, "Preparing"),
    ],
)
def test_move_starts_only_by_force(spec, phase):
    state = moving("Pending", **spec)
    state.add_backup("good", "Succeeded")
    (write,) = state.plan()
    assert write.obj["status"]["phase"] == phase
    assert (REPORT in write.obj["status"].get("message", "")) == (phase == "Failed")


@pytest.mark.parametrize(
    ("seconds", "expected"),
    [(-5, ("Stopping", "Stopping")), (5, ("Stopping", "UnsentWrites")), (90, ("Failed", "UnsentWrites"))],
)
def test_move_waits_a_while_for_a_pod_that_cannot_upload(seconds, expected):
    state = moving("Stopping", force=True)
    state.add_pod("db", "data")["metadata"]["deletionTimestamp"] = rfc3339(NOW - timedelta(seconds=seconds))
    assert outcome(state.plan()) == expected


@pytest.mark.parametrize(("seconds", "phase"), [(5, "Copying"), (90, "Failed")])
def test_last_backup_waits_a_while_for_the_uploads(seconds, phase):
    assert outcome(moving("Copying", seconds=seconds, force=True).plan()) == (phase, "UnsentWrites")


def test_move_fails_if_files_are_reported_during_the_last_backup():
    state = moving("Copying")
    state.add_backup("last", "Running")
    assert outcome(state.plan()) == ("Failed", "UnsentWrites")


@pytest.mark.parametrize("phase", ["Copying", "Switching"])
@pytest.mark.parametrize("is_target", [False, True])
def test_claim_is_not_replaced_while_either_server_lacks_files(phase, is_target):
    state = Namespace(phase)
    state.add_backup("last", "Succeeded")
    state.add_restore("Succeeded")
    report_unsent(state.temporary if is_target else state.claims["data"])
    assert outcome(state.plan()) == ("Failed", "UnsentWrites")


def test_restore_in_place_needs_the_new_volume_on_its_server():
    state = Namespace("Copying", fromBackup=True, force=True)
    state.add_restore("Succeeded")
    report_unsent(state.temporary)
    assert outcome(state.plan()) == ("Failed", "UnsentWrites")


@pytest.mark.parametrize("force", [False, True])
async def test_old_copy_of_a_forced_move_is_discarded_only_by_force(force):
    state = moving("Switching", fromBackup=True, force=True)
    state.reserve_new_volume()
    plan = state.plan()
    assert verbs(plan) == ["update persistentvolumes"]
    old_copy = plan[0].obj | {"status": {"phase": "Released"}}
    assert REPORT in old_copy["metadata"]["annotations"][LEFT_UNSENT]
    client = AsyncMock()
    client.get.return_value = old_copy
    with nullcontext() if force else pytest.raises(WindlassError, match=REPORT):
        await move.discard.callback.__wrapped__(client=client, volume_name="old", force=force)
    assert client.delete.called == force


@pytest.mark.parametrize("reports", [[True, False], [False, True], [False, False]])
async def test_backup_is_stored_as_incomplete_if_files_are_unsent_before_or_after_the_copy(
    tmp_path, monkeypatch, reports
):
    holder = {"metadata": {"uid": "holder", "namespace": "shop"}, "spec": holder_pod_spec("data")}
    claims = [{"status": {"conditions": [CONDITION] if is_reported else []}} for is_reported in reports]
    node = SimpleNamespace(
        pods=lambda: [holder],
        claim_mounts=lambda *_: [ClaimMount(holder, str(tmp_path), [])],
        clock=FakeClock(),
        client=SimpleNamespace(get=AsyncMock(side_effect=claims)),
        eviction_thresholds=AsyncMock(return_value=(0, 0)),
    )
    status = {"method": "Live", "clusterID": "c", "namespaceUID": "n", "claim": {}, "pointInTime": rfc3339(NOW)}
    status["pod"] = {"name": "holder", "uid": "holder", "volume": "held"}
    metadata = {"name": "new", "namespace": "shop", "uid": "new"}
    task = Task(node, names.BACKUPS, {"metadata": metadata, "spec": {"claimName": "data"}, "status": status})
    (tmp_path / "new").mkdir()
    monkeypatch.setattr(node_backup, "consistent_mirror", lambda *_, **__: nullcontext(mirror.Mirrored(0)))
    repository = SimpleNamespace(url="s3:x", backup=AsyncMock(return_value=Snapshot("a" * 64, NOW, {})))

    result = await node_backup.Backups(None, tmp_path, tmp_path / "baselines").back_up(task, repository)

    listed = tags.backup_of(Snapshot("a" * 64, NOW, repository.backup.call_args.kwargs["tags"]), "main")
    for found in ({"status": result}, listed):
        assert names.is_incomplete(found) == any(reports)
        assert (REPORT in found["status"].get("message", "")) == any(reports)


@pytest.mark.parametrize(
    ("is_remote", "code", "expected"),
    [
        (True, errno.EIO, "^the server of StorageClass files is down"),
        (True, errno.ENOSPC, "^cannot copy"),
        (False, errno.EIO, "^cannot copy"),
    ],
)
async def test_failed_copy_names_the_server_only_if_that_is_the_cause(tmp_path, monkeypatch, is_remote, code, expected):
    task = Mock(spec=Task, uid="new", obj={}, status={"method": "Live"}, is_of_device=False)
    task.node = SimpleNamespace(clock=FakeClock(), eviction_thresholds=AsyncMock(return_value=(0, 0)))
    task.read_claim.return_value = {"spec": {"storageClassName": "files"}}
    monkeypatch.setattr(mirror, "_create", AsyncMock(side_effect=OSError(code, os.strerror(code))))
    monkeypatch.setattr(node_backup, "is_rclone_mount", lambda _: is_remote)
    monkeypatch.setattr(node_backup, "series_of", lambda _: "series")
    with pytest.raises(WindlassError, match=expected):
        await node_backup.Backups(None, tmp_path, tmp_path).back_up(task, SimpleNamespace(url="s3:x"))


def history(*phases):
    """Return one manual backup for each hour, the oldest first."""
    state = Namespace("Pending")
    for index, phase in enumerate(phases):
        status = {**(INCOMPLETE if phase == "Failed" else {}), "snapshotID": str(index), "repository": "main"}
        state.add_backup(str(index), phase, hours_ago=9 - index, namespaceUID="uid-shop", **status)
    return list(state.backups.values())


@pytest.mark.parametrize(
    ("phases", "forgotten"), [(["Succeeded", "Failed", "Failed"], "1"), (["Failed", "Succeeded"], "0")]
)
def test_incomplete_backups_expire_and_displace_no_good_one(phases, forgotten):
    backups = history(*phases)
    observed = Observed(
        repository={"metadata": {"name": "main"}, "spec": {"retention": {"last": 1, "manual": 1}}},
        stored=backups,
        objects=backups,
        settled={backup["metadata"]["uid"] for backup in backups},
        namespaces={"uid-shop": "shop"},
        repository_names={"main"},
        pinned=(),
        has_claim=lambda *_: True,
        now=NOW,
        steady_now=NOW,
    )
    plan = plan_catalog(observed)
    assert (plan.forget, plan.create) == ({forgotten}, [])
    assert [backup["metadata"]["name"] for backup in plan.delete] == [forgotten]


async def test_incomplete_backups_are_not_trimmed_like_other_failures():
    caches = Caches()
    for name in "abcde":
        caches.add_backup(name, {"phase": "Failed", "pointInTime": caches.ago(minutes=1), **INCOMPLETE})
    assert await caches.sync(Backups(caches.cluster)) == []


async def test_incomplete_backup_is_restored_only_by_name_and_with_a_warning(capsys):
    good, incomplete = history("Succeeded", "Failed")
    chosen = last_good([good, incomplete], None, NOW)
    assert chosen.backup is good
    assert "is later, but incomplete" in chosen.warnings[0]
    client = SimpleNamespace(get=AsyncMock(return_value=incomplete))
    assert await restore._named_backup(client, "shop", "data", "1") is incomplete
    assert REPORT in capsys.readouterr().err
