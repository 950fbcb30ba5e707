"""How `restore-cluster` checks the remote volumes that it has kept."""

from contextlib import nullcontext
from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest

from tests.support.move_states import Namespace
from windlass import WindlassError
from windlass_backups.cluster.claims import LOST, LOST_WRITES, SHARED
from windlass_backups.commands import kept_claims, restore_cluster, restored_claims, restored_workloads
from windlass_backups.writers.identity import Writer
from windlass_storage.remote.worker.layout import Layout, ShareError


def error_of_driver(*, has_marker):
    """Return what the remote driver reports for a share without volumes."""
    files = SimpleNamespace(read=lambda path: "text" * (has_marker and path == ".windlass-id"), names=lambda _path: [])
    with pytest.raises(ShareError) as raised:
        Layout(files, "id", "owner").data_of("old")
    return f'MountVolume.SetUp failed for volume "held" : {raised.value}'


class Cluster:
    """A client for a cluster with the unused remote claim `data`, and a backup of it."""

    def __init__(self):
        self.state = Namespace("Pending")
        self.state.add_backup("good", "Succeeded")
        self.claim = self.state.claims["data"]
        self.claim["spec"]["accessModes"] = ["ReadWriteOnce"]
        self.volume = self.state.volumes["old"]
        self.volume["spec"] = {"csi": {"driver": "remote.windlass.dev", "volumeAttributes": {"url": "/share"}}}
        self.mount_error = ""
        self.check_status = {}
        self.created = []
        self.deleted = []

    async def list(self, resource, *_, **_options):
        listed = {
            "persistentvolumeclaims": [self.claim],
            "persistentvolumes": [self.volume],
            "volumebackups": list(self.state.backups.values()),
            "events": [{"reason": "FailedMount", "message": self.mount_error}],
        }
        return {"items": listed.get(resource.plural, []), "metadata": {}}

    async def create(self, resource, obj, _namespace):
        self.created.append(resource.plural)
        return {**obj, "metadata": {"name": "new", "uid": "new"}}

    async def get(self, resource, *_):
        if resource.plural == "pods":
            return {"status": {"phase": "Pending" if self.mount_error else "Running"}}
        return {"status": self.check_status}

    async def delete(self, resource, *_):
        self.deleted.append(resource.plural)

    async def check(self, idle_seconds=60):
        is_back = await kept_claims.check_kept_claims(self, idle_seconds)
        assert sorted(self.deleted) == sorted(self.created)
        return is_back


@pytest.fixture
def cluster():
    return Cluster()


@pytest.fixture(autouse=True)
def moves(monkeypatch):
    monkeypatch.setattr(kept_claims, "POLL_SECONDS", 0)
    monkeypatch.setattr(kept_claims, "run_moves", AsyncMock())
    return kept_claims.run_moves


async def test_directory_that_exists_is_left_alone(cluster, moves):
    assert await cluster.check()
    assert cluster.created == ["pods"]
    moves.assert_not_called()


async def test_lost_directory_is_filled_from_the_last_good_backup(cluster, moves):
    cluster.mount_error = error_of_driver(has_marker=True)
    assert await cluster.check()
    assert [move["spec"] for move in moves.call_args.args[1]] == [{"claimName": "data", "backupName": "good"}]


async def test_lost_directory_that_cannot_be_filled_is_a_failure(cluster, moves, capsys):
    cluster.mount_error = error_of_driver(has_marker=True)
    moves.side_effect = WindlassError("the share is full")
    assert not await cluster.check()
    cluster.state.backups.clear()
    assert not await cluster.check()
    failed_move, no_backup = capsys.readouterr().out.splitlines()
    assert "the share is full" in failed_move
    assert "has no good backup" in no_backup


async def test_share_that_is_not_mounted_is_a_failure_and_is_not_filled(cluster, moves, capsys):
    cluster.mount_error = error_of_driver(has_marker=False)
    assert not await cluster.check(idle_seconds=0)
    assert "the share is not mounted" in capsys.readouterr().out
    moves.assert_not_called()


@pytest.mark.parametrize(
    ("status", "is_back"),
    [
        ({"phase": "Failed", "reason": "NotEmpty"}, True),
        ({"phase": "Succeeded"}, False),
        ({"phase": "Failed", "reason": "CopyFailed"}, False),
    ],
)
async def test_empty_bucket_prefix_is_reported_if_its_backup_has_files(cluster, moves, status, is_back):
    cluster.volume["spec"]["csi"]["volumeAttributes"]["url"] = "s3://bucket"
    cluster.check_status = status
    assert await cluster.check() is is_back
    moves.assert_not_called()


async def test_files_that_only_a_lost_node_had_are_a_failure(cluster, capsys):
    cluster.claim["metadata"]["annotations"][LOST_WRITES] = "dump was unsent"
    assert not await cluster.check()
    assert "dump was unsent" in capsys.readouterr().out


async def test_volume_of_the_original_is_never_mounted(cluster):
    cluster.volume["metadata"]["annotations"] = {LOST: SHARED}
    assert await cluster.check()
    assert cluster.created == []


@pytest.mark.parametrize("is_drill", [False, True])
async def test_restore_is_incomplete_without_an_unused_claim_and_a_drill_mounts_none(cluster, monkeypatch, is_drill):
    cluster.mount_error = error_of_driver(has_marker=False)
    monkeypatch.setattr(restore_cluster, "load_kubeconfig", lambda _path: None)
    monkeypatch.setattr(restore_cluster, "Client", lambda _transport: nullcontext(cluster))
    monkeypatch.setattr(restore_cluster, "read_writer", AsyncMock(return_value=Writer("uid")))
    monkeypatch.setattr(restored_workloads, "restore_images", AsyncMock(return_value=True))
    monkeypatch.setattr(restored_claims, "follow_claims", AsyncMock(return_value=([], [])))
    monkeypatch.setattr(restored_workloads, "follow_workloads", AsyncMock(return_value=True))
    data_dir = SimpleNamespace(root="/data", kubeconfig=str)
    assert await restore_cluster._complete(None, data_dir, 0, is_drill=is_drill, takes_over=False) is is_drill
    assert bool(cluster.created) is not is_drill
