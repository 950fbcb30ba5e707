"""The cluster's backup, and the failures of its restore. tests/e2e has the successes."""

import asyncio
from pathlib import Path

import pytest

from tests.support.command_line import run_windlass
from tests.support.restic import PASSWORD, create_repository
from windlass import WindlassError
from windlass_backups.cluster.images import IMAGE, Image, ImageError, Images
from windlass_backups.cluster.snapshots import FILE_NAME, REPOSITORY, SEQUENCE
from windlass_backups.commands.restore_cluster import STORE_RESTORED
from windlass_backups.controllers import cluster_backups
from windlass_backups.names import REPOSITORIES
from windlass_backups.restic.repository import Repository
from windlass_backups.tags import CLUSTER


def test_a_manager_without_the_clusters_keys_reports_that_until_it_is_turned_off(backups, monkeypatch, tmp_path):
    (tmp_path / "pki").mkdir()
    (tmp_path / "pki/ca.crt").write_text("another cluster's")
    monkeypatch.setenv("WINDLASS_DATA_DIR", str(tmp_path))
    backups.add_repository(includeCluster=True)
    backups.condition("ClusterBackedUp", "NoDataDirectory")
    backups.patch("backuprepositories", "main", {"spec": {"includeCluster": False}})
    backups.until("backuprepositories", "main", lambda found: "ClusterBackedUp" not in str(found["status"]))


@pytest.fixture
def saved(backups, monkeypatch, tmp_path):
    """Return what lists the cluster's backups. The registry has the images whose labels are in `saved.images`."""

    async def save(_data_dir, path, _passphrase):
        path.write_text("objects")

    async def load(images):
        images.all = [Image(label, label, "", (), 0) for label in saved.images]

    async def back_up(images, image, writer_id):
        if image.label == "damaged":
            raise ImageError("image damaged: a blob is lost")
        await images._repository.backup(tmp_path / "empty", series="", tags={CLUSTER: writer_id, IMAGE: image.label})

    def saved(tag=REPOSITORY):
        return [snapshot.tags[tag] for snapshot in backups.storage.snapshots if tag in snapshot.tags]

    (tmp_path / "empty").mkdir()
    saved.images = []
    monkeypatch.setattr(cluster_backups, "own_data_dir", lambda _root_ca: tmp_path)
    monkeypatch.setattr(cluster_backups, "_save", save)
    monkeypatch.setattr(Images, "_load", load)
    monkeypatch.setattr(Images, "back_up", back_up)
    return saved


def next_round(backups):
    """Make the last backup look like one from a clock that was a day fast."""
    status = {"status": {"lastClusterBackupTime": "2026-01-02T00:00:00Z"}}
    backups.run(lambda client: client.patch(REPOSITORIES, "main", status, subresource="status"))
    backups.until("backuprepositories", "main", lambda found: found["status"]["lastClusterBackupTime"] < "2026-01-02")


def test_an_image_is_stored_once_and_stays_while_a_backup_names_it(backups, saved):
    saved.images = ["damaged", "first", "second"]
    backups.add_repository(includeCluster=True)
    backups.condition("ClusterBackedUp", "ClusterBackedUp")
    backups.condition("ImagesBackedUp", "ImageFailed")
    saved.images = ["second", "third"]
    next_round(backups)
    backups.condition("ImagesBackedUp", "ImagesBackedUp")
    assert saved(IMAGE) == ["first", "second", "third"]
    assert saved(SEQUENCE) == sorted(set(saved(SEQUENCE)))

    backups.patch("backuprepositories", "main", {"spec": {"retention": {"last": 1}, "includeImages": False}})
    backups.advance(1)
    assert (saved(), saved(IMAGE)) == (["main"], ["second", "third"])
    saved.images = ["fourth"]
    next_round(backups)
    assert saved(IMAGE) == ["second", "third"]


def test_the_cluster_is_not_backed_up_once_another_has_taken_over(backups, saved):
    backups.add_repository(includeCluster=True)
    backups.condition("ClusterBackedUp", "ClusterBackedUp")
    backups.record_takeover()
    status = {"status": {"lastClusterBackupTime": None}}
    backups.run(lambda client: client.patch(REPOSITORIES, "main", status, subresource="status"))
    backups.condition("Writable", "Replaced")
    backups.storage.calls.clear()
    backups.advance(5)
    assert (saved(), backups.storage.calls) == (["main"], [])


def test_a_cluster_is_backed_up_as_soon_as_it_takes_over(backups, saved):
    backups.add_repository(includeCluster=True)
    backups.condition("ClusterBackedUp", "ClusterBackedUp")
    backups.put_on_standby()
    backups.take_over()
    backups.advance(5)
    writers = [snapshot.tags[CLUSTER] for snapshot in backups.storage.snapshots if REPOSITORY in snapshot.tags]
    assert len(set(writers)) == 2


@pytest.mark.restic
def test_a_restore_that_cannot_succeed_changes_nothing(tmp_path):
    url, data_dir = str(create_repository(tmp_path / "repository")), tmp_path / "data"

    def error_of(*options, password=PASSWORD):
        arguments = [url, "--password-file=-", f"--data-dir={data_dir}", *options]
        error = run_windlass(["volumes", "restore-cluster", *arguments], stdin=password).error
        assert isinstance(error, WindlassError)
        return str(error)

    assert "the password is wrong" in error_of(password="wrong")
    assert "no backup of a cluster" in error_of()
    (tmp_path / "plain").mkdir()
    (tmp_path / "plain" / FILE_NAME).write_text("not encrypted with the password")
    tags = {CLUSTER: "a", REPOSITORY: "main"}
    asyncio.run(Repository(url, {"password": PASSWORD}).backup(tmp_path / "plain", series="a", tags=tags))
    assert "is damaged" in error_of()
    (Path(url) / "snapshots" / ("f" * 64)).write_text("the latest backup")
    assert f"snapshots/{'f' * 64}" in error_of()
    assert "is damaged" in error_of("--ignore-unreadable")
    assert not data_dir.exists()

    data_dir.mkdir()
    (data_dir / "state.db").touch()
    assert "has a cluster, which was not changed" in error_of()
    (data_dir / STORE_RESTORED).touch()
    assert "has a cluster that is no drill" in error_of("--drill")
    (data_dir / STORE_RESTORED).write_text("Drill")
    assert "has a drill" in error_of()
    both = run_windlass(
        ["volumes", "restore-cluster", url, "--password-file=-", "--drill", "--take-over"], stdin=PASSWORD
    )
    assert "cannot be combined" in both.output
