"""The wrapper of restic, with the real program on a directory."""

import asyncio
import os
import stat
import subprocess
import sys
from dataclasses import replace
from datetime import timedelta
from pathlib import Path
from unittest.mock import AsyncMock

import pytest

from tests.support.restic import PASSWORD, create_repository, describe_tree, fill
from tests.support.waiting import eventually
from windlass.plugin.hostfs import trees
from windlass_backups.restic import process
from windlass_backups.restic import repository as module
from windlass_backups.restic.errors import ResticError
from windlass_backups.restic.locations import Location, parse_url
from windlass_backups.restic.repository import Listing, Repository
from windlass_hostlib.copying import footprint

pytestmark = pytest.mark.restic


@pytest.fixture
def repository(tmp_path):
    return Repository(str(create_repository(tmp_path / "repository")), {"password": PASSWORD}, lock_wait_seconds=0)


@pytest.fixture
def source(tmp_path):
    return fill(tmp_path / "source")


@pytest.fixture
def target(tmp_path):
    (tmp_path / "target").mkdir()
    return tmp_path / "target"


@pytest.fixture
def small_disk(tmp_path):
    (tmp_path / "small").mkdir()
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=256k", "small", tmp_path / "small"], check=True)
    yield tmp_path / "small"
    subprocess.run(["umount", tmp_path / "small"], check=True)


@pytest.fixture
def hanging(repository):
    """A repository from which every read waits forever."""
    (key,) = Path(repository.url, "keys").iterdir()
    key.unlink()
    os.mkfifo(key)
    return repository


async def reason_of(operation):
    with pytest.raises(ResticError) as raised:
        await operation
    return raised.value.reason


def files_in(repository, folder):
    return [path for path in Path(repository.url, folder).iterdir() if "tmp" not in path.name]


def restic_processes(repository):
    found = []
    for folder in Path("/proc").glob("[0-9]*"):
        try:
            is_restic = (folder / "comm").read_text() == "restic\n"
            if is_restic and f"={repository.url}\0".encode() in (folder / "environ").read_bytes():
                found.append(folder)
        except OSError:
            continue
    return found


async def test_a_restore_has_the_files_and_all_their_metadata(repository, source, target):
    tags = {"claim": "-a,b=c %2C\n"}
    snapshot = await repository.backup(source, series="--db", tags=tags)
    assert (snapshot.tags, snapshot.size_bytes) == (tags, 17)
    assert await repository.snapshots(tags) == [snapshot]
    assert await repository.snapshots({"claim": "-a"}) == []
    await repository.restore(snapshot, target)
    assert describe_tree(target) == describe_tree(source)


async def test_an_empty_directory_is_a_backup(repository, tmp_path, target):
    (tmp_path / "empty").mkdir(mode=0o710)
    await repository.restore(await repository.backup(tmp_path / "empty", series="db", tags={}), target)
    assert describe_tree(target) == describe_tree(tmp_path / "empty")


async def test_a_directory_with_only_a_socket_is_an_empty_backup(repository, tmp_path, target):
    (tmp_path / "run").mkdir()
    os.mknod(tmp_path / "run/app.sock", stat.S_IFSOCK)
    await repository.restore(await repository.backup(tmp_path / "run", series="db", tags={}), target)
    assert list(target.iterdir()) == []
    (tmp_path / "run/link").symlink_to("app.sock")
    await repository.restore(await repository.backup(tmp_path / "run", series="db", tags={}), target)
    assert [path.name for path in target.iterdir()] == ["link"]


async def test_a_restore_takes_no_more_than_its_footprint(repository, tmp_path, target):
    source = fill(tmp_path / "sparse")
    with (source / "image").open("wb") as file:
        for mebibytes in (0, 3, 16):
            file.seek(mebibytes << 20)
            file.write(b"data")
    expected = footprint.measure(source)
    await repository.restore(await repository.backup(source, series="db", tags={}), target)
    used = trees.measure(str(target))
    assert expected.inodes == used.inodes - 1
    assert expected.sparse_bytes < 2 << 20 < 16 << 20 < expected.full_bytes
    needed_bytes = expected.sparse_bytes if await repository.keeps_holes() else expected.full_bytes
    assert used.bytes == pytest.approx(needed_bytes, abs=footprint.CHUNK_BYTES + (64 << 10))


async def test_an_incomplete_snapshot_is_never_listed_and_only_its_owner_prunes_it(repository, source, monkeypatch):
    good = await repository.backup(source, series="db", tags={"cluster": "a"})
    subprocess.run(["mkdir", "-p", "/".join(["d" * 200] * 21)], cwd=source, check=True)  # too long to open
    assert await reason_of(repository.backup(source, series="db", tags={"cluster": "a"})) == "Incomplete"
    assert await repository.snapshots() == [good]

    monkeypatch.setattr(module, "ABANDONED_AFTER", timedelta())
    for cluster, left in (("b", 3), ("a", 2)):
        await repository.prune(lambda snapshot, own=cluster: snapshot.tags["cluster"] == own)
        assert len(files_in(repository, "snapshots")) == left
    await repository.forget([good])
    assert files_in(repository, "snapshots") == []


async def test_an_unreadable_snapshot_is_reported_and_prevents_pruning(repository, source, monkeypatch):
    snapshot = await repository.backup(source, series="db", tags={})
    assert await repository.listing() == Listing([snapshot], [])
    receipt = Path(repository.url, "snapshots", snapshot.receipt_id)
    receipt.unlink()
    receipt.write_text("damaged")
    assert await repository.listing() == Listing([], [snapshot.receipt_id])
    monkeypatch.setattr(module, "ABANDONED_AFTER", timedelta())
    assert await reason_of(repository.prune(lambda _snapshot: True)) == "Unreadable"
    assert len(files_in(repository, "snapshots")) == 2


async def test_other_programs_snapshots_and_deleted_ones_are_not_unreadable(repository, source, monkeypatch):
    await repository._run(process.Command(["backup", str(source)]))
    files = [await repository._snapshot_files()] * 2
    files[0] = {*files[0], "a" * 64}
    monkeypatch.setattr(Repository, "_snapshot_files", AsyncMock(side_effect=files))
    assert await repository.listing() == Listing([], [])


async def test_lost_data_fails_the_check_and_the_restore(repository, source, target):
    snapshot = await repository.backup(source, series="db", tags={})
    await repository.check()
    for pack in Path(repository.url).glob("data/*/*"):
        pack.chmod(0o600)
        pack.write_bytes(bytes(pack.stat().st_size))
    assert await reason_of(repository.check()) == "Damaged"
    assert await reason_of(repository.restore(snapshot, target)) == "Damaged"


@pytest.mark.long
async def test_a_new_repository_gets_a_second_key(tmp_path):
    repository = Repository(str(tmp_path / "new"), {"password": "first"})
    await repository.initialize()
    await repository.add_key("second")
    await replace(repository, secret={"password": "second"}).initialize()
    assert len(files_in(repository, "keys")) == 2
    assert await repository.current_key() != await replace(repository, secret={"password": "second"}).current_key()


async def test_the_hint_of_a_removed_key_is_ignored(repository):
    (key,) = files_in(repository, "keys")
    assert key.name.startswith(await replace(repository, key_hint="0" * 64).current_key())


async def test_failures_are_classified(repository, source, tmp_path, monkeypatch):
    missing = replace(repository, url=str(tmp_path / "unmounted"))
    assert not await missing.exists()
    assert await reason_of(missing.backup(source, series="db", tags={})) == "NotARepository"
    assert not (tmp_path / "unmounted").exists()
    assert await reason_of(repository.backup(tmp_path / "missing", series="db", tags={})) == "Incomplete"
    assert await reason_of(replace(repository, secret={"password": "wrong"}).initialize()) == "WrongPassword"
    assert await reason_of(replace(repository, secret={}).exists()) == "Invalid"
    monkeypatch.setenv("PATH", str(tmp_path))
    assert await reason_of(repository.exists()) == "NotInstalled"


@pytest.mark.root
async def test_a_full_repository_fails_the_backup(source, small_disk):
    repository = Repository(str(create_repository(small_disk)), {"password": PASSWORD})
    (source / "large").write_bytes(os.urandom(1 << 20))
    assert await reason_of(repository.backup(source, series="db", tags={})) == "Full"
    assert await repository.snapshots() == []


@pytest.mark.root
async def test_a_full_volume_fails_the_restore(repository, tmp_path, small_disk):
    (tmp_path / "large").mkdir()
    (tmp_path / "large/file").write_bytes(os.urandom(1 << 20))
    snapshot = await repository.backup(tmp_path / "large", series="db", tags={})
    assert await reason_of(repository.restore(snapshot, small_disk)) == "Full"


async def test_a_live_lock_is_respected_and_a_stale_one_is_removed(repository):
    command = ["restic", "--no-cache", "--repo", repository.url, "backup", "--stdin"]
    with subprocess.Popen(command, env={**os.environ, "RESTIC_PASSWORD": PASSWORD}, stdin=subprocess.PIPE) as other:
        await eventually(lambda: files_in(repository, "locks"))
        assert await reason_of(repository.check()) == "Locked"
        other.kill()
    await repository.check()


async def test_restic_is_stopped_when_it_stalls(hanging):
    command = process.Command(["--no-cache", "snapshots"], stall_seconds=0.2)
    assert await reason_of(process.run(hanging.url, hanging.secret, command)) == "Unreachable"
    assert restic_processes(hanging) == []


async def test_restic_runs_at_low_priority_without_other_keys_until_it_is_cancelled(hanging, monkeypatch):
    monkeypatch.setenv("RESTIC_KEY_HINT", "inherited")
    listing = asyncio.create_task(replace(hanging, secret={**hanging.secret, "RESTIC_CACHE_DIR": "other"}).snapshots())
    (running,) = await eventually(lambda: restic_processes(hanging))
    visible = (running / "environ").read_text() + (running / "cmdline").read_text()
    assert [text for text in (PASSWORD, "RESTIC_KEY_HINT", "RESTIC_CACHE_DIR") if text in visible] == []
    assert os.getpriority(os.PRIO_PROCESS, int(running.name)) >= min(os.nice(0) + 10, 19)
    listing.cancel()
    await asyncio.wait([listing])
    assert restic_processes(hanging) == []


async def test_restic_dies_with_its_parent(hanging):
    script = (
        f"import asyncio, {module.__name__} as m; asyncio.run(m.Repository({hanging.url!r}, {hanging.secret}).check())"
    )
    with subprocess.Popen([sys.executable, "-c", script]) as parent:
        await eventually(lambda: restic_processes(hanging))
        parent.kill()
    await eventually(lambda: not restic_processes(hanging))


@pytest.mark.parametrize(
    ("url", "location"),
    [
        ("/mnt/my backups", Location("directory")),
        ("sftp:ada@nas.test:/srv/restic", Location("sftp", "ada", "nas.test")),
        ("sftp://ada@[::1]:2222//srv/restic", Location("sftp", "ada", "[::1]", "2222")),
        ("s3:https://s3.test:9000/bucket/path", Location("s3", "", "s3.test", "9000")),
    ],
)
def test_urls_are_parsed(url, location):
    assert parse_url(url) == location


@pytest.mark.parametrize(
    "url",
    [
        *("", "relative", "-r", "/a\nb", "/" + "a" * 1024, "rclone:remote:path", "rest:https://a.test/"),
        *("sftp:-oOption@a.test:/a", "sftp:ada@-a.test:/a", "sftp:ada@a.test -v:/a", "sftp://ada:secret@a.test/a"),
        *("s3:https://key:secret@s3.test/bucket", "s3:https://s3.test"),
    ],
)
def test_other_urls_are_rejected_without_being_repeated(url):
    with pytest.raises(ValueError, match="must be /DIRECTORY") as raised:
        parse_url(url)
    assert "secret" not in str(raised.value)
