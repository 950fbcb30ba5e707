"""A backup of a volume in use reads only what has changed, and restores all of it. The copier and restic are real."""

import mmap
import os
import shutil
import sys
from contextlib import asynccontextmanager, nullcontext
from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest

from tests.support.needs import unavailable
from tests.support.restic import PASSWORD, create_repository, describe_tree, fill
from windlass.plugin.node_workers import ClaimMount, holder_pod_spec
from windlass.testing.clock import FakeClock
from windlass_backups import names
from windlass_backups.node import baselines
from windlass_backups.node.backup import Backups
from windlass_backups.node.baselines import Baselines
from windlass_backups.node.task import Task
from windlass_backups.restic.errors import ResticError, failure
from windlass_backups.restic.repository import Parent, Repository
from windlass_hostlib.copying import footprint, mirror, timestamps

pytestmark = pytest.mark.restic
COPIER = """
import sys, time
from windlass_hostlib.copying import passes, program, timestamps
timestamps.TICK_NANOSECONDS = 0
passes.MAX_LATE_BYTES = 200_000
time.sleep(0.01)  # a tick of the kernel's clock
program._main(*sys.argv[1:])
"""


class Site:
    """A node with one volume. `copied` has, for each upload, the names of the files whose content the mirror has."""

    def __init__(self, directory):
        self.directory = directory
        self.volume = fill(directory / "volume")
        (self.volume / "sub/large").write_bytes(os.urandom(1 << 20))
        self.repository = Repository(str(create_repository(directory / "repository")), {"password": PASSWORD})
        self.copied = []
        self.pauses = 0
        self.before_pause = []
        self.is_used = True

    @asynccontextmanager
    async def pause(self, *_, **__):
        self.pauses += 1
        while self.before_pause:
            self.before_pause.pop()()
        yield

    async def back_up(self):
        self.copied.clear()
        self.pauses = 0
        holder = {"metadata": {"uid": "holder", "namespace": "shop"}, "spec": holder_pod_spec("data")}
        node = SimpleNamespace(
            pods=lambda: [holder],
            claim_mounts=lambda *_: [ClaimMount(holder, str(self.volume), [])],
            clock=FakeClock(),
            client=SimpleNamespace(get=AsyncMock(return_value={})),
            eviction_thresholds=AsyncMock(return_value=(0, 0)),
            pause=self.pause,
        )
        status = {"method": "Copy", "clusterID": "c", "namespaceUID": "n", "claim": {}}
        status["pod"] = {"name": "holder", "uid": "holder", "volume": "held"}
        metadata = {"name": "new", "namespace": "shop", "uid": "new"}
        task = Task(node, names.BACKUPS, {"metadata": metadata, "spec": {"claimName": "data"}, "status": status})
        task.is_volume_used = lambda: self.is_used
        commands = SimpleNamespace(around=lambda *_: nullcontext())
        await Backups(commands, self.directory / "mirrors", self.directory / "baselines").back_up(task, self.repository)

    async def check_last_backup(self):
        snapshot = (await self.repository.snapshots())[-1]
        target = self.directory / "restored"
        target.mkdir()
        await self.repository.restore(snapshot, target)
        assert describe_tree(target) == describe_tree(self.volume)
        assert snapshot.tags[footprint.TAG] == footprint.measure(self.volume).to_tag()
        assert list((self.directory / "mirrors").iterdir()) == []
        assert [kept.suffix for kept in (self.directory / "baselines").iterdir()] == [f".{snapshot.id}"]
        shutil.rmtree(target)


@pytest.fixture
async def site(tmp_path, monkeypatch):
    if not timestamps.has_reliable_times(str(tmp_path)):
        unavailable("the temporary directory is not on ext4, XFS or Btrfs")
    site = Site(tmp_path)
    upload = Repository._upload

    async def recording_upload(self, arguments, directory, *others):
        site.copied.append({path.name for path in directory.rglob("*") if path.is_file() and path.stat().st_blocks})
        return await upload(self, arguments, directory, *others)

    monkeypatch.setattr(mirror, "PROGRAM", (sys.executable, "-P", "-c", COPIER))
    monkeypatch.setattr(Repository, "_upload", recording_upload)
    await site.back_up()
    return site


def overwrite_unnoticed(path):
    before = path.stat()
    path.write_bytes(os.urandom(before.st_size))
    os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))


async def test_only_new_and_changed_files_are_copied_also_once_the_volume_is_idle(site):
    (site.volume / "new").write_text("new")
    await site.back_up()
    assert (site.copied, site.pauses) == ([{"new"}], 1)
    site.is_used = False
    await site.back_up()
    assert (site.copied, site.pauses) == ([set()], 0)
    await site.check_last_backup()


async def test_a_file_that_keeps_its_size_and_mtime_is_not_missed(site):
    overwrite_unnoticed(site.volume / "sub/file")
    await site.back_up()
    assert (site.copied, site.pauses) == ([{"file", "hard"}] * 2, 1)
    await site.check_last_backup()


async def test_a_write_to_a_mapped_page_that_was_dirty_is_not_missed(site):
    (site.volume / "mapped").write_bytes(b"before")
    with (site.volume / "mapped").open("r+b") as file, mmap.mmap(file.fileno(), 0) as mapping:
        mapping[:] = b"dirty!"
        await site.back_up()
        mapping[:] = b"after!"
        await site.back_up()
    await site.check_last_backup()


async def test_the_files_of_a_renamed_directory_are_copied(site):
    (site.volume / "sub").rename(site.volume / "other")
    await site.back_up()
    assert (site.copied[-1], site.pauses) == ({"file", "hard", "large"}, 1)
    await site.check_last_backup()


@pytest.mark.parametrize(
    ("change", "pauses"),
    [
        (lambda volume: (volume / "hard").write_text("small"), 1),
        (lambda volume: overwrite_unnoticed(volume / "sub/large"), 2),
        (lambda volume: (volume / "sub").rename(volume / "other"), 2),
    ],
    ids=["little", "much", "renamed"],
)
async def test_the_pause_copies_only_a_little_of_what_was_omitted(site, change, pauses):
    site.before_pause.append(lambda: change(site.volume))
    await site.back_up()
    assert (len(site.copied), site.pauses) == (1, pauses)
    await site.check_last_backup()


async def test_all_files_are_copied_once_the_last_backup_is_deleted(site):
    await site.repository.forget(await site.repository.snapshots())
    await site.back_up()
    assert "large" in site.copied[-1]
    await site.check_last_backup()


async def test_an_unreachable_repository_causes_no_second_pause_and_keeps_the_baseline(site, monkeypatch):
    with monkeypatch.context() as patch, pytest.raises(ResticError):  # noqa: PT012 - the patch ends with the block
        patch.setattr(Repository, "backup", AsyncMock(side_effect=failure("Unreachable", "")))
        await site.back_up()
    assert site.pauses == 1
    await site.back_up()
    assert site.copied == [set()]


async def test_a_backup_in_which_restic_has_read_an_omitted_file_is_never_listed(tmp_path):
    repository = Repository(str(create_repository(tmp_path / "repository")), {"password": PASSWORD})
    volume = fill(tmp_path / "volume")
    first = await repository.backup(volume, series="db", tags={})
    os.utime(volume / "hard", (0, 0))
    with pytest.raises(ResticError, match="skipped 1 files instead of 3"):
        await repository.backup(volume, series="db", tags={}, parent=Parent(first.id, 3))
    assert await repository.snapshots() == [first]


def test_a_baseline_serves_one_series_repository_and_boot_and_expires(tmp_path, monkeypatch):
    directory = tmp_path / "baselines"
    for series in ("old", "other", "db"):
        (tmp_path / "new").write_text(series)
        Baselines(directory, "url", series).keep(tmp_path / "new", f"id-of-{series}")
        for kept in directory.glob("*.id-of-old"):
            os.utime(kept, (0, 0))
    assert {kept.read_text() for kept in directory.iterdir()} == {"other", "db"}
    assert Baselines(directory, "url", "db").lend(tmp_path / "lent") == "id-of-db"
    assert not Baselines(directory, "elsewhere", "db").exists()
    monkeypatch.setattr(baselines, "read_or_empty", lambda _: "another boot")
    assert not Baselines(directory, "url", "db").exists()
