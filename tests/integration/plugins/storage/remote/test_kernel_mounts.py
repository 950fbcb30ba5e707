"""Volumes in a mounted directory, and on NFS with a placeholder for `mount.nfs`. tests/vm has a real server."""

import os
import shutil
from pathlib import Path

import pytest

from tests.support.remote_storage import Node, check, mounted_share, parameters_of
from windlass import VolumeDriverError
from windlass.plugin.hostfs import mounts
from windlass_storage.remote import programs

pytestmark = pytest.mark.root


@pytest.fixture
def share(tmp_path):
    return mounted_share(tmp_path / "share", 1 << 20)


async def test_directory_beneath_an_unmounted_share_is_never_used(node, share):
    volume = await node.add(share)
    mounts.unmount(str(share))
    for call in (
        node.create(share, "pvc-2"),
        node.mount(volume),
        node.driver.delete_volume(volume),
        node.driver.expand_volume(volume, 8192),
        node.driver.get_capacity(parameters_of(share)),
        check(node.driver, parameters_of(share), "try_writing", node.directory),
    ):
        with pytest.raises(VolumeDriverError, match="is not mounted"):
            await call
    assert not list(share.iterdir())
    assert not mounts.mounts_at_or_below(str(node.directory))


async def test_two_clusters_keep_volumes_of_one_name_apart(node, share):
    ours = await node.add(share)
    await node.create(share, owner="theirs")
    await node.driver.delete_volume(ours)
    assert list(share.glob("*/pvc-1")) == [share / "theirs/pvc-1"]


@pytest.mark.parametrize("record", ["", '{"owner": "theirs", "name": "pvc-1"}', '{"owner": "ours", "name": "other"}'])
async def test_directory_without_our_record_is_left_alone(node, share, record):
    volume = await node.add(share)
    (share / "ours/pvc-1/volume.json").write_text(record)
    for call in (node.driver.delete_volume(volume), node.create(share), node.mount(volume)):
        with pytest.raises(VolumeDriverError, match="left alone"):
            await call
    assert (share / "ours/pvc-1/data").is_dir()


async def test_deleted_directory_is_not_mounted_as_an_empty_one(node, share):
    volume = await node.add(share)
    shutil.rmtree(share / "ours")
    with pytest.raises(VolumeDriverError, match="ours/pvc-1 is missing"):
        await node.mount(volume)


async def test_symlinks_are_not_followed(node, share, tmp_path):
    volume = await node.add(share)
    outside = tmp_path / "outside"
    (outside / "kept").mkdir(parents=True)
    data = share / "ours/pvc-1/data"
    (data / "link").symlink_to(outside)
    await node.mount(volume, fs_group=2000)
    await node.unmount(volume)
    await node.driver.delete_volume(volume)
    await node.create(share)
    data.rmdir()
    data.symlink_to(outside)
    for call in (node.driver.delete_volume(volume), node.mount(volume)):
        with pytest.raises(VolumeDriverError, match="Not a directory"):
            await call
    assert outside.stat().st_gid == (outside / "kept").stat().st_gid == 0


async def test_tenant_cannot_use_an_inline_volume(node, share):
    with pytest.raises(VolumeDriverError, match="through a PersistentVolumeClaim"):
        await check(node.driver, parameters_of(share), "mark", node.directory, namespace="default")
    assert not list(share.iterdir())


async def test_check_leaves_nothing(node, share):
    for step in ("try_writing", "mark", "verify", "unmark"):
        await check(node.driver, parameters_of(share), step, node.directory)
    assert not list(share.iterdir())


async def test_squashed_root_measures_clones_shares_and_deletes_private_files(node, share, monkeypatch):
    """Without these capabilities, root is an ordinary user to the file system, as under `root_squash`."""
    squash = ("setpriv", "--inh-caps=-all", "--bounding-set=-dac_override,-dac_read_search,-chown,-fowner,-fsetid")
    monkeypatch.setattr(programs, "WORKER", (*squash, *programs.WORKER))
    volume = await node.add(share)
    private = await node.mount(volume) / "private"
    private.mkdir(mode=0o500)
    (private / "table").write_bytes(b"x" * 8192)
    for path in (private, private / "table"):
        os.chown(path, 999, 999)

    usage = await node.driver.node_get_volume_stats(str(node.target))
    assert (usage.used_bytes, usage.used_inodes, usage.capacity_bytes) == (8192, 3, 1 << 20)
    clone = await node.create(share, "pvc-2", source=volume)
    assert (share / "ours/pvc-2/data/private/table").stat().st_uid == 999
    await node.unmount(volume)
    await node.mount(volume, fs_group=2000)
    assert {path.stat().st_gid for path in (node.target, private, private / "table")} == {2000}
    assert private.stat().st_mode & 0o7777 == 0o2770
    await node.unmount(volume)
    for one in (volume, clone):
        await node.driver.delete_volume(one)
    assert not list((share / "ours").iterdir())


async def test_full_share_is_reported_and_can_be_emptied(node, share):
    volume = await node.add(share)
    large = share / "ours/pvc-1/data/large"
    large.write_bytes(b"x" * 600_000)
    with pytest.raises(VolumeDriverError, match="No space left"):
        await node.create(share, "pvc-2", source=volume)
    with pytest.raises(OSError, match="No space left"):
        large.write_bytes(b"x" * (2 << 20))
    await node.mount(volume)
    assert await node.condition(volume) == f"{share}: the share is full"
    with pytest.raises(VolumeDriverError, match="not enough free space"):
        await node.create(share, "pvc-3")
    await node.unmount(volume)
    await node.driver.delete_volume(volume)
    assert not list((share / "ours").iterdir())


@pytest.mark.parametrize("restarts", [False, True])
async def test_stale_mount_is_replaced_once_the_share_is_back(node, share, tmp_path, restarts):
    volume = await node.add(share)
    (await node.mount(volume) / "file").write_text("kept")
    assert await node.condition(volume) == ""
    shutil.copytree(share, tmp_path / "backup")
    shutil.rmtree(share / "ours")
    assert "is missing" in await node.condition(volume)
    mounts.unmount(str(share))
    mounts.bind(str(tmp_path / "backup"), str(share))
    if restarts:
        node = Node(node.directory)
        await node.mount(volume)
    assert "recreate the pod web" in await node.condition(volume)
    assert (node.target / "file").read_text() == "kept"


async def test_nfs_is_mounted_with_its_options_for_every_operation(node, share, tmp_path, monkeypatch):
    program = tmp_path / "mount.nfs"
    program.write_text(f'#!/bin/sh\necho "$1 $5" >>{tmp_path}/calls\nexec mount --bind {share} "$2"\n')
    program.chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    url = "nfs://[::1]:2050/export"
    volume = await node.add(url)
    (await node.mount(volume) / "file").write_text("kept")
    await node.unmount(volume)
    await node.create(url, "pvc-2", source=volume)
    volume["spec"]["csi"]["volumeAttributes"]["options"] = "vers=4.2"
    await node.driver.delete_volume(volume)
    assert [path.relative_to(share) for path in share.rglob("file")] == [Path("ours/pvc-2/data/file")]
    last = (tmp_path / "calls").read_text().splitlines()[-1]
    assert last == "[::1]:/export hard,nosuid,nodev,port=2050,vers=4.2,fg,retry=0,nosharecache"

    program.write_text("#!/bin/sh\necho access denied by server >&2; exit 32\n")
    for call in (node.mount(volume), node.driver.delete_volume(volume)):
        with pytest.raises(VolumeDriverError, match="/export: access denied by server"):
            await call
    assert not mounts.mounts_at_or_below(str(node.directory))


@pytest.mark.parametrize(
    ("url", "packages"), [("nfs://127.0.0.1/x", "nfs-"), ("webdav://127.0.0.1:1", "rclone.*fuse3")]
)
async def test_check_names_the_missing_packages(node, monkeypatch, url, packages):
    monkeypatch.setattr(programs, "environment", lambda: {"PATH": str(node.directory)})
    with pytest.raises(VolumeDriverError, match=f"the node lacks .*: .*{packages}"):
        await check(node.driver, parameters_of(url), "try_writing", node.directory)
