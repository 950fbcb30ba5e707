"""Mounts found, made and undone; trees owned and removed without following anything out of them."""

import os
import subprocess
from pathlib import Path

import pytest

from windlass import mount_scan
from windlass.plugin.hostfs import mounts, trees
from windlass.plugin.interfaces.volume import PublishRequest, VolumeAccess
from windlass_storage.api_data import ProjectedDriver
from windlass_storage.emptydir import EmptyDirDriver

pytestmark = pytest.mark.root

INFO = r"""22 1 0:20 / /sys rw - sysfs sysfs rw
30 1 8:1 /x /a\040b\134c rw,relatime shared:1 master:2 - ext4 /dev/sda1 rw
31 1 0:40 / /pods/uid rw - tmpfs tmpfs rw,size=4k
"""


def test_mountinfo_is_read_with_its_escapes():
    points = mounts.mount_points(INFO)
    assert [(m.path, m.kind) for m in points] == [("/sys", "sysfs"), ("/a b\\c", "ext4"), ("/pods/uid", "tmpfs")]


@pytest.mark.parametrize("name", ["plain", "with space", "tab\tand\\040slash", "line\nbreak"])
def test_mounts_are_found_whatever_their_name(tmp_path, name):
    target = tmp_path / name
    target.mkdir()
    mounts.mount_tmpfs(str(target))
    try:
        assert [m.path for m in mounts.mounts_at_or_below(str(tmp_path))] == [str(target)]
        assert mounts.mounted_kind(str(target)) == "tmpfs"
        assert mounts.mounts_at_or_below(str(tmp_path / name[:-1])) == []
    finally:
        mounts.unmount_all(str(tmp_path))
    assert mounts.mounted_kind(str(target)) == ""


def test_nested_mounts_are_undone_from_the_inside(tmp_path):
    outer = tmp_path / "with space"
    outer.mkdir()
    mounts.mount_tmpfs(str(outer), size_bytes=1 << 20)
    (outer / "inner").mkdir()
    mounts.mount_tmpfs(str(outer / "inner"))
    mounts.mount_tmpfs(str(outer / "inner"))
    assert mounts.mounted_kind(str(outer)) == "tmpfs"
    assert len(mounts.mounts_at_or_below(str(outer))) == 3
    mounts.unmount_all(str(outer))
    mounts.unmount_all(str(outer))
    assert mounts.mounts_at_or_below(str(outer)) == []


def test_a_busy_mount_is_an_error_and_its_tree_stays(tmp_path):
    target = tmp_path / "v"
    target.mkdir()
    mounts.mount_tmpfs(str(target))
    with open(target / "f", "w"):
        with pytest.raises(OSError):
            trees.remove(str(target))
        assert (target / "f").exists()
    trees.remove(str(target))
    trees.remove(str(target))
    assert not target.exists()


def test_removal_never_follows_symlinks(tmp_path):
    (tmp_path / "outside").mkdir()
    (tmp_path / "outside/f").write_text("kept")
    (tmp_path / "v").mkdir()
    (tmp_path / "v/link").symlink_to(tmp_path / "outside")
    (tmp_path / "link").symlink_to(tmp_path / "outside")
    trees.remove(str(tmp_path / "v"))
    trees.remove(str(tmp_path / "link"))
    assert [p.name for p in tmp_path.iterdir()] == ["outside"]
    assert (tmp_path / "outside/f").read_text() == "kept"


def test_removing_a_bind_of_the_hosts_files_keeps_them(tmp_path):
    (tmp_path / "host").mkdir()
    (tmp_path / "host/f").write_text("kept")
    (tmp_path / "v/sub").mkdir(parents=True)
    mounts.bind(str(tmp_path / "host"), str(tmp_path / "v/sub"))
    trees.remove(str(tmp_path / "v"))
    assert (tmp_path / "host/f").read_text() == "kept"


def bits(path):
    found = Path(path).stat()
    return found.st_mode & 0o7777, found.st_gid


@pytest.mark.parametrize(("readonly", "file", "directory"), [(False, 0o660, 0o2770), (True, 0o640, 0o2750)])
def test_a_tree_is_given_to_a_group(tmp_path, readonly, file, directory):
    (tmp_path / "v/d").mkdir(parents=True)
    (tmp_path / "v/d/f").write_text("")
    outside = tmp_path / "outside"
    outside.write_text("")
    outside.chmod(0o600)
    (tmp_path / "v/away").symlink_to(outside)
    for path, mode in (("v", 0o700), ("v/d", 0o700), ("v/d/f", 0o600)):
        (tmp_path / path).chmod(mode)
    trees.give_to_group(str(tmp_path / "v"), 4242, readonly=readonly)
    assert bits(tmp_path / "v/d/f") == (file, 4242)
    assert bits(tmp_path / "v/d") == bits(tmp_path / "v") == (directory, 4242)
    assert bits(outside) == (0o600, os.getgid())
    assert (tmp_path / "v/away").lstat().st_gid == 4242


def test_a_tree_whose_root_matches_is_skipped(tmp_path):
    (tmp_path / "f").write_text("")
    trees.give_to_group(str(tmp_path), 4242)
    (tmp_path / "f").chmod(0o600)
    trees.give_to_group(str(tmp_path), 4242, only_on_mismatch=True)
    assert bits(tmp_path / "f")[0] == 0o600
    tmp_path.chmod(0o700)
    trees.give_to_group(str(tmp_path), 4242, only_on_mismatch=True)
    assert bits(tmp_path / "f")[0] == 0o660


def test_measuring_leaves_out_other_file_systems(tmp_path):
    (tmp_path / "inner").mkdir()
    (tmp_path / "f").write_bytes(os.urandom(100_000))
    before = trees.measure(str(tmp_path))
    mounts.mount_tmpfs(str(tmp_path / "inner"))
    try:
        (tmp_path / "inner/g").write_bytes(os.urandom(1_000_000))
        assert trees.measure(str(tmp_path)).bytes <= before.bytes
    finally:
        mounts.unmount_all(str(tmp_path / "inner"))


def test_a_tree_may_be_deeper_than_the_stack_and_the_longest_path(tmp_path):
    top = tmp_path / "v"
    subprocess.run(["mkdir", "-p", f"{top}{'/deep' * 1500}"], check=True)
    assert trees.measure(str(top)).inodes == 1501
    trees.give_to_group(str(top), 4242)
    assert bits(top / "deep")[1] == 4242
    trees.remove(str(top))
    assert not top.exists()


def test_a_walk_does_not_follow_a_directory_that_is_moved_out(tmp_path):
    for name in "ab":
        (tmp_path / "v/d" / name).mkdir(parents=True)
        (tmp_path / "v/d" / name / f"{name}.txt").touch()
        (tmp_path / name).mkdir()
        (tmp_path / name / "outside").touch()
    names = (name for _, name, _ in trees.walk(str(tmp_path / "v")))
    first, other = "ab" if next(names) == "a.txt" else "ba"
    (tmp_path / "v/d" / first).rename(tmp_path / "moved")
    assert list(names) == [f"{other}.txt", other, "d"]


@pytest.mark.parametrize(
    ("pod_user", "init_user", "group", "token", "root"),
    [
        (None, None, None, (0o644, 0, 0), (0o1777, 0)),
        (5, None, None, (0o600, 5, 0), (0o1777, 0)),
        (5, 0, None, (0o644, 0, 0), (0o1777, 0)),
        (None, 5, 8, (0o640, 0, 8), (0o3777, 8)),
        (5, 5, 8, (0o640, 5, 8), (0o3777, 8)),
    ],
)
async def test_a_token_has_the_kubelets_owner_and_mode(tmp_path, pod_user, init_user, group, token, root):
    async def issue(*_arguments):
        return "token", 60.0

    init = {"securityContext": {"runAsUser": init_user}}
    pod = {"spec": {"securityContext": {"runAsUser": pod_user}, "initContainers": [init], "containers": [{}]}}
    volume = {"projected": {"sources": [{"serviceAccountToken": {"path": "token"}}]}}
    target, driver = tmp_path / "volume", ProjectedDriver()
    try:
        await driver.node_publish_volume(
            PublishRequest(pod, volume, str(target), fs_group=group), VolumeAccess(None, issue)
        )
        found = (target / "token").stat()
        assert (found.st_mode & 0o777, found.st_uid, found.st_gid) == token
        assert bits(target) == root
    finally:
        await driver.node_unpublish_volume(str(target))


@pytest.mark.parametrize(("medium", "mode"), [("", 0o42777), ("Memory", 0o43777)])
async def test_an_empty_dir_gets_its_group_only_when_it_is_created(tmp_path, medium, mode):
    target = tmp_path / "volume"
    request = PublishRequest({"spec": {}}, {"emptyDir": {"medium": medium}}, str(target), fs_group=2000)
    await EmptyDirDriver().node_publish_volume(request, VolumeAccess(None, None))
    try:
        assert (target.stat().st_mode, target.stat().st_gid) == (mode, 2000)
        (target / "key").touch(0o600)
        target.chmod(0o700)
        await EmptyDirDriver().node_publish_volume(request, VolumeAccess(None, None))
        assert (target.stat().st_mode, (target / "key").stat().st_mode) == (0o40700, 0o100600)
    finally:
        await EmptyDirDriver().node_unpublish_volume(str(target))


def test_without_procfs_nothing_is_removed_through_a_bind_mount(tmp_path, monkeypatch):
    monkeypatch.setattr(trees, "has_procfs", lambda: False)
    (tmp_path / "data/kept").mkdir(parents=True)
    (tmp_path / "pod/volume").mkdir(parents=True)
    mounts.bind(str(tmp_path / "data"), str(tmp_path / "pod/volume"))
    try:
        with pytest.raises(OSError, match="busy"):
            trees.remove(str(tmp_path / "pod"))
    finally:
        mounts.unmount_all(str(tmp_path))
    assert (tmp_path / "data/kept").exists()


def test_without_procfs_a_link_changes_its_group_and_not_its_target(tmp_path, monkeypatch):
    monkeypatch.setattr(trees, "has_procfs", lambda: False)
    link = tmp_path / "volume/link"
    link.parent.mkdir()
    link.symlink_to(tmp_path)
    trees.give_to_group(str(link.parent), 1234)
    assert [path.lstat().st_gid for path in (link, link.parent, tmp_path)] == [1234, 1234, os.getgid()]
    assert link.lstat().st_uid == os.getuid()


def test_a_pods_directories_are_removed_without_reading_the_mount_table(tmp_path, monkeypatch):
    pod = tmp_path / "pod"
    volume = pod / "volumes/token"
    volume.mkdir(parents=True)
    (pod / "hosts").touch()
    (pod / "link").symlink_to("/proc")
    mounts.mount_tmpfs(str(volume))
    monkeypatch.delattr(mounts, "mount_points")
    mounts.unmount_all(str(pod / "missing/too"))
    trees.remove(str(volume))
    trees.remove(str(pod))
    assert not pod.exists()


@pytest.mark.parametrize("other_files", [0, 100])
@pytest.mark.parametrize("bound", ["data", "data/file"])
def test_a_bind_mount_of_the_same_file_system_is_found_and_keeps_its_files(tmp_path, bound, other_files):
    for top in ("kept", "pod"):
        (tmp_path / top / "data").mkdir(parents=True)
        (tmp_path / top / "data/file").write_text(top)
    for number in range(other_files):
        (tmp_path / "pod" / str(number)).touch()
    mounts.bind(str(tmp_path / "kept" / bound), str(tmp_path / "pod" / bound))
    found = mounts.mounts_at_or_below(str(tmp_path / "pod"))
    trees.remove(str(tmp_path / "pod"))
    assert [point.path for point in found] == [str(tmp_path / "pod" / bound)]
    assert (tmp_path / "kept/data/file").read_text() == "kept"


def test_an_old_kernel_finds_mounts_in_the_table(tmp_path, monkeypatch):
    monkeypatch.setattr("windlass.mount_scan.OPENAT2", -1)
    mounts.mount_tmpfs(str(tmp_path))
    found = mounts.mounts_at_or_below(str(tmp_path))
    mounts.unmount(str(tmp_path))
    assert [point.path for point in found] == [str(tmp_path)]


def test_the_scan_leaves_a_large_tree_and_a_parent_reference_to_the_table(tmp_path):
    (tmp_path / "pod").mkdir()
    assert not mount_scan.is_free_of_mounts(f"{tmp_path}/pod/..")
    for number in range(mount_scan.MAX_ENTRIES):
        (tmp_path / "pod" / str(number)).touch()
    assert not mount_scan.is_free_of_mounts(f"{tmp_path}/pod")
