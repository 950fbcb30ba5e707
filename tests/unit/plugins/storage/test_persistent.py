"""Drivers of persistent volumes: what they promise, what they refuse, what they run."""

import asyncio
import threading
from pathlib import Path

import pytest

from windlass.errors import VolumeDriverError
from windlass.plugin.interfaces.volume import CreateVolumeRequest, PublishRequest, VolumeAccess
from windlass.testing.conformance.provisioner import persistent_volume_of
from windlass_storage.binding import capacity_of, only_on_mismatch
from windlass_storage.local import LocalDriver
from windlass_storage.loop import LoopDriver
from windlass_storage.nfs import NfsDriver, mount_command

KB = 1024
ACCESS = VolumeAccess(None, None)
POD = {"metadata": {"name": "web", "namespace": "ns", "uid": "uid"}, "spec": {}}


@pytest.fixture
def local(tmp_path):
    """A driver on a disk of 1000 KiB, of which what is written is used."""
    return LocalDriver(str(tmp_path), lambda _path: 1000 * KB)


async def make(driver, name, size, **fields):
    return persistent_volume_of(name, await driver.create_volume(CreateVolumeRequest(name, size, **fields)))


async def test_reservations_never_exceed_the_free_space(local):
    await make(local, "a", 600 * KB)
    left = await local.get_capacity({})
    assert 400 * KB <= left < 500 * KB  # an empty directory takes a little itself
    with pytest.raises(VolumeDriverError, match="not enough free space") as refused:
        await make(local, "b", 500 * KB)
    assert refused.value.reason == "ResourceExhausted"
    await make(local, "b", 400 * KB)


async def test_deleting_a_volume_frees_its_reservation(local, tmp_path):
    volume = await make(local, "a", 900 * KB)
    await local.delete_volume(volume)
    await make(local, "b", 900 * KB)
    assert sorted(path.name for path in tmp_path.iterdir()) == [".promises", "b"]


@pytest.mark.parametrize("name", [".a", "a"])
async def test_an_empty_reservation_file_blocks_nothing(local, tmp_path, name):
    await make(local, "a", 100 * KB)
    (tmp_path / ".promises" / name).write_text("")
    await make(local, "b", 100 * KB)
    assert capacity_of(await make(local, "a", 100 * KB)) == 100 * KB


async def test_a_directory_that_has_lost_its_reservation_keeps_its_files(local, tmp_path):
    await make(local, "a", KB)
    (tmp_path / "a/file").write_text("kept")
    (tmp_path / ".promises/a").unlink()
    await make(local, "a", KB)
    assert (tmp_path / "a/file").read_text() == "kept"


async def test_expansion_is_accounted(local):
    volume = await make(local, "a", 500 * KB)
    assert await local.expand_volume(volume, 900 * KB) == 900 * KB
    with pytest.raises(VolumeDriverError, match="not enough free space"):
        await local.expand_volume(volume, 1200 * KB)
    with pytest.raises(VolumeDriverError, match="not enough free space"):
        await make(local, "b", 300 * KB)


async def test_a_directory_that_the_driver_did_not_provision_is_never_removed(local, tmp_path):
    (tmp_path / "other/precious").mkdir(parents=True)
    for path in (tmp_path / "other/precious", tmp_path / "../other", tmp_path / ".promises", tmp_path):
        with pytest.raises(VolumeDriverError):
            await local.delete_volume({"metadata": {}, "spec": {"local": {"path": str(path)}}})
    assert (tmp_path / "other/precious").is_dir()


async def test_unsupported_modes_are_rejected(local, tmp_path):
    with pytest.raises(VolumeDriverError, match="volumeMode Block"):
        await local.create_volume(CreateVolumeRequest("a", KB, volume_mode="Block"))
    for driver in (local, LoopDriver(str(tmp_path))):
        with pytest.raises(VolumeDriverError, match="does not support access mode ReadWriteMany"):
            await driver.create_volume(CreateVolumeRequest("a", KB, access_modes=("ReadWriteMany",)))


async def test_a_clone_of_another_volume_type_is_rejected(local, tmp_path):
    foreign = {"metadata": {}, "spec": {"nfs": {"server": "s", "path": "/p"}}}
    for driver in (local, LoopDriver(str(tmp_path))):
        with pytest.raises(VolumeDriverError, match="clone"):
            await driver.create_volume(CreateVolumeRequest("a", KB, source=foreign))


async def test_a_copy_that_outlasts_its_caller_is_made_once(local, tmp_path, monkeypatch):
    """The next call finds it; two copies at a time would remove each other's work."""
    source, copies, may_end = await make(local, "a", KB), [], threading.Event()

    def copy_slowly(_source, target):
        copies.append(target)
        may_end.wait()
        Path(target).mkdir()

    monkeypatch.setattr("windlass_storage.copies.copy_tree", copy_slowly)
    for ask in (lambda: make(local, "b", KB, source=source), lambda: local.create_snapshot("s", source)):
        with pytest.raises(TimeoutError):
            async with asyncio.timeout(0.05):
                await ask()
        again = asyncio.ensure_future(ask())
        await asyncio.sleep(0)
        may_end.set()
        await again
        may_end.clear()
    assert copies == [str(tmp_path / ".b"), str(tmp_path / ".snapshots/.s")]


async def test_a_long_copy_blocks_no_other_volume_and_keeps_its_reservation(local, tmp_path, monkeypatch):
    source, began, may_end = await make(local, "a", KB), threading.Event(), threading.Event()
    monkeypatch.setattr(
        "windlass_storage.copies.copy_tree", lambda _source, target: (began.set(), may_end.wait(), Path(target).mkdir())
    )
    copying = asyncio.ensure_future(make(local, "b", 600 * KB, source=source))
    try:
        await asyncio.to_thread(began.wait)
        other = await make(local, "c", 300 * KB)
        with pytest.raises(VolumeDriverError, match="not enough free space"):
            await make(local, "d", 200 * KB)
        assert await local.expand_volume(other, 301 * KB) == 301 * KB
        await local.delete_volume(other)
        assert not copying.done()
    finally:
        may_end.set()
    await copying
    assert await local.get_capacity({}) < 410 * KB  # the empty directory takes a little itself
    assert (tmp_path / "b").is_dir()


async def test_the_source_of_a_copy_is_not_removed_meanwhile(local, tmp_path, monkeypatch):
    source, may_end = await make(local, "a", KB), threading.Event()
    monkeypatch.setattr(
        "windlass_storage.copies.copy_tree", lambda _source, target: (may_end.wait(), Path(target).mkdir())
    )
    copying = asyncio.ensure_future(local.create_snapshot("s", source))
    await asyncio.sleep(0)
    removing = asyncio.ensure_future(local.delete_volume(source))
    await make(local, "b", KB)
    assert (tmp_path / "a").is_dir()
    may_end.set()
    await asyncio.gather(copying, removing)
    assert not (tmp_path / "a").exists()


async def test_unmounting_from_an_unreachable_server_takes_one_thread(tmp_path, monkeypatch):
    tries, tried, server_is_back = [], threading.Event(), threading.Event()

    def unmount(path):
        tries.append(path)
        tried.set()
        server_is_back.wait()

    monkeypatch.setattr("windlass_storage.binding.mounts.unmount_all", unmount)
    target = tmp_path / "mounted"
    target.mkdir()
    for _ in range(3):
        with pytest.raises(TimeoutError):
            async with asyncio.timeout(0.01):
                await NfsDriver().node_unpublish_volume(str(target))
    tried.wait()
    assert tries == [str(target)]
    server_is_back.set()
    await NfsDriver().node_unpublish_volume(str(target))
    assert not target.exists()


@pytest.mark.parametrize("path", ["relative", "/x/../y", "/nowhere/at/all"])
async def test_a_missing_local_path_is_reported(local, tmp_path, path):
    volume = {"metadata": {}, "spec": {"local": {"path": path}}}
    with pytest.raises(VolumeDriverError):
        await local.node_publish_volume(PublishRequest(POD, {}, str(tmp_path / "t"), persistent_volume=volume), ACCESS)


def test_the_command_that_mounts_an_export():
    source = {"server": "fd00::1", "path": "/srv/data"}
    assert mount_command(source, "/t", ["nfsvers=4.2"], readonly=True) == [
        "/usr/bin/mount", "-t", "nfs", "-o", "nfsvers=4.2,ro", "--", "[fd00::1]:/srv/data", "/t",
    ]  # fmt: skip
    assert mount_command({"server": "nas", "path": "/"}, "/t", (), readonly=False)[3:] == ["--", "nas:/", "/t"]


@pytest.mark.parametrize(
    "source", [{}, {"server": "-o", "path": "/"}, {"server": "a/b", "path": "/"}, {"server": "s", "path": "x"}]
)
def test_an_invalid_export_is_rejected(source):
    with pytest.raises(VolumeDriverError, match="nfs"):
        mount_command(source, "/t", (), readonly=False)


async def test_an_unresponsive_export_leaves_nothing_behind(tmp_path):
    async def fails(*_command):
        raise VolumeDriverError("mount.nfs: Connection refused")

    driver = NfsDriver(fails)
    entry = {"name": "v", "nfs": {"server": "nas", "path": "/"}}
    with pytest.raises(VolumeDriverError, match="refused"):
        await driver.node_publish_volume(PublishRequest(POD, entry, str(tmp_path / "t")), ACCESS)
    assert not (tmp_path / "t").exists()


def test_small_facts():
    assert capacity_of({"spec": {"capacity": {"storage": "1Gi"}}}) == 1 << 30
    assert capacity_of({}) == 0
    assert only_on_mismatch({"spec": {"securityContext": {"fsGroupChangePolicy": "OnRootMismatch"}}})
    assert not only_on_mismatch({"spec": {}})
