"""What keeps the maintenance of a repository from harming its tasks and its backups."""

import asyncio
from datetime import UTC, datetime, timedelta
from types import SimpleNamespace
from unittest.mock import AsyncMock, Mock

import pytest

from windlass import ConflictError
from windlass.testing.clock import FakeClock
from windlass_backups.cluster.images import IMAGE, IMAGES
from windlass_backups.cluster.snapshots import REPOSITORY
from windlass_backups.controllers import cluster_backups
from windlass_backups.controllers.catalog import Observed, plan_catalog
from windlass_backups.controllers.cluster import Cluster
from windlass_backups.controllers.conditions import report
from windlass_backups.controllers.locks import WAIT_SECONDS, Locks
from windlass_backups.controllers.obstacles import NotYetError
from windlass_backups.controllers.repositories import Repositories, _failure_of
from windlass_backups.names import GROUP, OTHER_WRITER
from windlass_backups.restic.errors import ResticError
from windlass_backups.restic.repository import Listing, Snapshot
from windlass_backups.tags import CLUSTER
from windlass_backups.writers.identity import STANDBY, Writer
from windlass_backups.writers.line import line_of

NOW = datetime(2026, 1, 9, tzinfo=UTC)
TASK = {"metadata": {"uid": "task"}}


def stored(name, day, **annotations):
    status = {"phase": "Succeeded", "snapshotID": name, "pointInTime": f"2026-01-0{day}T00:00:00Z", "claim": {}}
    return {
        "metadata": {"name": name, "namespace": "shop", "uid": name, "annotations": annotations},
        "spec": {"claimName": "data"},
        "status": {**status, "namespaceUID": "uid-shop", "repository": "main"},
    }


def plan(backups, objects=(), *, has_claim=True, steady_now=NOW):
    retention = {"last": 1, "manual": 1, "deletedClaimDays": 1}
    return plan_catalog(
        Observed(
            repository={"metadata": {"name": "main"}, "spec": {"retention": retention}},
            stored=backups,
            objects=objects,
            settled=(),
            namespaces={"uid-shop": "shop"},
            repository_names={"main"},
            pinned=(),
            has_claim=lambda *_: has_claim,
            now=NOW,
            steady_now=steady_now,
        )
    )


def test_another_writers_backups_are_marked_and_neither_forgotten_nor_counted():
    others = [stored(name, day, **{OTHER_WRITER: "other"}) for name, day in (("other-1", 3), ("other-2", 4))]
    unmarked = stored("other-2", 4)
    planned = plan([stored("old", 1), stored("new", 2), *others], [unmarked])
    assert (planned.forget, planned.annotate) == ({"old"}, [(unmarked, "other")])


def test_only_a_deleted_claims_backups_expire_and_only_by_the_steady_time():
    backups = [stored("last", 2)]
    assert plan(backups).forget == set()
    assert plan(backups, has_claim=False, steady_now=NOW - timedelta(days=7)).forget == set()
    assert plan(backups, has_claim=False).forget == {"last"}


async def test_pruning_waits_for_tasks_and_keeps_new_ones_waiting():
    clock = FakeClock()
    locks = Locks(clock, ())

    async def prune():
        async with locks.exclusive("main", prunes=True):
            return set(locks.closed), set(locks.pruning)

    with locks.starting(TASK, "main"):
        postponed = asyncio.create_task(prune())
    await clock.advance(2 * WAIT_SECONDS + 2)
    with pytest.raises(ResticError, match="are running"):
        postponed.result()
    locks.forget(TASK)
    assert await prune() == ({"main"}, {"main"})
    assert (locks.closed, locks.pruning) == (set(), set())


def cluster_with(**listed):
    cluster = Mock(writer=lambda: Writer("own"))
    for name in ("restores", "claims"):
        getattr(cluster, name).list.return_value = listed.get(name, [])
    cluster.backups.get = lambda _namespace, name: stored(name, 1) if name != "missing" else None
    return cluster


async def test_forgetting_spares_what_is_needed_or_belongs_to_another_cluster():
    def restore(name, phase):
        return {"metadata": {"namespace": "shop"}, "spec": {"backupName": name}, "status": {"phase": phase}}

    def claim(name, **spec):
        return {"metadata": {"namespace": "shop"}, "spec": {"dataSourceRef": {"apiGroup": GROUP, "name": name}, **spec}}

    restores = [restore("read", "Running"), restore("restored", "Succeeded"), restore("missing", "Pending")]
    cluster = cluster_with(restores=restores, claims=[claim("awaited"), claim("bound", volumeName="pv")])
    expired = {"read": {}, "restored": {}, "awaited": {}, "bound": {}, "old": {REPOSITORY: "main", IMAGES: "a"}}
    others = {"new": {REPOSITORY: "main", IMAGES: "b"}, "a": {IMAGE: "a"}, "b": {IMAGE: "b"}}
    others["c"] = {IMAGE: "c", CLUSTER: "other"}
    snapshots = [Snapshot(name, NOW, {CLUSTER: "own", **tags}) for name, tags in (expired | others).items()]
    restic = AsyncMock(listing=AsyncMock(return_value=Listing(snapshots)))
    await Repositories(cluster)._forget(restic, expired)
    assert [snapshot.id for snapshot in restic.forget.call_args.args[0]] == ["restored", "bound", "old", "a"]


async def test_a_lock_postpones_maintenance_and_is_no_failure():
    damaged = ResticError("Damaged", "")
    assert await _failure_of(AsyncMock(side_effect=damaged)()) is damaged
    with pytest.raises(ResticError):
        await _failure_of(AsyncMock(side_effect=ResticError("Locked", ""))())


async def test_a_result_is_not_reported_for_a_new_repository_of_the_same_name():
    cluster = Mock(client=AsyncMock(get=AsyncMock(return_value={"metadata": {"uid": "new"}})))
    with pytest.raises(ConflictError):
        await report(cluster, {"metadata": {"name": "main", "uid": "old"}}, "Checked", None)


async def test_a_status_that_has_not_changed_is_not_written():
    cluster = Cluster(Mock(client=AsyncMock()))
    await cluster.write_status(None, {"status": {"phase": "Pending"}}, {"phase": "Pending", "reason": None})
    assert not cluster.client.update.called


def test_nothing_is_written_until_the_repository_was_listed_as_the_present_writer():
    cluster, repository = Cluster(Mock()), {"metadata": {"name": "main", "uid": "uid"}}
    cluster.writer = lambda: Writer("own.2", ("own",))
    cluster.lines["uid"] = line_of(Writer("own").successor(STANDBY), [])
    with pytest.raises(NotYetError):
        cluster.check_writable(repository)
    cluster.lines["uid"] = line_of(cluster.writer(), [])
    assert cluster.check_writable(repository).writer_id == "own.2"


@pytest.mark.parametrize("obstacle", ["", "failed", "stale", "closed", "unlisted", "banned"])
async def test_the_clusters_backup_waits_for_what_is_in_its_way(obstacle):
    repository = {
        "metadata": {"name": "main"},
        "spec": {},
        "status": {"conditions": [{"type": "Ready", "status": "True"}]},
    }
    cluster = Mock(
        clock=SimpleNamespace(now=lambda: NOW, monotonic=lambda: 0, sleep=AsyncMock()),
        locks=SimpleNamespace(closed={"main"} if obstacle == "closed" else ()),
        line_in=lambda _repository: None if obstacle == "unlisted" else "line",
        write_ban=lambda _repository: obstacle == "banned",
    )
    cluster.repositories.get.side_effect = [repository, {} if obstacle == "stale" else repository]
    loop = cluster_backups.ClusterBackups(cluster, "")
    loop._retry_at["main"] = 60 if obstacle == "failed" else 0
    loop._attempt = AsyncMock()
    await loop._reconcile("main")
    assert loop._attempt.called == (not obstacle)


async def test_a_failed_backup_of_the_store_is_not_uploaded(tmp_path, monkeypatch):
    monkeypatch.setattr(cluster_backups, "LAUNCHER", ())
    monkeypatch.setattr(cluster_backups, "WINDLASS", ("sh", "-c", "echo the disk is full >&2; exit 1"))
    with pytest.raises(ResticError, match="the disk is full"):
        await cluster_backups._save(tmp_path, tmp_path / "file", "secret")


async def test_what_the_clusters_backup_lacks_is_reported(tmp_path, monkeypatch):
    script = "echo 'warning: the backup lacks the files of invoices' >&2"
    monkeypatch.setattr(cluster_backups, "WINDLASS", ("sh", "-c", script))
    omission = await cluster_backups._save(tmp_path, tmp_path / "file", "secret")
    assert str(omission) == "the backup lacks the files of invoices"
