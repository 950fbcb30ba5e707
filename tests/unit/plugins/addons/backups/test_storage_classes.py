"""Restores into a class that has only plain files."""

import errno
import json
import os
from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest

from tests.support.move_states import NOW, Namespace
from windlass.plugin.node_workers import ClaimMount, holder_pod_spec
from windlass.testing.clock import FakeClock
from windlass_backups import names
from windlass_backups.node import disks, restore
from windlass_backups.node.task import Task, TaskError
from windlass_backups.restic.repository import Repository, Snapshot
from windlass_backups.storage_classes import is_rclone_volume

SNAPSHOT = Snapshot("id", NOW, {"footprint": "1/1/1"}, 4)


def volume_at(url, driver="remote.windlass.dev"):
    return {"spec": {"storageClassName": "files", "csi": {"driver": driver, "volumeAttributes": {"url": url}}}}


@pytest.mark.parametrize(
    ("url", "expected"), [("s3://b", True), ("sftp://u@h", True), ("nfs://h/e", False), ("/m", False)]
)
def test_only_volumes_behind_rclone_have_plain_files(url, expected):
    assert is_rclone_volume(volume_at(url)) is expected
    assert not is_rclone_volume(volume_at(url, "example.com"))


class Restoring:
    """A restore of a file, a hard link to it and an empty directory, into a directory that counts as rclone's."""

    def __init__(self, root):
        self.volume = root / "volume"
        self.volume.mkdir()
        self.mirrors = root / "mirrors"
        self.url = "s3://bucket"
        self.claim = {"spec": {"storageClassName": "files"}}
        self.repository = AsyncMock(spec=Repository)
        self.repository.snapshots.return_value = [SNAPSHOT]
        self.repository.special_files.return_value = []
        self.repository.restore.side_effect = self._write

    def _write(self, _snapshot, tree):
        (tree / "empty").mkdir()
        (tree / "file").write_text("data")
        os.utime(tree / "file", (5, 5))
        (tree / "twin").hardlink_to(tree / "file")

    def _get(self, resource, *_):
        return volume_at(self.url) if resource.plural == "persistentvolumes" else self.claim

    async def run(self, **spec):
        holder = {"metadata": {"uid": "holder", "namespace": "shop"}, "spec": holder_pod_spec("data")}
        node = SimpleNamespace(
            pods=lambda: [holder],
            claim_mounts=lambda *_: [ClaimMount(holder, str(self.volume), [])],
            clock=FakeClock(),
            client=SimpleNamespace(get=AsyncMock(side_effect=self._get)),
            eviction_thresholds=AsyncMock(return_value=(0, 0)),
        )
        status = {"snapshotID": "id", "namespaceUID": "n", "volumeName": "pv"}
        status["pod"] = {"name": "holder", "uid": "holder", "volume": "held"}
        task = {"metadata": {"name": "new", "namespace": "shop", "uid": "new"}, "spec": spec, "status": status}
        return await restore.restore(Task(node, names.RESTORES, task), self.repository, self.mirrors)


@pytest.fixture
def restoring(tmp_path, monkeypatch):
    restoring = Restoring(tmp_path)
    monkeypatch.setattr(disks, "is_rclone_mount", lambda path: path == restoring.volume)
    return restoring


@pytest.mark.parametrize("url", ["s3://bucket", "sftp://app@host"])
async def test_restore_reports_what_the_class_does_not_keep(restoring, url):
    restoring.url = url
    message = (await restoring.run())["message"]
    assert message.startswith("StorageClass files does not keep")
    assert "hard links, which become separate files (such as 'file')" in message
    assert "empty directories" not in message
    assert (restoring.volume / "empty").is_dir()
    assert (restoring.volume / "twin").read_text() == "data"
    assert (restoring.volume / "file").stat().st_mtime == 5
    assert list(restoring.mirrors.iterdir()) == []


@pytest.mark.parametrize("is_check", [False, True])
async def test_link_fails_the_restore_before_anything_is_downloaded(restoring, is_check):
    restoring.repository.special_files.return_value = ["current"]
    with pytest.raises(TaskError, match=r"StorageClass files has no symbolic links.*'current'.*--storage-class"):
        await restoring.run(checkOnly=is_check)
    restoring.repository.restore.assert_not_called()


@pytest.mark.parametrize(("number", "reason"), [(errno.ENOSPC, "VolumeFull"), (errno.EIO, "UploadFailed")])
async def test_failed_upload_fails_the_restore_and_leaves_no_file(restoring, monkeypatch, number, reason):
    def fail(_descriptor):
        raise OSError(number, os.strerror(number))

    monkeypatch.setattr(os, "fsync", fail)
    with pytest.raises(TaskError, match="did not take 'file'") as raised:
        await restoring.run()
    assert raised.value.reason == reason
    assert list(restoring.volume.iterdir()) == []


async def test_restore_fails_if_its_claim_reports_unsent_files(restoring):
    condition = {"type": "unsent.windlass.dev/node1", "status": "True", "message": "file waits"}
    restoring.claim["status"] = {"conditions": [condition]}
    with pytest.raises(TaskError, match="file waits"):
        await restoring.run()


async def test_links_and_pipes_are_found_in_the_listing_of_restic(monkeypatch):
    async def run(_self, command):
        command.on_line(b'{"struct_type": "snapshot"}')
        for kind in ("dir", "file", "symlink", "fifo"):
            command.on_line(json.dumps({"type": kind, "path": f"/{kind}"}).encode())

    monkeypatch.setattr(Repository, "_run", run)
    assert await Repository("/repository", {}).special_files(SNAPSHOT) == ["symlink", "fifo"]


def test_move_passes_on_what_its_restore_has_lost():
    state = Namespace("Copying")
    state.add_backup("last", "Succeeded")
    state.add_restore("Succeeded")
    (restored,) = state.restores.values()
    restored["status"] |= {"reason": names.METADATA_LOST, "message": "no modes"}
    assert state.plan()[0].obj["status"]["volumes"][0]["warnings"] == ["no modes"]
